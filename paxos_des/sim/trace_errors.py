"""Keeps the layout of this package out of the events of a trace, and so out of digests.

An exception may pass through a built-in role. Those calls help the reader, but their lines and
names change with each release. The line of an `ErrorEvent` therefore lists only the user's calls.
The full traceback goes into the header, which the digest does not cover, and readers put it back.
The same goes for the event's `details`.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from paxos_des.errors import PackageCall
from paxos_des.node.runtime.error_details import ErrorDetails
from paxos_des.sim.events import ErrorEvent

TRACEBACKS_MAX = 100
"""A header is one line, and a run that continues after a violation may raise many exceptions."""


class FullTraceback(msgspec.Struct, frozen=True):
    """The fields of an `ErrorEvent` as they were before `without_package_calls`."""

    handler: str
    traceback: tuple[str, ...]


def without_package_calls(event: ErrorEvent, tracebacks: dict[int, FullTraceback]) -> ErrorEvent:
    """Return an event as it is hashed. If that omits calls, add them to `tracebacks`."""
    users_calls = tuple(call for call in event.traceback if not isinstance(call, PackageCall))
    if users_calls == event.traceback:
        return event
    if len(tracebacks) < TRACEBACKS_MAX:
        tracebacks[event.index] = FullTraceback(event.handler, tuple(map(str, event.traceback)))
    handler = event.handler
    if isinstance(event.traceback[0], PackageCall) and not handler.startswith("on_"):
        handler = ""  # an internal function, such as a heartbeat process
    return msgspec.structs.replace(event, handler=handler, traceback=users_calls)


def without_details(event: ErrorEvent, errors: dict[int, ErrorDetails]) -> ErrorEvent:
    """Return an event without its details, and add them to `errors`."""
    if event.details is not None and len(errors) < TRACEBACKS_MAX:
        errors[event.index] = event.details
    return msgspec.structs.replace(event, details=None)


def with_package_calls(
    entry: dict[str, Any], tracebacks: Mapping[int, FullTraceback]
) -> dict[str, Any]:
    """Put the full traceback back into a decoded entry, and return the entry."""
    if entry["event"] == "error" and (full := tracebacks.get(entry["index"])):
        entry.update(handler=full.handler, traceback=list(full.traceback))
    return entry
