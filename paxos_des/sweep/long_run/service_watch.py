"""The rule for how long to watch a cluster after a failure or repair.

It *serves* once enough requests in a row have been in time, and it has *stalled* once none has been
for long enough. Both verdicts wait for the servers' pending timers, unless a healthy cluster has
timers that are as long.
"""

from itertools import pairwise
from math import ceil, inf
from typing import NamedTuple

from paxos_des.sweep.long_run.stage import OutageStage, Steps

CALM_US = 3_000_000  # service takes at least this long without a late request
STREAK = 10  # and usually this many requests in a row
RELAPSES = 0.4  # bursts of late requests, per request of a streak, that measure a partial stall
SAMPLE_STREAKS = 12  # a rare one is measured with this many streaks' worth of requests
STALL_FACTOR = 3  # times the longest timer, which may only start the first of two elections
SERVICE_FACTOR = 1.5  # likewise for service, so that the timer's effect can show
TIMER_MAX_US = 1_200_000_000  # a longer timer is not awaited, unless the watch is as patient
GROWTH = 1.5  # a timer is unusual if it is this many times as long as a healthy cluster's
STEP_US = 1_000_000  # looks come at random within it, to meet periodic timers at any phase
LOOKS = 16  # in a long watch, a step is the time so far divided by this


class TimerLengths(NamedTuple):
    """The longest timers that the servers had during a watch."""

    kept_us: float = inf  # of those that fired, or were not reset in its later half
    any_us: float = inf


class WatchPace(NamedTuple):
    """How thoroughly to watch."""

    patience_us: float  # the least time without service for a stall
    usual: TimerLengths = TimerLengths()  # of a healthy cluster
    least_us: float = 0  # for any verdict
    streak: int = STREAK


class Watched(NamedTuple):
    """What has happened since a failure or repair."""

    requests: int
    late: int
    lasting: float  # the share of late requests from now on: 1 for a stall
    first_late_us: int
    last_late_us: int
    timers: TimerLengths
    timer_us: float  # the longest unusual one at the end

    @property
    def serves(self) -> bool:
        return self.lasting < 1

    @property
    def reaction_us(self) -> int:
        return 0 if self.lasting else self.last_late_us


def watch_service(stage: OutageStage, pace: WatchPace, due_us: float = inf) -> Steps[Watched]:
    """Watch from the last failure or repair, but only until the next is due after `due_us`."""
    timers, lasting, timer_us = _Timers(stage), None, 0.0
    lengths = timers.look()
    while lasting is None and (elapsed_us := stage.env.now - stage.changed_us) < due_us:
        step_us = stage.fraction() * max(STEP_US, elapsed_us / LOOKS)
        yield stage.env.timeout(max(ceil(min(step_us, due_us - elapsed_us)), 1))
        lengths = timers.look()
        pairs = zip(lengths, pace.usual, strict=True)
        timer_us = max((found for found, usual in pairs if found > GROWTH * usual), default=0)
        is_awaited = timer_us <= max(TIMER_MAX_US, pace.patience_us)
        lasting = _verdict(stage, pace, timer_us if is_awaited else 0)
    late_us = [at_us - stage.changed_us for at_us, is_late in stage.deadlines if is_late]
    times_us = min(late_us, default=0), max(late_us, default=0)
    longest = lengths._replace(any_us=timers.longest_us)
    return Watched(len(stage.deadlines), len(late_us), lasting or 0, *times_us, longest, timer_us)


def _verdict(stage: OutageStage, pace: WatchPace, timer_us: float) -> float | None:
    """Return the share of late requests from now on, or None if it is too early to tell."""
    deadlines, now_us = stage.deadlines, stage.env.now
    began_us = stage.changed_us + stage.deadline_us
    if not deadlines or now_us < began_us + max(pace.least_us, SERVICE_FACTOR * timer_us):
        return None
    is_late = deadlines[-1][1]
    earlier = len(deadlines)  # the number of deadlines before those that agree with the last one
    while earlier and deadlines[earlier - 1][1] == is_late:
        earlier -= 1
    streak = len(deadlines) - earlier
    streak_us = now_us - (deadlines[earlier - 1][0] if earlier else began_us)
    # Each sticky client may have to find the leader by itself.
    least = max(min(pace.streak, STREAK), 2 * stage.cluster.scenario.clients)
    if is_late:
        is_over = streak_us >= max(pace.patience_us, STALL_FACTOR * timer_us)
        return 1 if is_over and streak >= least else None
    # The more the late requests were spread out, the less a short streak proves.
    late = [place for place, (_, is_missed) in enumerate(deadlines) if is_missed]
    spread = (late[-1] - late[0] + 1) / len(late) if late else 1
    if streak >= pace.streak * min(spread, SAMPLE_STREAKS) and streak_us >= CALM_US:
        return 0
    # Unlike a failover, a partial stall makes requests late again and again.
    later = [is_missed for _, is_missed in deadlines[len(deadlines) // 2 :]]
    relapses = sum(not before and after for before, after in pairwise(later))
    is_long = len(deadlines) >= SAMPLE_STREAKS * pace.streak
    is_sampled = relapses >= (2 if is_long else RELAPSES * pace.streak)
    return sum(later) / len(later) if is_sampled and now_us - began_us >= pace.patience_us else None


class _Timers:
    """Follows the timers of the running servers during one watch."""

    def __init__(self, stage: OutageStage) -> None:
        self._stage = stage
        self._pending: dict[int, tuple[int, int]] = {}  # when each was first seen, and is due
        self._fired_us = self.longest_us = 0

    def look(self) -> TimerLengths:
        """Return the lengths, of which `any_us` is that of the timers that are pending now."""
        cluster, now_us = self._stage.cluster, self._stage.env.now
        before, self._pending = self._pending, {}
        for due_us, event in self._stage.env.timed_events():
            if event.kind != "timer" or event.node in cluster.scenario.client_names:
                continue
            if due_us - now_us > STEP_US and not cluster.machines[event.node].is_idle:
                self._pending[event.number] = before.pop(event.number, (now_us, due_us))
        for seen_us, due_us in before.values():
            if due_us <= now_us + STEP_US:
                self._fired_us = max(self._fired_us, due_us - seen_us)
        kept_us, half_time_us = self._fired_us, (self._stage.changed_us + now_us) / 2
        pending_us = 0
        for seen_us, due_us in self._pending.values():
            pending_us = max(pending_us, due_us - seen_us)
            if seen_us <= half_time_us:
                kept_us = max(kept_us, due_us - seen_us)
        self.longest_us = max(self.longest_us, pending_us)
        return TimerLengths(kept_us, pending_us)
