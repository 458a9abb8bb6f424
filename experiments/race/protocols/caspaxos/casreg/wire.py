"""Messages, and what the store means to its clients."""

from collections.abc import Generator
from dataclasses import dataclass
from random import Random
from typing import Any, NamedTuple

import simpy

type Steps[T] = Generator[simpy.Event, Any, T]
type Operation = tuple[str, ...]


class Ballot(NamedTuple):
    counter: int
    proposer: str


ZERO = Ballot(0, "")


@dataclass(frozen=True)
class Register:
    """The state of one key. A value of None is a tombstone."""

    born: Ballot  # versions start again after a collection
    version: int
    value: str | None


@dataclass(frozen=True)
class Prepare:
    call: int
    key: str
    ballot: Ballot
    age: int


@dataclass(frozen=True)
class Accept:
    call: int
    key: str
    ballot: Ballot
    age: int
    register: Register
    then: Ballot  # the next Prepare rides along


@dataclass(frozen=True)
class Invalidate:
    """Tells a proposer to forget its caches and to stay above a tombstone's ballot."""

    call: int
    ballot: Ballot


@dataclass(frozen=True)
class Fence:
    """Tells an acceptor to reject what the proposers sent before they were invalidated."""

    call: int
    ages: dict[str, int]


@dataclass(frozen=True)
class Remove:
    call: int
    key: str
    ballot: Ballot


@dataclass(frozen=True)
class Promise:
    call: int
    accepted: Ballot
    register: Register | None


@dataclass(frozen=True)
class Done:
    call: int
    age: int = 0


@dataclass(frozen=True)
class Conflict:
    call: int
    ballot: Ballot


@dataclass(frozen=True)
class Heartbeat:
    epoch: int


type Call = Prepare | Accept | Invalidate | Fence | Remove
type Answer = Promise | Done | Conflict


def apply(value: str | None, operation: Operation) -> str | None:
    """Return the value that an operation leaves behind. Each one answers with the old value."""
    match operation:
        case ("put", _, new):
            return new
        case ("create", _, new):
            return new if value is None else value
        case ("delete", _):
            return None
        case _:
            return value


def workload(random: Random, client: str, number: int) -> Operation:
    key, value = random.choice("xy"), f"{client}/{number}"
    return random.choice(
        [("get", key), ("put", key, value), ("create", key, value), ("delete", key)]
    )


def registers(
    state: dict[str, str | None] | None, operation: Operation
) -> tuple[dict[str, str | None], str | None]:
    state, key = state or {}, operation[1]
    return {**state, key: apply(state.get(key), operation)}, state.get(key)
