"""Functions for runs, failures and searches whose arguments have changed, or that were removed."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations
from typing import Any, NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.cluster.run import Run
from paxos_des.cluster.scheduled_run import without_timed_faults
from paxos_des.compat.old_roles import Make, registered_spec
from paxos_des.errors import ScenarioError
from paxos_des.report.ascii_diagram import diagram_of
from paxos_des.report.selection import LINES_MAX
from paxos_des.report.view import view_of
from paxos_des.scenario.parse import reject
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure, replay
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.report import Bug, FuzzReport
from paxos_des.search.shrinking.causal_core import RUNS_MAX, CausalCoreSearch, causal_core
from paxos_des.search.shrinking.event_script import EventName
from paxos_des.sim.choices import Choice
from paxos_des.support.first_release import old_attributes

old_attributes(finds="bugs")(FuzzReport)


def space_time(run: Run, *, lines_max: int = LINES_MAX) -> str:
    wording = view_of(run.scenario).wording
    return diagram_of(run.trace, run.first_violation, wording, lines_max=lines_max)


def settled(scenario: Scenario) -> Scenario:
    return scenario.with_fault_kinds


def violated_by(scenario: Scenario, schedule: tuple[Choice, ...], check: str) -> Violation | None:
    return replay(scenario, schedule, check, "nothing").first_violation


def spareable(failure: Failure) -> tuple[object, ...]:
    """Return the overrides and faults without each of which the check is still violated."""
    scenario, schedule, faults = failure.scenario, failure.schedule, failure.scenario.faults
    fewer: list[tuple[object, Scenario, tuple[Choice, ...]]] = [
        (one, scenario, schedule[:at] + schedule[at + 1 :]) for at, one in enumerate(schedule)
    ]
    for at, fault in enumerate(faults):
        with suppress(ScenarioError):  # a deadline needs the fault that ends another one
            fewer.append((fault, scenario.replace(faults=faults[:at] + faults[at + 1 :]), schedule))
    return tuple(one for one, its, left in fewer if violated_by(its, left, failure.check))


def is_one_minimal(failure: Failure) -> bool:
    return not spareable(failure)


class VerifiedCore(NamedTuple):
    """A causal core, whether none of its events can be removed, and the runs that verified this."""

    events: tuple[EventName, ...]
    is_minimal: bool
    replays: int

    def __bool__(self) -> bool:
        return bool(self.events)

    def to_dicts(self) -> tuple[dict[str, Any], ...]:
        return tuple(event.to_dict() for event in self.events)


def verified_core(failure: Failure) -> VerifiedCore:
    events = causal_core(failure)
    if not events:
        return VerifiedCore((), is_minimal=False, replays=0)
    search = CausalCoreSearch(without_timed_faults(failure.scenario), failure, RUNS_MAX)
    events = tuple(search.shrink(list(events)))
    return VerifiedCore(events, not search.is_over, search.runs)


def hunt(
    scenario: Scenario,
    seeds: range,
    *,
    stop_after: int | None = None,
    keep: Make | None = None,
    on_find: Callable[[Bug], object] | None = None,
    **options: Any,  # noqa: ANN401 - passed on
) -> FuzzReport:
    """Call `fuzz`. `on_find` is called at the end."""
    given = {name: value for name, value in options.items() if value is not None}
    report = fuzz(scenario, seeds, max_failures=stop_after, save=keep or Failure.save, **given)
    if on_find is not None:
        for bug in report.bugs:
            on_find(bug)
    return report


class Repair(NamedTuple):
    """A search with some mistakes, and those of them without which its failure does not occur."""

    mistakes: tuple[str, ...]
    report: FuzzReport
    needed: tuple[str, ...] = ()
    repaired: tuple[str, ...] = ()

    @property
    def find(self) -> Bug | None:
        return next(iter(self.report.bugs), None)


def repairs(
    make: Make,
    mistakes: Sequence[str],
    scenario: Scenario,
    seeds: range,
    **options: Any,  # noqa: ANN401 - passed on
) -> Iterator[Repair]:
    """Search for a failure and remove a mistake that it needs, until none is found."""
    left = tuple(mistakes)

    def passes_without(some: tuple[str, ...], failure: Failure) -> bool:
        with registered_spec(make([one for one in left if one not in some])) as protocol:
            fixed = failure.scenario.replace(protocol=protocol.name)
            return violated_by(fixed, failure.schedule, failure.check) is None

    while True:
        with registered_spec(make(left)) as protocol:
            report = hunt(scenario.replace(protocol=protocol.name), seeds, stop_after=1, **options)
        if not report.bugs:
            yield Repair(left, report)
            return
        failure = report.bugs[0].failure
        needed = tuple(one for one in left if passes_without((one,), failure))
        pairs = (pair for pair in combinations(left, 2) if passes_without(pair, failure))
        repaired = needed[:1] or next(pairs, ())
        assert repaired, f"{failure.message}: it fails without any two of {left}"
        yield Repair(left, report, needed, repaired)
        left = tuple(one for one in left if one not in repaired)


def bound_in_words(report: FuzzReport) -> str:
    chance = f"a probability of at most {report.failure_bound:.2g}"
    return f"none of {report.schedules:,} schedules fails, so the next one does with {chance}"


def repair_in_words(repair: Repair, about: Mapping[str, str]) -> str:
    found = bound_in_words(repair.report) if repair.find is None else repair.find.failure.message
    repaired = "".join(f"repaired {one}: {about[one]}\n" for one in repair.repaired)
    return f"mistakes left: {len(repair.mistakes)}\nfound: {found}\n{repaired}"


def judged_by(failure: Failure, check: str) -> Failure:
    """Return the failure that the same schedule is for another check."""
    found = Failure.of(failure.scenario, failure.schedule, check, failure.found)
    if found is None:
        reject("--check", check, "a check that the schedule violates")
    return found
