"""Nodes share nothing with each other or with their disks, and a type is kept or refused."""

import copy
import logging
import pickle
from dataclasses import dataclass

import pytest
from drawn_values import CLASSES, Box, Frozen, No, Yes, leaves, picture, spoil, wrapped, wrappers
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario, simulate
from paxos_des.node.values import copy_of


def lives(*steps):
    """Run a node that calls one function with its storage in each life; return what is wrong."""
    left = list(steps)

    class Storer(Node):
        def on_start(self):
            left.pop(0)(self.storage)

    faults = [{"at": f"{at}s", "crash": "node-0", "duration": "1ms"} for at in range(1, len(steps))]
    scenario = Scenario(protocol=Storer, nodes=1, requests=0, faults=faults)
    violation = simulate(scenario, record="trace").first_violation
    assert violation or not left
    return violation and violation.message


@settings(max_examples=50, derandomize=True, deadline=None)
@given(st.sampled_from(CLASSES), leaves, wrappers)
def test_each_delivery_brings_the_message_as_it_was_sent(kind, leaf, functions):
    received = []

    class Spoiler(Node):
        def on_start(self):
            message = kind(wrapped(leaf, functions))
            self.send(self.nodes, message)
            spoil(message)

        def on_message(self, _, message):
            received.append(picture(message))
            spoil(message)

    simulate(Scenario(protocol=Spoiler, nodes=2, requests=0), seed=0)
    assert received == [picture(kind(wrapped(leaf, functions)))] * 4


@settings(max_examples=40, derandomize=True, deadline=None)
@given(leaves, wrappers)
def test_a_restart_brings_values_as_they_were_written(leaf, functions):
    def write(storage):
        storage["item"] = wrapped(leaf, functions)
        storage.map("map")[0] = wrapped(leaf, functions)
        storage.log("log").append(wrapped(leaf, functions))

    def read(storage):
        value = wrapped(leaf, functions)
        assert picture(list(storage.values())) == picture([value, {0: value}, [value]])

    assert lives(write, read) is None


def test_a_restored_value_is_not_the_one_on_the_disk():
    writes = [(("map", 0, [1], False),)]
    node = Node()
    node.storage.restore(writes)
    stored = node.storage.map("map")
    compacted = node.storage.content()
    stored[0].clear()
    assert writes == [compacted] == [(("map", 0, [1], False),)]


CHANGES = (
    lambda storage: storage.log("log").append([len(storage["log"])]),
    lambda storage: storage.log("log").extend([1, Box(2)]),
    lambda storage: storage.log("log") and storage["log"].pop(),
    lambda storage: storage.log("log").__delitem__(slice(1)),
    lambda storage: storage.log("log").__delitem__(slice(1, None)),
    lambda storage: storage.log("log").insert(0, {}),
    lambda storage: storage.update(log=([5], 6)),
    lambda storage: storage.update(x=[1], map={0: [1]}),
    lambda storage: storage.update(x=5),
    lambda storage: storage.map("map").update({0: 2, 1: [3]}),
    lambda storage: storage.map("map").pop(0, None),
    lambda storage: storage.clear(),
)


@settings(max_examples=60, derandomize=True, deadline=None)
@given(st.lists(st.lists(st.sampled_from(CHANGES), min_size=1, max_size=6), min_size=1, max_size=3))
def test_changes_that_are_written_are_no_violation_and_are_restored(changes):
    before = {}

    def life(storage):
        assert {name: repr(value) for name, value in storage.items() if value} == before
        for change in changes.pop() if changes else ():
            change(storage)
        before.clear()
        before.update({name: repr(value) for name, value in storage.items() if value})

    assert lives(*[life] * (len(changes) + 1)) is None


@pytest.mark.parametrize(("old", "new"), [(1, 2), (1, True), (Yes(1), No(1))])
def test_a_change_in_place_is_reported_also_after_a_compaction_or_a_restart(old, new):
    def write(storage):
        storage.log("log").extend([0, [old]])
        del storage["log"][:1]

    def change(storage):
        storage.log("log")[0][0] = new

    assert "changed in place" in lives(write, change)
    assert "changed in place" in lives(lambda storage: (write(storage), change(storage)))


@pytest.mark.parametrize(
    "copier",
    [copy.copy, copy.deepcopy, copy_of, lambda it: pickle.loads(pickle.dumps(it))],  # noqa: S301
)
def test_a_copy_of_a_log_or_a_map_writes_nothing(copier):
    def write(storage):
        storage.log("log").append(1)
        storage.map("map")[1] = 2
        copier(storage["log"]).append(2)
        copier(storage["map"]).clear()

    def read(storage):
        assert storage == {"log": [1], "map": {1: 2}}

    assert lives(write, read) is None


def test_attributes_beside_the_fields_are_copied():
    @dataclass(frozen=True)
    class Derived:
        def __post_init__(self):
            object.__setattr__(self, "seen", [1])

    original = Derived()
    copied = copy_of(original)
    original.seen.clear()
    assert copied.seen == [1]


@pytest.mark.parametrize("content", [object(), len, lambda: 0, Frozen, iter(()), logging.root])
def test_a_type_that_cannot_be_kept_is_refused(content):
    with pytest.raises(TypeError, match=r"^send\.content: expected None, a bool"):
        copy_of(Frozen(content), "send")


@pytest.mark.parametrize("place", [0, 50, 99, 100])
def test_a_long_tuple_that_is_equal_to_a_constant_one_is_copied_if_it_can_change(place):
    log = tuple(frozenset({number}) for number in range(101))
    other = (*log[:place], {place}, *log[place + 1 :])
    start = log[:100]

    assert copy_of(start) is start
    for _ in range(2):
        assert copy_of(other)[place] is not other[place]
    assert copy_of(log) is log
