"""Shrinks a failure: finds a small schedule, in a small scenario, that violates the same check.

Failures are compared by these criteria, in this order (`oracle.measure`):

1. the number of overrides and of faults in the scenario, because a reader has to understand each;
2. the size of the scenario (`scenario_passes.size_of`);
3. the complexity of the answers (`choice_passes.complexity`), the most complex first;
4. the number of events up to the violation;
5. the number of settings that are not the default;
6. the schedule as text, so that two different results are never equal.

The best result only becomes smaller in this order, so shrinking ends.

Every pass is a `ShrinkPass`, which the oracle runs and counts. Large cuts come first: the end of
the run, its beginning (`calm_starts`), events (`script_cuts`), whole kinds of fault, requests. Then
`alignment` removes most overrides of the same run. These passes are repeated. If they stall,
`resampling` searches for the violation in shorter runs. These may violate the check for another
reason, so the result keeps its `original`.

Passes are repeated until none helps. Then no override can be removed or replaced by a simpler one,
and none of the smaller scenarios that are tried violates the check. To leave a local minimum, the
search starts again several times: from the first schedule in other orders (`ddmin.ORDERS`), from
the causal cores of the first schedule and of the best one, and from the best schedule without any
two overrides. The smallest result is returned.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from hashlib import blake2b
from itertools import combinations
from math import inf
from typing import Any

import msgspec

from paxos_des.cluster.check_selection import deadline_checks
from paxos_des.cluster.faults.fault_injector import NOTHING
from paxos_des.cluster.guard.endless_handlers import recognising_loops
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.errors import InputError, is_runaway, raise_if_from_outside
from paxos_des.search.failures import Failure
from paxos_des.search.failures.answers import with_unanswered_noted
from paxos_des.search.failures.failure import cause_of, with_default_seed
from paxos_des.search.failures.fairness import is_stall
from paxos_des.search.failures.similar_runs import with_current_code
from paxos_des.search.shrinking.alignment import Aligner
from paxos_des.search.shrinking.calm_starts import CalmStarter
from paxos_des.search.shrinking.causal_core import Core, causal_core
from paxos_des.search.shrinking.choice_passes import simpler
from paxos_des.search.shrinking.cuts import (
    COSTLY,
    cut_run,
    cut_workload,
    remove_kinds,
    remove_late_overrides,
    replace_nemesis,
)
from paxos_des.search.shrinking.ddmin import (
    ORDERS,
    Order,
    ddmin,
    remove_faults,
    remove_groups,
    without,
)
from paxos_des.search.shrinking.event_script import ScriptedScheduler
from paxos_des.search.shrinking.oracle import (
    BudgetExhaustedError,
    FailingSchedule,
    Oracle,
    PassStatistics,
    ShrinkPass,
    measure,
)
from paxos_des.search.shrinking.resampling import Resampler
from paxos_des.search.shrinking.scenario_passes import (
    SHORTENING,
    ended_after,
    numeric_keys,
    other_numbers,
    passes,
    schedule_within,
    with_end,
    with_simpler_faults,
)
from paxos_des.search.shrinking.script_cuts import ScriptCutter
from paxos_des.search.shrinking.single_stall import with_single_stall
from paxos_des.search.shrinking.stall_cuts import StallCutter
from paxos_des.search.shrinking.step_resampling import StepResampler
from paxos_des.sim.choices import Choice
from paxos_des.sim.trace import Trace

HORIZON_FACTOR = 2
"""How many times as long as the violation a run may take.

Otherwise, each run that passes would go on to the scenario's horizon. If runs ended sooner, some
failures would keep overrides that they do not need.
"""

PAIRS_MAX_OVERRIDES = 20
"""Pairs of overrides are removed if there are no more overrides than this."""

LONG = 150
"""If the violation occurs after more events than this, random seeds are tried first."""

RANDOM_RUNS, SEEDS_PER_SCENARIO = 200, 10
"""Number of random seeds that are tried in the same scenario, and in each smaller one."""

OTHER_FAILURES = 4
"""The search starts again from so many failing runs of random seeds, if these runs are short."""

ALLOWANCE = 16_000
"""Events that a pass may simulate in one call while a failure is large."""

DEADLINE_SHARES = 16, 4
"""A missed deadline is first shrunk with one part in so many of it."""

SPARSE = 4
"""A run is *sparse* if it has more than so many events for each override."""

STALLED_ROUNDS, STALLED_ROUNDS_IF_READABLE = 16, 1
"""Rounds of the random passes that may bring no progress before they are given up."""

READABLE = 12
"""A schedule with more overrides does not fit on a screen."""

FEW = 8
"""A schedule with so few overrides is easy enough to read."""

LARGE = 200
"""If a schedule has more overrides than this, the search starts again from a smaller one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Shrunk:
    """The result of shrinking."""

    failure: Failure  # the smallest failure that was found
    runs: int  # number of simulations, without those that compute `Failure.core`
    is_minimal: bool  # whether shrinking ran to its end, so that no single override can go
    before: int  # number of overrides before shrinking
    was_interrupted: bool = False  # whether Ctrl-C ended it
    statistics: dict[str, PassStatistics] = field(default_factory=dict)  # by pass


@quiet_nodes()
def shrink(
    failure: Failure,
    *,
    runs_max: int | None = None,
    events_max: int | None = None,
    seconds_max: float | None = None,
    deadline_s: float = inf,
) -> Shrunk:
    """Make a failure as small as possible; only the violated check is run.

    If the maximum number of runs, of simulated events or of seconds of CPU time is reached, if
    `time.monotonic` reaches `deadline_s`, or if the user presses Ctrl-C, the best result so far is
    returned. If the schedule does not violate the check, it is an InputError.
    """
    found = failure.original or failure
    if failure.scenario.default_seed is None and is_stall(found.scenario, found):
        failure = _with_random_times(failure)
    shrinker = _Shrinker(Oracle(failure, runs_max, seconds_max, events_max))
    shrinker.oracle.deadline_s = deadline_s
    is_minimal = was_interrupted = False
    guesses = is_runaway(failure.message)
    guessing = partial(recognising_loops, "anywhere" if guesses else "same run")
    try:
        with guessing():
            shrinker.shrink()
        is_minimal = True
    except BudgetExhaustedError:
        pass
    except KeyboardInterrupt:
        was_interrupted = True
    try:
        with recognising_loops("same run"):
            small = shrinker.to_failure(shrinker.oracle.best)
    except InputError:
        if not guesses:
            raise
        small, is_minimal = failure, False  # in the smaller run, the loop is slow but finite
    if not was_interrupted and small is not failure:
        with guessing():
            core = shrinker.smallest_core(small)
        small = replace(small, core=tuple(event.to_dict() for event in core) or None)
    is_same = (small.scenario, small.schedule) == (failure.scenario, failure.schedule)
    small = replace(small, original=failure.original or (None if is_same else failure))
    if not (was_interrupted or guesses or small.check == "liveness"):
        small = with_unanswered_noted(small)
    return Shrunk(
        failure=small,
        runs=shrinker.oracle.runs,
        is_minimal=is_minimal,
        before=len(failure.schedule),
        was_interrupted=was_interrupted,
        statistics=shrinker.oracle.statistics,
    )


def _with_random_times(failure: Failure) -> Failure:
    """Return a failure of progress with a `default_seed`. If it was shrunk without one, it may fail
    without its bug, so shrinking starts again from the one that was found.
    """
    for start in filter(None, (failure.original, failure)):
        if current := with_current_code(start, 0):
            return with_default_seed(replace(current, original=None))
    return failure


def signature(failure: Failure, *, by_cause: bool = False) -> str:
    """Return the name of the check, and a hash of what is left of a failure without node names,
    slots, times and values. It is the same in every process.

    Failures with the same signature count as one bug. This is a heuristic: two bugs may have the
    same signature, and one bug may have several. `by_cause` is for failures that are not shrunk: it
    uses only their message.
    """
    parts: list[Any] = [failure.scenario.protocol, sorted(set(map(_label, failure.schedule)))]
    if by_cause or not failure.scenario.definition.is_asynchronous:  # it shrinks to many forms
        parts[1] = cause_of(failure.message)
    elif failure.core is not None:
        parts = [failure.scenario.protocol, _core_labels(failure.core)]
    digest = blake2b(msgspec.json.encode(parts), digest_size=5).hexdigest()
    return f"{failure.check}-{digest}"


def _label(override: Choice) -> str:
    key = override.key
    what: dict[str, Any] = msgspec.json.decode(key.what)
    about = what.get("type", what.get("name", ""))
    if key.kind in ("nemesis", "fault"):
        about = ""
        if override.answer != NOTHING and str(override.answer).startswith("{"):
            about = " ".join(sorted(msgspec.json.decode(str(override.answer))))
    return " ".join((key.kind, *(name.partition("-")[0] for name in key.place), str(about)))


def _core_labels(core: Iterable[dict[str, Any]]) -> list[str]:
    labels: set[str] = set()
    for event in core:
        node, peer = (str(event.get(end, "")).partition("-")[0] for end in ("node", "peer"))
        content = event.get("message", event.get("timer"))
        kind = content.get("type", content.get("name", "")) if isinstance(content, dict) else ""
        labels.add(f"{event.get('event')} {node} {peer} {kind}")
    return sorted(labels)


def _core_of(failure: Failure, oracle: Oracle, events: Core | None = None) -> Core:
    try:
        return causal_core(
            failure, events=events, ends_at_s=oracle.ends_at_s, deadline_s=oracle.deadline_s
        )
    except Exception as error:  # noqa: BLE001 - the protocol may raise anything if events come in a new order
        raise_if_from_outside(error)
        return ()


def _is_sparse(failing: FailingSchedule) -> bool:
    """Whether a run is long, and has few overrides. Cuts of its events would only add some."""
    return failing.events > max(COSTLY, SPARSE * len(failing.schedule))


class _Shrinker:
    """Runs the passes. The oracle keeps the best result."""

    def __init__(self, oracle: Oracle) -> None:
        self.oracle = oracle
        self.cores: dict[FailingSchedule, Core] = {}  # also those of earlier results
        self.second: FailingSchedule | None = None  # the shortest failing run but one
        self._aligner, self._cutter = Aligner(oracle), ScriptCutter(oracle)
        self._starter, self._at_steps = CalmStarter(oracle), StepResampler(oracle, oracle.best)
        self._may_change_timing = oracle.failure.scenario.definition.is_asynchronous

    def shrink(self) -> None:
        oracle, run = self.oracle, self.oracle.run_pass
        oracle.begin()
        if oracle.fairness is not None:
            is_done = self._shrink_with_short_deadlines()
            best = oracle.best
            if (
                not is_done
                or run("overrides", partial(ddmin, oracle, order=ORDERS[0]), best) != best
            ):
                self._shrink_stall()
            return
        found = oracle.best
        first = run("end of the run", self._shorten_run, found)
        if not oracle.is_final:
            first = run("steps", self._at_steps.shorten, first)
        if self._may_change_timing or oracle.is_final:
            first = run("other seeds", self._find_shorter, first, 4 * ALLOWANCE)
        if first.events > LONG or (
            len(first.schedule) > 2 * READABLE and not self._may_change_timing
        ):
            self._reduce(first)
        else:
            self._run_passes(first, ORDERS[0])
        self._search_randomly(found)
        run("one stall", partial(with_single_stall, oracle, found), oracle.best, 4 * ALLOWANCE)
        if self._may_change_timing and oracle.best.events <= COSTLY:
            self._start_again(first)
        before = None
        while oracle.best != before:
            before = oracle.best
            self._run_passes(before, ORDERS[0])
            run("pairs", self._remove_pair, oracle.best)
            run("simpler faults", self._simplify_faults, oracle.best)
            if self._may_change_timing:
                run("numbers", self._change_numbers, oracle.best)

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
                _Shrinker(other)._shrink_stall()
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
        oracle, cutter = self.oracle, StallCutter(self.oracle)
        before, failing = None, oracle.best
        while (size := (len(oracle.best.schedule), oracle.best.scenario.requests)) != before:
            before = size
            for name, cut in (
                ("times", cutter.remove_times),
                ("nemesis", partial(replace_nemesis, oracle)),
                ("other seeds", cutter.draw_other_times),
                ("late faults", cutter.remove_late_faults),
                ("losses", cutter.remove_losses),
                ("faults", cutter.remove_faults),
                ("workload", cutter.remove_requests),
                ("waits", cutter.remove_waits),
            ):
                failing = oracle.run_pass(name, cut, failing)
            if len(failing.schedule) > 2 * READABLE:
                failing = oracle.run_pass("aligned cuts", self._aligner.shrink, failing)
        self._run_passes(oracle.best, ORDERS[0])

    def _cut(self, failing: FailingSchedule) -> FailingSchedule:
        oracle = self.oracle
        for name, cut, events_max in (
            ("nemesis", partial(replace_nemesis, oracle), ALLOWANCE),
            ("end of the run", partial(cut_run, oracle), ALLOWANCE),
            ("calm start", self._start_calmly, inf),
            ("faults", self._remove_faults, ALLOWANCE),
            ("events", self._cut_events, inf),
            ("kinds", partial(remove_kinds, oracle), ALLOWANCE),
            ("workload", partial(cut_workload, oracle), ALLOWANCE),
        ):
            failing = oracle.run_pass(name, cut, failing, events_max)
        return failing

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

    def _reduce(self, failing: FailingSchedule) -> None:
        """Run the passes for a large failure once."""
        oracle = self.oracle
        failing = oracle.run_pass("aligned cuts", self._aligner.shrink, self._cut(failing))
        if FEW < len(failing.schedule) <= 4 * READABLE:
            oracle.run_pass("overrides", partial(ddmin, oracle, order=ORDERS[0]), failing)

    def _search_randomly(self, found: FailingSchedule) -> None:
        """Alternate the random passes until few overrides are left, or they stop helping."""
        oracle, resampler, stalled = self.oracle, Resampler(self.oracle, found), 0
        patience = 4 if _is_sparse(oracle.best) else 1  # short runs never reach a late state
        while (size := len(oracle.best.schedule)) > FEW:
            if stalled >= (STALLED_ROUNDS if size > READABLE else STALLED_ROUNDS_IF_READABLE):
                return
            if size <= 2 * READABLE:
                oracle.run_pass("other times", resampler.perturb, oracle.best, ALLOWANCE // 2)
            best = oracle.best
            # A run that is cut short says nothing about a final check.
            if stalled >= patience and len(best.schedule) > FEW and not oracle.is_final:
                events_max = min(stalled, 4) * ALLOWANCE
                if stalled % 4 and self._at_steps.kinds:  # else, the bug may not need the steps
                    other = oracle.run_pass("steps", self._at_steps.resample, best)
                else:
                    other = oracle.run_pass("short runs", resampler.resample, best, events_max)
                if other is not best:
                    self._reduce(other)
            if len(oracle.best.schedule) > FEW:
                self._reduce(oracle.best)
            stalled = 0 if 10 * len(oracle.best.schedule) <= 9 * size else stalled + 1

    def _start_again(self, first: FailingSchedule) -> None:
        """Leave a local minimum: start from other failures, in other orders, and from cores."""
        oracle = self.oracle
        self._run_passes(oracle.best, ORDERS[0])
        for other in self._other_failures():
            self._run_passes(other, ORDERS[0])
        if len(first.schedule) > LARGE:
            first = oracle.best
        for order in ORDERS[1:] if oracle.best.events <= LONG else ORDERS[1:2]:
            if len(oracle.best.schedule) <= 1:
                break  # only an empty schedule would be smaller, and that was tried
            self._run_passes(oracle.run_pass("scenario", self._in_best_scenario, first), order)
        self._start_from_core(first)
        self._start_from_core(oracle.best)

    def _in_best_scenario(self, failing: FailingSchedule) -> FailingSchedule:
        scenario = self.oracle.best.scenario
        return (
            self.oracle.still_fails(scenario, schedule_within(failing.schedule, scenario))
            or failing
        )

    def smallest_core(self, small: Failure) -> Core:
        """Return the causal core of the best result.

        The schedule with the fewest overrides need not have the core with the fewest events. So the
        search also starts from the smaller cores of other results.
        """
        if self.oracle.best.events > COSTLY and self.oracle.ends_at_s < inf:  # it takes minutes
            return ()
        core = self.cores.get(self.oracle.best) or _core_of(small, self.oracle)
        smaller = (one for one in self.cores.values() if one and (not core or len(one) < len(core)))
        found = (core, *(_core_of(small, self.oracle, events) for events in smaller))
        return min(filter(None, found), key=len, default=())

    def to_failure(self, failing: FailingSchedule) -> Failure:
        check, found = self.oracle.failure.check, self.oracle.failure.found
        failure = Failure.of(failing.scenario, failing.schedule, check, found)
        if failure is None:
            message = f"cannot shrink: {check} is violated in one run, and not in the next"
            raise InputError(message)
        return failure

    def _run_passes(self, failing: FailingSchedule, order: Order) -> None:
        """Repeat all passes until none helps."""
        steps: list[tuple[str, ShrinkPass]] = [
            ("end of the run", self._shorten_run),
            ("groups", partial(remove_groups, self.oracle, order=order)),
            ("overrides", partial(ddmin, self.oracle, order=order)),
            ("simpler overrides", self._simplify),
        ]
        steps.insert(
            2 if order.scenario == "first" else len(steps), ("scenario", self._shrink_scenario)
        )
        before = None
        while failing != before:
            before = failing
            for name, step in steps:
                failing = self.oracle.run_pass(name, step, failing)
            if failing == before:
                failing = self.oracle.run_pass(
                    "end of the run", partial(self._end_after, at_us=failing.at_us), failing
                )

    def _find_shorter(self, failing: FailingSchedule) -> FailingSchedule:
        """Replace a long run by the shortest failing run of some random seeds, if there is one."""
        failing = self.oracle.still_fails(failing.scenario, ()) or failing
        if failing.events <= LONG or not failing.schedule:
            return failing
        failing = before = self._try_seeds(failing)
        if failing.events > LONG:
            for scenario_pass in SHORTENING:
                runs = (
                    self.oracle.random_failure(
                        ended_after(scenario, failing.at_us), seed, failing.events - 1
                    )
                    for scenario, _ in scenario_pass(failing.scenario, ())
                    for seed in range(SEEDS_PER_SCENARIO)
                )
                failing = next(filter(None, runs), failing)
        return failing if failing == before else self._try_seeds(failing)

    def _try_seeds(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the shortest failing run of some random seeds in the same scenario."""
        for seed in range(RANDOM_RUNS):
            scenario = ended_after(failing.scenario, failing.at_us)
            shorter = self.oracle.random_failure(scenario, seed, failing.events - 1)
            if shorter is not None:
                self.second, failing = failing, shorter
        return failing

    def _other_failures(self) -> Iterator[FailingSchedule]:
        """Yield other failing runs, from which the search may end in a smaller one."""
        if self.second is not None:
            if len(self.oracle.best.schedule) > FEW:
                yield self.second
            return
        found = 0
        for seed in range(RANDOM_RUNS):
            if found == OTHER_FAILURES or len(self.oracle.best.schedule) <= 1:
                return
            best = self.oracle.best
            failing = self.oracle.run_pass("other seeds", partial(self._with_seed, seed), best)
            if failing is not best:
                found += 1
                yield failing

    def _with_seed(self, seed: int, failing: FailingSchedule) -> FailingSchedule:
        return self.oracle.random_failure(self.oracle.failure.scenario, seed, LONG) or failing

    def _start_from_core(self, failing: FailingSchedule) -> None:
        """Run the passes on a run in which only the events of a causal core happen."""
        if len(self.oracle.best.schedule) <= 1 or failing.events > COSTLY:
            return
        core = self.cores[failing] = _core_of(self.to_failure(failing), self.oracle)
        if not core:
            return
        try:
            scheduler = ScriptedScheduler(core, Trace("nothing"))
            run = run_scheduled(failing.scenario, scheduler, (self.oracle.failure.check,))
            schedule = run.schedule()
        except Exception as error:  # noqa: BLE001 - as in `_core_of`
            raise_if_from_outside(error)
            return
        again = self.oracle.run_pass(
            "causal core", lambda it: self.oracle.still_fails(run.scenario, schedule) or it, failing
        )
        if again is not failing:
            self._run_passes(again, ORDERS[0])

    def _remove_pair(self, failing: FailingSchedule) -> FailingSchedule:
        """Remove two overrides at once, if that is possible."""
        if len(failing.schedule) > PAIRS_MAX_OVERRIDES:
            return failing
        pairs = combinations(reversed(failing.schedule), 2)
        candidates = ((failing.scenario, without(failing.schedule, pair)) for pair in pairs)
        return self.oracle.first_failing(candidates) or failing

    def _simplify_faults(self, failing: FailingSchedule) -> FailingSchedule:
        """Replace faults of the scenario by simpler ones, until none can be replaced."""
        while better := self.oracle.first_failing(
            with_simpler_faults(failing.scenario, failing.schedule)
        ):
            failing = better
        return failing

    def _change_numbers(self, failing: FailingSchedule) -> FailingSchedule:
        """Change numbers of the scenario if the run becomes shorter, or they become the default."""
        for key in numeric_keys(failing.scenario):
            for scenario in other_numbers(failing.scenario, key):
                other = self.oracle.still_fails(scenario, failing.schedule)
                if other is None:
                    continue
                if measure(other) < measure(failing):
                    failing = other
                    break
                if (other.events, other.at_us) == (failing.events, failing.at_us):
                    break  # the number has no effect
        return failing

    def _shorten_run(self, failing: FailingSchedule) -> FailingSchedule:
        """End the run some time after the violation, so that runs that pass end sooner."""
        return self._end_after(failing, HORIZON_FACTOR * failing.at_us)

    def _end_after(self, failing: FailingSchedule, at_us: int) -> FailingSchedule:
        scenarios = [failing.scenario]
        if not (self.oracle.is_final or self.oracle.fairness):  # no run may end before a deadline
            with suppress(InputError):
                scenarios.insert(0, failing.scenario.replace(liveness_deadline_us=None))
        ended = ((ended_after(one, at_us), failing.schedule) for one in scenarios)
        return self.oracle.first_failing(ended) or failing

    def _simplify(self, failing: FailingSchedule) -> FailingSchedule:
        """Replace overrides by simpler ones, until none can be replaced."""
        place = len(failing.schedule) - 1
        while place >= 0:
            scenario, schedule = failing.scenario, failing.schedule
            before, after = schedule[:place], schedule[place + 1 :]
            keys = {override.key for override in before + after}
            others = simpler(schedule[place], scenario)
            better = self.oracle.first_failing(
                (scenario, (*before, other, *after)) for other in others if other.key not in keys
            )
            if better is not None:
                failing = better
            place = min(place - (better is None), len(failing.schedule) - 1)
        return failing

    def _shrink_scenario(self, failing: FailingSchedule) -> FailingSchedule:
        failing = remove_faults(self.oracle, failing)
        for scenario_pass in passes():
            smaller = scenario_pass(failing.scenario, failing.schedule)
            failing = self.oracle.first_failing(smaller) or failing
        return failing
