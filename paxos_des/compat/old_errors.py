"""Recovers the details of an exception from its text, which is all that files had before 0.10."""

import re
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from paxos_des.checks.check import INVARIANTS, NoErrors, Violation
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.errors import raise_if_from_outside
from paxos_des.node.runtime.error_details import ErrorDetails, Line
from paxos_des.sim.events import ErrorEvent

if TYPE_CHECKING:
    from paxos_des.search.failures.failure import Failure

_AT_END = ", at the end of the run"
_EXCEPTION = re.compile(r"(?:[A-Z]\w*)?(?:Error|Exception)(?=: |$)")
_LIMIT = re.compile(r"RunawayError: .* set (\w+)=\w+")
_CALL = re.compile(r"(.+), line (\d{1,9}), in (\S+)")
_CALL_AT_END = re.compile(r"(.*) \(((?:[^()]|\([^()]*\))+, line \d+, in \S+)\)")
_LIFTED_BAN = re.compile(
    r"RuntimeError: random\.\w+ gives another result|TypeError: send: expected a dataclass"
    r"|ValueError: .*: times are in seconds|does not expect messages, got"
)
_LEAK = re.compile(r"RuntimeError: (?:generator|coroutine|async generator) raised Stop")
"""These texts can never change, because the digests of old runs cover them."""


def is_lifted_ban(violation: Violation | None) -> bool:
    """Return whether an old rule has refused something that today's rules may allow."""
    return violation is not None and bool(_LIFTED_BAN.search(violation.message))


def is_same_leak(violation: Violation, failure: "Failure") -> bool:
    """Return whether both are a StopIteration that has escaped from a generator. Before 0.13, its
    line was that of the generator's caller.
    """
    return bool(_LEAK.search(violation.message) and _LEAK.search(failure.message))


def details_of_event(event: ErrorEvent) -> ErrorDetails:
    invariant = event.handler if event.check == INVARIANTS else None
    return _details(event.error, event.traceback[-1] if event.traceback else "", invariant)


def details_of_message(check: str, message: str) -> ErrorDetails:
    invariant = message.partition(": ")[0] if check == INVARIANTS else None
    return _details(*_error_and_call(check, message), invariant)


def with_exception_class(failure: "Failure") -> "Failure":
    """Complete a failure whose text is ambiguous: `NoQuorum: two votes` may name a class, or be the
    message of an assertion. Only a replay can tell.
    """
    details = details_of_message(failure.check, failure.message)
    error, _ = _error_and_call(failure.check, failure.message)
    name = error.removesuffix(_AT_END).partition(": ")[0]
    if details.exception or details.line is None or not name.isidentifier():
        return failure
    try:
        with quiet_nodes():
            violation = failure.replay("nothing").first_violation
    except Exception as problem:  # noqa: BLE001 - a replay reports it
        raise_if_from_outside(problem)
        return failure
    if violation is None or violation.exception != name:
        return failure
    return replace(failure, _details=msgspec.structs.replace(details, exception=name))


def _error_and_call(check: str, message: str) -> tuple[str, str]:
    text = message.partition(": ")[2] if check in (NoErrors.name, INVARIANTS) else message
    found = _CALL_AT_END.fullmatch(text)
    return (found[1], found[2]) if found else (text, "")


def _details(error: str, call: str, invariant: str | None) -> ErrorDetails:
    exception = _EXCEPTION.match(error.removesuffix(_AT_END))
    line, limit = _CALL.fullmatch(call), _LIMIT.fullmatch(error)
    return ErrorDetails(
        exception=exception[0] if exception else None,
        line=Line(line[1], int(line[2]), line[3]) if line else None,
        runaway=limit[1] if limit else None,
        is_at_end=error.endswith(_AT_END),
        invariant=invariant,
    )
