"""Tells from samples of a thread's call stack that a handler does not return."""

import sys
from collections.abc import Sequence
from types import CodeType, FrameType

from paxos_des.errors import describe_call
from paxos_des.scenario.scenario import Scenario
from paxos_des.simulation.guard.frames import loop_line, package_of, users_frames

SAMPLES_MIN = 5
"""One long pause, such as a garbage collection, is no endless loop."""
KNOWN_SHARE = 1 / 50
"""The share of the limit for a loop that has exceeded it before: shrinking repeats a run often."""
TRACED_WEIGHT = 0.2
"""How much time counts under a tool that follows each line, such as coverage.py."""
COUNTED_WEIGHT = 0.4
"""How much time counts while a handler sends or writes: `event_limit` stops it exactly."""

_known_loops: set[tuple[CodeType, int | None, int, str]] = set()


class HandlerTimer:
    """Measures the CPU time of the handler that runs."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._common: Sequence[FrameType] = ()  # the calls that all samples have
        self._samples = self._actions = 0
        self._spent_s = self._cpu_s = 0.0

    @property
    def is_suspicious(self) -> bool:
        """Whether samples should be taken more often."""
        return bool(self._samples or _known_loops)

    @property
    def depth(self) -> int:
        """How many calls have lasted since the first sample."""
        return len(self._common)

    def sample(
        self, stack: Sequence[FrameType], cpu_s: float, actions: int
    ) -> tuple[str, tuple[str, ...]] | None:
        """Return the name of the handler and the calls up to its loop, if it is over the limit."""
        passed_s, self._cpu_s = cpu_s - self._cpu_s, cpu_s
        acts, self._actions = actions != self._actions, actions
        self._common = [old for old, new in zip(self._common, stack, strict=False) if old is new]
        frames = users_frames(self._common)
        if not frames or self._common[0] is not stack[0] or _is_excused(stack):
            self._common, self._samples, self._spent_s = stack, 0, 0.0
            return None
        self._samples += 1
        weight = TRACED_WEIGHT if frames[0].f_trace else 1
        self._spent_s += passed_s * weight * (COUNTED_WEIGHT if acts else 1)
        share = self._spent_s * 1e6 / self._scenario.handler_cpu_limit_us
        if self._samples < SAMPLES_MIN or share < KNOWN_SHARE:
            return None
        return self._find_loop(frames, only_known=share < 1)

    def _find_loop(
        self, frames: Sequence[FrameType], *, only_known: bool
    ) -> tuple[str, tuple[str, ...]] | None:
        settings = self._scenario.handler_cpu_limit_us, repr(self._scenario.params)
        places = [(frame.f_code, loop_line(frame), *settings) for frame in frames]
        if only_known:
            depths = [depth for depth, place in enumerate(places) if place in _known_loops]
            if not depths:
                return None
        else:
            depths = [depth for depth, place in enumerate(places) if place[1]] or [0]
        depth = depths[-1]
        _known_loops.add(places[depth])
        code, line, *_ = places[depth]
        callers = [describe_call(frame.f_code, frame.f_lineno) for frame in frames[:depth]]
        return frames[0].f_code.co_name, (
            *callers,
            describe_call(code, line or code.co_firstlineno),
        )


def _is_excused(stack: Sequence[FrameType]) -> bool:
    """Return whether the time goes to a debugger, or to an import."""
    monitoring = getattr(sys, "monitoring", None)
    if "pydevd" in sys.modules or (monitoring and monitoring.get_tool(monitoring.DEBUGGER_ID)):
        return True
    return any(
        package_of(frame) in ("bdb", "importlib")
        or getattr(frame.f_trace, "__module__", "") == "bdb"
        for frame in stack
    )
