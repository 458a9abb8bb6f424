"""Reads a saved trace, and runs checks on it.

The file is read line by line, as it may be larger than memory. Nothing in it is executed.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from hashlib import sha256
from itertools import islice
from pathlib import Path
from typing import Any, Required, TypedDict

import msgspec

from paxos_des._files import short_path
from paxos_des.checks.suite import CheckSuite
from paxos_des.errors import TraceError
from paxos_des.paxos.messages import KINDS, AnyMessage
from paxos_des.paxos.records import Promised, Timer, Voted
from paxos_des.paxos.types import Ballot, Vote
from paxos_des.runtime.commands import Command, Slot, Value
from paxos_des.scenario.own_protocol import is_own
from paxos_des.sim.events import DurableEvent, RecoverEvent, SendEvent, TraceEvent, event_types
from paxos_des.sim.trace import TRACE_FORMAT, TRACE_VERSION, VERSION_WITH_CLASSES, TraceHeader

LINE_MAX = 2**24
"""Maximum length of a line, in bytes."""

_EVENTS = event_types()


class _Promise(TypedDict, total=False):
    """A promise in a `recover` entry."""

    ballot: Required[Ballot]
    slot: Slot
    from_slot: Slot


_TYPES: dict[str, Any] = {
    "message": AnyMessage,
    "ballot": Ballot,
    "value": Value,
    "command": Command,
    "timer": Timer,
}
"""The types of fields that `sim.events` declares as `Any`, because they depend on the protocol."""

_MESSAGES = frozenset(kind.__name__ for kind in KINDS)
"""The messages of Paxos. Events with others, of other protocols, are skipped."""
_STORED = {"Promised": Promised, "Voted": Voted}
"""The types of stored values that checks need. Others stay as they are."""


class _Event(msgspec.Struct):
    event: str


_event_of = msgspec.json.Decoder(_Event).decode
_decoders = {event: msgspec.json.Decoder(kind) for event, kind in _EVENTS.items()}
_fields = {
    kind: {name: _TYPES[name] for name in kind.__struct_fields__ if name in _TYPES}
    for kind in _EVENTS.values()
}
_fields[DurableEvent] = {}
_fields[RecoverEvent] = {"promised": tuple[_Promise, ...], "votes": tuple[Vote, ...]}


Lines = Iterator[tuple[bytes, TraceEvent | None]]


def read_trace(path: Path) -> tuple[TraceHeader, Lines]:
    """Return the header of a saved trace, and an iterator that reads its lines with their entries.
    An entry is None if no check needs it: an unknown event, or a message or note of another
    protocol.

    A file that cannot be read or is not a trace is a TraceError; so is, while iterating, a damaged
    entry. The message contains the line number.
    """
    lines = _lines(path)
    header = _header(next(lines, b""), path)
    return header, _entries(lines, path, is_paxos=not is_own(header.protocol))


def _lines(path: Path) -> Iterator[bytes]:
    reason: object = "not a regular file"
    try:
        if path.is_file() or not path.exists():
            with path.open("rb") as file:
                while line := file.readline(LINE_MAX):
                    yield line
            return
    except (OSError, ValueError) as error:  # a ValueError if the path contains a null byte
        reason = error.strerror if isinstance(error, OSError) else error
    message = f"cannot read trace {short_path(path)}: {reason}"
    raise TraceError(message)


def _header(line: bytes, path: Path) -> TraceHeader:
    expected = f'expected {{"format": "{TRACE_FORMAT}", "version": {TRACE_VERSION}, …}}'
    try:
        header = msgspec.json.decode(line, type=TraceHeader)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        got = "another line" if line else "an empty file"
        message = f"{path}, line 1: {expected}, got {got}"
        raise TraceError(message) from None
    if header.format != TRACE_FORMAT or header.version not in (TRACE_VERSION, VERSION_WITH_CLASSES):
        got = f"format {header.format[:40]!r}, version {header.version}"
        message = f"{path}, line 1: {expected}, got {got}"
        raise TraceError(message)
    return header


def _entries(lines: Iterator[bytes], path: Path, *, is_paxos: bool) -> Lines:
    for number, line in enumerate(lines, start=2):
        try:
            if not line.endswith(b"\n"):
                message = "the line is cut off"
                raise msgspec.DecodeError(message)  # noqa: TRY301 - the line number is added below
            entry = _entry(line, is_paxos=is_paxos)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            reason = str(error).replace("\n", " ")[:120]
            message = f"{path}, line {number}: invalid trace entry: {reason}"
            raise TraceError(message) from None
        yield line, entry


def _entry(line: bytes, *, is_paxos: bool) -> TraceEvent | None:
    event = _event_of(line).event
    if event not in _decoders:
        return None
    entry = _decoders[event].decode(line)
    typed = {}
    for field, kind in _fields[type(entry)].items():
        content = getattr(entry, field)
        if field == "message" and _is_foreign(content):
            return None
        if content is None and field == "ballot":
            continue  # the value was learned from another leader, without a ballot
        if field == "value" and not is_paxos:
            continue  # any data
        try:
            typed[field] = msgspec.convert(content, kind)
        except msgspec.ValidationError:
            if is_paxos or field != "message":
                raise
            return None  # a message of one's own with the name of one of Paxos
    if isinstance(entry, DurableEvent) and isinstance(entry.value, dict):
        stored = _STORED.get(str(entry.value.get("type")))
        if stored is not None:
            typed["value"] = msgspec.convert(entry.value, stored)
    return msgspec.structs.replace(entry, **typed)


def _is_foreign(content: object) -> bool:
    """Whether a message belongs to another protocol. If its type is not a string, it is damaged
    instead.
    """
    if not isinstance(content, dict):
        return False
    kind = content.get("type", "")
    return isinstance(kind, str) and kind not in _MESSAGES


def check_lines(suite: CheckSuite, lines: Lines) -> tuple[int, str]:
    """Run checks on a saved trace. Return its number of entries and its digest."""
    observers: defaultdict[type, list[Callable[[Any], None]]] = defaultdict(list)
    suite.observe(observers)
    count = end_us = 0
    digest = sha256()
    for line, entry in lines:
        count += 1
        digest.update(line)
        if entry is not None:
            end_us = entry.time_us
        kind: type = type(entry)
        if type(entry) is SendEvent:
            kind = type(entry.message)
        elif isinstance(entry, DurableEvent):
            kind = type(entry.value)
        for observer in observers[kind]:
            observer(entry)
    suite.finish(end_us)
    return count, digest.hexdigest()


def read_known_entries(path: Path) -> Iterator[dict[str, Any]]:
    """Yield the entries of a trace that has been read before without an error, as they are in the
    file. Entries of unknown events, whose fields nobody has checked, are left out.
    """
    for line in islice(_lines(path), 1, None):
        if _event_of(line).event in _EVENTS:
            # The first reading skips fields that no check needs, whatever bytes they have.
            yield msgspec.json.decode(line.decode(errors="replace"))
