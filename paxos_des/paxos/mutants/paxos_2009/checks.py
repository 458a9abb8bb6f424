"""Checks for bugs of the 2009 program that the checks of the package cannot see.

The threads of its message pumps can end, it has no replicas that could apply a command twice, and
it does not answer its clients.
"""

from typing import ClassVar

from paxos_des.checks.check import Check, Observers, Verdict
from paxos_des.checks.values import describe_value
from paxos_des.names import NodeId
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.mutants.paxos_2009.acceptor import WentDeaf
from paxos_des.paxos.types import Command
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import EmitEvent, InvokeEvent, LearnEvent

LEARNED_WITHIN_US = 120_000_000


class PumpsRun(Check):
    """The thread that receives a node's messages never dies."""

    name: ClassVar[str] = "pumps-run"

    def __init__(self, _: ClusterConfig) -> None: ...

    def observers(self) -> Observers:
        return {WentDeaf: self._on_deaf}

    def _on_deaf(self, entry: EmitEvent) -> None:
        what = f"the message pump of {entry.node} ended: {entry.what.why}"
        self.violate(entry.time_us, what, entry.index)


class OneSlotEach(Check):
    """A command is learned in one slot only; else it would be executed twice."""

    name: ClassVar[str] = "one-slot-each"

    def __init__(self, _: ClusterConfig) -> None:
        self._first: dict[tuple[NodeId, int], LearnEvent] = {}

    def observers(self) -> Observers:
        return {LearnEvent: self._on_learn}

    def _on_learn(self, entry: LearnEvent) -> None:
        value = entry.value
        if not isinstance(value, Command):
            return
        first = self._first.setdefault((value.client, value.sequence), entry)
        if first.slot != entry.slot:
            what = (
                f"{first.node} learned {describe_value(value)} in slot {first.slot}, "
                f"and {entry.node} learned it again in slot {entry.slot}"
            )
            self.violate(entry.time_us, what, first.index, entry.index)


class LearnedInTime(Check):
    """Some leader learns each request within two minutes. Only two variants have this check.

    Two minutes is time for eight housekeepings. The program does not resend messages, so this check
    makes no sense if messages are lost.
    """

    name: ClassVar[str] = "learned-in-time"

    def __init__(self, _: ClusterConfig) -> None:
        self._open: dict[tuple[NodeId, int], InvokeEvent] = {}
        self._is_over = True

    def observers(self) -> Observers:
        return {InvokeEvent: self._on_invoke, LearnEvent: self._on_learn}

    @property
    def verdict(self) -> Verdict:
        return super().verdict if self._is_over or self.violation is not None else "unknown"

    def why_unknown(self) -> str:
        return "the run ended less than two minutes after a request that no leader has learned"

    def finish(self, end_us: int) -> None:
        for entry in self._open.values():
            due_us = entry.time_us + LEARNED_WITHIN_US
            if due_us <= end_us:
                command = describe_value(entry.command)
                what = f"no leader learned {command} within {format_duration(LEARNED_WITHIN_US)}"
                self.violate(due_us, what, entry.index)
        self._is_over = not self._open

    def _on_invoke(self, entry: InvokeEvent) -> None:
        self._open.setdefault((entry.command.client, entry.command.sequence), entry)

    def _on_learn(self, entry: LearnEvent) -> None:
        if isinstance(entry.value, Command):
            self._open.pop((entry.value.client, entry.value.sequence), None)
