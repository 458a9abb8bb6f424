"""Whatever SimPy models send is copied, compared, recorded and displayed with all attributes."""

import gc
import re
from collections import deque
from dataclasses import dataclass
from enum import Enum
from fractions import Fraction
from functools import cached_property, reduce
from types import SimpleNamespace

import numpy as np
import pytest
import simpy
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario, same_value, simulate
from paxos_des.errors import InputError
from paxos_des.node.values import copy_of, identity, recorded, state_key
from paxos_des.node.values.encoding import message_identity
from paxos_des.node.values.restoring import restored
from paxos_des.search import Failure, explore, fuzz


class Plain:
    def __init__(self, part):
        self.part = part


class Slotted:
    __slots__ = ("__part", "unset")

    def __init__(self, part):
        self.__part = part


class Agreeable(Plain):
    __hash__ = None

    def __eq__(self, other):
        return True

    def __repr__(self):
        return hex(id(self))


@dataclass
class Bare:
    def __init__(self, part):
        self.part = part


@dataclass(frozen=True)
class Stamped:
    term: int = 0

    def __init__(self, part):
        object.__setattr__(self, "part", part)


@dataclass(eq=False)
class Unequal:
    part: object


class Attributes(dict):
    def __init__(self, part):
        super().__init__(item=part)
        self.__dict__ = self


class Kind(Enum):
    VOTE = 1


def extending(base, content):
    kind = type(f"Own{base.__name__}", (base,), {})

    def make(part):
        value = kind(content)
        value.part = part
        return value

    return make


def ring(part):
    first, second = Plain(part), Plain(0)
    first.next, second.next = second, first
    return first


def loop(part):
    table = {"part": part}
    table["again"] = [table, table]
    return table


SHAPES = (
    Plain, Slotted, Agreeable, Bare, Stamped, Attributes, ring, loop,
    lambda part: SimpleNamespace(type="vote", part=part),
    lambda part: {"type": "vote", "part": part},
    lambda part: {"kind": Kind.VOTE, "n": np.int64(3), "a": np.arange(2), "part": part},
    lambda part: ("vote", np.float32(0.5), part),
    lambda part: {Plain(part): 1},
    lambda part: {Slotted(part)},
    extending(dict, {"a": 1}), extending(str, "a"), extending(int, 1),
    *(extending(base, [1]) for base in (list, tuple, set, frozenset, deque)),
)  # fmt: skip
LEAVES = (None, 1, True, "1", np.int8(2), np.float64(2), np.str_("2"), Fraction(1, 3), 1j, range(1))
recipes = st.tuples(st.lists(st.sampled_from(SHAPES), max_size=3), st.integers(0, len(LEAVES) - 1))


def build(shapes, leaf):
    return reduce(lambda part, shape: shape(part), shapes, leaf)


@settings(max_examples=150, derandomize=True, deadline=None)
@given(recipes, recipes)
def test_values_are_equal_exactly_if_they_were_built_alike(recipe, other):
    value = build(recipe[0], LEAVES[recipe[1]])
    for shapes, leaf in (recipe, other, (recipe[0], other[1]), (other[0], recipe[1])):
        twin = copy_of(build(shapes, LEAVES[leaf]))
        is_alike = (shapes, leaf) == recipe
        assert same_value(value, twin) == same_value(recorded(value), twin) == is_alike
        assert (state_key(Plain(value)) == state_key(Plain(twin))) == is_alike


@pytest.mark.parametrize("shape", SHAPES)
def test_a_copy_shares_nothing(shape):
    value = shape(part := [1])
    copied = copy_of(value)
    part.clear()
    assert type(copied) is type(value)
    assert same_value(copied, shape([1]))
    assert not same_value(copied, value)


def test_a_model_gets_objects_of_the_original_classes():
    for value in (Plain(1), Slotted(1), Bare(1), SimpleNamespace(a=1), SHAPES[-1](1)):
        again = restored(recorded(value), build)
        assert type(again) is type(value)
        assert same_value(again, value)


def test_reading_a_cached_property_does_not_change_a_value():
    class Lazy(Plain):
        double = cached_property(lambda self: 2 * self.part)

    read = Lazy(1)
    assert read.double == 2
    assert same_value(read, Lazy(1))


@pytest.mark.parametrize("kind", [Plain, Slotted, Unequal, lambda part: Unequal(Plain(part))])
def test_python_takes_the_copies_of_an_object_for_that_object(kind):
    original = kind(1)
    votes, copied = {original: 2}, copy_of(copy_of(original))
    gc.collect(0)
    before = len(identity._IDENTITIES)
    for _ in range(1_100):
        assert copy_of(kind(1)) != copied
    assert votes[copied] == 2
    assert len(identity._IDENTITIES) < before + 1_100


def test_schedules_name_a_dataclass_by_its_declared_fields():
    assert message_identity(Stamped(1)) == {"type": "Stamped", "term": 0}


def run_one(act, **keys):
    class Actor(Node):
        def on_start(self):
            act(self)

        def on_message(self, sender, message):
            pass

    return simulate(Scenario(protocol=Actor, nodes=1, requests=0, **keys), seed=0)


@pytest.mark.parametrize("shape", [Plain, Bare])
@pytest.mark.parametrize(
    ("held", "words"),
    [
        (lambda node: node, "a node"),
        (lambda node: node.env, "a SimPy environment"),
        (lambda node: node.env.event(), "a SimPy event"),
        (lambda node: simpy.Store(node.env), "a SimPy store"),
    ],
)
def test_a_part_of_the_simulation_is_refused_by_its_attribute(shape, held, words):
    run = run_one(lambda node: node.send(node.name, shape({"to": held(node)})))
    assert f".part['to']: expected data, got {words}" in run.first_violation.message


@pytest.mark.parametrize(
    ("shape", "is_cache"),
    [(Stamped, True), (extending(dict, {}), True), (SHAPES[-1], True),
     (Bare, False), (Plain, False)],
)  # fmt: skip
def test_a_private_cache_counts_only_in_comparisons(shape, is_cache):
    def cached(value, content):
        vars(value)["_cache"] = content
        return value

    def digest(content):
        def share(node):
            value = node.storage["item"] = cached(shape([1]), content)
            node.send(node.name, value)
            node.send(node.name, ("nested", value))

        return run_one(share).digest

    def read(node):
        node.storage["item"] = shape([1])
        cached(node.storage["item"], 1)

    assert (digest(1) == digest(2)) == is_cache
    assert (run_one(read).first_violation is None) == is_cache
    assert not same_value(cached(shape(0), 1), cached(shape(0), 2))


@pytest.mark.parametrize("shape", [Plain, Bare, ring, loop, extending(dict, {})])
def test_changing_an_attribute_of_a_stored_value_is_reported(shape):
    def store(node):
        node.storage["item"] = shape([1])
        stored = node.storage["item"]
        getattr(stored, "__dict__", stored)["part"].clear()

    assert "changed in place" in run_one(store).first_violation.message


@pytest.mark.parametrize(
    "vote", [{"type": "vote"}, ("node-0", "vote"), "vote 1", SimpleNamespace(kind="vote")]
)
def test_a_tag_is_the_type_of_a_message(vote):
    received = []

    class Voter(Node):
        def run(self):
            yield self.sleep(1)
            self.send(self.peers, vote)
            yield self.sleep(1)
            self.send(self.peers, vote)
            self.send(self.peers, {"type": "ping"})
            while True:
                received.append((yield self.receive(dict, type(vote)))[1])

    faults = [{"at": "1500ms", "filter": ["*", "*"], "types": ["vote"]}]
    simulate(Scenario(protocol=Voter, nodes=2, requests=0, faults=faults))
    assert received == [vote, vote, {"type": "ping"}, {"type": "ping"}]


class Announcer(Node):
    params = {"shape": 0, "speakers": 1}  # noqa: RUF012

    def on_start(self):
        if self.name in self.nodes[: self.params["speakers"]]:
            self.send(self.nodes, SHAPES[self.params["shape"]](f"secret of {self.name}"))

    def on_message(self, _, message):
        self.last = self.storage["last"] = message
        self.emit(message)
        self.learned(0, message)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("shape", range(len(SHAPES)))
def test_a_disagreement_is_found_saved_and_shown(shape, tmp_path):
    correct = Scenario(protocol=Announcer, requests=0, disks="on", params={"shape": shape})
    assert simulate(correct.replace(bandwidth="1MB/s"), seed=0).verdict == "ok"

    wrong = correct.replace(params={"shape": shape, "speakers": 2})
    Failure.of(wrong, (), "stable-history").save(tmp_path / "failure.json")
    failure = Failure.load(tmp_path / "failure.json", trust=True)
    run = failure.replay("trace")
    assert run.digest == failure.digest
    assert re.search(r"←[^#]*?secret", failure.explain())
    for text in (failure.message, failure.explain(step=4), failure._repr_html_()):
        assert "secret of node-" in text
        assert not re.search("0x[0-9a-f]{8}", text)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("shape", [0, 9])
def test_searches_blame_only_the_wrong_protocol(shape):
    for speakers, verdict in ((1, "ok"), (2, "violated")):
        params = {"shape": shape, "speakers": speakers}
        scenario = Scenario(protocol=Announcer, nodes=2, requests=0, params=params)
        assert explore(scenario).verdict == verdict
        assert fuzz(scenario, seeds=3, jobs=1).verdict == verdict


def test_numpy_scalars_can_name_nodes_slots_and_timers():
    def act(node, name, number):
        node.on_timer = node.emit
        node.believes(name)
        node.learned(number, name)
        node.send(name, {"type": "vote", name: number})
        node.set_timer(name, 0.001)

    plain = run_one(lambda node: act(node, "node-0", 0))
    run = run_one(lambda node: act(node, np.str_("node-0"), np.int64(0)))
    assert run.verdict == plain.verdict == "ok"


def test_explore_refuses_a_protocol_that_relies_on_identity():
    class Echo(Node):
        def on_start(self):
            self.sent = Plain(1)
            self.send(self.name, self.sent)

        def on_message(self, _, message):
            assert message == self.sent

    scenario = Scenario(protocol=Echo, nodes=1, requests=0)
    assert simulate(scenario).first_violation is None
    with pytest.raises(InputError, match="compares Plain objects"):
        explore(scenario)
