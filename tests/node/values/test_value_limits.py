"""Values that grow without end, and processes that start themselves, are stopped at their line."""

from collections import deque
from dataclasses import dataclass
from functools import reduce
from types import SimpleNamespace

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError, LimitError
from paxos_des.node.values import limits
from paxos_des.node.values.sizes import wire_size_of
from paxos_des.search import explore


@dataclass(frozen=True)
class Block:
    view: int
    parent: object
    certificate: object = None


class Text(str):
    __slots__ = ()


GROWTH = {
    "string": ("x", lambda log: log + log),
    "subclass": ("x", lambda log: Text(log + log)),
    "bytes": (b"x", lambda log: log + log),
    "bytearray": (bytearray(1), lambda log: log + log),
    "list": ([{"term": 1}], lambda log: log + log),
    "deque": (deque("x"), lambda log: log + log),
    "dict": ({"": 0}, lambda log: {key + end: 0 for key in log for end in "ab"}),
    "attribute": (SimpleNamespace(log="x"), lambda it: SimpleNamespace(log=it.log * 2)),
    "shared tuples": ((), lambda log: (log, log)),
    "shared lists": ([], lambda log: [log, [log]]),
    "wide tuples": ((), lambda log: (log,) * 100),
}
CALLS = {
    "send": lambda node, value: node.send(node.nodes, Block(1, value)),
    "storage": lambda node, value: node.storage.update(log=value),
    "log": lambda node, value: node.storage.log("log").append(value),
    "emit": lambda node, value: node.emit(Block(1, value)),
    "learned": lambda node, value: node.learned(next(node.slots), value),
    "reply": lambda node, value: node.reply(node.request, value),
}


def violation_of(first, grow, call, record="trace"):
    class Grows(Node):
        def on_request(self, request):
            self.request, self.slots = request, iter(range(100))
            self.env.process(self.main())

        def on_message(self, sender, message):
            pass

        def main(self):
            value = first
            for _ in range(30):
                value = grow(value)
                call(self, value)
                yield self.env.timeout(1e-6)  # the run ends when a reply arrives

    scenario = Scenario(protocol=Grows, nodes=1, requests=1, faults="none")
    return simulate(scenario, record=record, checks=["no-exceptions"]).first_violation


def place_of(function):
    return f"test_value_limits.py, line {function.__code__.co_firstlineno},"


@pytest.fixture
def low_limits(monkeypatch):
    monkeypatch.setattr(limits, "VALUE_BYTES_MAX", 20_000)
    monkeypatch.setattr(limits, "DOUBLINGS_MAX", 3)


@pytest.mark.usefixtures("low_limits")
@pytest.mark.parametrize("form", GROWTH)
def test_a_message_that_doubles_is_stopped_in_any_form(form):
    violation = violation_of(*GROWTH[form], CALLS["send"])

    assert violation.runaway == "value_size"
    assert place_of(CALLS["send"]) in violation.message


@pytest.mark.usefixtures("low_limits")
@pytest.mark.parametrize("call", CALLS)
def test_a_value_that_doubles_is_stopped_in_any_call_whatever_is_recorded(call):
    violation = violation_of(*GROWTH["string"], CALLS[call])

    assert violation.runaway == "value_size"
    assert place_of(CALLS[call]) in violation.message
    assert violation == violation_of(*GROWTH["string"], CALLS[call], record="nothing")


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("value", [10**4300, [{"key": (-(10**4300),)}]], ids=["bare", "nested"])
def test_an_integer_that_python_cannot_print_is_refused(call, value):
    violation = violation_of(value, lambda same: same, CALLS[call])

    assert "at most 4,300 digits" in violation.message
    assert place_of(CALLS[call]) in violation.message


def test_the_longest_printable_integer_is_allowed():
    assert violation_of(10**4300 - 1, abs, CALLS["send"]) is None


def chain_of(length):
    return reduce(lambda tip, view: Block(view, tip, Block(view, tip)), range(length), None)


def test_a_chain_of_certified_blocks_is_allowed_until_it_is_too_deep_to_encode():
    assert limits.require_small(chain_of(300), "send") > 2**300
    with pytest.raises(LimitError):
        limits.require_small(chain_of(401), "send")


def next_round(vertices, number):
    return tuple(Block(number, vertices) for _ in range(3))


@pytest.mark.parametrize(
    "value",
    [
        reduce(next_round, range(140), ()),
        reduce(lambda tip, view: Block(view, tip, tip), range(280), None),
    ],
    ids=["vertices with several parents", "a parent that is also the certified block"],
)
def test_shared_parts_with_data_of_their_own_are_not_taken_for_doubling(value):
    assert limits.require_small(value, "send") > limits.VALUE_BYTES_MAX


class Echoes(Node):
    def on_start(self):
        if self.name == "node-0":
            self.send(self.peers, chain_of(30))

    def on_message(self, sender, message):
        pass


def test_an_exploration_refuses_a_chain_instead_of_visiting_each_path():
    with pytest.raises(InputError, match=r"sharing its parts \(test_value_limits.py, line"):
        explore(Scenario(protocol=Echoes, nodes=2, requests=0))


def test_the_wire_size_of_shared_parts_takes_linear_time():
    assert wire_size_of(reduce(lambda log, _: (log, log), range(90), ())) == 4 * (2**91 - 1)


class Recurses(Node):
    first = "waits"

    def on_start(self):
        self.env.process(getattr(self, self.first)())

    def on_message(self, sender, message):
        pass

    def waits(self):
        try:
            yield self.env.process(self.waits())
        except Exception:  # noqa: BLE001 - it must not hide the limit
            return

    def forks(self):
        self.env.process(self.forks()), self.env.process(self.forks())
        yield from ()


@pytest.mark.parametrize("process", ["waits", "forks"])
def test_a_process_that_starts_itself_ends_the_run_at_once(monkeypatch, process):
    monkeypatch.setattr("paxos_des.sim.node_env.env_processes.STARTS_MAX", 100)
    monkeypatch.setattr(Recurses, "first", process)
    scenario = Scenario(protocol=Recurses, nodes=3, faults="none")

    (violation,) = simulate(scenario).violations

    assert violation.runaway == "process_starts"
    assert violation.message.startswith(f"node-0, {process}: ")
    assert violation.message.endswith(f"in {process})")
