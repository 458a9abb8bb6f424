"""What a run remembers to save time never hides a change."""

from collections import deque
from dataclasses import dataclass, field

import pytest

from paxos_des import Node, Scenario, simulate


def run_of(protocol, **keys):
    defaults = {"nodes": 1, "requests": 0, "stop_when": "horizon", "horizon": "1s"}
    return simulate(Scenario(protocol=protocol, **defaults | keys), seed=1)


@dataclass
class State:
    first: list = field(default_factory=lambda: [1, 2])
    second: list = field(default_factory=lambda: [3])
    table: dict = field(default_factory=lambda: {"key": ({4},)})
    extra: object = None


@dataclass(slots=True)
class Slotted:
    count: int = 0


CHANGES = {
    "nothing": (None, lambda _: None),
    "move": (None, lambda state: state.second.insert(0, state.first.pop())),
    "key": (None, lambda state: state.table.update(other=state.table.pop("key"))),
    "set": (None, lambda state: state.table["key"][0].add(5)),
    "field": (None, lambda state: setattr(state, "extra", 1)),
    "all fields": (None, lambda state: setattr(state, "__dict__", vars(State(extra=1)))),
    "slot": (Slotted, lambda state: setattr(state.extra, "count", 1)),
    "deque": (deque, lambda state: state.extra.append(1)),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_stored_value_is_still_watched_after_many_events(name):
    make_extra, change = CHANGES[name]

    class Keeper(Node):
        def run(self):
            self.storage["state"] = State(extra=make_extra and make_extra())
            for _ in range(10):
                yield self.sleep(0.01)
            change(self.storage["state"])

    found = [(one.time_us, "changed in place" in one.message) for one in run_of(Keeper).violations]

    assert found == ([] if name == "nothing" else [(100_000, True)])


@dataclass(frozen=True)
class Pair:
    first: object
    second: object


@pytest.mark.parametrize("wrap", [lambda part: part, lambda part: Pair(0, part)])
def test_a_frozen_message_with_a_mutable_part_is_copied_each_time(wrap):
    received = []

    class Sender(Node):
        def run(self):
            message = Pair((1, "ballot"), wrap(log := []))
            for number in range(3):
                self.send(self.name, message)
                log.append(number)
                received.append((yield self.receive())[1].second)

    run_of(Sender)

    assert received == [wrap([]), wrap([0]), wrap([0, 1])]


@pytest.mark.parametrize("halves", [0, 1, 2])
def test_a_message_counts_the_parts_that_were_measured_before(halves):
    class Sender(Node):
        def run(self):
            half = Pair(0, "x" * 17_000_000)
            self.send((), Pair(half, None))
            self.send((), Pair(*[half] * halves, *[None] * (2 - halves)))
            yield self.sleep(0.01)

    assert [one.runaway for one in run_of(Sender).violations] == ["value_size"] * (halves == 2)


def test_invariants_get_the_nodes_that_are_up_even_if_they_change_their_list():
    lists = []

    def note(nodes):
        if lists[-1:] != [lives := [node.life for node in nodes]]:
            lists.append(lives)
        nodes.pop()

    class Ticker(Node):
        invariants = (note,)

        def run(self):
            self.life = self.storage["life"] = self.storage.get("life", 0) + 1
            while True:
                yield self.sleep(0.05)

    crash = {"at": "200ms", "crash": "node-1", "duration": "300ms"}
    run_of(Ticker, nodes=3, disks="on", faults=[crash])

    assert lists == [[1, 1, 1], [1, 1], [1, 2, 1]]


@pytest.mark.parametrize("operation", [("put", 1), ("put", 2**60), ("put", 0.5), ("put", (1, 2))])
def test_a_drawn_operation_arrives_unchanged_or_is_refused(operation):
    received = []

    class Server(Node):
        operations = staticmethod(lambda _random, _client, _number: operation)

        def on_request(self, request):
            received.append(request.operation)
            self.reply(request)

    refusals = [one for one in run_of(Server, requests=1).violations if "operation:" in one.message]

    is_valid = operation[1] in (1, (1, 2))
    assert (set(received), len(refusals)) == (({operation}, 0) if is_valid else (set(), 1))


def test_a_race_takes_a_message_only_while_a_process_waits_for_it():
    received = []

    class Racer(Node):
        def on_start(self):
            self.env.process(self.race())

        def race(self):
            inner = self.receive(Pair) | self.env.event()
            yield inner | self.env.timeout(0.1)
            lost = self.receive(Pair) | self.env.timeout(0.5)  # nobody waits for it
            self.send(self.name, Pair(1, 2))
            yield self.env.timeout(0.2)
            received.append((lost.triggered, (yield self.receive(Pair))[1]))

    run_of(Racer)

    assert received == [(False, Pair(1, 2))]


def test_a_dropped_call_is_found_where_a_built_in_method_was_called_before():
    class Queue:
        def get(self, _key):
            yield

    class Dropper(Node):
        def on_start(self):
            for source in ({}, {}, Queue()):
                source.get("key")

    with pytest.warns(match="makes a generator that never runs"):
        run_of(Dropper)
