"""The order of the shrinker's passes.

`Shrinker.stages` lists all passes, in stages. `Shrinker.shrink` says which stages are repeated.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import Literal, NamedTuple

from paxos_des.cluster.check_selection import deadline_checks
from paxos_des.errors import InputError
from paxos_des.search.shrinking.alignment import Aligner
from paxos_des.search.shrinking.calm_starts import CalmStarter
from paxos_des.search.shrinking.cuts import (
    COSTLY,
    LONG,
    cut_run,
    cut_workload,
    remove_kinds,
    remove_late_overrides,
    replace_nemesis,
)
from paxos_des.search.shrinking.ddmin import ORDERS, Order, ddmin, remove_faults, remove_groups
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle, ShrinkPass
from paxos_des.search.shrinking.resampling import Resampler
from paxos_des.search.shrinking.restarts import RANDOM_RUNS, CoreRuns, SeedSearch, in_best_scenario
from paxos_des.search.shrinking.scenario_passes import with_end
from paxos_des.search.shrinking.script_cuts import ScriptCutter
from paxos_des.search.shrinking.single_stall import with_single_stall
from paxos_des.search.shrinking.small_steps import (
    change_numbers,
    remove_pair,
    shorten_run,
    shrink_scenario,
    simplify_faults,
    simplify_overrides,
)
from paxos_des.search.shrinking.stall_cuts import StallCutter
from paxos_des.search.shrinking.step_resampling import StepResampler

ALLOWANCE = 16_000
"""Events that a pass may simulate in one call while a failure is large."""
FEW = 8
"""A schedule with so few overrides is easy enough to read."""
READABLE = 12
"""A schedule with more overrides does not fit on a screen."""
LARGE = 200
"""If a schedule has more overrides than this, the search starts again from a smaller one."""
SPARSE = 4
"""A run is *sparse* if it has more than so many events for each override."""
STALLED_ROUNDS, STALLED_ROUNDS_IF_READABLE = 16, 1
"""Rounds of the random passes that may bring no progress before they are given up."""
OTHER_FAILURES = 4
"""The search starts again from so many failing runs of random seeds, if these runs are short."""
DEADLINE_SHARES = 16, 4
"""A missed deadline is first shrunk with one part in so many of it."""

Stage = Literal[
    "start", "large", "similar run", "other run", "threads", "small", "end", "next seed",
    "best scenario", "core", "last", "progress", "whole deadline",
]  # fmt: skip


class Pass(NamedTuple):
    """A pass in its stage. It gets the result of the pass before it, or else the best one."""

    name: str  # in `Shrunk.statistics`
    run: ShrinkPass
    events_max: float = inf  # in one call
    when: bool | Callable[[FailingSchedule], bool] = True
    takes_best: bool = False


class Shrinker:
    """Runs the passes. The oracle keeps the best result."""

    def __init__(self, oracle: Oracle) -> None:
        self.oracle, self.cores, self._found = oracle, CoreRuns(oracle), oracle.best
        self._aligner, self._cutter = Aligner(oracle), ScriptCutter(oracle)
        self._starter, self._seeds = CalmStarter(oracle), SeedSearch(oracle)
        self._resampler = Resampler(oracle, self._found)
        self._at_steps = StepResampler(oracle, self._found)
        self._may_change_timing = oracle.failure.scenario.definition.is_asynchronous

    def stages(self, order: Order = ORDERS[0], stalled: int = 0) -> dict[Stage, list[Pass]]:
        """Return all passes. `stalled` is the number of random rounds that have not helped."""
        oracle, found, seeds, at_steps = self.oracle, self._found, self._seeds, self._at_steps
        is_final, any_timing, stall = oracle.is_final, self._may_change_timing, StallCutter(oracle)
        uses_steps = bool(stalled % 4 and at_steps.kinds)  # else, the bug may not need the steps
        resampler, random_max = self._resampler, min(stalled, 4) * ALLOWANCE

        def of(function: Callable[..., FailingSchedule], **keys: object) -> ShrinkPass:
            return partial(function, oracle, **keys)

        return {
            # Once: a short run makes all later passes cheaper.
            "start": [
                Pass("end of the run", of(shorten_run)),
                Pass("steps", at_steps.shorten, when=not is_final),
                Pass("other seeds", seeds.find_shorter, 4 * ALLOWANCE, when=any_timing or is_final),
            ],
            # Large cuts, for a large failure, and in each random round.
            "large": [
                Pass("nemesis", of(replace_nemesis), ALLOWANCE),
                Pass("end of the run", of(cut_run), ALLOWANCE),
                Pass("calm start", self._start_calmly),
                Pass("faults", self._remove_faults, ALLOWANCE),
                Pass("events", self._cut_events),
                Pass("kinds", of(remove_kinds), ALLOWANCE),
                Pass("workload", of(cut_workload), ALLOWANCE),
                Pass("aligned cuts", self._aligner.shrink),
                Pass("overrides", of(ddmin, order=order), when=_has(FEW + 1, 4 * READABLE)),
            ],
            # Random rounds, while more than a few overrides are left.
            "similar run": [
                Pass("other times", resampler.perturb, ALLOWANCE // 2, when=_has(0, 2 * READABLE)),
            ],
            "other run": [
                Pass("steps", at_steps.resample, when=uses_steps),
                Pass("short runs", resampler.resample, random_max, when=not uses_steps),
            ],
            # Once, for a library with threads.
            "threads": [
                Pass("one stall", partial(with_single_stall, oracle, found), 4 * ALLOWANCE),
            ],
            # Small steps, until none helps. Only then the run ends right after its violation.
            "small": [
                Pass("end of the run", of(shorten_run)),
                Pass("groups", of(remove_groups, order=order)),
                Pass("scenario", of(shrink_scenario), when=order.scenario == "first"),
                Pass("overrides", of(ddmin, order=order)),
                Pass("simpler overrides", of(simplify_overrides)),
                Pass("scenario", of(shrink_scenario), when=order.scenario == "last"),
            ],
            "end": [Pass("end of the run", of(shorten_run, factor=1))],
            # Ways out of a local minimum. The small steps follow each.
            "next seed": [Pass("other seeds", seeds.try_next)],
            "best scenario": [Pass("scenario", of(in_best_scenario))],
            "core": [Pass("causal core", self.cores.try_run, when=self.cores.find)],
            # In turn with the small steps, until nothing helps.
            "last": [
                Pass("pairs", of(remove_pair), takes_best=True),
                Pass("simpler faults", of(simplify_faults), takes_best=True),
                Pass("numbers", of(change_numbers), when=any_timing, takes_best=True),
            ],
            # A failure of progress has only these and the small steps, first with a short deadline.
            "progress": [
                Pass("times", stall.remove_times),
                Pass("nemesis", of(replace_nemesis)),
                Pass("other seeds", stall.draw_other_times),
                Pass("late faults", stall.remove_late_faults),
                Pass("losses", stall.remove_losses),
                Pass("faults", stall.remove_faults),
                Pass("workload", stall.remove_requests),
                Pass("waits", stall.remove_waits),
                Pass("aligned cuts", self._aligner.shrink, when=_has(2 * READABLE + 1, inf)),
            ],
            "whole deadline": [Pass("overrides", of(ddmin, order=order))],
        }

    def shrink(self) -> None:
        """Run the stages."""
        oracle = self.oracle
        oracle.begin()
        if oracle.fairness is not None:
            is_done, best = self._shrink_with_short_deadlines(), oracle.best
            if not is_done or self._run("whole deadline", best) != best:
                self._shrink_stall()
            return
        first = self._run("start", self._found)
        has_many = len(first.schedule) > 2 * READABLE and not self._may_change_timing
        if first.events > LONG or has_many:
            self._run("large", first)
        else:
            self._take_small_steps(first)
        self._search_randomly()
        self._run("threads", oracle.best)
        if self._may_change_timing and oracle.best.events <= COSTLY:
            for start, order in self._new_starts(first):
                self._take_small_steps(start, order)
        before = None
        while oracle.best != before:
            before = oracle.best
            self._take_small_steps(before)
            self._run("last", oracle.best)

    def _run(
        self, stage: Stage, failing: FailingSchedule, order: Order = ORDERS[0], stalled: int = 0
    ) -> FailingSchedule:
        """Run the passes of a stage once, and return the result of the last one."""
        for name, run, events_max, when, takes_best in self.stages(order, stalled)[stage]:
            failing = self.oracle.best if takes_best else failing
            if when(failing) if callable(when) else when:
                failing = self.oracle.run_pass(name, run, failing, events_max)
        return failing

    def _take_small_steps(self, failing: FailingSchedule, order: Order = ORDERS[0]) -> None:
        before = None
        while failing != before:
            before, failing = failing, self._run("small", failing, order)
            if failing == before:
                failing = self._run("end", failing)

    def _search_randomly(self) -> None:
        """Alternate the random passes until few overrides are left, or they stop helping."""
        oracle, stalled = self.oracle, 0
        patience = 4 if _is_sparse(oracle.best) else 1  # short runs never reach a late state
        while (size := len(oracle.best.schedule)) > FEW:
            if stalled >= (STALLED_ROUNDS if size > READABLE else STALLED_ROUNDS_IF_READABLE):
                return
            self._run("similar run", oracle.best)
            best = oracle.best
            # A run that is cut short says nothing about a final check.
            if stalled >= patience and len(best.schedule) > FEW and not oracle.is_final:
                other = self._run("other run", best, stalled=stalled)
                if other is not best:
                    self._run("large", other)
            if len(oracle.best.schedule) > FEW:
                self._run("large", oracle.best)
            stalled = 0 if 10 * len(oracle.best.schedule) <= 9 * size else stalled + 1

    def _new_starts(self, first: FailingSchedule) -> Iterator[tuple[FailingSchedule, Order]]:
        """Yield ways out of a local minimum: other failures, other orders, and cores."""
        oracle = self.oracle
        yield oracle.best, ORDERS[0]
        yield from ((other, ORDERS[0]) for other in self._other_failures())
        if len(first.schedule) > LARGE:
            first = oracle.best
        for order in ORDERS[1:] if oracle.best.events <= LONG else ORDERS[1:2]:
            if self._may_improve:
                yield self._run("best scenario", first), order
        yield from self._start_from_core(first)
        yield from self._start_from_core(oracle.best)

    @property
    def _may_improve(self) -> bool:
        """With one override, only an empty schedule would be smaller, and that was tried."""
        return len(self.oracle.best.schedule) > 1

    def _other_failures(self) -> Iterator[FailingSchedule]:
        if self._seeds.second is not None:
            if len(self.oracle.best.schedule) > FEW:
                yield self._seeds.second
            return
        found = 0
        for _ in range(RANDOM_RUNS):
            if found == OTHER_FAILURES or not self._may_improve:
                return
            best = self.oracle.best
            if (failing := self._run("next seed", best)) is not best:
                found += 1
                yield failing

    def _start_from_core(self, failing: FailingSchedule) -> Iterator[tuple[FailingSchedule, Order]]:
        is_worth_it = self._may_improve and failing.events <= COSTLY
        if is_worth_it and (again := self._run("core", failing)) is not failing:
            yield again, ORDERS[0]

    def _shrink_with_short_deadlines(self) -> bool:
        """Shrink a missed deadline as if it were shorter, and try the result with the whole one.

        Most events of such a run come after the harm is done. If the result is only slow, the
        deadline was too short. Return whether one was long enough.
        """
        oracle, scenario = self.oracle, self.oracle.best.scenario
        whole_us = scenario.liveness_deadline_us
        if whole_us is None or oracle.failure.check not in deadline_checks(scenario):
            return False
        for share in DEADLINE_SHARES:
            is_long = oracle.best.events > 2 * COSTLY
            with suppress(InputError):
                if is_long and self._shrink_with(whole_us // share, whole_us):
                    return True
        return False

    def _shrink_with(self, short_us: int, whole_us: int) -> bool:
        """Return whether the result for a short deadline also misses the whole one."""
        oracle, found, rest_us = self.oracle, self.oracle.best, whole_us - short_us
        short = found.scenario.replace(liveness_deadline_us=short_us)
        whole = {"liveness_deadline_us": whole_us, "horizon_us": found.scenario.horizon_us}
        results: list[FailingSchedule] = []
        try:
            with oracle.for_scenario(with_end(short, found.at_us - rest_us)) as other:
                results = other.history
                other.begin()
                Shrinker(other)._shrink_stall()
        finally:  # also after Ctrl-C, or when the budget is used up
            candidates = (
                (with_end(one.scenario.replace(**whole), one.at_us + rest_us), one.schedule)
                for one in reversed(results)
            )
            oracle.run_pass(
                "short deadline", lambda it: oracle.first_failing(candidates) or it, found
            )
        return oracle.best.schedule == other.best.schedule

    def _shrink_stall(self) -> None:
        """Shrink a failure of progress. Each run that fails lasts for the whole deadline."""
        oracle, before, failing = self.oracle, None, self.oracle.best
        while (size := (len(oracle.best.schedule), oracle.best.scenario.requests)) != before:
            before, failing = size, self._run("progress", failing)
        self._take_small_steps(oracle.best)

    def _start_calmly(self, failing: FailingSchedule) -> FailingSchedule:
        is_large = failing.events > COSTLY and len(failing.schedule) > 4 * READABLE
        is_calm = self._starter.has_found and _is_sparse(failing)
        return self._starter.shrink(failing) if is_large and not is_calm else failing

    def _remove_faults(self, failing: FailingSchedule) -> FailingSchedule:
        """Only a long run loses faults so early: lost messages could take the place of one."""
        return remove_faults(self.oracle, failing) if failing.events > COSTLY else failing

    def _cut_events(self, failing: FailingSchedule) -> FailingSchedule:
        if _is_sparse(failing):
            return remove_late_overrides(self.oracle, failing)
        return self._cutter.shrink(failing)


def _has(low: int, high: float) -> Callable[[FailingSchedule], bool]:
    """Return the condition that a schedule has from `low` to `high` overrides."""
    return lambda failing: low <= len(failing.schedule) <= high


def _is_sparse(failing: FailingSchedule) -> bool:
    """Whether a run is long, and has few overrides. Cuts of its events would only add some."""
    return failing.events > max(COSTLY, SPARSE * len(failing.schedule))
