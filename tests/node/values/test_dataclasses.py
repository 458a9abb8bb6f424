"""A dataclass with a generated `__init__` is defined by its fields."""

import warnings
from dataclasses import InitVar, dataclass, field
from functools import cached_property
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.node.runtime.ignored_attributes import IgnoredAttributes
from paxos_des.search import fuzz


@dataclass
class Entry:
    value: object


@dataclass(frozen=True)
class Frozen:
    value: object


class Inherits(Entry):
    pass


class Written(Entry):
    def __init__(self, value):
        self.value = value


@dataclass
class Uncompared:
    value: object
    _hash: int | None = field(default=None, compare=False)
    size: int = field(default=0, init=False, compare=False)


@dataclass(order=True)
class Ranked:
    value: object
    payload: object = field(default=None, compare=False)


NESTINGS = (lambda one: one, lambda one: {"log": [Entry((one,))]})


def run_with(kind, attribute, nest, value=lambda _: 1):
    """Each node sets an attribute of the same value to a number that no other run has."""
    numbers = count(id(kind))

    class Member(Node):
        def on_start(self):
            self.storage["entry"] = nest(entry := kind(value(self)))
            object.__setattr__(entry, attribute, next(numbers))
            self.storage["entry"] = nest(entry)
            self.send(self.name, nest(entry))
            self.emit(entry)

        def on_message(self, _, message):
            self.learned(0, message)

    with warnings.catch_warnings(record=True, action="always") as warned:
        run = simulate(Scenario(protocol=Member, requests=0, disks="on"))
    return run, [str(one.message) for one in warned]


@pytest.mark.parametrize("nest", NESTINGS)
@pytest.mark.parametrize("kind", [Entry, Frozen, Inherits])
def test_other_attributes_make_the_verdict_unknown_but_leave_the_digest(kind, nest):
    (private, told), (public, said) = (run_with(kind, name, nest) for name in ("_hash", "seen"))

    assert (private.verdict, public.verdict) == ("unknown", "unknown")
    assert told == [said[0].replace("seen", "_hash")]
    assert private.digest == public.digest
    assert len(said) == 1
    assert f"{kind.__name__} values that differ only in `seen`" in said[0]
    assert run_with(kind, "seen", nest, lambda node: node.name)[0].verdict == "violated"


@pytest.mark.parametrize("nest", NESTINGS)
@pytest.mark.parametrize(
    ("kind", "attribute"),
    [(Written, "seen"), (Written, "_value"), (Uncompared, "_hash"), (Uncompared, "size"),
     (Ranked, "payload")],
)  # fmt: skip
def test_every_field_counts_and_so_does_all_that_a_hand_written_init_may_set(kind, attribute, nest):
    run, said = run_with(kind, attribute, nest)

    assert (run.verdict, said) == ("violated", [])


def test_a_private_attribute_that_holds_an_argument_gets_the_warning():
    @dataclass
    class Hidden:
        value: InitVar[object]

    assert "`_value`" in run_with(Hidden, "_value", NESTINGS[0])[1][0]
    assert differing(having(Hidden(one), _value=one) for one in (None, 1)) == {"_value"}


@pytest.mark.filterwarnings("error")
def test_a_stored_value_may_fill_its_cache_and_equal_attributes_get_no_warning():
    class Member(Node):
        def on_start(self):
            self.storage["entries"] = entry, cached = [Entry(1), Entry(2)]
            entry.seen, cached._hash = "by all", 7 if self.name == "node-1" else None
            self.learned(0, self.storage["entries"])

    assert simulate(Scenario(protocol=Member, requests=0)).verdict == "ok"


def having(value, **attributes):
    vars(value).update(attributes)
    return value


def differing(values):
    recorder, earlier = IgnoredAttributes(), None
    for value in values:
        earlier = recorder.record_learned(0, value, earlier)
    return {name for _, name in recorder.differing}


SHAPES = (
    lambda pairs: [part for _, part in sorted(pairs)],
    dict,
    set,
    dict.fromkeys,
    lambda pairs: Entry(SimpleNamespace(**dict(pairs))),
    lambda pairs: having(Entry(1), _parts=dict(pairs)),
)


@pytest.mark.parametrize("shape", SHAPES)
def test_a_private_attribute_differs_if_two_nodes_fill_the_same_part_differently(shape):
    unfilled = [{}, *({"_x": empty} for empty in (None, [], {}, "", set(), object()))]
    random, outcomes = Random(0), set()  # noqa: S311
    for _ in range(200):
        values, filled = [], {"a": set(), "b": set()}
        for _ in range(3):
            pairs = []
            for place in random.sample("ab", 2):
                attributes = random.choice(unfilled)
                if random.random() < 0.6:
                    attributes = {"_x": random.choice([0, 1, ("put",)])}
                    filled[place].add(attributes["_x"])
                pairs.append((place, having(Frozen(1), **attributes)))
            values.append(shape(pairs))
        outcomes.add(differs := any(len(contents) > 1 for contents in filled.values()))

        assert differing(values) == ({"_x"} if differs else set())
    assert outcomes == {False, True}


@pytest.mark.parametrize("order", [list, reversed])
def test_a_public_attribute_differs_from_its_absence(order):
    assert differing(order([Entry(1), having(Entry(1), seen=True)])) == {"seen"}


def test_attributes_are_compared_in_deep_shared_and_cyclic_values():
    def tangle(content):
        value = [having(Entry(1), _x=content)]
        value.append(value)
        for _ in range(60):
            value = [value, value]
        return value

    assert (differing(map(tangle, "aa")), differing(map(tangle, "ab"))) == (set(), {"_x"})


@dataclass
class Declared(Entry):
    _commands: list = field(default_factory=list)


class Cached(Entry):
    @cached_property
    def _commands(self):
        return []


@pytest.mark.parametrize(
    ("kind", "verdict"), [(Entry, "unknown"), (Declared, "violated"), (Cached, "ok")]
)
def test_a_rare_difference_fails_a_search_and_both_remedies_work(kind, verdict):
    class Member(Node):
        cluster_sizes = (2,)

        def on_start(self):
            self.learned(0, having(kind(0), _commands=[self.random.random() < 0.05]))

    with warnings.catch_warnings(action="ignore"):
        report = fuzz(Scenario(protocol=Member, nodes=2), 150, jobs=1, shrink=False)

    assert report.verdict == verdict
    assert ("`_commands`" in str(report.diagnostics)) == (kind is Entry)
