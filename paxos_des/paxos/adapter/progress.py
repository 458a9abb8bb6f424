"""Which leaders have not learned everything yet, for `stop_when = "learned"`."""

from collections.abc import Callable

from paxos_des.checks.watermark import WatermarkSet
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Slot, commands_in
from paxos_des.node.runtime.events import InstallEvent, SnapshotEvent
from paxos_des.paxos.settings import settings_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import CompleteEvent, LearnEvent, RestartEvent, TraceEvent
from paxos_des.sim.trace import Trace


def scarce_slots(scenario: Scenario) -> int | None:
    """Return `max_slots` if it is too small for all requests, as in the preset `duel`."""
    slots = settings_of(scenario).max_slots
    return slots if slots != "unbounded" and slots < scenario.total_requests else None


class UnlearnedCommands:
    """The number of commands that each leader has not learned."""

    awaits_answers = True

    def __init__(self, scenario: Scenario, trace: Trace, check: Callable[[], object]) -> None:
        self._check = check
        self._missing = dict.fromkeys(scenario.leader_names, scenario.total_requests)
        self._clients = frozenset(scenario.client_names)
        self._learned = {name: WatermarkSet() for name in self._missing}
        trace.observe(LearnEvent, self._on_learn)

    def who(self) -> list[NodeId]:
        return [name for name, missing in self._missing.items() if missing > 0]

    def _on_learn(self, entry: LearnEvent) -> None:
        name = entry.node
        for one in commands_in(entry.value):
            if one.client in self._clients and self._learned[name].add(one.client, one.sequence):
                self._missing[name] -= 1
                if not self._missing[name]:
                    self._check()


class UnlearnedSlots:
    """Which slots each leader has not learned, up to the last one that any leader has.

    Leaders that crash or install snapshots know slots, but not commands; and some commands take no
    slot, or find none if their number is limited.
    """

    def __init__(self, scenario: Scenario, trace: Trace, check: Callable[[], object]) -> None:
        self._check = check
        names = scenario.leader_names
        # By leader, the first slot that it has not learned, and the later ones that it has.
        self._first: dict[NodeId, Slot] = dict.fromkeys(names, 0)
        self._beyond: dict[NodeId, set[Slot]] = {name: set() for name in names}
        slots = settings_of(scenario).max_slots
        self._end = 0 if slots == "unbounded" else slots
        self.awaits_answers = slots == "unbounded"  # else a command may lose the only slot
        for event, observer in (
            (CompleteEvent, self._on_complete),
            (LearnEvent, self._on_learn),
            (SnapshotEvent, self._on_snapshot),
            (InstallEvent, self._on_snapshot),
            (RestartEvent, self._on_restart),
        ):
            trace.observe(event, observer)

    def who(self) -> list[NodeId]:
        return [name for name, first in self._first.items() if first < self._end]

    def _on_learn(self, entry: LearnEvent) -> None:
        name, slot = entry.node, entry.slot
        self._end = max(self._end, slot + 1)
        if slot == self._first[name]:
            self._reach(name, slot + 1)
        elif slot > self._first[name]:
            self._beyond[name].add(slot)

    def _on_complete(self, entry: CompleteEvent) -> None:
        if entry.slot is not None:
            self._end = max(self._end, entry.slot + 1)

    def _on_snapshot(self, entry: SnapshotEvent) -> None:
        if entry.slot > self._first[entry.node]:
            self._reach(entry.node, entry.slot)

    def _on_restart(self, entry: TraceEvent) -> None:
        if entry.node in self._first:
            self._first[entry.node] = 0
            self._beyond[entry.node].clear()

    def _reach(self, name: NodeId, first: Slot) -> None:
        beyond = self._beyond[name]
        if beyond:
            while first in beyond:
                beyond.remove(first)
                first += 1
            self._beyond[name] = {slot for slot in beyond if slot > first}
        self._first[name] = first
        if first >= self._end:
            self._check()
