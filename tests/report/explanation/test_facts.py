"""Each line of an explanation is true. The nodes keep a diary of their own to compare it with."""

import re
import sys
from typing import NamedTuple

import pytest
from failures import assert_explained
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Choice, Node, Scenario, simulate
from paxos_des.report.differences import updates_between, value_at
from paxos_des.report.explanation import watching
from paxos_des.report.snapshots import ABSENT, snapshot_of
from paxos_des.report.steps import node_states
from paxos_des.report.value_text import describe_data

DIARY = {}


class Ball(NamedTuple):
    serial: int


class Thrower(Node):
    """Each call has a serial number, which it keeps, may store, and sends."""

    params = {"until": 0.03}  # noqa: RUF012

    def on_start(self):
        self.last = 0
        self.set_timer("throw", 0.001)

    def on_timer(self, _):
        self.set_timer("throw", 0.01)
        self.throw(" timer throw fires")

    def on_message(self, sender, ball):
        if self.random.random() < 0.7:
            self.throw(f" ← {sender}  {ball!r}")

    def throw(self, cause):
        serial = self.random.getrandbits(30)
        DIARY[serial] = round(self.now * 1e6), f"{self.name}{cause}", self.last
        self.last = serial
        if serial % 2:
            self.storage["last"] = serial
        self.send(self.peers[serial % 3 % 2], Ball(serial))
        assert self.now < self.params["until"]


def thrown(seed=0, **keys):
    keys = {"delay": "uniform 1ms 4ms", "stop_when": "horizon", "horizon": "9s"} | keys
    return simulate(Scenario(protocol=Thrower, nodes=3, requests=0, **keys), seed=seed)


@settings(max_examples=20)
@given(
    seed=st.integers(0, 999),
    fsync=st.sampled_from(["0us", "3ms", "uniform 1ms 9ms"]),
    links=st.sampled_from([{"duplicate": 0.2, "drop": 0.1}, {"transport": "ordered"}]),
    fault=st.sampled_from(["crash", "pause"]),
)
def test_causes_changes_and_messages_belong_to_their_call(seed, fsync, links, fault):
    faults = [{"at": "13ms", fault: "node-1", "duration": "4ms"}]
    told = assert_explained(thrown(seed, disks="on", fsync=fsync, faults=faults, **links))

    compared = 0
    for step in (one for one in told.moments if one.call):
        text = " ".join(step.texts)
        for old, new in re.findall(r"last: (\d+) → ([1-9]\d*)", text):
            at_us, cause, before = DIARY[int(new)]
            assert (step.time_us, text[: len(cause)], int(old)) == (at_us, cause, before)
            assert [one.message.serial for one in step.call.sent] in ([], [int(new)])
            assert not step.call.source or step.call.source.after["last"] == step.call.message[0]
            compared += 1
    assert compared


VALUES = st.recursive(
    st.integers(0, 2),
    lambda one: st.lists(one, max_size=2) | st.dictionaries(st.sampled_from("ab"), one),
    max_leaves=5,
)


@settings(max_examples=60)
@given(VALUES, VALUES)
def test_updates_turn_the_old_snapshot_into_the_new_one(old, new):
    state = {"it": old}
    for update in updates_between({"it": old}, {"it": new}):
        path, before, after = update.path, update.old, update.new
        assert value_at(state, path) == before != after
        if after is ABSENT:
            del value_at(state, path[:-1])[path[-1]]
        else:
            value_at(state, path[:-1])[path[-1]] = after
    assert state == {"it": new}


EQUALS = st.sampled_from([0, False, 0.0, 1, True, (1,), (True,)])
CONTAINERS = st.lists(EQUALS, max_size=2).flatmap(
    lambda items: st.sampled_from([items, set(items), dict.fromkeys(items), [set(items)]])
)


@given(CONTAINERS, CONTAINERS)
def test_a_snapshot_tells_equal_values_apart_that_read_differently(old, new):
    before = snapshot_of(old)
    after = snapshot_of(new, before)

    assert describe_data(after) == describe_data(new)
    is_changed = describe_data(old) != describe_data(new)
    assert bool(updates_between({"it": before}, {"it": after})) == is_changed


def test_a_longer_run_needs_no_more_snapshots(monkeypatch):
    taken, real = [], node_states.node_attributes
    monkeypatch.setattr(watching, "WATCHED_BEFORE", 100)
    monkeypatch.setattr(node_states, "node_attributes", lambda it: taken.append(1) or real(it))
    assert_explained(thrown(params={"until": 0.1}))
    short = len(taken)
    assert_explained(thrown(params={"until": 1.0}))

    assert len(taken) - short < 1.5 * short


def test_a_debugger_keeps_its_tracer():
    def tracer(*_):
        return None

    run, before = thrown(), sys.gettrace()
    sys.settrace(tracer)
    try:
        run.explain()
        assert sys.gettrace() is tracer
    finally:
        sys.settrace(before)


class Book:
    def __init__(self):
        self.__pages = 1

    def tear(self):
        self.__pages -= 1


class HasHelper(Node):
    def on_start(self):
        self._book = Book()
        self.set_timer("tear", 0.001)

    def on_timer(self, name):
        self._book.tear()
        self.set_timer("fail", 0.001)
        assert name == "tear"


class HasVariables(Node):
    def run(self):
        pages = 1
        while True:
            self.send(self.name, Ball(1))
            _, ball = yield self.receive()
            pages -= ball.serial
            assert pages >= 0


@pytest.mark.parametrize("kind", [HasHelper, HasVariables])
def test_private_attributes_are_in_the_summary_and_variables_in_the_opened_step(kind):
    run = simulate(Scenario(protocol=kind, nodes=1, requests=0, stop_when="horizon"))
    *_, changing, raising = assert_explained(run).moments

    assert ("pages: 1 → 0" in " ".join(changing.texts)) == (kind is HasHelper)
    assert "pages: 1 → 0" in run.explain(changing.call.number)
    assert "ball" not in " ".join(changing.texts)
    assert "pages -= " in run.explain(changing.call.number)
    assert re.search(
        rf"{raising.line.partition(':')[2]} +assert ", run.explain(raising.call.number)
    )


def all_have_it(nodes):
    assert all(one.value for one in nodes)


class Lazy(Node):
    eventually = (all_have_it,)

    def on_start(self):
        self.value = None
        self.set_timer("once", 0.01)

    def on_timer(self, _):
        if self.name == "node-0":
            self.value = "1"


def test_the_calls_of_a_check_are_no_steps():
    faults = [{"at": f"{at}ms", "pause": "node-1", "duration": "1ms"} for at in (20, 30)]
    run = simulate(
        Scenario(protocol=Lazy, faults=faults, requests=0, liveness_deadline="1s", horizon="2s")
    )
    step, *others = (one for one in assert_explained(run).moments if one.call)

    assert {one.time_us for one in (step, *others)} == {10_000}
    assert step.texts[0].endswith("(last progress)")
    assert step.texts[1] == "value: None → '1'"


class LearnsLongValue(Node):
    def on_start(self):
        self.learned(0, [*range(99), self.nodes.index(self.name), *range(99)])


def test_values_that_read_the_same_are_shown_where_they_differ():
    text = simulate(Scenario(protocol=LearnsLongValue, nodes=2)).explain()

    assert re.findall(r"(?m)^([AB]) = .* 98, (\d), 0, 1,", text) == [("A", "0"), ("B", "1")]


class Impatient(Node):
    def on_request(self, request):
        self.asked = request
        self.send(self.peers, Ball(0))
        self.set_timer(request, 0.05)

    def on_message(self, sender, ball):
        pass

    def on_timer(self, timer):
        assert self.asked != timer


@pytest.mark.parametrize(("delay", "is_delayed"), [("1ms", False), ("40ms", False), ("1s", True)])
def test_a_message_that_is_still_on_its_way_is_marked(delay, is_delayed):
    links = [{"from": "node-0", "to": "node-2", "delay": delay}]
    run = simulate(Scenario(protocol=Impatient, requests=1, delay="1ms", links=links))

    assert ("(still in flight to node-2)" in str(assert_explained(run))) == is_delayed


def test_a_timer_is_named_as_its_value_is():
    run = simulate(Scenario(protocol=Impatient, requests=1))

    assert "timer client-0 #0 put x 0 fires" in str(assert_explained(run))


class Sleepy(Node):
    def on_start(self):
        self.set_timer("nap", 0.1, 0.5)
        self.set_timer("other", 0.01)
        self.set_timer("end", 0.4)

    def on_timer(self, timer):
        assert timer != "end"


@pytest.mark.parametrize(("after_us", "shown_us"), [(200_000, 200_000), (500_000, 0)])
def test_a_changed_timer_stands_where_it_fires_or_was_set(after_us, shown_us):
    scenario = Scenario(protocol=Sleepy, nodes=1, requests=0)
    (drawn,) = simulate(scenario).schedule
    told = assert_explained(simulate(scenario, schedule=[Choice(drawn.key, after_us)]))

    assert [one.time_us for one in told.moments if one.is_override] == [shown_us]


def test_a_key_error_has_the_step_that_deleted_its_key():
    class Expires(Node):
        def on_start(self):
            self.open = dict.fromkeys(range(30), True)
            for key in range(29):
                self.set_timer(key, 0.001 * key)

        def on_timer(self, key):
            del self.open[key if key < 28 else 7]

    told = assert_explained(simulate(Scenario(protocol=Expires, nodes=1, requests=0)))

    assert "del open[7]" in str(told)


class Late(Node):
    def on_start(self):
        self.set_timer("ask", 1)

    def on_timer(self, _):
        self.send(self.peers, Ball(round(self.now * 1000)))
        self.set_timer("ask", 1)

    def on_message(self, _, ball):
        assert self.now * 1000 - ball.serial < 500


def test_a_slow_message_says_how_long_it_took_among_any_number_of_overrides():
    scenario = Scenario(protocol=Late, requests=0, delay="uniform 1ms 9ms", stop_when="horizon")
    delays = [one for one in simulate(scenario, seed=0).schedule if one.key.kind == "delay"]
    run = simulate(scenario, schedule=[*delays[:30], Choice(delays[30].key, 627_000)])
    steps = assert_explained(run).to_json()["why"]

    assert ["(sent 627 ms earlier)" in one["text"] for one in steps] == [False, True]


def add(state, _):
    return (state or 0) + 1, (state or 0) + 1


class CountsAgain(Node):
    """It executes each request that arrives, and its first answer is lost."""

    model, operations = staticmethod(add), (("add",),)

    def on_start(self):
        self.count = 0

    def on_request(self, request):
        self.count += 1
        if self.count > 1:
            self.reply(request, self.count)


class CountsWrongly(CountsAgain):
    def on_request(self, request):
        self.count += 3
        if self.count > 3:
            self.reply(request, self.count)


@pytest.mark.parametrize("kind", [CountsAgain, CountsWrongly])
def test_a_request_that_is_executed_twice_is_named_only_if_that_explains_the_results(kind):
    text = str(assert_explained(simulate(Scenario(protocol=kind, nodes=1, requests=1))))

    assert re.search(r"<client-0 #0 add>  \(also received in #\d", text)
    assert ("client-0 #0 add reached node-0 in #" in text) == (kind is CountsAgain)
    assert "client_retries=off" not in text  # it would hide a missing deduplication
