"""Records what each fault of a scenario has changed in a run."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field

from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import Network
from paxos_des.sim.scripted_timers import ScriptedTimers
from paxos_des.sim.storage import BRIEF_CRASHES

Place = tuple[NodeId, ...]
"""A node, or the two ends of a directed link."""
Hold = tuple[str, Place]
"""The kind of a fault, and its place."""


@dataclass(slots=True)
class FaultEffect:
    """What one fault has done, in all the times that it has begun."""

    has_target: bool = False  # it has found a node, link, timer or record
    has_changed: bool = False  # so far; `Effects.has_changed` also looks at what still lasts
    has_crashed_at_write: bool = False
    has_lacked_primary: bool = False  # it has begun before any node named one
    is_cut_short: bool = False  # by the end of the nemesis
    missed_link: Place | None = None  # it began at time 0, after a message had left on this link
    # By number and hold: the part of the fault that lasts there, and the count at its start.
    lasting: dict[tuple[int, Hold], tuple[Fault, int]] = field(default_factory=dict)


class Effects:
    """A fault changes a run if it changes the `state` of a place, or if something happens there
    while it lasts: a message on a link, an fsync on a disk. Each place counts that.
    """

    def __init__(self, machines: Mapping[NodeId, Machine], network: Network) -> None:
        self.by_fault: defaultdict[Fault, FaultEffect] = defaultdict(
            FaultEffect
        )  # those that have begun
        self.by_number: dict[int, FaultEffect] = {}
        self.prolonged: defaultdict[Hold, int] = defaultdict(int)  # beyond the end of a fault
        self.failed_until_healed: set[NodeId] | None = None  # by the end of the nemesis
        self._machines, self._network = machines, network

    def of(self, fault: Fault) -> FaultEffect:
        return self.by_fault.get(fault) or FaultEffect()

    def has_changed(self, fault: Fault) -> bool:
        effect = self.of(fault)
        return effect.has_changed or any(
            self._count(part, hold) > count for (_, hold), (part, count) in effect.lasting.items()
        )

    def note_change(self, number: int) -> None:
        if effect := self.by_number.get(number):
            effect.has_changed = True

    def begin(self, number: int, hold: Hold, fault: Fault) -> None:
        if effect := self.by_number.get(number):
            effect.lasting[number, hold] = fault, self._count(fault, hold)
            if not self._network.env.now and self._has_missed_message(fault, hold[1]):
                effect.missed_link = effect.missed_link or hold[1]

    def _has_missed_message(self, fault: Fault, place: Place) -> bool:
        if len(place) == 1 or not self._network.has_carried(*place):
            return False
        sent = (kind.__name__ for kind in self._network.sent_by_type)
        return not fault.types or any(name in fault.types for name in sent)

    def end(self, number: int, hold: Hold) -> None:
        if effect := self.by_number.get(number):
            fault, count = effect.lasting.pop((number, hold))
            effect.has_changed |= self._count(fault, hold) > count

    def state(self, number: int, place: Place) -> object:
        """Return what a fault may change of a node at once; None if the fault is not recorded."""
        if number not in self.by_number or len(place) > 1:
            return None
        it = self._machines[place[0]]
        own = self.by_number[number].lasting.get((number, ("crash", place)))
        has_other_fault = it.disk and it.disk.pending_faults > bool(own and own[0].rule.at_write)
        return it.state, it.is_failed, it._lives, it.clock and it.clock.rate_ppm, has_other_fault

    def on_end_of_nemesis(self) -> None:
        """Note which faults would last longer without it."""
        self.failed_until_healed = {name for name, it in self._machines.items() if it.is_failed}
        for fault, effect in self.by_fault.items():
            is_due = 0 < fault.length_us <= self._network.env.now - fault.at_us
            stays = effect.lasting and not fault.rule.corrupts and fault.when not in BRIEF_CRASHES
            goes_on = fault.count or (fault.rule.corrupts and fault.length_us)
            effect.is_cut_short = effect.has_target and bool(stays or goes_on) and not is_due

    def _count(self, fault: Fault, hold: Hold) -> int:
        """Return how often something has happened at a place that a fault would affect."""
        kind, place = hold
        if len(place) > 1:
            met = self._network.link(*place).met_faults
            return sum(met[name] for name in fault.types or met)
        machine = self._machines[place[0]]
        if kind == "slow":
            return machine.backlog.slowed
        if kind == "hold-timers":
            assert isinstance(machine.timers, ScriptedTimers), place
            return machine.timers.times_held[fault.timer_name]
        if machine.disk is not None and fault.rule.corrupts:
            return machine.disk.damaged_reads
        if machine.disk is not None and fault.rule.at_write:
            return self.prolonged[hold] + machine.disk.fsyncs + machine.disk.has_failed
        return self.prolonged[hold]
