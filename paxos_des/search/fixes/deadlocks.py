"""Tells a fix from code that deadlocks, which violates no safety check either.

A seed is *stuck* if it violates `liveness`, and gets no further answer when it is repeated with
longer and longer horizons. So a run without a quorum is not stuck, and neither is one that waits
for a setting of its scenario.

A variant of Paxos has to go on where Paxos does, and so has a protocol with a `liveness_deadline`.
Other protocols may be meant to wait. They must only not wait clearly more often than with the bug.

To check that a fix does not deadlock, `replay` looks for requests that never get a response. It
fuzzes briefly, and also tries *short runs*: the original scenario with few requests and, unless
`drop` is 0, heavy loss. For a Paxos variant, it adds generated fault scripts.

If a run ends with a request still waiting, `replay` reruns that seed with four times the horizon
(the simulated-time limit), and so on up to about 100,000 events or one simulated hour.

A seed is not stuck if the nemesis is unbounded. For a protocol that may be meant to wait, the fix
is blamed if requests wait more often than in the failure file's baseline (Fisher's exact test, p <=
0.05), and the seed stays stuck after all faults end. For any protocol, if the buggy code also left
requests waiting, they must now wait far more often (p <= 0.001).

The baseline is valid only for the saved scenario, so `replay` discards it if you `--set` any key
other than `protocol`, `params` or `horizon`.
"""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from math import comb
from typing import Literal, NamedTuple

import msgspec

from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run, require_simulated, simulate
from paxos_des.errors import (
    RunTooLongError,
    ScenarioError,
)
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.search.failures.failure import DEFAULT_SEARCH, PROGRESS, SCHEDULES_BEFORE, Failure
from paxos_des.search.failures.shell_commands import is_importable, shell_command, words_of_stall
from paxos_des.search.failures.short_runs import (
    NOT_NEEDED,
    Sample,
    expects_answers,
    is_waiting,
    noted_sample,
    run_until_silent,
    sampled_scenario,
    take_sample,
)
from paxos_des.search.failures.similar_runs import SEARCH_S, ReplayBudget
from paxos_des.search.failures.size_limits import limit_trace
from paxos_des.search.fixes.search_again import Searched, SeededRun, searched_scenario
from paxos_des.search.fuzzing.strategies.many_scenarios import scripts_around
from paxos_des.sim.describe import format_duration
from paxos_des.support.display import display_str

GROWTH = 4
"""Each repetition of a seed has so many times the horizon of the one before."""
PATIENCE_EVENTS, PATIENCE_US = 100_000, 3_600_000_000
"""No repetition follows that would have more events, or one that had this horizon."""
PROBES = 24
"""Clients that do not retry get so many more requests. Each may go to a node that ignores it."""
CONFIRMATIONS = 3
"""So many of the runs that wait are repeated."""
SIGNIFICANCE, STRICT_SIGNIFICANCE = 0.05, 0.001
"""Chance may explain with this probability that a fix waits more often than the old code. The
strict limit holds if the old code has waited at all, as the protocol may then be meant to."""
SECOND_LOOK = 4
"""A sample gets so many times the events if it is too small to tell, or has whole runs."""
ENOUGH_SEEDS = 20
"""If the old code went on in so many whole runs, and never waited, one stuck seed counts."""


@dataclass(frozen=True, slots=True)
class StuckRun:
    """A run that has stopped making progress."""

    scenario: Scenario  # with a deadline that the run misses
    seed: int
    since_us: int  # the last answer
    until_us: int  # the horizon of the longest repetition

    _repr_pretty_ = display_str

    def __str__(self) -> str:
        since, until = format_duration(self.since_us), format_duration(self.until_us)
        return f"seed {self.seed} gets stuck, with no progress from {since} to {until}"

    def run(self) -> Run:
        return simulate(self.scenario, seed=self.seed, schedule=(), checks=("liveness",))

    @property
    def command(self) -> str | None:
        """The command that shows the run; None if no command can import the protocol."""
        if not is_importable(self.scenario.protocol):
            return None
        words = words_of_stall(self.scenario, self.seed)
        return shell_command("run", *words, "--check", "liveness", "--seed", str(self.seed))


Outcome = StuckRun | Literal["goes on", "undecided"]


class ProgressReport(NamedTuple):
    """What a replay says about progress. With `stuck`, the fix is not ok."""

    sentence: str
    is_judged: bool = True
    stuck: StuckRun | None = None


def not_judged(why: str) -> ProgressReport:
    return ProgressReport(f"not checked: {why}", is_judged=False)


def judge_progress(failure: Failure, searched: Searched, events: int) -> ProgressReport:
    """Look for a seed that gets stuck by the fault of a fix. Each sample has so many events."""
    scenario = searched_scenario(failure)
    if failure.check == "liveness":
        return ProgressReport("checked against the counterexample's deadline")
    if failure.found.get(PROGRESS) == NOT_NEEDED:
        return not_judged("the failure file marks it as not needed")
    if not expects_answers(scenario):
        return not_judged("no client waits for a response")
    if not scenario.has_user_code and scenario.definition.control is None:
        return not_judged(f"{scenario.protocol} is built in and contains none of your code")
    try:
        return _Judge(failure, searched, events).report()
    except (RunTooLongError, ScenarioError) as error:  # no sample fits the scenario
        return not_judged(str(error))


class _Judge:
    """Compares the short runs and the search of a fix with those of the code with the bug."""

    def __init__(self, failure: Failure, searched: Searched, events: int) -> None:
        self._failure, self._searched, self._events = failure, searched, events
        self._scenario = scenario = searched_scenario(failure)
        self._control = scenario.definition.control
        self._has_promised = self._control is not None or scenario.liveness_deadline_us is not None
        self._old = old = self._old_sample()
        self._must_go_on = self._has_promised and not (old and old.stuck)
        self._is_short = old is None or old.short
        self._deadline_runs = 0
        self._outcomes: list[Outcome] = []
        is_larger = not (self._is_short or self._control)
        self._new = self._sample(scenario, SECOND_LOOK if is_larger else 1)

    def _old_sample(self) -> Sample | None:
        """Return the note, without the short runs that are too harsh for correct Paxos, too."""
        old, control = noted_sample(self._failure), self._with_control(self._scenario)
        if old is None or not old.short or control is None:
            return old
        short = sampled_scenario(control, is_short=True)
        harsh = [seed for seed in old.stuck if is_waiting(run_until_silent(short, seed))]
        stuck = [seed for seed in old.stuck if seed not in harsh]
        return msgspec.structs.replace(old, stuck=stuck, undecided=old.undecided + harsh)

    def _sample(self, scenario: Scenario, factor: int) -> Sample:
        return take_sample(scenario, factor * self._events, is_short=self._is_short)

    def report(self) -> ProgressReport:
        stuck = None
        if why := self._compare_samples():
            sampled = sampled_scenario(self._scenario, is_short=self._is_short)
            stuck = self._confirm(SeededRun(sampled, seed) for seed in self._new.stuck)
        if stuck is None and self._must_go_on:
            why = (
                f"{self._control} makes progress"
                if self._control
                else "the scenario has a deadline"
            )
            stuck = self._confirm(filter(self._waits_alone, self._runs_with_deadlines()))
        if stuck is None and (why := self._compare_searches()):
            stuck = self._confirm(filter(self._waits_alone, self._searched.unanswered))
        return self._summary() if stuck is None else ProgressReport(f"{stuck}; {why}", stuck=stuck)

    def _confirm(self, suspects: Iterable[SeededRun]) -> StuckRun | None:
        """Repeat the first of some runs that wait, and return one that is stuck.

        If the old code waited too, all have to be stuck: else the fix may only be slower. A long
        repetition that goes on is the last one, as the others would take as long.
        """
        needs_all = self._old is not None and bool(self._old.stuck)
        stuck = None
        for suspect in islice(suspects, CONFIRMATIONS):
            outcome, events = _repeat(suspect, may_wait_for_nodes=not self._has_promised)
            stuck = outcome if isinstance(outcome, StuckRun) else None
            self._outcomes.append(outcome)
            is_decided = stuck is None if needs_all else stuck is not None
            if is_decided or (stuck is None and GROWTH * events > PATIENCE_EVENTS):
                break
        return stuck

    def _compare_samples(self) -> str:
        """Say in what the sample of the fix is worse than the others; nothing if it is not."""
        old, new, said = self._old, self._new, []
        if not new.stuck or (old is None and not self._has_promised):
            return ""
        if old is not None:
            if self._is_short and not self._is_worse(old) and old.judged:
                is_suspicious = len(new.stuck) * old.judged > 2 * len(old.stuck) * new.judged
                self._new = self._sample(self._scenario, SECOND_LOOK) if is_suspicious else new
            if not self._is_worse(old):
                return ""
            said.append(f"the code with the bug was stuck in {old}")
        if (control := self._with_control(self._scenario)) is not None:
            sample = self._sample(control, 1)
            if not self._is_worse(sample):
                return ""
            said.append(f"{self._control} is stuck in {sample}")
        return ", and ".join(said) or "the scenario has a deadline"

    def _is_worse(self, baseline: Sample) -> bool:
        is_enough = self._has_promised or (not baseline.short and baseline.judged >= ENOUGH_SEEDS)
        if is_enough and not baseline.stuck:
            return True
        new = self._new
        return _is_significant(len(baseline.stuck), baseline.judged, len(new.stuck), new.judged)

    def _compare_searches(self) -> str:
        """Say that the search with the fix leaves more requests open; nothing if it does not."""
        searched = self._searched
        match self._failure.found.get(SCHEDULES_BEFORE):
            case {"all": int(runs), "unanswered": int(waiting)} if 0 <= waiting <= runs < 2**63:
                if _is_significant(waiting, runs, len(searched.unanswered), searched.schedules):
                    share = f"{waiting or 'none'} of {pluralize(runs, 'schedule')}"
                    return f"the search with the bug left requests unanswered in {share}"
        return ""

    def _runs_with_deadlines(self) -> Iterator[SeededRun]:
        """Yield the runs that missed a deadline in the search. For a variant of Paxos, also draw
        scripts of the default search, which end with one.
        """
        yield from self._searched.late
        scenario = self._scenario
        if not scenario.definition.draws_scenarios:
            return
        if DEFAULT_SEARCH not in self._failure.found:
            scenario = scenario.with_given_keys(("protocol", "params"))
        scripts = scripts_around(scenario)
        if scripts is None or scripts.fitter.simplest.liveness_deadline_us is None:
            return
        budget = ReplayBudget(self._events)
        while not budget.is_spent:
            seed, self._deadline_runs = self._deadline_runs, self._deadline_runs + 1
            run = run_until_silent(scripts.draw(seed), seed)
            budget.charge(run.stats.events)
            if is_waiting(run):
                yield SeededRun(run.scenario, seed)

    def _waits_alone(self, suspect: SeededRun) -> bool:
        """Return whether a seed waits without the strategy, and only with the fix."""
        scenario, seed = sampled_scenario(suspect.scenario, is_short=False), suspect.seed
        if not is_waiting(run_until_silent(scenario, seed)):
            return False
        control = self._with_control(scenario)
        return control is None or not is_waiting(run_until_silent(control, seed))

    def _with_control(self, scenario: Scenario) -> Scenario | None:
        if self._control is None:
            return None
        with suppress(ScenarioError):  # other keys may fit only the variant
            return scenario.derive(protocol=self._control, params={})
        return None

    def _summary(self) -> ProgressReport:
        """Describe the runs of a fix that is not blamed."""
        old, new, searched = self._old, self._new, self._searched
        is_judged, parts = bool(new.judged), [f"requests are left pending in {new}"]
        if self._deadline_runs:
            runs = pluralize(self._deadline_runs, "run")
            is_judged, parts = True, [f"stuck in none of {runs} with a deadline"]
        elif self._outcomes:
            is_judged = all(outcome == "goes on" for outcome in self._outcomes)
            ends = (
                "eventually make progress"
                if is_judged
                else "may have a legitimate cause, such as an unbounded nemesis"
            )
            parts.append(f"the stalled runs that were extended {ends}")
        elif new.stuck:
            is_judged = False
            parts.append(f"with the bug, in {old or 'an unknown number'}")
        if stalls := searched.stalls + len(searched.late):
            schedules = pluralize(searched.schedules, "schedule")
            parts.append(f"the search misses a deadline in {stalls} of {schedules}")
        sentence = "; ".join(parts)
        return ProgressReport(sentence) if is_judged else not_judged(sentence)


def _is_significant(old_stuck: int, old_runs: int, new_stuck: int, new_runs: int) -> bool:
    """Return whether the new runs are stuck more often than chance explains. This is Fisher's exact
    test, one-sided.
    """
    stuck, ways = old_stuck + new_stuck, 0
    for of_new in range(new_stuck, min(stuck, new_runs) + 1):
        ways += comb(stuck, of_new) * comb(old_runs + new_runs - stuck, new_runs - of_new)
    chance = ways / comb(old_runs + new_runs, new_runs)
    return chance <= (STRICT_SIGNIFICANCE if old_stuck else SIGNIFICANCE)


def _repeat(suspect: SeededRun, *, may_wait_for_nodes: bool) -> tuple[Outcome, int]:
    """Repeat a seed with growing horizons, until it goes on or reaches a limit. Also return the
    events of the last repetition.

    With `may_wait_for_nodes`, all faults end at the first horizon: the protocol may need a node
    that is down, although its `nodes_needed` does not say so.
    """
    scenario, seed = suspect
    from_us, events = scenario.horizon_us, 0
    healing = [Fault(from_us, "heal-all")] if may_wait_for_nodes else []
    with suppress(RunTooLongError, ScenarioError), quiet_nodes():  # or no deadline fits
        while True:
            began_s, longer = time.process_time(), _extended(scenario, from_us, healing)
            run = simulate(
                longer, seed=seed, schedule=(), record="nothing", checks=("liveness",),
                extend=limit_trace,
            )  # fmt: skip
            verdict, events = require_simulated(run).verdicts["liveness"], run.stats.events
            answers_us = [one.at_us for one in run._client_history if one.type == "ok"]
            since_us = max(answers_us, default=0)
            if verdict == "ok" or (since_us > from_us and scenario.client_retries == "off"):
                return "goes on", events
            if verdict != "violated" or run._has_obstacle:
                break
            is_slow = GROWTH * (time.process_time() - began_s) > SEARCH_S  # as a library may be
            is_long = GROWTH * events > PATIENCE_EVENTS
            if is_slow or is_long or longer.horizon_us >= PATIENCE_US:
                stuck = StuckRun(longer, seed, since_us, longer.horizon_us)
                return "goes on" if since_us > from_us else stuck, events
            from_us = longer.horizon_us
    return "undecided", events


def _extended(scenario: Scenario, from_us: int, further_faults: list[Fault]) -> Scenario:
    """Return a scenario that goes on after a time, and has that time as its deadline."""
    faults, stop_when = [*scenario.faults, *further_faults], scenario.stop_when
    if scenario.client_retries == "off":
        stop_when, clients = "horizon", scenario.client_names
        for number in range(PROBES):
            at_us = from_us + 2 * from_us * number // PROBES  # for twice the deadline
            faults.append(Fault(at_us, "request", (clients[number % len(clients)],)))
    outages = tuple(  # no deadline begins while they go on
        msgspec.structs.replace(one, until_us=scenario.horizon_us) if one.end_us is None else one
        for one in scenario.random_failures
    )
    return scenario.derive(
        horizon_us=GROWTH * from_us, liveness_deadline_us=from_us, faults=tuple(faults),
        random_failures=outages, stop_when=stop_when,
    )  # fmt: skip
