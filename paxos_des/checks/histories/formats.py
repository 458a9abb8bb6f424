"""Reads the events of a client history from a log of Jepsen, from EDN or from JSON."""

# ruff: noqa: ANN401 - values of any history

import json
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, NoReturn

import msgspec

from paxos_des.checks.histories.edn import SPACE, EdnMap, parse_edn
from paxos_des.checks.histories.log_stamps import Stamp, find_stamp
from paxos_des.errors import InputError, describe_input, mismatch
from paxos_des.support.files import without_repeated_keys
from paxos_des.support.text import TOO_DEEP, numbered_lines

ABSENT: Any = msgspec.UNSET
"""Stands for a field that an event does not have."""
_TYPES = ("invoke", "ok", "fail", "info")
_NEMESIS = "nemesis"
_TIME_FIELDS = ("time", "at_us", "timestamp")
_COMMON = {"client", "process", "type", "sequence", "index", "error", "exception", *_TIME_FIELDS}
_JEPSEN_FIELDS = {*_COMMON, "f", "key", "value"}
_OWN_FIELDS = {*_COMMON, "operation", "result", "slot"}
_MEANINGFUL = {"k", "key", "keys", "register", "object", "value", "result", "output", "return"}
"""Fields that would probably change the verdict. They are understood or refused."""
_LAYOUT = (
    "with the fields process, type, f and value: a history has an event for each request, as "
    '{"process": 0, "type": "invoke", "f": "write", "value": 1}, and an "ok" for each response'
)


class HistoryEvent(msgspec.Struct, gc=False):
    """An event, as all formats have it. Jepsen's `value` has the arguments and the result.
    `Run.client_history` has `arguments`; then `value` is only the result.
    """

    line: int
    client: str
    type: str
    function: str
    value: Any
    key: Any = ABSENT
    arguments: Any = None
    sequence: int | None = None
    time: float | None = None
    index: int | None = None


UnusedValues = list[tuple[HistoryEvent, Any]]
"""The values of a field that the formats do not define, each with its event."""


def refuse_line(line: int, expected: str, got: object) -> NoReturn:
    raise InputError(mismatch(f"line {line}", expected, describe_input(got))) from None


_MAPS = re.compile(rf'{SPACE}(?:[\[(]{SPACE})?(?:[\])]|(?:#[\w./-]+\s*)?\{{\s*(?P<json>")?)')


def read_events(text: str) -> tuple[list[HistoryEvent], dict[str, UnusedValues]]:
    """Return the events of clients, and the fields that have no meaning here."""
    start = _MAPS.match(text)
    if start is None:
        return _of_log(text), {}
    unused: dict[str, UnusedValues] = {}
    decoder = json.JSONDecoder(object_pairs_hook=without_repeated_keys)
    form = ("JSON", decoder.raw_decode) if start["json"] else ("EDN", _parse_map)
    events = (_of_map(item, line, unused) for line, item in _items(text, *form))
    return list(filter(None, events)), unused


_NEXT = re.compile(rf"{SPACE}(#_|.)", re.DOTALL)


def _items(
    text: str, form: str, parse: Callable[[str, int], tuple[Any, int]]
) -> Iterator[tuple[int, Any]]:
    """Yield the values of a text with their lines. They may be in lists."""
    line, start, end, closing = 1, 0, 0, ""
    while found := _NEXT.match(text, end):
        line += text.count("\n", start, found.start(1))
        start, end = found.span(1)
        if found[1] in (closing or "[("):
            closing = {"[": "]", "(": ")"}.get(found[1], "")
            continue
        is_discarded = found[1] == "#_"
        try:
            item, end = parse(text, end if is_discarded else start)
        except (ValueError, RecursionError) as error:
            reason = TOO_DEEP if isinstance(error, RecursionError) else error
            message = f"line {line}: invalid {form}: {reason}"
            raise InputError(message) from None
        if not is_discarded:
            yield line, item
    if closing:
        message = f"line {line}: invalid {form}: the text ends too early"
        raise InputError(message)


def _parse_map(text: str, start: int) -> tuple[Any, int]:
    item, end = parse_edn(text, start)
    if isinstance(item, EdnMap):
        item = without_repeated_keys(list(zip(map(str, item[::2]), item[1::2], strict=True)))
    return item, end


def _of_map(item: Any, line: int, unused: dict[str, UnusedValues]) -> HistoryEvent | None:
    if not isinstance(item, dict) or item.keys().isdisjoint(("process", "client")):
        refuse_line(line, f"a map {_LAYOUT}", item)
    client = _name(item.get("process", item.get("client")), "a process or a client", line)
    if client == _NEMESIS:
        return None
    if "type" not in item or item.keys().isdisjoint(("f", "operation")):
        refuse_line(line, f"a map {_LAYOUT}", item)
    kind = _type(_name(item.get("type"), "a type", line), line)
    is_own = "operation" in item and "f" not in item
    others = item.keys() - (_OWN_FIELDS if is_own else _JEPSEN_FIELDS)
    for name in sorted(others):
        if name.strip().lower() in _MEANINGFUL:
            known = "operation and result" if is_own else "key and value"
            refuse_line(line, f"keys, arguments and results in the fields {known}", name)
    if is_own:
        operation = item["operation"]
        event = HistoryEvent(line, client, kind, "", item.get("result", ABSENT))
        match operation:
            case [str(function), *arguments] if function:
                event.function, event.arguments = _name(function, "an operation", line), arguments
            case _:  # only a user's model knows it
                event.arguments = [operation]
    else:
        function = _name(item.get("f"), "the name of an operation in the field f", line)
        if others and kind == "ok" and "value" not in item and function in ("read", "get"):
            refuse_line(line, "the result in the field value", item)
        key = ABSENT if item.get("key") is None else item["key"]
        event = HistoryEvent(line, client, kind, function, item.get("value"), key)
    event.sequence = _integer(item.get("sequence"), line) if is_own else None
    event.index = _integer(item.get("index"), line)
    event.time = parse_time(next((item[name] for name in _TIME_FIELDS if name in item), None), line)
    for name in sorted(others):
        unused.setdefault(name, []).append((event, item[name]))
    return event


def _name(found: object, expected: str, line: int) -> str:
    if not isinstance(found, str | int) or not str(found).isprintable():
        refuse_line(line, expected, found)
    return sys.intern(str(found).removeprefix(":"))


def _type(name: str, line: int) -> str:
    if name not in _TYPES:
        refuse_line(line, f"one of the types {', '.join(_TYPES)}", name)
    return sys.intern(name)


def _integer(found: object, line: int) -> int | None:
    if found is None or (type(found) is int and abs(found) < 2**63):
        return found
    return refuse_line(line, "an integer as index or sequence", found)


def parse_time(found: object, line: int) -> float | None:
    if found is None or type(found) is int:
        return None if found == -1 else found  # Jepsen writes -1 for no time
    if isinstance(found, str | float):
        with suppress(msgspec.DecodeError, ValueError):
            number: float = msgspec.json.decode(str(found), type=int | float)
            return number
        with suppress(ValueError, OverflowError):
            moment = datetime.fromisoformat(str(found))
            return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()
    return refuse_line(line, "a time as a number or in ISO 8601", found)


_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_LOGGED = re.compile(r"(?<!\S)(\S++)\s++:(invoke|ok|fail|info)\s++(:?[^\s,]++)\s++(\S.*)")
_BEGINS_EVENT = re.compile(r"(?:^|jepsen\.(?:util|print)\b[ :-]*+)\s*+\d++\s*+:[a-z]")
_AFTER_VALUE = re.compile(r'\s*$| *\t|\s+[:\[{(";]| {2}')
_END_OF_RUN = re.compile(r"jepsen\.core\W+(Run complete|Analyzing)")
_STAMP_ADVICE = "write all timestamps like 2024-01-31T10:00:00.000Z, or remove them"


class _LogClock:
    """Reads the times of a log's events, and refuses those that cannot be sorted."""

    def __init__(self) -> None:
        self._previous: Stamp | None = None
        self._latest: dict[str, Stamp] = {}  # by client

    def read(self, prefix: str, client: str, line: int) -> float | None:
        try:
            stamp = find_stamp(prefix)
        except ValueError:
            refuse_line(line, "a valid date and time", prefix.strip())
        if stamp is None:
            return None
        if self._previous is not None and not stamp.is_comparable(self._previous):
            expected = f"a timestamp that is comparable with {self._previous.text[:60]!r}"
            refuse_line(line, f"{expected} ({_STAMP_ADVICE})", stamp.text)
        # A client logs its own events in order, so its clock has jumped.
        if stamp.time < (latest := self._latest.get(client, stamp)).time:
            expected = f"no time before {latest.text[:60]!r} for process {client[:60]}"
            refuse_line(line, f"{expected} ({_STAMP_ADVICE})", stamp.text)
        self._previous = self._latest[client] = stamp
        return stamp.time


def _of_log(text: str) -> list[HistoryEvent]:
    """Return the events among the lines of a log, or of `history.txt`."""
    events: list[HistoryEvent] = []
    has_ended, clock = False, _LogClock()
    for line, content in numbered_lines(_COLOUR.sub("", text)):
        if has_ended and "jepsen." not in content:
            continue  # the analysis repeats operations
        event = _of_line(content, line, clock)
        if event is None:
            has_ended = has_ended or bool(events and _END_OF_RUN.search(content))
        elif has_ended:
            refuse_line(line, "the log of one test: split the file", "events of a second test")
        else:
            events.append(event)
    if not events:
        line, content = next(numbered_lines(text), (1, ""))
        refuse_line(line, f"a saved trace, Jepsen's log, or EDN or JSON {_LAYOUT}", content)
    return events


def _of_line(content: str, line: int, clock: _LogClock) -> HistoryEvent | None:
    found = _LOGGED.search(content)
    is_in_map = found and (found[1].endswith(":type") or "{:" in content[: found.end(1)])
    if found is None or is_in_map or not (found[1].isdecimal() or found[3].startswith(":")):
        if begun := _BEGINS_EVENT.search(content):
            refuse_line(
                line, "a process, a type, an operation and a value", content[begun.start() :]
            )
        return None
    client, kind, function = (_name(name, "a name", line) for name in found.groups()[:3])
    if client == _NEMESIS:
        return None
    value, rest = None, found[4]
    if kind in ("invoke", "ok"):  # the others may have any text in place of the value
        try:
            value, end = parse_edn(rest)
        except ValueError as error:
            refuse_line(line, f"a value in EDN: {error}", rest)
        if not _AFTER_VALUE.match(rest, end):
            refuse_line(line, "one value, with strings in quotes", rest)
    time = clock.read(content[: found.start()], client, line)
    return HistoryEvent(line, client, kind, function, value, time=time)
