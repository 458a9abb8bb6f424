"""The values that a violation is about, and where else they occur."""

# ruff: noqa: ANN401 - data of any protocol

from collections.abc import Hashable, Iterable, Sequence
from typing import Any, NamedTuple

from paxos_des.names import NODE_NAME, group_of
from paxos_des.node.values.classes import MAPPINGS
from paxos_des.report.differences import Update
from paxos_des.report.snapshots import ABSENT, is_variable, parts_of, scalars_in
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.vote_words import report_in
from paxos_des.report.wording import Entry
from paxos_des.sim.events import LearnEvent

Tokens = frozenset[Hashable]
_NONE: Tokens = frozenset()


class RequestId(NamedTuple):
    """What tells a request from all others."""

    client: str
    number: int


class Subject:
    """A value is recognised by its *tokens*: the requests, texts and operations in it. A number is
    none, because equal numbers mean different things.
    """

    def __init__(self, evidence: Sequence[Entry]) -> None:
        self._known: dict[int, tuple[Tokens, object]] = {}  # by the identity of the value
        self._known_sides: dict[int, tuple[list[Tokens], Update]] = {}
        self.slots: set[Hashable] = set()
        self.tokens: set[Hashable] = set()
        for entry in evidence:
            self.add(entry)

    def add(self, entry: Entry) -> None:
        """Add what an entry of the trace is about."""
        held = report_in(entry) or entry.get("message") or entry.get("value")
        inner = held if isinstance(held, dict) and entry["event"] != "learn" else entry
        self.slots.update(scalars_in(inner.get("slot"))[-1:])
        self.tokens |= self.tokens_in([_of_json(inner.get("value")), entry.get("command")])
        if "command" in entry:  # of an operation, the last word tends to be its own
            self.tokens |= self.tokens_in(_of_json(entry.get("result")))
            self.tokens |= self.tokens_in(scalars_in(entry["command"][2])[2:])

    def tokens_in(self, value: Any) -> Tokens:
        if isinstance(value, str):
            return frozenset((value,)) if value and not NODE_NAME.fullmatch(value) else _NONE
        if value is None or isinstance(value, int | float):
            return _NONE
        if id(value) not in self._known:
            self._known[id(value)] = _NONE, value  # it may contain itself
            self._known[id(value)] = self._find_tokens(value), value
        return self._known[id(value)][0]

    def _find_tokens(self, value: Any) -> Tokens:
        parts = list(parts_of(value))
        if isinstance(value, MAPPINGS):
            parts = [*value.values(), *value]
        match parts if not isinstance(value, set | frozenset) else ():
            case [str(client), int(number), *_] if group_of(client) == "client":
                return frozenset((RequestId(client, number),))
            case [str(), *rest, int()] if all(isinstance(one, str | int) for one in rest):
                return frozenset((tuple(parts),))
        return _NONE.union(*map(self.tokens_in, parts))

    def is_in(self, value: Any) -> bool:
        return not self.tokens.isdisjoint(self.tokens_in(value))

    def is_about(self, update: Update) -> bool:
        """Whether a change adds or removes one of the values, or is in their slot."""
        is_in_slot = not self.slots.isdisjoint(update.path[1:])
        return is_in_slot or not self.tokens.isdisjoint(self.gained(update) | self.removed(update))

    def is_loss(self, update: Update) -> bool:
        """Return whether a number goes down, or one of the values is removed."""
        return update.direction < 0 or self.drops(update)

    def drops(self, update: Update) -> bool:
        return not self.tokens.isdisjoint(self.removed(update))

    def held_after(self, call: HandlerCall) -> Tokens:
        """Return what a node holds after a step. A local variable counts only if the step moves a
        value into it, because a variable that is no longer used keeps its last value.
        """
        state = [value for name, value in call.after.items() if not is_variable(name)]
        moved = _NONE.union(*map(self.gained, call.lasting_updates)) - self.tokens_in(call.message)
        return moved.union(*map(self.tokens_in, state))

    def gained(self, update: Update) -> Tokens:
        old, new = self._sides(update)
        return new - old

    def removed(self, update: Update) -> Tokens:
        old, new = self._sides(update)
        return old - new

    def _sides(self, update: Update) -> Iterable[Tokens]:
        if id(update) not in self._known_sides:
            keys = _NONE.union(*map(self.tokens_in, update.keys))
            sides = [_NONE if one is ABSENT else self.tokens_in(one) | keys for one in update.rests]
            self._known_sides[id(update)] = sides, update
        return self._known_sides[id(update)][0]

    def decided_by(self, call: HandlerCall) -> Tokens:
        answered = (RequestId(one.to[0], one.message.sequence) for one in call.replies)
        return _NONE.union(answered, *map(self.decided_in, call.learned))

    def decided_in(self, event: LearnEvent) -> Tokens:
        return self.recorded_tokens(event.value)

    def recorded_tokens(self, value: Any) -> Tokens:
        return self.tokens_in(_of_json(value))


def _of_json(value: Any) -> Any:
    """Return a recorded value without the names of its classes and fields."""
    if isinstance(value, dict):
        return [_of_json(one) for name, one in value.items() if name not in ("$type", "type")]
    return list(map(_of_json, value)) if isinstance(value, list) else value
