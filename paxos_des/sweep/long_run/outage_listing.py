"""Lists the lasting outages of a point, in falling order of the time that they could cost.

1. A survey tries each single fault, and shows how long the cluster takes to react. A tolerated
   fault of each group then lasts for long under the user's load. Its losses also count in every
   other state with that fault, because a light load would not repeat them.
2. Other states get a *quick* trial each, which is chosen to settle many states at once. A *patient*
   trial confirms the first stall of each kind, and any surprising one that would cost much.
3. The costliest stall of each kind is repeated *slowly*. If that changes a result, the cluster
   needs more time to react than it got, and the list starts again with that time.
4. So is a tolerated fault of each group that had no slow trial yet, because it may do harm later.
"""

from bisect import bisect
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import accumulate, islice, starmap
from statistics import fmean

import msgspec

from paxos_des.names import NodeId
from paxos_des.sim.link_words import join_names
from paxos_des.support.diagnostics import Diagnostic
from paxos_des.sweep.long_run.assumptions import may_lose_by_chance, requests_per_second
from paxos_des.sweep.long_run.chain import Flow, OutageChain, OutageWalk, State
from paxos_des.sweep.long_run.columns import YEAR_US
from paxos_des.sweep.long_run.loaded_trial import LOADED_EVENTS, hold_under_load
from paxos_des.sweep.long_run.outage_findings import Outage, OutageFindings
from paxos_des.sweep.long_run.service_watch import (
    CALM_US,
    STALL_FACTOR,
    STREAK,
    TIMER_MAX_US,
    TimerLengths,
    Watched,
    WatchPace,
)
from paxos_des.sweep.long_run.stage import OutageStage, Staging, Steps
from paxos_des.sweep.long_run.state_trials import LONGEST_US, Seen, survey, try_state

EVENTS_MAX = 3_000_000  # for one point; a longer horizon raises it
QUICK_SHARE = 0.5  # of those events, for step 2, whose calculations count as events too
TOLERANCE = 0.05  # the list ends when the rest could add only this share
PARTIAL_TOLERANCE = 0.2  # partial stalls take longer to measure, and stand for fewer states
NOISE_SHARE = 0.3  # where requests are late by chance, smaller differences may be too
MAJOR_SHARE = (
    0.15  # a stall that would add this share is always confirmed, unless it lacks a quorum
)
UNNOTICED_SHARE = 2e6 / YEAR_US  # two seconds a year are always tolerated
COSTLY_SHARE = 10e6 / YEAR_US  # and up to ten, in proportion to the work that step 2 has used
IGNORED_SHARE = UNNOTICED_SHARE / 4  # the many rarest states, which are not worth ranking
QUICK_US, PATIENT_US = 10_000_000, 70_000_000  # the least patience of these trials
SLOW_US = 300_000_000  # in place of its patience, this sets the load of a slow trial
TRIAL_LOAD, SURVEY_LOAD = 20, 300  # requests within the patience
SLOW_STREAK = 4  # its requests are far apart
NOISY_STREAK = 30  # with fewer requests, a partial stall would often pass for service
RANKING_SHARE = 0.2  # of the work; ranking one state takes about as long as one event
MERGED_MAX = 300  # a trial tries to cover this many of the costliest unknown states
WAITS_US = (0, *(CALM_US * 4**power for power in range(6)), LONGEST_US)
"""The times after each failure that are tried, until a cluster reacts as in a slow trial."""
WAIT_MARGIN = 1.5  # the first time that was enough may have been so only just
CHANCE_FACTOR, CHANCE_SHARE = 1.5, 0.05  # how far a share of late requests may exceed the survey's
SPARED_MAX = 0.1  # a loss counts in full if it begins within this share of an outage
LOSES_LATE = "with {} down, only requests after the first {:,} are late, and outages may end sooner"
TOO_SLOW = "the cluster reacts to a failure after the runs have stopped watching (raise horizon)"
NEVER_RECOVERED = "after an outage of {}, requests stayed late with all nodes back"
UNFINISHED = "no events were left to keep a node down for long (raise horizon to allow more)"
OUT_OF_WORK = "it has reached its limit on work (raise horizon to allow more)"
TOO_MANY_STATES = "failures overlap in more ways than it can follow"
TOO_MUCH_WORK = "its single failures take too many events (raise horizon to allow more)"


class OutageListing(msgspec.Struct):
    """What the trials of a point have shown. It is plain data, to be stored and sent to workers."""

    outages: list[Outage] = []
    late_alone: dict[int, float] = {}  # the share of late requests while one unit is down
    missing_share: float = 0  # the most time that the outages could still add
    untried_share: float = 0  # the part of it that no trial has measured
    why_untried: str = TOO_MANY_STATES
    resume_rate: float = 0  # how often service returns, per µs
    resume_us: float = 0  # what that costs
    timers: TimerLengths = TimerLengths(0, 0)  # of a healthy cluster
    patience_us: float = PATIENT_US
    delay_us: float = 0  # for losses that begin only some time after a failure or repair
    held_us: int | None = None  # see `HELD`
    held_requests: int | None = None
    has_background: bool = False  # whether requests may be late while all nodes are up
    is_hasty: bool = False  # whether some reaction was too slow to await
    doubt: str | None = None  # why the upper bound is open
    problem: str | None = None  # why there is no list
    suspect_keys: str | None = None  # of a trial that may violate a check
    diagnostics: list[Diagnostic] = []


class _NoResultError(Exception):
    """A trial has violated a check, or has used up the events."""


def list_outages(staging: Staging) -> OutageListing:
    """Return the outages of a scenario, which must not break any assumption."""
    lister = _Lister(staging)
    with suppress(_NoResultError):
        while not (lister.survey() and lister.list_rest()):
            pass
    return lister.finished()


class _Lister:
    def __init__(self, staging: Staging) -> None:
        self._staging, self._chain = staging, OutageChain(staging.scenario)
        self._listing = OutageListing(patience_us=max(PATIENT_US, staging.scenario.horizon_us))
        self._events, self._events_max = 0, EVENTS_MAX * self._listing.patience_us / PATIENT_US
        self._work = 0  # the events and calculations since step 2 began
        self._findings = OutageFindings(self._chain)
        self._latest_flow: Flow | None = None  # until a quick trial or a survey changes it
        self._walk: OutageWalk | None = None
        self._candidates: set[NodeId] = set()  # those that may still turn out to lead
        self._attempted: set[State] = set()
        self._dead_ends: set[State] = set()  # shortcuts that have stalled, without confirmation
        self._confirmed: set[object] = set()  # the kinds of stall that had a patient trial
        self._repeated: set[object] = set()  # and a slow one
        self._tolerated: dict[object, State] = {}  # a single fault of each kind that serves
        self._held: set[object] = set()  # the kinds of fault that a slow trial has kept for long
        self._loaded: set[object] = set()  # and a trial under the user's load
        self._losses: dict[int, Watched] = {}  # what those trials have found, by fault
        self._lasting_doubt: str | None = None  # from those trials, so no new start removes it
        self._wait_us = self._reaction_us = self._timer_us = 0.0  # the longest of each so far
        self._other_share = 0.0  # roughly the time that is lost besides the outages
        self._is_noisy = False  # whether requests may be late although the cluster serves
        self._resumes_us: list[float] = []

    def survey(self) -> bool:
        """Start the list with the single faults. Return whether their results stand."""
        listing, staging = self._listing, self._staging
        listing.problem, pace = (
            TOO_MUCH_WORK,
            WatchPace(listing.patience_us, least_us=self._wait_us),
        )
        light = staging.lightened(SURVEY_LOAD, max(pace.patience_us, pace.least_us))
        healthy, seen, candidates, voters = self._run(light, partial(survey, pace=pace))
        self._chain = OutageChain(staging.scenario, voters)
        self._findings, self._candidates = OutageFindings(self._chain), set(candidates)
        self._attempted, self._latest_flow = {state for state, _ in seen}, None
        self._walk, self._dead_ends = None, set()
        self._other_share = healthy.late / healthy.requests
        is_lossy = may_lose_by_chance(staging.scenario, staging.deadline_us)
        listing.problem, listing.timers = None, healthy.timers
        self._is_noisy = listing.has_background = is_lossy or healthy.lasting > 0
        try:
            self._hold_each_kind(seen)
        except _NoResultError:
            self._lasting_doubt = UNFINISHED
            raise
        finally:
            self._note_survey(seen)
        return not healthy.serves or self._repeat_slowly(self._new_stalls(one for one, _ in seen))

    def _note_survey(self, seen: Seen) -> None:
        listing, staging = self._listing, self._staging
        self._tolerated = {}
        for state, watched in sorted(seen, key=lambda pair: pair[0].has_lost_leader):
            if state.down and self._with_losses(state, watched).serves:
                self._tolerated.setdefault(self._kind_of_fault(state.down), state)
        for state, watched in seen:
            self._note(state, self._with_losses(state, watched))
            if self._is_noisy and watched.late < watched.requests * NOISE_SHARE:
                continue  # its last late request may be chance
            self._allow_for(watched.reaction_us)
            if watched.first_late_us > CALM_US + staging.deadline_us:
                listing.delay_us = max(listing.delay_us, watched.reaction_us)
        self._other_share += max(self._chain.failure_rates) * self._reaction_us
        for fault, loss in self._losses.items():
            if State.of(fault) not in self._attempted:  # the survey has met it only as the leader's
                self._attempted.add(State.of(fault))
                self._note(State.of(fault), loss)

    def _hold_each_kind(self, seen: Seen) -> None:
        """Hold a tolerated fault of each kind under the user's load, and all if it does harm."""
        listing, by_kind = self._listing, defaultdict[object, Seen](list)
        reaction_us = max((watched.reaction_us for _, watched in seen), default=0)
        pace = WatchPace(max(QUICK_US, STALL_FACTOR * reaction_us), listing.timers, self._wait_us)
        # Take the last that served: the survey began with the leader, which is costly to move.
        for state, watched in sorted(seen, key=lambda pair: pair[1].serves)[::-1]:
            if state.down:
                by_kind[self._kind_of_fault(state.down)].append((state, watched))
        for kind, [(first, surveyed), *others] in by_kind.items():
            if kind in self._loaded or not surveyed.serves:
                continue
            self._loaded.add(kind)
            if self._hold(first.down, surveyed, pace, max(listing.patience_us, pace.patience_us)):
                for state, watched in others:
                    self._hold(state.down, watched if watched.serves else surveyed, pace, None)

    def _hold(
        self, fault: int, surveyed: Watched, pace: WatchPace, patience_us: float | None
    ) -> bool:
        """Give a fault a trial under the user's load. Return whether it found a lasting loss."""
        listing, chance = self._listing, 0.0
        if self._is_noisy or surveyed.lasting:
            # Only a stall exceeds a share that is close to 1.
            chance = min(CHANCE_FACTOR * surveyed.lasting + CHANCE_SHARE, 1 - CHANCE_SHARE)
        hold = partial(hold_under_load, fault=fault, pace=pace, may_lead=self._candidates)
        events = self._events
        outage = self._run(self._staging, partial(hold, chance=chance, patience_us=patience_us))
        self._events = max(events, self._events - LOADED_EVENTS)  # the other trials need theirs
        if not (outage.requests or outage.loss):
            return False
        if outage.loss is None:
            # A watch that ended with the last late requests would take them for a lasting share.
            listing.delay_us = max(listing.delay_us, WAIT_MARGIN * outage.passing_us)
            listing.held_us = min(listing.held_us or outage.length_us, outage.length_us)
            listing.held_requests = min(listing.held_requests or outage.requests, outage.requests)
            return False
        self._losses[fault], (node,) = outage.loss, self._chain.nodes_of(fault)
        if not outage.has_recovered:
            self._lasting_doubt = NEVER_RECOVERED.format(node)
        elif self._chain.early_share(fault, outage.length_us) > SPARED_MAX:
            self._lasting_doubt = self._lasting_doubt or LOSES_LATE.format(node, outage.requests)
        return True

    def _with_losses(self, state: State, watched: Watched) -> Watched:
        """Return the result of a trial, or a worse one that a fault had under the user's load."""
        losses = (loss for fault, loss in self._losses.items() if fault & state.down)
        return max([watched, *losses], key=lambda one: one.lasting)

    def list_rest(self) -> bool:
        """Try the other states that matter. Return whether the results stand."""
        self._work, work_max = 0, QUICK_SHARE * self._events_max
        while self._try_unknown(self._flow(), work_max):
            pass
        flow = self._flow()
        by_share = sorted(flow.shares, key=lambda situation: -flow.shares[situation])
        stalls = self._new_stalls(one.state for one in by_share)
        return self._other_share >= 1 or (
            self._repeat_slowly(stalls) and self._repeat_slowly(self._never_held())
        )

    def finished(self) -> OutageListing:
        listing, chain = self._listing, self._chain
        if listing.problem:
            return listing
        listing.doubt = listing.doubt or self._lasting_doubt
        if any(self._never_held()):
            listing.doubt = listing.doubt or UNFINISHED
        flow = self._flow()
        listing.outages, listing.missing_share = self._findings.outages(flow)
        listing.untried_share = listing.missing_share - self._findings.margin(flow)
        # A second failure may come before the cluster has reacted to the first.
        listing.missing_share += self._wait_us * sum(chain.failure_rates) * (1 - chain.all_up)
        for units, *_, state in flow.shares:
            if units.bit_count() == 1 and state.down == state.failed:
                place, late = units.bit_length() - 1, self._findings.lateness(state).estimate
                listing.late_alone[place] = max(listing.late_alone.get(place, 0), late)
        listing.resume_rate, listing.resume_us = flow.resume_rate, fmean(self._resumes_us or [0])
        return listing

    def _flow(self) -> Flow:
        if self._latest_flow is None:
            candidates = sorted(self._candidates)
            if self._walk is None or self._walk.candidates != candidates:
                self._walk = OutageWalk(self._chain, candidates, is_adaptive=self._wait_us > 0)
            self._latest_flow = self._walk.flow(self._findings.serves, self._findings.is_known)
            self._work += self._latest_flow.work
        return self._latest_flow

    def _try_unknown(self, flow: Flow, work_max: float) -> bool:
        """Try states until the others could cost little. Return whether any was tried."""
        findings, shares = self._findings, defaultdict[State, float](float)
        lost, rests = self._other_share, defaultdict[State, float](float)
        for (units, *_, state), share in flow.shares.items():
            stay = self._chain.stay(units)
            shares[state] += share
            rests[state] += share * stay.exit_rate * stay.rest_us
            lost += share * findings.lateness(state).estimate
        tolerance = PARTIAL_TOLERANCE if self._is_noisy else TOLERANCE
        states = sorted(filter(self._uncertainty, shares), key=lambda one: rests[one])
        del states[: bisect(list(accumulate(rests[one] for one in states)), IGNORED_SHARE)]
        has_tried = False
        while not self._listing.is_hasty:
            stakes = {}
            for state in states:
                # After an unknown state, the rest of its outage is unknown too.
                share = shares[state] if findings.is_known(state) else rests[state]
                stakes[state] = share * self._uncertainty(state)
            self._work += len(stakes)
            is_exhausted = self._work >= work_max
            spent = 1 if is_exhausted else self._work / work_max
            tolerated = max(tolerance * lost, UNNOTICED_SHARE, spent * COSTLY_SHARE)
            is_finished = sum(stakes.values()) <= tolerated
            self._listing.why_untried = TOO_MANY_STATES if is_finished else OUT_OF_WORK
            if is_finished or is_exhausted:
                break
            states = sorted(filter(stakes.get, stakes), key=lambda one: -stakes[one])
            # A long ranking serves for several trials.
            due = min(self._work + len(states) / RANKING_SHARE, work_max)
            while self._work < due and not self._listing.is_hasty:
                unknown = list(islice(filter(self._uncertainty, states), MERGED_MAX + 1))
                if not unknown:
                    break
                target, *others = unknown
                guess, has_tried = findings.lateness(target).estimate, True
                self._settle(target, others, is_major=shares[target] > MAJOR_SHARE * lost)
                lost += (findings.lateness(target).estimate - guess) * shares[target]
                states = others + states[states.index(unknown[-1]) + 1 :]
        return has_tried

    def _settle(self, target: State, others: list[State], *, is_major: bool) -> None:
        """Try a state, unless a shortcut that also stands for others shows the result."""
        may_serve = self._findings.serves(target)
        shortcut = self._worse(target, others) if may_serve else State.of(target.down)
        for state in (shortcut, target):
            if self._uncertainty(state):
                is_worse = may_serve and state != target
                self._try(state, is_major=may_serve and is_major, is_worse=is_worse)

    def _uncertainty(self, state: State) -> float:
        """Return how much of the doubt about a state's share of late requests a trial removes."""
        late, most, is_known = self._findings.lateness(state)
        if (is_known and most == late) or state in self._attempted:
            return 0
        # A cluster that adapts may replace its members. Whether a stale node still counts then
        # depends on more of the past than a state records.
        if state.stale and (self._wait_us or not self._findings.serves(State.of(state.stale))):
            return 0
        return most - late if is_known else 1

    def _worse(self, state: State, others: list[State]) -> State:
        """Return a state that probably serves, and would then show that many others do."""
        for other in others:
            both = State._make(mine | its for mine, its in zip(state, other, strict=True))
            if both == state or both in self._dead_ends or self._findings.lacks_quorum(both):
                continue
            # A trial should not be far-fetched, as a needless restart of a whole group would be.
            restarts = (one for one in self._chain.shortfall(both.failed) if not one[1])
            is_likely = all(one in self._chain.shortfall(state.failed) for one in restarts)
            if is_likely and self._findings.serves(both) and self._uncertainty(both):
                state = both
        return state

    def _try(self, state: State, *, is_major: bool, is_worse: bool) -> None:
        """Give a state a quick trial, and a patient one if that is not convincing."""
        findings, listing = self._findings, self._listing
        kind = self._chain.shortfall(state.down), state.has_lost_leader, state.failed != state.down
        patience_us = max(QUICK_US, STALL_FACTOR / 2 * self._reaction_us)
        pace = WatchPace(patience_us, listing.timers, self._wait_us)
        if self._is_noisy and findings.serves(state):
            pace = pace._replace(streak=NOISY_STREAK)
        self._latest_flow = None
        seen, watched = self._trial(state, pace)[-1]
        is_doubted = not watched.serves and (is_major or kind not in self._confirmed)
        if is_doubted and is_worse:  # it was only meant to save trials, and may still get its own
            self._dead_ends.add(state)
            return
        self._attempted.add(state)
        if is_doubted:
            self._confirmed.add(kind)
            seen, watched = self._trial(state, pace._replace(patience_us=listing.patience_us))[-1]
        self._note(seen, watched)

    def _trial(self, state: State, pace: WatchPace, *, is_slow: bool = False) -> Seen:
        time_us = max(pace.patience_us, pace.least_us, STALL_FACTOR * self._timer_us)
        time_us = max(time_us, SLOW_US) if is_slow else time_us
        light = self._staging.lightened(max(TRIAL_LOAD, pace.streak), time_us)
        direct = partial(try_state, state=state, pace=pace, may_lead=self._candidates)
        seen = self._run(light, partial(direct, is_slow=is_slow))
        if seen[-1][1].serves and not (is_slow or self._findings.serves(State.of(state.failed))):
            self._resumes_us.append(seen[-1][1].late * 1e6 / requests_per_second(light.scenario))
        return [(one, self._with_losses(one, watched)) for one, watched in seen]

    def _note(self, state: State, watched: Watched) -> None:
        listing = self._listing
        self._findings.add(state, watched)
        self._is_noisy |= 0 < watched.lasting < 1
        self._timer_us = max(self._timer_us, watched.timer_us)
        if watched.timer_us > max(TIMER_MAX_US, listing.patience_us):
            listing.is_hasty, listing.doubt = True, TOO_SLOW
        elif not watched.serves and not state.down:
            listing.doubt = NEVER_RECOVERED.format(join_names(self._chain.nodes_of(state.failed)))

    def _allow_for(self, reaction_us: int) -> None:
        self._reaction_us = max(self._reaction_us, reaction_us)
        self._listing.patience_us = max(self._listing.patience_us, STALL_FACTOR * reaction_us)

    def _kind_of_fault(self, fault: int) -> object:
        """Return the group of a single fault's node, and the way in which it fails."""
        node, way = next(key for key, bit in self._chain.faults.items() if bit == fault)
        groups = self._staging.scenario.groups
        return next((name for name, nodes in groups.items() if node in nodes), node), way

    def _new_stalls(self, states: Iterable[State]) -> Iterator[State]:
        """Yield the first stall of each kind that has had no slow trial."""
        for state in states:
            quorum = min((place for place, _ in self._chain.shortfall(state.down)), default=None)
            kind = quorum, state.failed.bit_count() == 1
            if any(fault & state.down and not loss.serves for fault, loss in self._losses.items()):
                continue  # a light load would not repeat its stall
            if state.down and kind not in self._repeated and not self._findings.serves(state):
                self._repeated.add(kind)
                yield state

    def _never_held(self) -> Iterator[State]:
        return (state for kind, state in self._tolerated.items() if kind not in self._held)

    def _repeat_slowly(self, states: Iterable[State]) -> bool:
        """Give each state a slow trial. Return whether the results stand."""
        findings, listing = self._findings, self._listing
        for state in () if listing.is_hasty else states:
            pace = WatchPace(listing.patience_us, listing.timers, self._wait_us, SLOW_STREAK)
            trial = self._trial(state, pace, is_slow=True)
            is_partial = self._is_noisy or any(0 < one.lasting < 1 for _, one in trial)
            if is_partial and any(starmap(self._contradicts, trial)):
                # If only some requests are late, a few in a row may all be late by chance.
                thorough = pace._replace(patience_us=max(pace.patience_us, SLOW_US), streak=STREAK)
                trial = self._trial(state, thorough, is_slow=True)
            first, _ = trial[0]
            # A fault that has stalled at once says nothing about those that are tolerated.
            if first.failed.bit_count() == 1 and (findings.serves(first) or findings.serves(state)):
                self._held.add(self._kind_of_fault(first.failed))
            for seen, watched in trial:
                if self._contradicts(seen, watched):
                    return not self._allow_more_time(seen, watched)
        return True

    def _contradicts(self, state: State, slow: Watched) -> bool:
        """Return whether only one of two results is a stall. If most requests are late in the
        other, chance can explain that.
        """
        late, _, is_known = self._findings.lateness(state)
        is_far = abs(late - slow.lasting) > NOISE_SHARE
        return is_known and (late < 1) != slow.serves and is_far

    def _allow_more_time(self, state: State, slow: Watched) -> bool:
        """Find the time that the cluster needs to react as in a slow trial, if there is one."""
        listing = self._listing
        self._allow_for(slow.reaction_us)
        listing.is_hasty, listing.doubt = True, TOO_SLOW
        for wait_us in (one for one in WAITS_US if one >= self._wait_us):
            _, watched = self._trial(
                state, WatchPace(listing.patience_us, listing.timers, wait_us)
            )[-1]
            if watched.serves == slow.serves:
                self._wait_us = wait_us and WAIT_MARGIN * wait_us + QUICK_US
                listing.is_hasty, listing.doubt = False, None
                return True
        return False

    def _run[T](self, staging: Staging, direct: Callable[[OutageStage], Steps[T]]) -> T:
        listing, outcome = self._listing, staging.run(direct, self._events_max - self._events)
        self._events += outcome.events
        self._work += outcome.events
        listing.diagnostics = listing.diagnostics or outcome.diagnostics
        listing.problem = outcome.violation or listing.problem
        if outcome.violation or (outcome.is_suspect and not listing.suspect_keys):
            listing.suspect_keys = outcome.keys
        if outcome.result is None:
            raise _NoResultError
        return outcome.result
