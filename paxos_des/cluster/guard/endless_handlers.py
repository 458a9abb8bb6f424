"""Tells from samples of a thread's call stack that a handler does not return."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from types import CodeType, FrameType
from typing import Literal, NamedTuple

from paxos_des.cluster.guard.frames import loop_line, users_frames
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.code_caches import ON_CODE_CHANGE
from paxos_des.support.debugger import is_debugged
from paxos_des.support.signals import package_of

SAMPLES_MIN = 5
"""One long pause, such as a garbage collection, is no endless loop."""
KNOWN_SHARE = 1 / 50
"""The share of the limit for a loop that has exceeded it before: see `recognising_loops`."""
TRACED_WEIGHT = 0.2
"""How much time counts under a tool that follows each line, such as coverage.py."""
COUNTED_WEIGHT = 0.4
"""How much time counts while a handler sends or writes: `event_limit` stops it exactly."""


class Occasion(NamedTuple):
    """Tells one call of a handler from all others."""

    moment: object  # the scenario, and the place in the run
    choices: object  # the seed and the schedule


Recognition = Literal["same run", "same moment", "anywhere"]
_recognition: ContextVar[Recognition] = ContextVar("recognition", default="same run")
_known_loops: dict[tuple[CodeType, int | None], list[Occasion]] = {}
ON_CODE_CHANGE.append(_known_loops.clear)
present_recognition = _recognition.get


@contextmanager
def recognising_loops(where: Recognition) -> Iterator[None]:
    """Set where a loop that has exceeded the limit is stopped early.

    By default, that is only in a repetition of the same run: elsewhere it may be slow but finite.
    "same moment" is for the same run under another name, such as the schedule of a seed.
    "anywhere" is a guess, which a run outside this context has to confirm.
    """
    token = _recognition.set(where)
    try:
        yield
    finally:
        _recognition.reset(token)


class HandlerTimer:
    """Measures the CPU time of the handler that runs."""

    def __init__(self, scenario: Scenario, recognition: Recognition) -> None:
        self._scenario, self._recognition = scenario, recognition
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
        self, stack: Sequence[FrameType], cpu_s: float, actions: int, occasion: Occasion
    ) -> list[tuple[FrameType, int]] | None:
        """Return the calls from the handler up to its loop, if it is over the limit."""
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
        return self._find_loop(frames, occasion, only_known=share < 1)

    def _is_known(self, place: tuple[CodeType, int | None], occasion: Occasion) -> bool:
        known = _known_loops.get(place, [])
        if self._recognition == "same moment":
            return any(one.moment == occasion.moment for one in known)
        return bool(known) if self._recognition == "anywhere" else occasion in known

    def _find_loop(
        self, frames: Sequence[FrameType], occasion: Occasion, *, only_known: bool
    ) -> list[tuple[FrameType, int]] | None:
        places = [(frame.f_code, loop_line(frame)) for frame in frames]
        if only_known:
            depths = [
                depth for depth, place in enumerate(places) if self._is_known(place, occasion)
            ]
            if not depths:
                return None
        else:
            depths = [depth for depth, place in enumerate(places) if place[1]] or [0]
        depth = depths[-1]
        if not (only_known and self._recognition == "anywhere"):
            _known_loops.setdefault(places[depth], []).append(occasion)
        code, line = places[depth]
        stack = [(frame, frame.f_lineno) for frame in frames[:depth]]
        stack.append((frames[depth], line or code.co_firstlineno))
        return stack


def _is_excused(stack: Sequence[FrameType]) -> bool:
    """Return whether the time goes to a debugger, or to an import."""
    return is_debugged() or any(
        package_of(frame) in ("bdb", "importlib")
        or program_hooks().prepares_import(frame)
        or getattr(frame.f_trace, "__module__", "") == "bdb"
        for frame in stack
    )
