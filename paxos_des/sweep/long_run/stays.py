"""Watches a *stay*, the time between two failures or repairs, and skips most of it.

A stay lasts for a time from its true distribution, so a quick repair can cut a failover short. But
once the cluster is calm or stalled, the rest of the stay is assumed to be the same, and is skipped.
"""

from dataclasses import dataclass
from math import ceil, inf

from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.delays import Delay, range_of
from paxos_des.sweep.long_run.assumptions import is_memoryless
from paxos_des.sweep.long_run.awaited_timers import SlowTimers, too_slow
from paxos_des.sweep.long_run.chain import Down, OutageChain, mean_of_delay
from paxos_des.sweep.long_run.draws import OutageDraws
from paxos_des.sweep.long_run.rehearsal import Habits
from paxos_des.sweep.long_run.stage import (
    CALM_REQUESTS,
    CALM_US,
    Deadline,
    OutageStage,
    Steps,
    missed_share,
)

STALL_US = 60_000_000
"""A cluster that has a quorum is stalled if it is not calm after this long."""
STEP_US = 1_000_000
"""Looks come at random within this time, so that faults meet periodic timers at any phase."""
BACKGROUND_REQUESTS, SAMPLE_REQUESTS = 1_000, 30
"""If requests may be late at any time, this many measure a healthy cluster, and any other state."""
HOPS = 10
"""A healthy cluster may be late if this many of the longest delays exceed its deadline."""
LONG_STAY = 100
"""A stay is hardly ever cut short if its mean is this many times the cluster's reaction."""


@dataclass
class Stay:
    """What was measured during a stay."""

    down: Down
    rate: float  # of the stays that it stands for
    is_after_repair: bool
    requests: int = 0
    late: int = 0
    skipped_us: float = 0  # on average
    skipped_late: float | None = None  # the share of late requests in that time, if there is any


def may_lose_by_chance(scenario: Scenario, deadline_us: int) -> bool:
    """Return whether the network or the disks can make a request late in a healthy cluster."""
    if scenario.drop or any(rule.drop for rule in scenario.links) or scenario.pump != "plain":
        return True
    delays: list[Delay] = [scenario.fsync, *(rule.delay for rule in scenario.links if rule.delay)]
    if scenario.latency_matrix is None:
        delays.append(scenario.delay)
    ranges = map(range_of, delays)
    return any(len(times) > 1 and HOPS * times.stop > deadline_us for times in ranges)


class StayWatcher:
    """Watches the stays of one run.

    Attributes
    ----------
    background
        The share of late requests while all nodes are up.
    background_requests
        How many requests measured it, or 0 if nothing suggests that any could be late.
    doubt
        Why some stay was skipped too early.
    """

    def __init__(
        self, stage: OutageStage, chain: OutageChain, habits: Habits, draws: OutageDraws
    ) -> None:
        self._stage, self._chain, self._habits, self._draws = stage, chain, habits, draws
        self._env = stage.env
        self.background, self.background_requests = 0.0, 0
        self.doubt = habits.doubt

    def measure_background(self) -> Steps[None]:
        stage = self._stage
        is_noisy = may_lose_by_chance(stage.cluster.scenario, stage.deadline_us)
        first = yield from self._sample(CALM_REQUESTS)
        if is_noisy or self._habits.is_sometimes_late or missed_share(first):
            sample = yield from self._sample(BACKGROUND_REQUESTS)
            self.background, self.background_requests = missed_share(sample), len(sample)

    def is_long(self, down: Down) -> bool:
        reaction_us = max(CALM_US, self._habits.longest_reaction_us)
        return 1 / self._chain.exit_rate(down) > LONG_STAY * reaction_us

    def watch(self, stay: Stay, *, may_be_cut: bool = True) -> Steps[None]:
        """Wait until the next failure or repair is due, or the rest of the stay can be skipped."""
        env, deadlines = self._env, self._stage.deadlines
        first = len(deadlines)
        length_us, is_fixed = self._length_us(stay)
        due_us = env.now + length_us if stay.down and may_be_cut else inf
        stay.skipped_late = yield from self._await_steady_state(stay, due_us)
        if stay.skipped_late is not None:
            is_known = is_fixed and due_us < inf
            stay.skipped_us = due_us - env.now if is_known else 1 / self._chain.exit_rate(stay.down)
        stay.requests = len(deadlines) - first
        stay.late = sum(one.is_missed for one in deadlines[first:])

    def _length_us(self, stay: Stay) -> tuple[float, bool]:
        """Draw the length of a stay, and say whether its rest depends on how much has passed."""
        chain = self._chain
        if len(stay.down) == 1 and not stay.is_after_repair:
            (name,) = stay.down
            repair = chain.units[name].rule.time_to_repair
            if not is_memoryless(repair) and mean_of_delay(repair) < LONG_STAY * STALL_US:
                return self._draws.time_us(repair), True
        return self._draws.wait_us(chain.exit_rate(stay.down)), False

    def _await_steady_state(self, stay: Stay, due_us: float) -> Steps[float | None]:
        """Return the share of late requests from now on, or None if the stay is over."""
        env, habits, deadlines = self._env, self._habits, self._stage.deadlines
        began_us, first = env.now + self._stage.deadline_us, len(deadlines)
        reaction_us = habits.after_repair_us if stay.is_after_repair else habits.after_failure_us
        if habits.doubt:  # no time would be enough
            reaction_us = 0
        timers = SlowTimers(self._stage.cluster, habits.routine_timers)
        while True:
            yield env.timeout(max(ceil(min(self._draws.fraction() * STEP_US, due_us - env.now)), 1))
            if env.now >= due_us:
                return None
            if env.now < began_us:
                continue
            timers.look()
            if env.now < began_us + reaction_us:
                continue
            seen = deadlines[first:]
            if self._is_calm(seen, began_us):
                if not self._awaits(timers, began_us):
                    return (yield from self._usual_lateness(stay))
            elif (late := self._stalled_share(stay, seen, began_us, timers)) is not None:
                return late

    def _stalled_share(
        self, stay: Stay, seen: list[Deadline], began_us: int, timers: SlowTimers
    ) -> float | None:
        """Return the share of late requests if the cluster is stalled. A total stall without a
        quorum is no surprise, so it needs less patience.
        """
        latest, waited_us = seen[len(seen) // 2 :], self._env.now - began_us
        if len(latest) < CALM_REQUESTS:
            return None
        reaction_us, late = self._habits.longest_reaction_us, missed_share(latest)
        if late == 1 and not self._chain.kind(stay.down).has_quorum:
            return late if waited_us > max(reaction_us, CALM_US) else None
        is_over = waited_us > max(STALL_US, 2 * reaction_us) and not self._awaits(timers, began_us)
        return late if is_over else None

    def _is_calm(self, seen: list[Deadline], began_us: int) -> bool:
        """If only some requests have been late, a short series without any proves little."""
        late = [place for place, one in enumerate(seen) if one.is_missed]
        if not late:
            return len(seen) >= CALM_REQUESTS and self._env.now - began_us >= CALM_US
        needed = CALM_REQUESTS
        if not self.background_requests:  # or else a sample follows
            needed = CALM_REQUESTS * (late[-1] - late[0] + 1) // len(late)
        in_time = len(seen) - 1 - late[-1]
        return in_time >= needed and self._env.now - seen[late[-1]].at_us >= CALM_US

    def _awaits(self, timers: SlowTimers, began_us: int) -> bool:
        if self.doubt or (timer := timers.last_awaited()) is None:
            return False
        if timer.due_us - began_us > self._habits.longest_wait_us:
            self.doubt = too_slow(timer)
        return self.doubt is None

    def _usual_lateness(self, stay: Stay) -> Steps[float]:
        if not (self.background_requests and stay.down):
            return self.background
        return missed_share((yield from self._sample(SAMPLE_REQUESTS)))

    def _sample(self, requests: int) -> Steps[list[Deadline]]:
        deadlines = self._stage.deadlines
        first = len(deadlines)
        while len(deadlines) < first + requests:
            yield self._env.timeout(ceil(self._draws.fraction() * STEP_US))
        return deadlines[first:]
