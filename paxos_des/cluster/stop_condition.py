"""What ends a run before its horizon: all commands are answered, or learned by all leaders."""

from collections.abc import Callable

from paxos_des.checks.watermark import WatermarkSet
from paxos_des.names import NodeId
from paxos_des.runtime.commands import Command, Slot
from paxos_des.runtime.events import InstallEvent, SnapshotEvent
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.events import CompleteEvent, LearnEvent, RestartEvent, TraceEvent
from paxos_des.sim.trace import Trace


class StopCondition:
    """Ends a run a grace period after its condition is met, but not before the nemesis is done.

    `answered`: every command is answered. `learned`: also, every leader that is up and not failed
    has learned everything. `horizon`: the run does not end early. Without `has_answers`, `learned`
    does not wait for answers.
    """

    def __init__(
        self,
        scenario: Scenario,
        env: DeterministicEnvironment,
        trace: Trace,
        *,
        has_answers: bool = True,
    ) -> None:
        self.is_met = False
        self._env = env
        self._settle_us = scenario.grace_period_us
        self._stop_when = scenario.stop_when
        self._unanswered = scenario.total_requests
        self._awaits_answers = scenario.stop_when != "horizon"
        self._may_end = scenario.nemesis is None
        self._lacks: UnlearnedCommands | UnlearnedSlots | None = None
        self._excused: set[NodeId] = set()
        if scenario.stop_when == "learned":
            may_forget = scenario.state_machine != "none" or scenario.has_disks
            has_few_slots = scenario.max_slots != "unbounded"
            unlearned = UnlearnedSlots if may_forget or has_few_slots else UnlearnedCommands
            self._lacks = unlearned(scenario, trace, self.check)
            if has_few_slots or not has_answers:
                # A command may lose the only slot, and is never answered.
                self._unanswered, self._awaits_answers = 0, False
        if self._awaits_answers:
            trace.observe(CompleteEvent, self._on_complete)

    def ignore_leader(self, name: NodeId) -> None:
        self._excused.add(name)
        self.check()

    def await_leader(self, name: NodeId) -> None:
        self._excused.discard(name)

    def check(self) -> None:
        """End the run if nothing is missing."""
        if self.is_met or self._stop_when == "horizon" or not self._may_end:
            return
        if self._unanswered > 0:
            return
        if self._lacks is not None and not self._excused.issuperset(self._lacks.who()):
            return
        self.is_met = True
        self._env.call_at(self._env.now + self._settle_us, self._end, None)

    def _end(self, _: None) -> None:
        self.is_met = self._unanswered <= 0  # a fault may have added a request
        if self.is_met:
            self._env.stop()

    def await_request(self) -> None:
        """Wait for the answer to one more request, which a fault has added."""
        self._unanswered += self._awaits_answers

    def await_nemesis(self, until_us: int) -> None:
        """Check again when the nemesis has undone all faults; it must exist already."""
        self._env.call_at(until_us, self._open, None)

    def _open(self, _: None) -> None:
        self._may_end = True
        self.check()

    def break_cycles(self) -> None:
        """Break reference cycles: see `Cluster.break_cycles`."""
        self._lacks = None

    def _on_complete(self, _: CompleteEvent) -> None:
        self._unanswered -= 1
        if not self._unanswered:
            self.check()


class UnlearnedCommands:
    """The number of commands that each leader has not learned."""

    def __init__(self, scenario: Scenario, trace: Trace, check: Callable[[], object]) -> None:
        self._check = check
        self._missing = dict.fromkeys(scenario.leader_names, scenario.total_requests)
        self._clients = frozenset(scenario.client_names)
        self._learned = {name: WatermarkSet() for name in self._missing}
        trace.observe(LearnEvent, self._on_learn)

    def who(self) -> list[NodeId]:
        return [name for name, missing in self._missing.items() if missing > 0]

    def _on_learn(self, entry: LearnEvent) -> None:
        name, value = entry.node, entry.value
        if not isinstance(value, Command) or value.client not in self._clients:
            return
        if not self._learned[name].add(value.client, value.sequence):
            return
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
        self._end = 0 if scenario.max_slots == "unbounded" else scenario.max_slots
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
