"""`explore` sees state wherever a protocol keeps it, or refuses it, or names the limit."""

import functools
import itertools
import json
import logging
import re
import sqlite3
import threading
from collections import OrderedDict, defaultdict, deque
from contextvars import ContextVar
from dataclasses import InitVar, dataclass
from enum import Enum, Flag
from fractions import Fraction
from typing import Generic, NamedTuple, TypeVar

import pytest
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.search.exploring import explore
from paxos_des.search.exploring.shared_state import SharedState

pytestmark = pytest.mark.smoke


class Offer(NamedTuple):
    value: int


class Step(NamedTuple):
    number: int


class Chooser(Node):
    """node-1 gets 0 and 8 in any order, and later learns what `first` returns. Only 0 is right."""

    def on_start(self):
        self.count = 0
        if self.name == "node-0":
            self.learned(0, 0)
            self.send("node-1", Offer(0))
            self.send("node-1", Offer(8))

    def on_message(self, sender, message):
        if isinstance(message, Offer):
            self.keep(message.value)
            self.count += 1
            if self.count == 2:
                self.send(sender, Step(1))
        elif message.number == 1:
            self.send(sender, Step(2))
        else:
            self.learned(0, self.first())

    def keep(self, value):
        pass

    def first(self):
        return 0


def explored(protocol, **options):
    return explore(Scenario(protocol=protocol, nodes=2, requests=0), **options)


def limits_of(protocol, **options):
    found = explored(protocol, **options)
    assert (found.verdict, found.complete) == ("ok", True)
    return "; ".join(found.scope.not_covered)


def with_note(make, note):
    """Return a list, dict or other object with an attribute `note`."""
    made = make()
    made.note = note
    return made


class SlotList(list):
    __slots__ = ("note",)


class NoteSet(set):
    pass


class NoteInt(int):
    pass


class Private:
    def __getstate__(self):
        return {}


@dataclass(frozen=True)
class Derived:
    value: InitVar[int]

    def __post_init__(self, value):
        object.__setattr__(self, "note", value)


class Shy(Enum):
    LOW, HIGH = 0, 8

    def __repr__(self):
        return "Shy"


LOW, HIGH = object(), object()
HIDING_PLACES = {
    "slot of a list": (functools.partial(with_note, SlotList), lambda it: it.note),
    "attribute of a set": (functools.partial(with_note, NoteSet), lambda it: it.note),
    "attribute of an int": (functools.partial(with_note, NoteInt), lambda it: it.note),
    "__getstate__": (functools.partial(with_note, Private), lambda it: it.note),
    "frozen dataclass": (Derived, lambda it: it.note),
    "enum": (Shy, lambda it: it.value),
    "sentinel": (lambda value: HIGH if value else LOW, lambda it: 8 * (it is HIGH)),
    "equal members": (lambda value: {Private() for _ in range(value + 1)}, lambda it: len(it) - 1),
    "maxlen": (lambda value: deque(maxlen=value), lambda it: it.maxlen),
    "partial": (lambda value: functools.partial(int, value), lambda it: it()),
    "iterator": (itertools.count, next),
    "closure": (lambda value: lambda: value, lambda it: it()),
    "order": (lambda value: OrderedDict.fromkeys((value, 8 - value)), lambda it: next(iter(it))),
    "alias": (lambda value: [[]] * 2 if value else [[], []], lambda it: 8 * (it[0] is it[1])),
}


@pytest.mark.parametrize("place", HIDING_PLACES)
def test_state_is_seen_wherever_a_node_keeps_it(place):
    hide, find = HIDING_PLACES[place]

    class First(Chooser):
        def keep(self, value):
            if self.count == 0:
                self.kept = hide(value)

        def first(self):
            return find(self.kept)

    class Smallest(First):
        def keep(self, value):
            if value == 0:
                self.kept = hide(value)

    assert explored(First).failure.replay().verdict == "violated"
    assert explored(Smallest).verdict == "ok"


@pytest.mark.parametrize("is_right", [False, True])
def test_attributes_of_a_message_that_are_no_fields_are_seen(is_right):
    class Tells(Chooser):
        def on_message(self, sender, message):
            if isinstance(message, Derived):
                self.learned(0, message.note)
            elif self.count == 0:
                self.count = 1
                self.send(sender, Derived(0 if is_right else message.value))

    assert explored(Tells).verdict == ("ok" if is_right else "violated")


STACK, TABLE, COUNTER, CONTEXT = [], {"a": 1}, itertools.count(), ContextVar("context")
LOCAL, NUMBERS = threading.local(), (number for number in itertools.count())


def toggle(_):
    """Change a variable, and change it back with the next call."""
    STACK.pop() if STACK else STACK.append(1)


def in_default(value, kept=[]):  # noqa: B006
    kept.append(value)


def in_attribute(value):
    in_attribute.last = value + 1


def in_new_global(value):
    global LAST  # noqa: PLW0603
    LAST = value


def in_closure():
    count = 0

    def keep(_):
        nonlocal count
        count += 1

    return keep


@functools.lru_cache(maxsize=8, typed=True)
def list_of(name, *, kind):
    return [name, kind]


@pytest.mark.parametrize(
    ("change", "named"),
    [
        (toggle, "STACK"),
        (in_default, "a default argument of in_default"),
        (in_attribute, "an attribute of in_attribute"),
        (in_new_global, "LAST"),
        (in_closure(), "count"),
        (lambda value: TABLE.update({str(value): TABLE.popitem()[1]}), "TABLE"),
        (lambda value: setattr(Private, "last", value), "an attribute of Private"),
        (lambda _: next(COUNTER), "COUNTER"),
        (lambda _: next(NUMBERS), "the generator NUMBERS"),
        (lambda value: CONTEXT.set(value), "CONTEXT"),  # noqa: PLW0108
        (lambda value: setattr(LOCAL, "last", value), "LOCAL"),
        (lambda value: list_of("a", kind="b").append(value), "the cache of list_of"),
    ],
)
def test_state_that_all_nodes_share_is_refused_by_name(change, named):
    class Shares(Chooser):
        def keep(self, value):
            change(value)

    with pytest.raises(InputError, match=rf"^cannot explore Shares: .*{named}\b.*line \d+"):
        explored(Shares)


def test_a_change_in_an_equal_copy_of_shared_state_is_refused():
    holder = [[]]

    class Shares(Chooser):
        def keep(self, value):
            holder[0].append(value)

    shared = SharedState(Scenario(protocol=Shares))
    holder[0] = []
    shared.require_unchanged()
    holder[0].append(1)

    with pytest.raises(InputError, match="holder"):
        shared.require_unchanged()


class InCachedList(Chooser):
    @functools.cache  # noqa: B019
    def offers(self):
        return []

    def keep(self, value):
        self.offers().append(value)


class InCachedResult(Chooser):
    @functools.cache  # noqa: B019
    def first(self):
        return self.last

    def keep(self, value):
        self.last = value
        self.first()


class InOwnCache(Chooser):
    def keep(self, _):
        self.offers = functools.cache(list)


@pytest.mark.parametrize("protocol", [InCachedList, InCachedResult, InOwnCache])
def test_state_in_the_cache_of_a_method_is_refused(protocol):
    with pytest.raises(InputError, match=r"(cache of \w+|InOwnCache)\.(offers|first)"):
        explored(protocol)


T = TypeVar("T")
LOG, WORD = logging.getLogger(__name__), re.compile(r"\w+")


class Rights(Flag):
    READ, WRITE = 1, 2


@dataclass(frozen=True, slots=True)
class Box(Generic[T]):
    content: T


@functools.cache
def quorums(size):
    return [set(one) for one in itertools.combinations(range(size), 2)]


def test_harmless_caches_and_constants_change_no_count():
    class Uses(Chooser):
        @functools.cache  # noqa: B019
        def majority(self):
            return len(self.nodes) // 2 + 1

        @functools.singledispatchmethod
        def keep(self, _):
            LOG.debug("%s", (self.majority(), quorums(3), WORD.match("a"), LOW))
            self.things = logging.getLogger(self.name), Fraction(1, 2), ~Rights.READ, Box(1)

    found = explored(Uses, full=True)

    assert (found.verdict, found.states) == ("ok", explored(Chooser, full=True).states)
    assert [one.rpartition(".")[2] for one in found.scope.unseen] == ["majority holds"]


def test_a_shared_object_that_cannot_be_read_is_named():
    base = sqlite3.connect(":memory:")

    class Asks(Chooser):
        def first(self):
            return base.execute("select 0").fetchone()[0]

    assert "what base holds (a Connection)" in limits_of(Asks)
    base.close()


def test_reading_the_time_is_refused_although_the_node_catches_everything():
    class Catches(Chooser):
        def first(self):
            try:
                return int(self.now)
            except BaseException:  # noqa: BLE001
                return 0

    with pytest.raises(InputError, match=r"it reads the time, .* \(test_hidden_state.py, line"):
        explored(Catches)


def test_a_change_of_a_frozen_message_is_refused():
    class Marks(Node):
        def on_start(self):
            self.send(self.peers, Derived(0))

        def on_message(self, _, message):
            vars(message)["note"] += 1

    with pytest.raises(InputError, match="it changes a frozen Derived"):
        explored(Marks)


def checked_by(invariant):
    class Checked(Chooser):
        invariants = (invariant,)

        def on_start(self):
            super().on_start()
            self.votes = defaultdict(int)

    return Checked


def test_an_invariant_may_not_keep_state_outside_its_dict():
    def counts(nodes):
        toggle(nodes)

    with pytest.raises(InputError, match="STACK"):
        explored(checked_by(counts))


def test_the_answer_names_what_invariants_do_to_nodes():
    def changes(nodes):
        assert nodes[0].votes["a"] == 0

    def keeps(nodes, seen):
        seen["votes"] = nodes[0].votes

    def copies(nodes, seen):
        seen["votes"] = dict(nodes[0].votes)

    assert "what invariants change" in limits_of(checked_by(changes))
    assert "without copying" in limits_of(checked_by(keeps))
    assert explored(checked_by(copies)).scope.unseen == ()


def test_the_answer_names_handlers_that_run_before_a_write_is_durable():
    protocol, limit = checked_by(lambda _: None), "before an earlier write is durable"

    assert limit in limits_of(protocol, crashes=1)
    assert limit not in limits_of(protocol) + limits_of(Chooser, crashes=1)


def test_the_answer_names_a_handler_that_is_never_called():
    class Resumes(Chooser):
        def on_resume(self):
            self.learned(0, 8)

    assert "on_resume" in limits_of(Resumes)
    assert "on_resume" not in limits_of(Chooser)


def test_text_and_json_name_the_order_of_sets():
    command = "explore", "--protocol", f"{__file__}:Chooser", "--set=nodes=2", "--set=requests=0"
    limit = "code that depends on the order of a set"

    assert limit in " ".join(in_process(*command)[1].split())
    assert limit in " ".join(json.loads(in_process(*command, "--json")[1])["not_covered"])
