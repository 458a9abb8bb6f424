"""What `check` says about a history, beyond its verdict, agrees with brute force."""

import json
import random
from itertools import combinations
from pathlib import Path

import pytest
from checks.histories import (
    MODELS,
    Machine,
    did,
    is_linearizable,
    own_model,
    random_history,
    with_timeouts,
)
from msgspec.structs import replace
from shell import in_process
from sizes import sized

from paxos_des.checks.history_causes import find_causes
from paxos_des.checks.history_reader import read_history
from paxos_des.checks.linearizability.checker import check_linearizability, check_objects
from paxos_des.checks.linearizability.models import ObjectModel, parse_operation


def examine(history, model):
    parsed = (parse_operation(model, it.operation) for it in history)
    return check_objects(history, parsed, lambda _: ObjectModel(model), 10_000)


def until(history, last):
    """Return a history as it was known when an operation completed."""
    return [
        it if (it.ended or 0) <= last.completed else replace(it, completed=None, given_up=None)
        for it in history
    ]


def assert_is_right_order(history, order, model):
    assert len(set(order)) == len(order)
    assert all(at in order for at, it in enumerate(history) if it.completed is not None)
    ordered, machine = [history[at] for at in order], Machine(model)
    for one, later in combinations(ordered, 2):
        assert later.ended is None or later.ended >= one.invoked
    for one in ordered:
        answer, machine = machine.do(one.operation)
        assert not one.has_result or answer == json.dumps(one.result)


def assert_are_right_results(history, found, model):
    wrong = history[found.wrong]
    rest = until([it for it in history if it is not wrong], wrong)
    named = set(map(json.dumps, found.expected.results))
    assert named
    others = (None, True, False, *range(8), *(it.result for it in history))
    for result in (*found.expected.results, *(others if found.expected.are_all else ())):
        changed = replace(wrong, result=tuple(result) if isinstance(result, list) else result)
        assert is_linearizable([*rest, changed], model) == (json.dumps(result) in named)


def test_an_order_explains_all_results_and_expected_results_have_an_order():
    for seed in range(sized(ci=240, full=20_000)):
        chance, model = random.Random(seed), MODELS[seed % 3]  # noqa: S311 - no secrets
        history = random_history(chance, model, chance.randrange(2, 8))
        history = history if seed % 4 else with_timeouts(history, chance)
        for checked in (model, own_model(model))[: 1 + (seed % 5 == 0)]:
            found = examine(history, checked)
            if found.wrong is None:
                assert_is_right_order(history, found.order, model)
            elif checked != "kv":  # another key may be wrong before
                assert_are_right_results(history, found, model)


def save(history, failed, path):
    events = {}
    for it in history:
        event = {"client": it.client, "sequence": it.sequence, "operation": it.operation}
        events[it.invoked] = event | {"type": "invoke"}
        if it.completed is not None:
            outcome = {"type": "fail"} if it in failed else {"type": "ok", "result": it.result}
            events[it.completed] = event | outcome
    path.write_text("\n".join(json.dumps(events[at]) for at in sorted(events)), encoding="utf-8")
    return {at: line for line, at in enumerate(sorted(events), start=1)}


def test_causes_are_the_operations_that_change_the_verdict(tmp_path):
    explained = set()
    for seed in range(sized(ci=150, full=10_000)):
        chance = random.Random(seed)  # noqa: S311 - no secrets
        drawn = sorted(random_history(chance, "register", 7), key=lambda it: it.invoked)
        kinds = {"read": object, "write": type(None), "cas": bool}
        drawn = [it for it in drawn if isinstance(it.result, kinds.get(it.operation[0], ()))]
        failed = [it for it in drawn if it.completed is not None and chance.random() < 0.3]
        kept = [it for it in drawn if it not in failed]
        lines = save(drawn, failed, tmp_path / "history")
        history = read_history(tmp_path / "history", "register")
        found = history.examine()

        causes = find_causes(history, found)

        if found.wrong is None:
            unknown = (it for it in kept if it.completed is None)
            changed = {it: [one for one in kept if one is not it] for it in unknown}
        else:
            known = until(kept, kept[found.wrong])
            changed = {it: [*known, replace(it, completed=None)] for it in failed}
        is_ok = found.wrong is None
        right = [it for it in changed if is_linearizable(changed[it], "register") != is_ok]
        assert {one.line for one in causes} <= {lines[it.invoked] for it in right}, seed
        assert len(causes) == min(len(right), 3), seed
        assert all(("only" in it.text) == (len(right) == 1 and not is_ok) for it in causes), seed
        explained |= {is_ok for _ in causes}
    assert explained == {True, False}


@pytest.mark.parametrize(
    ("middle", "parts"), [((51,), ("[… and no more]", "[…, 50]")), ((51, 50), ("49, 51", "49, 50"))]
)
def test_long_results_are_shown_where_they_differ(middle, parts):
    right, wrong = tuple(range(100)), (*range(50), *middle, *range(52, 100))
    history = [did(0, ("write", right), 0, 1, None), did(0, ("read",), 2, 3, wrong)]

    message = check_linearizability(history, "register").message

    assert all(part in message for part in parts)


MODEL = """\
def counter(state, operation):
    total = state or 0
    return (total + operation[1], None) if operation[0] == "add" else (total, total)
"""
LATE = "ok write 5, info write 5, ok write 8, ok read 8, ok read 5"


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that checks operations, of which each ends before the next begins."""
    monkeypatch.chdir(tmp_path)
    Path("counting.py").write_text(MODEL, encoding="utf-8")

    def run(operations, *flags):
        log = ""
        for process, one in enumerate(operations.split(", ")):
            outcome, verb, value = one.split()
            log += f"{process} :invoke :{verb} {'nil' if verb == 'read' else value}\n"
            log += f"{process} :{outcome} :{verb} {value}\n"
        Path("log").write_text(log, encoding="utf-8")
        return in_process("check", "log", *flags)

    return run


CASES = {
    "failed": ("ok write 1, fail write 2, fail write 3, ok read 2", "", [1], [(3, 7)]),
    "either": ("fail write 2, fail write 2, ok read 2", "", [None], [(3, 5), (1, 5)]),
    "text": ('ok append "a", fail append "b", ok read "ab"', "", ["a"], [(3, 5)]),
    "late": (LATE, "--order", [], [(3, 9)]),
    "too late": (LATE, "--timed-out ended", [8], [(3, 9)]),
    "lost": ("ok add 1, " * 6 + "ok read 5", "--model counting.py:counter", [6], []),
}


@pytest.mark.parametrize("case", CASES)
def test_check_explains_its_verdict(check, case, snapshot):
    operations, flags, expected, causes = CASES[case]

    document = json.loads(check(operations, *flags.split(), "--json")[1])

    assert document["expected"] == expected
    assert [(one["line"], one["explains"]) for one in document["causes"]] == causes
    assert check(operations, *flags.split())[1] == snapshot


def test_the_picture_of_a_long_order_has_the_write_that_took_effect_late(check):
    done = check("ok read nil, " * 50 + LATE, "--order", "--json", "--svg", "order.svg")

    assert json.loads(done[1])["order_lines"][50:] == [101, 105, 107, 103, 109]
    picture = Path("order.svg").read_text(encoding="utf-8")
    assert picture.index("process 53") < picture.index("process 51") < picture.index("process 54")


def test_an_exception_of_a_model_names_the_operation_and_both_lines(check):
    code, _, error = check("fail add 1, ok add 1, ok add [7]", "--model", "counting.py:counter")

    assert code == 2
    assert all(it in error for it in ("line 5 ", "('add', (7,))", "counting.py, line 3"))
