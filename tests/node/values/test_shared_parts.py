"""A value costs what its objects cost, and sharing them changes no comparison."""

from collections import Counter
from dataclasses import dataclass
from functools import reduce
from typing import NamedTuple

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario, same_value, simulate
from paxos_des.node.values import copy_of, recorded, to_json
from paxos_des.node.values.restoring import restored
from paxos_des.node.values.shared_parts import is_compact
from paxos_des.report.snapshots import DEPTH_MAX, parts_of
from paxos_des.report.story import slot_values


class Pair(NamedTuple):
    left: object
    right: object


class Plain:
    def __init__(self, left, right):
        self.left, self.right = left, right


@dataclass
class Mutable:
    left: object
    right: object


@dataclass(frozen=True)
class Frozen:
    left: object
    right: object


class Struct(msgspec.Struct, tag=True, tag_field="type"):
    left: object
    right: object


BLOCKS = (
    Plain,
    Mutable,
    Frozen,
    Pair,
    Struct,
    lambda left, right: ("block", left, right),
    lambda left, right: {"left": left, "right": [right]},
    lambda left, right: {Plain(left, 0): 0, Plain(right, 1): 1},
    lambda left, right: frozenset((Plain(left, 0), Plain(right, 1))),
)


def chain(blocks, first):
    return reduce(lambda parent, block: block(parent, parent), blocks, first)


def tree(blocks, first):
    """Return a value that equals the chain, but shares nothing."""
    return blocks[-1](tree(blocks[:-1], first), tree(blocks[:-1], first)) if blocks else first


def as_saved(value):
    return msgspec.json.decode(msgspec.json.encode(recorded(value)))


@settings(max_examples=20, derandomize=True, deadline=None)
@given(st.lists(st.sampled_from(BLOCKS), min_size=3, max_size=8))
def test_sharing_changes_no_comparison(blocks):
    value = chain(blocks, b"first")

    for twin in (tree(blocks, b"first"), copy_of(value), as_saved(value)):
        assert same_value(value, twin)
    assert same_value(value, restored(as_saved(value), chain))
    assert not same_value(value, other := chain(blocks, b"other"))
    assert not same_value([value, other], [value, value])


def test_values_that_are_shallow_or_repeat_little_stay_trees():
    matrix, row = [[0] * 100] * 100, [1, 2]
    linked = reduce(lambda parent, _: [parent, row], range(50), None)

    for value in (matrix, linked):
        assert recorded(value) == to_json(value) == value
    assert is_compact(recorded(chain([Pair] * 12, 0)))


def with_child(left, right):
    block = Plain(left, right)
    if left is not None:
        left.child = block
    return block


def run_of(block, length, liar=None):
    class Member(Node):
        def on_start(self):
            if self.name == "node-0":
                self.send(self.nodes, chain([block] * length, None))

        def on_message(self, _, tip):
            self.storage["tip"] = tip
            self.emit(tip)
            self.learned(0, chain([block] * length, Plain(1, 2)) if self.name == liar else tip)

    return simulate(Scenario(protocol=Member, requests=0, fsync="1ms"), record="trace")


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("block", [*BLOCKS, with_child])
def test_the_trace_of_a_chain_grows_with_its_blocks(block):
    short, long = (run_of(block, length) for length in (20, 40))

    assert short.verdict == long.verdict == "ok"
    assert len(b"".join(long.trace._lines)) < 3 * len(b"".join(short.trace._lines))


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("block", BLOCKS)
def test_a_difference_at_the_start_of_a_chain_is_found_and_explained(block):
    run = run_of(block, 30, liar="node-1")

    assert run.first_violation.check == "agreement"
    assert len(run.first_violation.message) < 10_000
    assert "node-1" in run.explain()


def test_an_explanation_visits_a_shared_part_once_for_each_depth(monkeypatch):
    run, visited = run_of(lambda *parents: ("block", *parents), 12, liar="node-1"), []

    def visit(item):
        visited.append(item)  # kept, so that its `id` is not reused
        return parts_of(item)

    monkeypatch.setattr(slot_values, "parts_of", visit)

    run.explain()

    most_visits = max(Counter(id(item) for item in visited if type(item) is tuple).values())
    assert most_visits <= DEPTH_MAX
