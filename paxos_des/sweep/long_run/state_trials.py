"""The failures and repairs with which a run reaches a state of the chain."""

from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.node.runtime.vote_reports import RecordedVote
from paxos_des.sim.events import EmitEvent
from paxos_des.sweep.long_run.chain import State, Voters, bits_of
from paxos_des.sweep.long_run.service_watch import STEP_US, Watched, WatchPace, watch_service
from paxos_des.sweep.long_run.stage import OutageStage, Steps

SURVEY_STREAK = 60  # if 5 % of all requests are late, only 5 % of such streaks are in time
STEP_STREAK = 5  # on the way to a state; a node that is down then misses some writes
HOLD = 0.5  # of the patience: a node that returns stays down until the others have noticed
ELECTIONS = 3  # for each candidate; one that wins none of these probably never leads
LONG_US = 660_000_000  # a long outage outlasts a delay of ten minutes
LONGEST_US, CHEAP_EVENTS = 3_720_000_000, 50_000  # and one of an hour, if that is this cheap
LONG_EVENTS = 500_000  # it ends after these in any case
REPAIRS = 10  # no outage lasts for this many mean repair times

type Seen = list[tuple[State, Watched]]
"""The states that a run has watched, in order."""


class Survey(NamedTuple):
    """What a healthy cluster does, and each single fault followed by its repair."""

    healthy: Watched
    seen: Seen
    candidates: tuple[NodeId, ...]
    voters: Voters | None  # if they never change


def survey(stage: OutageStage, pace: WatchPace) -> Steps[Survey]:
    """Try all faults in one run, so that any harm that outlasts a repair adds up."""
    reported: set[Voters] = set()

    def on_vote(entry: EmitEvent) -> None:
        if (names := entry.what.voters) is not None:
            reported.add((tuple(sorted(names)), entry.what.quorum or len(names) // 2 + 1))

    stage.cluster.trace.observe(RecordedVote, on_vote)
    yield stage.env.timeout(STEP_US)
    stage.keep_down(0)
    healthy = yield from watch_service(stage, WatchPace(pace.patience_us, streak=SURVEY_STREAK))
    pace, candidates, seen = pace._replace(usual=healthy.timers), stage.candidates, []
    thorough, of_leader = pace._replace(streak=SURVEY_STREAK), _of_leader(stage)
    faults = sorted(stage.chain.faults.values(), key=lambda fault: not fault & of_leader)
    for fault in faults if healthy.serves else ():
        is_leader = bool(fault & _of_leader(stage))
        stage.keep_down(fault)
        seen.append((State.of(fault, is_leader), (yield from watch_service(stage, thorough))))
        stage.keep_down(0)
        back = yield from watch_service(stage, thorough if fault & of_leader else pace)
        seen.append((State(0, 0, fault, is_leader), back))
        if not back.serves:
            break
    return Survey(healthy, seen, candidates, reported.pop() if len(reported) == 1 else None)


def try_state(
    stage: OutageStage,
    state: State,
    pace: WatchPace,
    may_lead: set[NodeId],
    *,
    is_slow: bool = False,
) -> Steps[Seen]:
    """Stage a state, and watch it last, unless its stale nodes cannot miss any request.

    Nodes fail one by one if the pace gives the cluster time to adapt. With `is_slow` they do too,
    and the first stays down for long. Nodes that never get the lead are removed from `may_lead`.
    """
    step = pace._replace(streak=min(pace.streak, STEP_STREAK))
    seen: Seen = []
    yield from watch_service(stage, WatchPace(pace.patience_us, streak=1))
    movable = state.failed & ~state.stale if state.has_lost_leader else state.failed
    losers = {*stage.chain.nodes_of(movable)}
    wanted = {node for node in stage.candidates if (node in losers) == state.has_lost_leader}
    yield from _move_lead(stage, wanted & may_lead, step._replace(least_us=0))
    if wanted and stage.leader not in wanted:
        may_lead -= wanted
        may_lead.update(node for node in stage.candidates if node == stage.leader)
        state = state._replace(has_lost_leader=bool(_of_leader(stage) & state.failed))
    steps, down = [state.stale] if state.stale else [], 0
    if is_slow or pace.least_us:
        gradual = bits_of(state.down & ~state.together)
        steps = bits_of(state.stale) + sorted(gradual, key=_of_leader(stage).__and__)
    for faults in steps:
        is_leader, is_first = bool(faults & _of_leader(stage)), not down
        down |= faults
        stage.keep_down(down)
        if is_slow and is_first:
            yield from _wait_long(stage, down, pace)
        if down == state.down == state.failed:
            break
        seen.append((State.of(down, is_leader), (yield from watch_service(stage, step))))
        if not seen[-1][1].serves:
            if faults & state.stale:
                return seen
            break
    if state.failed != state.down:
        stage.keep_down(state.failed)
        yield stage.env.timeout(round(pace.patience_us * HOLD) + stage.deadline_us)
    if down != state.down or state.failed != state.down:
        stage.keep_down(state.down)
    return [*seen, (state, (yield from watch_service(stage, pace)))]


def _of_leader(stage: OutageStage) -> int:
    return stage.chain.faults_of(stage.leader)


def _move_lead(stage: OutageStage, wanted: set[NodeId], pace: WatchPace) -> Steps[None]:
    """Fail and repair the leader until one of the wanted nodes leads."""
    for _ in range(ELECTIONS * len(stage.candidates)):
        if not wanted or stage.leader in wanted or not _of_leader(stage):
            return
        stage.keep_down(bits_of(_of_leader(stage))[0])
        has_failover = (yield from watch_service(stage, pace)).serves
        stage.keep_down(0)
        yield from watch_service(stage, pace)
        if not has_failover:
            return


def _wait_long(stage: OutageStage, fault: int, pace: WatchPace) -> Steps[None]:
    """Wait for a protocol that polls its clock, and then replaces a node or gives up."""
    repair_rate = min(stage.chain.repair_rates[place] for place in stage.chain.places_of(fault))
    longest_us = min(max(LONGEST_US, pace.patience_us), REPAIRS / repair_rate)
    while (elapsed_us := stage.env.now - stage.changed_us) < longest_us:
        events_max = LONG_EVENTS if elapsed_us < LONG_US else CHEAP_EVENTS
        if stage.cluster.trace.events > events_max and elapsed_us > pace.patience_us:
            return
        yield stage.env.timeout(STEP_US)
