"""Finds timestamps in the fields of a history that the formats do not define.

The verdict is `unknown` if the order of events is in doubt. This happens if a violation depends on
the order of two events with the same time, or if an unrecognised timestamp field, such as `ts`,
suggests a different order.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from paxos_des.checks.histories.formats import HistoryEvent, UnusedValues, parse_time
from paxos_des.errors import InputError

_UNIT = r"(?:[num]?s|[num]?secs?|nanos?|micros?|millis?|(?:nano|micro|milli)?seconds)"
_EVENT_TIME = re.compile(rf"(?:time ?stamp|time|at)(?: ?{_UNIT})?|(?:ts|t) {_UNIT}")
_MAY_BE_TIME = re.compile(
    rf"(?:time|stamp|clock){_UNIT}?\b"
    rf"|\b(?:t|ts|at|date|when|now|wall|unix|utc|mono|monotonic|elapsed|{_UNIT})\b"
)
_OTHER_TIME = re.compile(
    r"timeout|latency|duration|delay|deadline|expir|lamport|logical|\b(?:ttl|rtt|took|end)\b"
)
_INVOCATION_TIME = re.compile(r"start|begin|invo[kc]|call")

_Times = list[tuple[HistoryEvent, float]]


def adopt_timestamps(events: Sequence[HistoryEvent], unused: dict[str, UnusedValues]) -> None:
    """If a field such as `time_ns` is clearly each event's time, use it like `time`."""
    if any(event.time is not None for event in events):
        return
    for name, values in unused.items():
        times = _timestamps(name, values) if _EVENT_TIME.fullmatch(_words(name)) else []
        if len(times) == len(events) and _rises_for_each_client(times):
            for event, time in times:
                event.time = time
            del unused[name]
            return


def contradicting_field(
    events: Sequence[HistoryEvent], unused: Mapping[str, UnusedValues]
) -> str | None:
    """Return an unused field that looks like a timestamp and contradicts the events' order.

    Sorting by it would be unsound, because it may be a logical or an unsynchronised clock.
    """
    if not unused or all(event.time is not None for event in events):
        return None
    for name, values in unused.items():
        times = _timestamps(name, values)
        by_event = {id(event): time for event, time in times}
        in_order = [by_event[id(event)] for event in events if id(event) in by_event]
        is_clock = _EVENT_TIME.fullmatch(_words(name)) or _rises_for_each_client(times)
        if is_clock and in_order != sorted(in_order):
            return name
    return None


def _words(name: str) -> str:
    """Split `wallTime` or `wall_time` into `wall time`."""
    return " ".join(re.findall(r"[A-Z]*[a-z]+|[A-Z]+", name)).lower()


def _timestamps(name: str, values: UnusedValues) -> _Times:
    """Return the times in a field, or nothing if it does not say when its events happened."""
    words = _words(name)
    if not _MAY_BE_TIME.search(words) or _OTHER_TIME.search(words):
        return []
    if _INVOCATION_TIME.search(words):
        values = [(event, value) for event, value in values if event.type == "invoke"]
    times = []
    for event, value in values:
        with suppress(InputError):
            if (time := parse_time(value, event.line)) is not None:
                times.append((event, time))
    is_duration = not any(time for event, time in times if event.type == "invoke")
    return [] if is_duration else times


def _rises_for_each_client(times: _Times) -> bool:
    latest: dict[str, float] = {}
    for event, time in times:
        if time < latest.get(event.client, time):
            return False
        latest[event.client] = time
    return True
