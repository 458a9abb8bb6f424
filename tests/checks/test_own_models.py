"""A model that sees the result, and may allow several next states."""

import pickle
import random
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Flag
from functools import partial, wraps
from uuid import UUID

import msgspec
import pytest
from drawn_values import DIFFERENT, WRAPPERS
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from pages import DOCS, blocks
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import UNKNOWN, Node, Scenario, simulate
from paxos_des.checks.linearizability import search
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.errors import ScenarioError
from paxos_des.node.values import copy_of, recorded, same_value
from paxos_des.node.values.restoring import restored
from paxos_des.report.failure_text import failure_page

pytestmark = pytest.mark.usefixtures("no_fresh_process")

RESULTS = (0, 1, 2)


def random_machine(chance):
    """Return, by state and operation, the pairs of a result and a next state that are allowed."""
    states = [None, *range(1, chance.randint(2, 5))]
    table = {}
    for state in states:
        for operation in "abc":
            targets = [state] if operation == "c" else states  # c only reads
            size = chance.choice((0, 1, 1, 2, 2, 3))
            table[state, operation] = [
                (chance.choice(RESULTS), chance.choice(targets)) for _ in range(size)
            ]
    return table


def model_of(table):
    def model(state, operation, result):
        for allowed, after in table[state, operation]:
            if result is UNKNOWN or result == allowed:
                yield after

    return model


def random_history(chance, table):
    """Return operations of which most have a result that the machine gave them."""
    state, history = None, []
    for number in range(chance.randint(2, 7)):
        operation = chance.choice("abc")
        result, state = chance.choice(table[state, operation] or [(0, state)])
        result = result if chance.random() < 0.85 else chance.choice(RESULTS)
        start, end = 3 * number - chance.randrange(6), 3 * number + chance.randrange(6)
        outcome = chance.choices([(end, result), (), (end, None, False)], (6, 3, 1))[0]
        history.append(ClientOperation(f"client-{number}", 0, operation, start, *outcome))
    return history


def by_brute_force(left, table, state=None):
    end = min((one.completed for one in left if one.completed is not None), default=None)
    return end is None or any(
        by_brute_force(left[:place] + left[place + 1 :], table, after)
        for place, one in enumerate(left)
        if one.invoked <= end
        for result, after in table[state, one.operation]
        if not one.has_result or result == one.result
    )


def with_outcomes_of(history, known):
    return [
        one if place in known else msgspec.structs.replace(one, completed=None, result=None)
        for place, one in enumerate(history)
    ]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    "seeds",
    [
        range(200),
        range(200, sized(ci=600, full=3_000)),
    ],
)
def test_verdicts_and_counterexamples_are_those_of_brute_force(seeds):
    verdicts = []
    for seed in seeds:
        chance = random.Random(seed)  # noqa: S311
        table = random_machine(chance)
        history = random_history(chance, table)

        found = check_linearizability(history, model_of(table))

        assert found.verdict == ("ok" if by_brute_force(history, table) else "violated"), seed
        verdicts.append(found.verdict)
        if proof := set(found.counterexample):
            assert not by_brute_force(with_outcomes_of(history, proof), table), seed
            for place in proof:
                assert by_brute_force(with_outcomes_of(history, proof - {place}), table), seed
    assert 0.25 < verdicts.count("ok") / len(verdicts) < 0.75


@pytest.fixture
def _only_guesses(monkeypatch):
    """As for a model with many states, no operation is known to be a read before the search."""
    monkeypatch.setattr(search, "_TRIES_MAX", 0)


@pytest.mark.usefixtures("_only_guesses")
@pytest.mark.parametrize(
    "seeds",
    [
        range(300),
        range(300, sized(ci=800, full=3_000)),
    ],
)
def test_a_guess_of_which_operations_only_read_changes_no_verdict(seeds):
    for seed in seeds:
        chance = random.Random(seed)  # noqa: S311
        table = random_machine(chance)
        table[None, "b"] = [(result, None) for result, _ in table[None, "b"]]  # seems to read
        history = random_history(chance, table)

        found = check_linearizability(history, model_of(table))

        assert found.verdict == ("ok" if by_brute_force(history, table) else "violated"), seed


def counter(total, operation):
    after = None if operation == "reset" else total
    after = (total or 0) + 1 if operation == "add" else after
    return after, after


def test_many_reads_of_a_counter_at_once_take_few_steps():
    chance = random.Random(4)  # noqa: S311
    total, history = None, []
    for number, end in enumerate(chance.sample(range(1, 61), 60)):
        operation = chance.choice(["add", "read"])
        total, result = counter(total, operation)
        history.append(ClientOperation("client-0", number, operation, 0, end, result))

    assert check_linearizability(history, counter, steps_max=500).verdict == "ok"


@pytest.mark.usefixtures("_only_guesses")
def test_a_wrong_guess_leaves_all_steps_to_the_exact_search():
    history = [
        ClientOperation("a", 0, "reset", 0, 9, None),  # changes nothing yet, but is needed later
        ClientOperation("b", 0, "add", 1, 2, 1),
        ClientOperation("b", 1, "read", 3, 4, None),
    ]

    found = check_linearizability(history, counter)

    assert found.verdict == "ok"
    assert check_linearizability(history, counter, steps_max=found.steps) == found


@pytest.mark.usefixtures("_only_guesses")
def test_an_error_of_the_model_that_only_a_guess_meets_changes_no_verdict():
    def stack(size, operation):
        return (1 if operation == "push" else size - 1), None

    history = [ClientOperation("a", 0, "push", 0, 1), ClientOperation("b", 0, "pop", 0, 2)]

    assert check_linearizability(history, stack).verdict == "ok"


def in_turn(*calls):
    """Return a history of pairs of an operation and its result, which may be UNKNOWN."""
    return [
        ClientOperation(
            "c", at, operation, 2 * at, *(() if result is UNKNOWN else (2 * at + 1, result))
        )
        for at, (operation, result) in enumerate(calls)
    ]


def with_default(state, _, step=1):
    return (state or 0) + step, state


def with_step(function):
    @wraps(function)
    def call(*arguments):
        return function(*arguments, 1)

    return call


@with_step
def decorated(state, operation, step):
    return with_default(state, operation, step)


def optional(state, _, result=UNKNOWN):
    if result is UNKNOWN or result == state:
        yield (state or 0) + 1


@pytest.mark.parametrize(
    "model", [with_default, decorated, partial(with_default, step=1), optional]
)
def test_an_optional_third_argument_is_the_result_only_if_the_model_yields(model):
    verdicts = [
        check_linearizability(in_turn(("up", None), ("up", n)), model).verdict for n in (1, 2)
    ]

    assert verdicts == ["ok", "violated"]


def returns_late(state, _, result):
    yield state
    return result


def endless(*_):
    while True:
        yield 0


def matches(state, _, result):
    match result:
        case ("ok", _):
            yield state


@pytest.mark.parametrize(
    ("model", "result", "says"),
    [
        (lambda state, _, __: [state], 1, r"returns \[None\]: write `yield`"),
        (lambda state, _, __: (True, state), 1, "write `yield`"),
        (lambda _, __, ___: None, 1, "returns None"),
        (returns_late, 1, "returns 1"),
        (endless, 1, "over 100,000 states"),
        (lambda _, __, ___: iter([object()]), 1, "state: expected None, a bool"),
        (
            lambda _, __, result: iter([result / 0]),
            1,
            "result 1, got ZeroDivisionError.*'up'",
        ),
        (lambda self, _, __: (self, None), 1, "missing 1 required"),
        (lambda _, __, result: iter([result == 1]), UNKNOWN, "is paxos_des.UNKNOWN"),
        (lambda _, __, result: iter([result in {1}]), UNKNOWN, "is paxos_des.UNKNOWN"),  # noqa: FURB171
        (lambda _, __, result: iter([not result]), UNKNOWN, "is paxos_des.UNKNOWN"),
        (lambda _, __, result: iter([isinstance(result, int)]), UNKNOWN, "is paxos_des.UNKNOWN"),
        (lambda _, __, result: iter([result]), UNKNOWN, "is paxos_des.UNKNOWN"),
        (matches, UNKNOWN, "is paxos_des.UNKNOWN"),
    ],
)
def test_a_wrong_model_gets_one_sentence(model, result, says):
    with pytest.raises(ScenarioError, match=f"^model .*{says}[^\n]*$"):
        check_linearizability(in_turn(("up", result)), model)


def test_unknown_is_an_ordinary_object_outside_a_model():
    assert UNKNOWN not in {1, None}
    assert not isinstance(UNKNOWN, type)
    assert pickle.loads(pickle.dumps(UNKNOWN)) is UNKNOWN  # noqa: S301


def careless(state, operation, result):
    """It does not know UNKNOWN."""
    state = state or set()
    if operation == "add" and result is None:
        state.add(1)
        yield state
    elif operation == "take" and result in state:
        state.remove(result)
        yield state


def test_a_model_that_asks_for_none_loses_no_effect_of_a_timeout():
    assert check_linearizability(in_turn(("add", UNKNOWN), ("take", 1)), careless).verdict == "ok"


def test_a_model_in_a_file_without_unknown_blames_nobody():
    source = (
        "def switch(state, operation, result):\n"
        "    if operation == 'get':\n"
        "        yield from [state] if result == state else []\n"
        "    elif operation == 'set':\n"
        "        yield 1 if result is True else state\n"
        "    elif type(result) is int:\n"
        "        yield 1\n"
    )
    names = {}
    exec(source, names)  # noqa: S102

    assert (
        check_linearizability(in_turn(("set", UNKNOWN), ("get", 1)), names["switch"]).verdict
        == "ok"
    )
    with pytest.raises(ScenarioError, match=r"got no state without a result.*'count'"):
        check_linearizability(in_turn(("count", UNKNOWN), ("get", 1)), names["switch"])


def test_a_model_need_not_know_unknown_if_all_results_are_known():
    found = check_linearizability(in_turn(("add", None), ("take", 1), ("take", 1)), careless)

    assert (found.verdict, found.counterexample) == ("violated", (1, 2))


class Rights(Flag):
    READ = 1
    WRITE = 2


def test_a_result_is_restored_with_its_classes():
    scalars = (
        Rights.READ | Rights.WRITE, Decimal("-0.125"), Decimal("1." + "3" * 40), UUID(int=7),
        date(2020, 1, 2), datetime(2020, 1, 2, 3, tzinfo=UTC), time(1, 2),
        timedelta(-2, 4000, 5), timedelta(0, 1),
    )  # fmt: skip
    for value in (*DIFFERENT, *scalars, *(wrap((1, b"x")) for wrap in WRAPPERS)):
        saved = msgspec.json.decode(msgspec.json.encode(recorded(value)))
        again = restored(saved, unique if isinstance(value, Rights) else WRAPPERS[-1])

        assert same_value(copy_of(again), value), value
        assert isinstance(again, (type(value), tuple)) or isinstance(value, dict), value
    assert restored([[1], 2], None) == [(1,), 2]
    assert (restored([1], None) != [1]) is False
    assert restored([1], None) in {(1,), ()}


def event(process, kind, function, value="nil"):
    return f"{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}\n"


def added(value, kind="ok"):
    return event(value, "invoke", "add", value) + event(value, kind, "add", value)


def taken(value, kind="ok", process=0):
    return event(process, "invoke", "take") + event(process, kind, "take", value)


@pytest.mark.parametrize(
    ("text", "code"),
    [
        (added(1) + added(2) + taken(2), 0),
        (added(1) + added(2) + taken(2) + taken(2), 1),
        (added(1) + taken("nil"), 1),
        (added(1, "info") + taken(1), 0),
        (added(1, "fail") + taken(1), 1),
        (added(1) + added(2) + taken("nil", "info", 9) + taken(1) + taken("nil"), 0),
        (added(1) + added(2) + taken("nil", "info", 9) + taken(2) + taken("nil"), 0),
        (added(1) + added(2) + taken("nil", "info", 9) + taken("nil"), 1),
        (added(1) + taken("nil", "fail") + taken("nil"), 1),
    ],
)
def test_the_pool_of_the_documentation_judges_files(text, code, tmp_path):
    (tmp_path / "models.py").write_text(blocks("python", DOCS["reference/histories.md"])[0])
    (tmp_path / "h.edn").write_text(text)

    said = in_process("check", str(tmp_path / "h.edn"), "--model", f"{tmp_path}/models.py:pool")

    assert said[0] == code, said


def test_the_command_line_refuses_a_model_that_returns(tmp_path):
    (tmp_path / "m.py").write_text("def pool(state, operation, result):\n    return [state]\n")
    (tmp_path / "h.edn").write_text(added(1))

    said = in_process("check", str(tmp_path / "h.edn"), "--model", f"{tmp_path}/m.py:pool")

    assert_refuses("write `yield` before each possible state", said)


@dataclass(frozen=True)
class Ticket:
    node: str
    number: int


def unique(state, _, result):
    given = state or frozenset()
    if result is UNKNOWN:
        yield given
    elif isinstance(result, Ticket) and result not in given:
        yield given | {result}


class Tickets(Node):
    operations = (("next",),)
    model = unique

    def on_start(self):
        self.count = self.storage.get("count", 0)

    def on_request(self, request):
        self.count += 1
        self.storage["count"] = self.count
        self.reply(request, Ticket(self.name, self.count))


class ForgetfulTickets(Tickets):
    def on_start(self):
        self.count = 0


OWN = Scenario.named("own").with_settings(["requests=8", "nemesis.until=1s"])


@pytest.mark.unbudgeted("main use")
@pytest.mark.sampled(every=2)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("retries", ["on", "off"])
@saved_and_searched
def test_a_duplicate_id_is_found_shrunk_explained_and_fixed(find, retries):
    right = OWN.replace(protocol=Tickets, client_retries=retries)
    assert {simulate(right, seed=seed).verdict for seed in range(15)} == {"ok"}

    failure = find(Bug(right.replace(protocol=ForgetfulTickets), Tickets), seeds=300)

    assert failure.check == "linearizability"
    assert re.search(r"had returned Ticket.* before it began", failure.message)
    assert_needs_its_bug(failure, Tickets)
    assert "No order explains the results" in failure_page(failure, "found.json")


def test_a_saved_trace_gets_the_verdict_of_its_run(tmp_path):
    keys = {"nodes": 1, "requests": 2, "max_in_flight": 1, "clients": 1, "disks": "on"}
    faults = [
        {"at": "1s", "crash": "node-0", "duration": "1ms"},
        {"at": "2s", "request": "client-0"},
    ]
    for code, kind in enumerate((Tickets, ForgetfulTickets)):
        scenario = Scenario(protocol=kind, faults=faults, stop_when="horizon", **keys)
        run = simulate(scenario, record="trace")
        run.trace.save(tmp_path / "trace.jsonl")

        assert run.verdict == ("ok", "violated")[code]
        assert in_process("check", str(tmp_path / "trace.jsonl"), "--trust")[0] == code


def larger_each_time(state, _, result):
    if result is UNKNOWN:
        yield state
    elif state is None or result > state:
        yield result


class Ids(Node):
    operations = (("next",),)
    model = larger_each_time
    last = 0

    def on_request(self, request):
        self.last += 1
        self.reply(request, self.last)


@pytest.mark.parametrize("duplicate", [0, 0.5])
def test_many_concurrent_requests_are_tried_in_the_order_of_their_answers(duplicate, monkeypatch):
    monkeypatch.delattr("paxos_des.checks.linearizability.checker.check_objects")
    keys = {"clients": 3, "requests": 60, "max_in_flight": "all", "delay": "uniform 1ms 50ms"}
    run = simulate(Scenario(protocol=Ids, nodes=1, duplicate=duplicate, **keys), seed=1)

    assert run.verdicts["linearizability"] == "ok"
