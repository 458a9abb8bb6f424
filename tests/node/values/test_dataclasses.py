"""A dataclass with a generated `__init__` is defined by its fields."""

import warnings
from dataclasses import InitVar, dataclass, field
from itertools import count

import pytest

from paxos_des import Node, Scenario, simulate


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
def test_other_attributes_change_neither_the_verdict_nor_the_digest(kind, nest):
    (private, silence), (public, said) = (run_with(kind, name, nest) for name in ("_hash", "seen"))

    assert (private.verdict, public.verdict, silence) == ("ok", "ok", [])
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


@pytest.mark.filterwarnings("error")
def test_a_stored_value_may_fill_its_cache_and_equal_attributes_get_no_warning():
    class Member(Node):
        def on_start(self):
            self.storage["entries"] = entry, cached = [Entry(1), Entry(2)]
            entry.seen, cached._hash = "by all", self.name
            self.learned(0, self.storage["entries"])

    assert simulate(Scenario(protocol=Member, requests=0)).verdict == "ok"
