"""Notes which processes of a node start or are interrupted during a step, for a report.

A process that starts and ends within one step leaves no other trace in the simulator.
"""

import sys
from types import FrameType
from typing import Any

from paxos_des.sim.node_env.tracebacks import frames_of
from paxos_des.support.signals import package_of


class ProcessLog:
    """Both dicts are keyed by the generator or coroutine of a process."""

    def __init__(self) -> None:
        self.started: dict[Any, FrameType] = {}  # a frame keeps its last line after it has ended
        self.interrupted: dict[Any, tuple[str, int]] = {}  # the file and line of the interrupt

    def note_start(self, steps: object) -> None:
        if frame := next(frames_of(steps), None):
            self.started[steps] = frame

    def note_interrupt(self, steps: object) -> None:
        """Note the user's line that is interrupting a process now."""
        frame: FrameType | None = sys._getframe()
        while frame and package_of(frame) in ("simpy", "paxos_des"):
            frame = frame.f_back
        if frame:
            self.interrupted[steps] = frame.f_code.co_filename, frame.f_lineno
