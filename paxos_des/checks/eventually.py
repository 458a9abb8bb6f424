"""The check of a function in `Node.eventually`. It explains a missed deadline from the trace; the
function itself needs the nodes, and is called by `cluster.eventually_watch`.
"""

from collections.abc import Callable
from typing import Any

from paxos_des.checks.check import FAULT_EVENTS, Check, Observers, Verdict
from paxos_des.checks.livelock import LivelockDetector
from paxos_des.checks.liveness import describe_outside
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import (
    OUTSIDE_CORE,
    CompleteEvent,
    ErrorEvent,
    InvokeEvent,
    RecoveredEvent,
    RecoveringEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
    stall_end_us,
)

NEW_DEADLINE = (*FAULT_EVENTS, InvokeEvent, CompleteEvent, RecoveringEvent, RecoveredEvent)
"""The events at which the deadline begins again. A request does, as its answer comes later."""


class Eventually(Check):
    """A function holds at some moment within `liveness_deadline` after the last fault and the last
    answer. An `ErrorEvent` with its name says that it did not; without one, the verdict is
    `outcome`.
    """

    def __init__(self, name: str, deadline_us: int | None, outcome: Verdict | None = None) -> None:
        self.name = name  # type: ignore[misc] # of this check, not the class
        self.outcome: Verdict = outcome or ("not checked" if deadline_us is None else "unknown")
        self.reason = "a violation of another check ended the run"  # until it is judged
        if outcome is not None:  # of a saved trace
            self.reason = "the run did not decide it, and a trace cannot (`run` says why)"
        self._deadline_us = deadline_us
        self._last: TraceEvent | None = None
        self._outside: list[str] = []  # a sentence for each node outside the core
        self._livelock = LivelockDetector()

    def observers(self) -> Observers:
        if self._deadline_us is None:
            return {}
        observers: dict[type, Callable[[Any], None]] = dict.fromkeys(NEW_DEADLINE, self._on_begin)
        observers |= dict.fromkeys((SendEvent, TimerEvent), self._livelock.on_event)
        return observers | {ErrorEvent: self._on_error}

    @property
    def verdict(self) -> Verdict:
        return self.outcome if self.violation is None else "violated"

    def why_unknown(self) -> str:
        return self.reason

    def _on_begin(self, entry: TraceEvent) -> None:
        self._last = entry
        if getattr(entry, "action", None) == OUTSIDE_CORE:
            self._outside.append(f"{entry.node} {describe_outside(entry)}. ")
        elif getattr(entry, "action", None) == "healed":
            self._outside.clear()

    def _on_error(self, entry: ErrorEvent) -> None:
        if entry.check != self.name or self._deadline_us is None:
            return
        last = self._last
        since_us, index = (0, -1) if last is None else (stall_end_us(last), last.index)
        due_us = since_us + self._deadline_us
        where = f" ({entry.traceback[-1]})" if entry.traceback else ""
        message = (
            f"{entry.error}{where}. It held at no moment within "
            f"{format_duration(self._deadline_us)} after {_describe_beginning(last)}. "
            f"{''.join(self._outside)}{self._livelock.describe(since_us, due_us, entry.time_us)}"
        )
        self.violate(due_us, message, index, entry.index)


def _describe_beginning(last: TraceEvent | None) -> str:
    if last is None:
        return "the start"
    at = format_duration(last.time_us)
    if isinstance(last, InvokeEvent):
        return f"the last request, at {at}, which has no answer"
    if isinstance(last, CompleteEvent) and last.outcome == "info":
        return f"the last request was given up, at {at}"
    return f"the last {'answer' if isinstance(last, CompleteEvent) else 'fault'}, at {at}"
