"""One long run of a scenario, which shows how long its protocol takes to react to a fault.

Clients may be served well while a protocol counts missed heartbeats, and only later brings in a
spare. No pending timer shows that. So the rehearsal watches a healthy cluster, a few failures and
their repairs for minutes each, under a light load and without message loss. The *reaction* to a
fault ends at the last moment when some activity begins or ceases, including requests that are late
or in time. If a long outage then shows a slower reaction, the rehearsal is repeated with more time.
"""

from collections import Counter

import msgspec

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.scenario.failing_units import FailingUnit
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import TimerEvent
from paxos_des.sweep.long_run.activities import SILENT_GAPS, Activities
from paxos_des.sweep.long_run.awaited_timers import SlowTimers, timer_family, too_slow
from paxos_des.sweep.long_run.chain import OutageChain, Voters
from paxos_des.sweep.long_run.long_outage import KnownActivities, slow_reaction
from paxos_des.sweep.long_run.stage import (
    CALM_REQUESTS,
    CALM_US,
    Deadline,
    OutageStage,
    Steps,
    missed_share,
    run_lightly,
)

WATCH_US = 130_000_000
"""The least time for each state, unless the horizon is longer: over twice a delay of a minute."""
PATIENCE = 3
"""A reaction or timer may take this many times as long."""
STEP_US = 1_000_000
MARGIN = 1.25
"""Other runs may react somewhat later than this one."""
BUSY = 0.8
"""A node is busy if it sends this share of the messages that the busiest of its group sends."""
TELLING_MESSAGES = 20
CHEAP_EVENTS = 60_000
"""After the typical nodes, the others fail too, until the run has had this many events."""
LATE, IN_TIME = "late", "in time"
ENDED_EARLY = "the run that watches for slow reactions ended early: "


class Habits(msgspec.Struct):
    """What a rehearsal has shown. It is plain data, because workers get it from the sweep."""

    after_failure_us: int = 0  # how long the cluster may react, although it seems calm
    after_repair_us: int = 0
    longest_reaction_us: int = 0  # including those that clients notice
    longest_wait_us: int = 0  # for a timer
    routine_timers: dict[str, int] = {}  # see `SlowTimers`
    voters: Voters | None = None  # if they never change
    quiet_nodes: tuple[NodeId, ...] = ()  # those that are not busy in a healthy cluster
    is_sometimes_late: bool = False  # even when the cluster has settled
    doubt: str | None = None  # why the reaction may take longer


def rehearse(scenario: Scenario, deadline_us: int) -> Habits:
    """Return the habits of a scenario's protocol. They are the same for all seeds of a sweep."""
    watch_us = max(WATCH_US, scenario.horizon_us)
    first = _rehearsal(scenario, deadline_us, watch_us)
    habits = first.habits
    if habits.doubt is not None:
        return habits
    watched_us = max(watch_us, habits.longest_reaction_us)
    reactions = (
        slow_reaction(scenario, deadline_us, unit, watched_us, first.known)
        for unit in first.tolerated
    )
    slow = max(
        filter(None, reactions), key=lambda it: (it.error is not None, it.after_us), default=None
    )
    if slow is None:
        return habits
    if slow.error is not None:
        habits.doubt = ENDED_EARLY + slow.error
    elif slow.after_us > habits.longest_wait_us:
        habits.doubt = (
            f"the cluster reacts to a failure after {slow.after_us / 60e6:.0f} minutes, when the "
            f"runs have stopped watching (raise horizon to {slow.after_us / 2e6:.0f}s)"
        )
    else:
        habits = _rehearsal(scenario, deadline_us, round(MARGIN * slow.after_us)).habits
    return habits


def _rehearsal(scenario: Scenario, deadline_us: int, watch_us: int) -> _Rehearsal:
    made: list[_Rehearsal] = []

    def direct(cluster: Cluster) -> None:
        made.append(_Rehearsal(OutageStage(cluster, deadline_us), scenario, watch_us))

    run = run_lightly(scenario, STEP_US, direct)
    if not made[0].is_finished:
        why = run.first_violation.message if run.first_violation else "it ran out of requests"
        made[0].habits.doubt = ENDED_EARLY + why
    return made[0]


def _first_calm_us(deadlines: list[Deadline], from_us: int) -> int:
    """Return the first time at which no request has been late for `CALM_US`."""
    for at_us, is_missed in deadlines:
        if is_missed and at_us < from_us + CALM_US:
            from_us = max(from_us, at_us)
    return from_us + CALM_US


class _Rehearsal:
    def __init__(self, stage: OutageStage, scenario: Scenario, watch_us: int) -> None:
        self._stage, self._env = stage, stage.env
        self._chain = OutageChain(scenario)
        self._clients = frozenset(scenario.client_names)
        self._watch_us = watch_us
        self.habits = Habits(longest_wait_us=PATIENCE * self._watch_us)
        self.is_finished = False
        self.tolerated: list[FailingUnit] = []  # each gets a long outage
        self.known = KnownActivities(set(), set())
        self._activities = Activities(stage.cluster)  # of the present state
        self._fired: set[object] = set()
        self._period_us = 0  # of the slowest routine timer that has fired
        stage.cluster.trace.observe(TimerEvent, self._on_timer)
        self._env.process(self._direct())

    def _direct(self) -> Steps[None]:
        habits, stage = self.habits, self._stage
        yield from self._watch_healthy_cluster()
        habits.quiet_nodes = self._quiet_nodes()
        typical = self._typical_units()
        self.tolerated = self._tolerated_units(typical)
        for name in dict.fromkeys((*typical, *self._chain.units)):
            if name not in typical and stage.cluster.trace.events > CHEAP_EVENTS:
                break
            stage.fail(self._chain.units[name])
            reaction_us = yield from self._watch()
            habits.after_failure_us = max(habits.after_failure_us, reaction_us)
            self.known.after_failure.update(self._activities.seen)
            stage.repair(self._chain.units[name])
            reaction_us = yield from self._watch()
            habits.after_repair_us = max(habits.after_repair_us, reaction_us)
            if missed_share(stage.deadlines[-CALM_REQUESTS:]) == 1:  # it has not recovered
                break
        if len(self._activities.voters) == 1:
            habits.voters = self._activities.voters.pop()
        yield from self._watch_lost_quorum()
        self.is_finished = True
        self._env.stop()

    def _watch_healthy_cluster(self) -> Steps[None]:
        """Note the usual activities, and the timers that fire or are never reset."""
        timers, lengths_us = SlowTimers(self._stage.cluster, {}), Counter[str]()
        self._activities.seen.clear()
        self._fired.clear()
        steps, at_half_time = self._watch_us // STEP_US, set[int]()
        for step in range(steps):
            yield self._env.timeout(STEP_US)
            timers.look()
            for pending in timers.pending.values():
                family = timer_family(pending.timer)
                lengths_us[family] = max(lengths_us[family], pending.length_us)
            if step == steps // 2:
                at_half_time = set(timers.pending)
        fired = {timer_family(timer) for timer in self._fired}
        lingering = {
            timer_family(pending.timer)
            for number, pending in timers.pending.items()
            if number in at_half_time
        }
        self.habits.routine_timers = {family: lengths_us[family] for family in fired | lingering}
        self._period_us = max((lengths_us[family] for family in fired), default=0)
        self.habits.is_sometimes_late = any(one.is_missed for one in self._stage.deadlines)
        self.known.usual.update(self._activities.seen)

    def _quiet_nodes(self) -> tuple[NodeId, ...]:
        """Compare the nodes of each group, apart from the leader. A few messages say nothing."""
        sent, quiet = self._activities.sent, list[NodeId]()
        for members in self._stage.cluster.scenario.groups.values():
            others = [node for node in members if node != self._stage.leader]
            most = max((sent[node] for node in others), default=0)
            if most >= TELLING_MESSAGES:
                quiet += [node for node in others if sent[node] < BUSY * most]
        return tuple(quiet)

    def _typical_units(self) -> list[str]:
        """Return the leader, and the first busy node of each group, which is no idle spare. A node
        that cannot fail by itself is replaced by its region.
        """
        leader, chosen = self._stage.leader, []
        for members in ((leader,), *self._stage.cluster.scenario.groups.values()):
            others = [node for node in members if node != leader] or members
            busy = [node for node in others if node not in self.habits.quiet_nodes]
            units = self._chain.units.values()
            chosen += [unit.name for node in busy for unit in units if node in unit.nodes][:1]
        return chosen

    def _tolerated_units(self, typical: list[str]) -> list[FailingUnit]:
        """Return those that leave a quorum, and the leader only if there is no other."""
        chain = self._chain
        minor = [
            name for name in dict.fromkeys(typical) if chain.kind(frozenset({name})).has_quorum
        ]
        units = [chain.units[name] for name in minor]
        return [unit for unit in units if self._stage.leader not in unit.nodes] or units

    def _watch_lost_quorum(self) -> Steps[None]:
        """Look for a back-off without a limit, which would prolong a long outage."""
        chain = self._chain
        lost = [down for down in chain.shares if not chain.kind(down).has_quorum]
        if lost:
            for name in sorted(max(lost, key=chain.shares.__getitem__)):
                self._stage.fail(chain.units[name])
            yield from self._watch(only_timers=True)

    def _watch(self, *, only_timers: bool = False) -> Steps[int]:
        """Wait until the cluster has reacted to a fault. Return how long that may take, or 0 if it
        is over by the time that clients find the cluster calm.
        """
        env, habits, deadlines = self._env, self.habits, self._stage.deadlines
        began_us, first = env.now, len(deadlines)
        seen, reaction_us, timers = first, 0, SlowTimers(self._stage.cluster, habits.routine_timers)
        self._activities.seen.clear()
        end_us = began_us + self._watch_us
        if only_timers:  # a back-off is pending by then, and waiting requests are expensive
            end_us = began_us + self._watch_us // SILENT_GAPS
        while env.now < end_us and habits.doubt is None:
            yield env.timeout(STEP_US)
            for at_us, is_missed in deadlines[seen:]:
                self._activities.note(LATE if is_missed else IN_TIME, at_us)
            seen = len(deadlines)
            timers.look()
            if env.now < end_us:
                continue
            if not only_timers:
                reaction_us = self._last_change_us(began_us) - began_us
                end_us = began_us + 2 * reaction_us
            if reaction_us > habits.longest_wait_us:
                habits.doubt = "the cluster keeps changing long after a fault (raise horizon)"
            elif (timer := timers.last_awaited()) is not None:
                # Its effects may follow some time after it.
                end_us = max(end_us, timer.due_us + self._watch_us // SILENT_GAPS)
                if timer.due_us - began_us > habits.longest_wait_us:
                    habits.doubt = too_slow(timer)
        settled = deadlines[(first + seen) // 2 :]
        if settled and not only_timers and 0 < missed_share(settled) < 1:
            habits.is_sometimes_late = True
        # A reaction that waits for a periodic timer may come up to one period later.
        longest_us = round(MARGIN * reaction_us) + min(self._period_us, reaction_us)
        habits.longest_reaction_us = max(habits.longest_reaction_us, longest_us)
        calm_us = _first_calm_us(deadlines[first:], began_us + self._stage.deadline_us)
        return longest_us if began_us + reaction_us + STEP_US > calm_us else 0

    def _last_change_us(self, began_us: int) -> int:
        times_us = [began_us]
        for name, activity in self._activities.seen.items():
            is_noise = name == LATE and self.habits.is_sometimes_late
            if name not in self.known.usual and not is_noise:
                times_us.append(activity.first_us)
            if activity.has_ceased(began_us, self._env.now):
                times_us.append(activity.last_us)
        return max(times_us)

    def _on_timer(self, entry: TimerEvent) -> None:
        if not self.known.usual and entry.node not in self._clients:
            self._fired.add(entry.timer)
