"""Tells a fix from code that deadlocks in some seeds of the scenario that was searched.

A seed is *stuck* if its run leaves a request open, and then makes no progress when it is repeated
with longer and longer horizons. The check `liveness` judges these repetitions, so a run without a
quorum is not stuck, and neither is one that waits for a setting of its scenario.

A correct protocol may get stuck, for example if it never resends. So a fix is compared with
*baselines*: the code with the bug, whose seeds a shrunk failure notes, and the correct protocol of
which the fix is a variant.
"""

import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from math import comb
from typing import Annotated, Literal, NamedTuple

import msgspec

from paxos_des.cluster.check_selection import deadline_checks
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.result import summary_of
from paxos_des.cluster.run import Run, require_simulated, simulate
from paxos_des.errors import InputError, NotSimulatedError, raise_if_from_outside
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.search.failures.failure import PROGRESS, Failure
from paxos_des.search.failures.shell_commands import (
    is_importable,
    scenario_words,
    shell_command,
    watch_of_command,
    without_subjects,
)
from paxos_des.search.failures.similar_runs import EVENTS_PER_START, SEARCH_S, as_searched
from paxos_des.search.failures.size_limits import limit_trace
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import CompleteEvent, LearnEvent

SEEDS = 256
"""A sample has at most so many seeds. One in 170 misses a deadlock that 2 % of all seeds have."""
NOTED_EVENTS = 80_000
"""Events of the sample that a failure notes: about 40 runs of the preset `own`."""
SAMPLE_S = SEARCH_S / 2
"""The CPU time after which a sample, or the repetition of a seed, ends in any case."""
GROWTH = 4
"""Each repetition of a seed has so many times the horizon of the one before."""
COUNTED_EVENTS, CONFIRMED_EVENTS = 10_000, 200_000
"""A repetition has at most so many further events, unless it is the first. The lower limit is for
counting stuck seeds, and the higher one for the seed that decides a verdict."""
PATIENCE_US = 3_600_000_000
"""No further repetition follows one with this horizon."""
CONFIRMATIONS = 3
"""If so many seeds go on in their longest repetition, the code is only slow."""
PROBES = 24
"""Clients that do not retry get so many more requests. Each may go to a node that ignores it."""
ENOUGH_SEEDS = 20
"""If a baseline went on in so many seeds and was never stuck, one stuck seed of the fix counts."""
SIGNIFICANCE = 0.001
"""Otherwise, chance may explain the larger share of stuck seeds with at most this probability."""
NOT_NEEDED = "not needed"
"""A user writes this in place of the note if a fix is meant to wait."""

Outcome = Literal["goes on", "undecided"]


class Sample(msgspec.Struct, frozen=True):
    """What became of the seeds below `seeds`. Those that are not listed went on."""

    seeds: Annotated[int, msgspec.Meta(ge=0, le=SEEDS)] = 0
    stuck: Annotated[tuple[int, ...], msgspec.Meta(max_length=SEEDS)] = ()
    undecided: tuple[int, ...] = ()

    @property
    def judged(self) -> int:
        return max(self.seeds - len(self.undecided), len(self.stuck))

    def __str__(self) -> str:
        return f"{len(self.stuck) or 'none'} of {pluralize(self.judged, 'seed')}"


@dataclass(frozen=True, slots=True)
class StuckRun:
    """A run that has stopped making progress."""

    scenario: Scenario  # the one that was searched, with a deadline that the run misses
    seed: int
    since_us: int  # the last progress
    until_us: int  # the horizon of the longest repetition

    def __str__(self) -> str:
        since, until = format_duration(self.since_us), format_duration(self.until_us)
        return f"seed {self.seed} gets stuck, with no progress from {since} to {until}"

    def run(self) -> Run:
        return simulate(self.scenario, seed=self.seed, checks=("liveness",))

    @property
    def command(self) -> str | None:
        """The command that shows the run; None if no command can import the protocol."""
        if not is_importable(self.scenario.protocol):
            return None
        words = words_of_stall(self.scenario, self.seed)
        return shell_command("run", *words, "--check", "liveness", "--seed", str(self.seed))


def words_of_stall(scenario: Scenario, seed: int) -> list[str]:
    """Return the arguments for a scenario in which a seed misses its deadline.

    A command would warn of the keys that a search has drawn in vain, as if the user had set them.
    They are left out if the seed is stuck without them, too.
    """
    watch = watch_of_command(scenario)
    with suppress(InputError, NotSimulatedError):
        with watch.watching():
            missed = _missed_deadlines(scenario, seed)
        plain = without_subjects(scenario, watch.open)
        if plain != scenario and _missed_deadlines(plain, seed) == missed:
            return scenario_words(plain)
    return scenario_words(scenario)


def _missed_deadlines(scenario: Scenario, seed: int) -> list[str]:
    checks = deadline_checks(scenario)
    with quiet_nodes():
        run = simulate(scenario, seed=seed, schedule=(), record="nothing", checks=checks)
    return [check for check in checks if run.verdicts[check] == "violated"]


class ProgressReport(NamedTuple):
    """What a replay says about progress. With `stuck`, the fix is not ok."""

    sentence: str
    stuck: StuckRun | None = None


def with_progress_noted(failure: Failure) -> Failure:
    """Return a failure that notes in which seeds a user's code gets stuck with its bug."""
    scenario = _scenario_to_sample(failure)
    if scenario is None or not scenario.has_user_code or failure.found.get(PROGRESS) == NOT_NEEDED:
        return failure
    classes: tuple[object, ...] = scenario.definition.classes
    sample = _sample_with_bug(scenario, classes)
    note = {"seeds": sample.seeds, "stuck": list(sample.stuck), "undecided": list(sample.undecided)}
    return replace(failure, found=failure.found | {PROGRESS: note})


@lru_cache(maxsize=8)
def _sample_with_bug(scenario: Scenario, _classes: object) -> Sample:
    """Sample once for each set of classes: a search shrinks many failures of one scenario."""
    return _Sampler(scenario).whole_sample(SEEDS, NOTED_EVENTS)


def judge_progress(failure: Failure, events: int) -> ProgressReport | None:
    """Look for a seed that gets stuck with the code as it is now, and not with its baselines.

    The sample has about so many events. Return None if there is nothing to judge.
    """
    scenario = _scenario_to_sample(failure)
    if scenario is None or failure.found.get(PROGRESS) == NOT_NEEDED:
        return None
    if not scenario.has_user_code and scenario.definition.control is None:  # the correct protocol
        return None
    baselines = _Baselines(scenario, _noted_sample(failure), events)
    sampler, slow = _Sampler(scenario), list[int]()
    seeds = SEEDS if baselines.old is None else max(baselines.old.seeds, ENOUGH_SEEDS)
    # Twice the events, so that code with more messages gets as far as the old code did.
    for seed in sampler.stuck_seeds(seeds, events if baselines.old is None else 2 * events):
        if not baselines.exist:
            break
        if not baselines.are_better(sampler.sample, seed):
            continue
        stuck = sampler.confirm(seed, may_wait_for_nodes=not baselines.demand_progress)
        if stuck is not None:
            return ProgressReport(f"{stuck}; {baselines.describe()}", stuck)
        slow.append(seed)
        if len(slow) == CONFIRMATIONS:
            break
    if slow:
        or_healed = "" if baselines.demand_progress else ", or until all faults end"
        return ProgressReport(f"seed {slow[0]} waits for a long time{or_healed}, and then goes on")
    sample = sampler.sample
    if not sample.stuck:
        sentence = f"stuck in {sample} of the scenario that the failure was found in"
        return ProgressReport(sentence) if sample.judged else None
    first = f"stuck in {sample}, first in seed {sample.stuck[0]}"
    return ProgressReport(f"{first}; {baselines.describe()}")


def _scenario_to_sample(failure: Failure) -> Scenario | None:
    """Return the scenario that was searched; None if its clients wait for no answers."""
    scenario = as_searched(failure).scenario
    if not (scenario.total_requests and scenario.definition.client_habits.gets_answers):
        return None
    return scenario.replace(default_seed=None)


def _noted_sample(failure: Failure) -> Sample | None:
    try:
        return msgspec.convert(failure.found.get(PROGRESS), Sample)
    except msgspec.ValidationError:  # there is no note, or a damaged one
        return None


class _Baselines:
    """The samples with which a fix is compared: the `old` one, and that of the correct protocol."""

    def __init__(self, scenario: Scenario, old: Sample | None, events: int) -> None:
        self.old, self._events = old, events
        self._control_name = scenario.definition.control
        self._control: _Sampler | None = None  # it runs only once a seed of the fix is stuck
        if self._control_name is not None:
            with suppress(InputError):  # the scenario has params that only the variant takes
                self._control = _Sampler(scenario.replace(protocol=self._control_name))
        has_deadline = scenario.liveness_deadline_us is not None
        self.demand_progress = has_deadline or self._control is not None
        self.exist = self.demand_progress or old is not None

    def are_better(self, new: Sample, seed: int) -> bool:
        """Return whether all baselines get stuck less often than a sample, and not in this seed."""
        if self.old is not None and (seed in self.old.stuck or not self._is_better(self.old, new)):
            return False
        if self._control is None:
            return True
        if not self._control.sample.seeds:
            self._control.whole_sample(SEEDS, self._events)
        return self._is_better(self._control.sample, new) and self._control.goes_on(seed)

    def _is_better(self, baseline: Sample, new: Sample) -> bool:
        # A fix changes the runs of all seeds. So if the baseline gets stuck, only shares compare.
        if not baseline.stuck and (self.demand_progress or baseline.judged >= ENOUGH_SEEDS):
            return True
        return _chance_of_excess(baseline, new) <= SIGNIFICANCE

    def describe(self) -> str:
        said = [] if self.old is None else [f"the code with the bug was stuck in {self.old}"]
        if self._control is not None and self._control.sample.seeds:
            said.append(f"{self._control_name} is stuck in {self._control.sample}")
        return ", and ".join(said) or "the failure does not say whether the code with the bug was"


def _chance_of_excess(baseline: Sample, new: Sample) -> float:
    """Return how likely the new sample gets at least its number of the stuck seeds of both, if the
    code makes no difference. This is Fisher's exact test, one-sided.
    """
    stuck = len(baseline.stuck) + len(new.stuck)
    ways = 0
    for of_new in range(len(new.stuck), stuck + 1):
        ways += comb(new.judged, of_new) * comb(baseline.judged, stuck - of_new)
    return ways / comb(baseline.judged + new.judged, stuck)


class _ProgressWatch:
    """Notes when a run last made progress, and ends it when every request is answered."""

    def __init__(self, scenario: Scenario) -> None:
        self.last_us = 0
        self.has_given_up = False  # the last request that ended got no answer
        self._unanswered = scenario.total_requests
        adds_requests = any(one.kind in ("request", "leave") for one in scenario.faults)
        self._may_stop = not (adds_requests or (scenario.nemesis and scenario.nemesis.leaves))
        self._awaits_slots = summary_of(scenario).awaited(scenario) == "slot"

    def extend(self, cluster: Cluster) -> None:
        def on_complete(event: CompleteEvent) -> None:
            self.has_given_up = event.outcome == "info"
            if not self.has_given_up:
                self.last_us = event.time_us
                self._unanswered -= 1
            if self._may_stop and not self._unanswered:
                stop()

        stop = cluster.env.stop
        limit_trace(cluster)
        cluster.trace.observe(CompleteEvent, on_complete)
        if self._awaits_slots:  # elsewhere, a livelock may go on learning no-ops
            cluster.trace.observe(LearnEvent, self._on_learn)

    def is_all_answered(self, run: Run) -> bool:
        return self._unanswered <= 0 and not run.stats.unanswered

    def _on_learn(self, event: LearnEvent) -> None:
        self.last_us = event.time_us


class _Sampler:
    """Runs seeds of a scenario. No check of safety runs, so a run goes on after the bug."""

    def __init__(self, scenario: Scenario) -> None:
        self.sample = Sample()
        self._scenario = scenario
        self._events = 0

    def stuck_seeds(self, seeds: int, events: int) -> Iterator[int]:
        """Add seeds to `sample` until they have had so many events, and yield the stuck ones."""
        spent_s = 0.0
        for seed in range(seeds):
            if self._events >= events or spent_s >= SAMPLE_S:
                return
            began_s = time.process_time()
            outcome = self._outcome(seed, COUNTED_EVENTS)
            spent_s += time.process_time() - began_s
            stuck, undecided = self.sample.stuck, self.sample.undecided
            if isinstance(outcome, StuckRun):
                self.sample = Sample(seed + 1, (*stuck, seed), undecided)
                yield seed
            elif outcome == "undecided":
                self.sample = Sample(seed + 1, stuck, (*undecided, seed))
            else:
                self.sample = Sample(seed + 1, stuck, undecided)

    def whole_sample(self, seeds: int, events: int) -> Sample:
        for _ in self.stuck_seeds(seeds, events):
            pass
        return self.sample

    def goes_on(self, seed: int) -> bool:
        return self._outcome(seed, COUNTED_EVENTS) == "goes on"

    def confirm(self, seed: int, *, may_wait_for_nodes: bool) -> StuckRun | None:
        """Repeat a stuck seed for much longer. If it goes on, it no longer counts as stuck.

        With `may_wait_for_nodes`, it also has to stay stuck when all faults end: the protocol may
        need a node that is down, although its `nodes_needed` does not say so.
        """
        events = self._events
        longest = self._outcome(seed, CONFIRMED_EVENTS, heals=may_wait_for_nodes)
        shown = self._outcome(seed, COUNTED_EVENTS) if may_wait_for_nodes else longest
        self._events = events
        if isinstance(longest, StuckRun) and isinstance(shown, StuckRun):
            return replace(shown, until_us=longest.until_us)
        stuck = tuple(one for one in self.sample.stuck if one != seed)
        self.sample = Sample(self.sample.seeds, stuck, (*self.sample.undecided, seed))
        return None

    def _outcome(self, seed: int, events: int, *, heals: bool = False) -> StuckRun | Outcome:
        try:
            run, watch = self._run(self._scenario, seed, ())
            if run.first_violation is not None:
                return "undecided"
            if watch.is_all_answered(run) or (run.finished and not watch.has_given_up):
                return "goes on"
            return self._repeat(seed, run.stats.events + events, heals=heals)
        except (InputError, NotSimulatedError) as error:  # too long, or it takes no deadline
            raise_if_from_outside(error)
            return "undecided"

    def _repeat(self, seed: int, events_max: int, *, heals: bool) -> StuckRun | Outcome:
        """Repeat a seed with growing horizons, until it goes on or reaches a limit.

        It is stuck from the first repetition that misses its deadline without any progress in the
        time that was added, and for as long as the later ones make no progress, either.
        """
        stuck: StuckRun | None = None
        from_us = self._scenario.horizon_us
        while True:
            began_s = time.process_time()
            longer = _extended(self._scenario, from_us, heals=heals)
            run, watch = self._run(longer, seed, ("liveness",))
            verdict, has_moved = run.verdicts["liveness"], watch.last_us > from_us
            if watch.is_all_answered(run) or run.finished or (has_moved and _has_probes(longer)):
                return "goes on"
            is_broken = run.verdicts.get("no-exceptions") == "violated"
            if is_broken or verdict == "not checked" or run.no_quorum:
                return "undecided"
            if has_moved or run._has_obstacle:
                stuck = None
            elif stuck is not None:
                # Correct code may miss the first deadline by bad luck, but not the longest.
                shown = longer if verdict == "violated" else stuck.scenario
                stuck = replace(stuck, scenario=shown, until_us=longer.horizon_us)
            elif verdict == "violated":
                stuck = StuckRun(longer, seed, watch.last_us, longer.horizon_us)
            elif verdict == "ok":
                return "goes on"
            from_us, spent_s = longer.horizon_us, time.process_time() - began_s
            is_costly = GROWTH * run.stats.events > events_max or GROWTH * spent_s > SAMPLE_S
            if is_costly or from_us >= PATIENCE_US:
                return stuck or "undecided"

    def _run(
        self, scenario: Scenario, seed: int, checks: tuple[str, ...]
    ) -> tuple[Run, _ProgressWatch]:
        watch = _ProgressWatch(scenario)
        with quiet_nodes():
            run = simulate(
                scenario, seed=seed, schedule=(), record="nothing", checks=checks,
                extend=watch.extend,
            )  # fmt: skip
        self._events += run.stats.events + EVENTS_PER_START
        return require_simulated(run), watch


def _has_probes(scenario: Scenario) -> bool:
    return scenario.client_retries == "off"


def _extended(scenario: Scenario, from_us: int, *, heals: bool) -> Scenario:
    """Return a scenario that goes on after a time, and has that time as its deadline."""
    faults = [*scenario.faults, Fault(from_us, "heal-all")] if heals else list(scenario.faults)
    stop_when = scenario.stop_when
    if _has_probes(scenario):
        stop_when, clients = "horizon", scenario.client_names
        for number in range(PROBES):
            at_us = from_us + 2 * from_us * number // PROBES  # for twice the deadline
            faults.append(Fault(at_us, "request", (clients[number % len(clients)],)))
    outages = tuple(  # no deadline begins while they go on
        msgspec.structs.replace(one, until_us=scenario.horizon_us) if one.end_us is None else one
        for one in scenario.random_failures
    )
    return scenario.replace(
        horizon_us=GROWTH * from_us, liveness_deadline_us=from_us, faults=tuple(faults),
        random_failures=outages, stop_when=stop_when,
    )  # fmt: skip
