"""Which other runs count for a failure of progress: only those that a correct protocol would pass.

Any protocol misses a deadline if its timers fire together for ever, if a fault never ends, or if it
has no heartbeats. The assumptions of a protocol are not known, but the run that was found kept
them. So another run counts only if

- it also fails if it continues with other random times once the deadline has begun, so it has
  reached a dead state (Killian et al., *Life, Death, and the Critical Transition*, NSDI 2007);
- its scenario has at most fewer nodes, requests and faults, and does not fail without any fault;
- each fault is no worse than one that was found, and the last one ends no later;
- the faults that never end are among those that were found;
- a fault `leave` comes earlier only after an answer: a protocol may need all nodes to get started;
- it keeps requests and faults that a function of `Node.eventually` may rely on;
- the correct protocol passes it, if the protocol is a variant of one.

An invariant can also express a deadline. The fairness constraints therefore apply if it fails at
the end of the run, or if it reads a node's clock and fails after the random faults have ended.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.cluster.check_selection import deadline_checks, is_final_check
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.effects import Hold
from paxos_des.cluster.overrides import fault_of
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import ScenarioError
from paxos_des.names import group_of
from paxos_des.scenario.calm import fault_free
from paxos_des.scenario.faults import TRUE_RATE_PPM, Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.failure import Failure
from paxos_des.sim.choices import Choice, SeededRandom
from paxos_des.sim.events import (
    CONTINUES,
    OUTSIDE_CORE,
    STOPS,
    CompleteEvent,
    NemesisEvent,
    TraceEvent,
)

Schedule = tuple[Choice, ...]

CONTINUATIONS = 2
"""A run has to fail in so many other continuations."""
_FREE_KEYS = (
    "clients", "requests", "nodes", "failed_nodes", "faults", "nemesis", "random_failures",
    "disks", "clocks", "horizon_us", "stop_when", "default_seed", "recovery_bound",
)  # fmt: skip
"""Progress may rely on any other key. `Reductions.sizes` adds those of a protocol."""


def is_stall(source: Run | Failure, violation: Violation) -> bool:
    """Return whether a violation says that something has not happened in time.

    Besides checks with a deadline, that may be an invariant whose failing call has read a node's
    clock, unless it is violated while the nemesis is at work.
    """
    scenario = source.scenario
    if is_final_check(scenario, violation.check, violation):
        return True
    if violation.check not in scenario.definition.declared.invariant_names:
        return False
    if scenario.nemesis is not None and violation.time_us < scenario.nemesis.until_us:
        return False
    run = source.replay() if isinstance(source, Failure) else source
    return violation.check in run._timed_invariants


class Continuation(NamedTuple):
    """From a time on, a run draws its default times with another seed. Without `draws_chances`,
    only overrides make a chance true, so a failure keeps those that its bug needs.
    """

    from_us: int
    seed: int
    draws_chances: bool = True

    def extend(self, cluster: Cluster) -> None:
        def begin(_: None) -> None:
            cluster.choices.defaults = SeededRandom(self.seed)
            cluster.network.draw_anew()

        cluster.choices.draws_default_chances = self.draws_chances
        cluster.env.call_at(self.from_us, begin, None)


Fails = Callable[[Scenario, Schedule, Continuation | None], bool]
"""Tells whether a run without a seed has the bug."""


def continuations(
    scenario: Scenario, check: str, violated_us: int, last_fault_us: int
) -> Iterator[Continuation]:
    """Yield other ways in which a run may go on after its last fault, or the stalled request."""
    deadline_us = scenario.liveness_deadline_us if check in deadline_checks(scenario) else None
    from_us = last_fault_us if deadline_us is None else violated_us - deadline_us
    for number in range(1, CONTINUATIONS + 1):
        yield Continuation(from_us, -number, number > 1)  # no `default_seed` is negative


def is_dead(run: Run, violation: Violation) -> bool:
    """Return whether the `continuations` of a run without a seed violate the same check."""
    again = partial(simulate, run.scenario, schedule=run.overrides, checks=(violation.check,))
    watch = FaultWatch()
    again(extend=watch.observe, record="nothing")
    ways = continuations(run.scenario, violation.check, violation.time_us, watch.last_us)
    return all(again(extend=way.extend, record="nothing").first_violation for way in ways)


class FaultWatch:
    """When the last fault of a run has begun or ended, and which faults are left at its end."""

    last_us = 0
    left: frozenset[Hold] = frozenset()
    sent: tuple[int, ...] = ()  # messages by type; a fault without an effect changes none
    answered_us = outside_us = inf  # the first answer, and the first node outside the core

    def observe(self, cluster: Cluster) -> None:
        cluster.trace.observe(CompleteEvent, self._on_complete)
        for kind in (*STOPS, *CONTINUES, NemesisEvent):
            cluster.trace.observe(kind, self._note)

    def _note(self, event: TraceEvent) -> None:
        self.last_us = event.time_us
        if getattr(event, "action", None) == OUTSIDE_CORE:
            self.outside_us = min(self.outside_us, event.time_us)

    def _on_complete(self, event: CompleteEvent) -> None:
        if event.outcome == "ok":
            self.answered_us = min(self.answered_us, event.time_us)

    def finish(self, cluster: Cluster) -> None:
        injector, self.sent = cluster.fault_injector, tuple(cluster.network.sent_by_type.values())
        failed = (("fail", (name,)) for name, one in cluster.machines.items() if one.is_failed)
        self.left = frozenset((*failed, *(() if injector is None else injector.holds)))


class Fairness:
    """The rules for one failure, whose faults were `watched`. The keys in `sizes` count nodes."""

    def __init__(
        self, failure: Failure, watched: FaultWatch, fails: Fails, sizes: Iterable[str]
    ) -> None:
        scenario, found = failure.scenario, failure.original or failure
        self._scenario, self._watched, self._fails = scenario, watched, fails
        free = (*_FREE_KEYS, *sizes)
        self._kept = [key for key in scenario.fields if key not in free]
        self._faults = _faults_of(failure.schedule)
        nemesis = found.scenario.nemesis
        self._from_us = min(
            (0 if nemesis is None else nemesis.from_us, *(one.at_us for one in self._faults))
        )
        self._longest_us = 0 if nemesis is None else nemesis.lasts_us[1]
        self._needs_faults = not self._fails_without_faults(scenario)
        may_be_condition = scenario.has_user_code and failure.check in deadline_checks(scenario)
        if may_be_condition and not self._needs_faults:
            # What does not hold in an idle cluster may count requests, or expect a fault.
            is_specific = self._fails_without_faults(scenario.derive(requests=0))
            self._kept += ("clients", "requests", "faults", "failed_nodes") if is_specific else ()
        self._control = scenario.definition.control
        if self._fails_with_control(scenario, failure.schedule):
            self._control = None  # the scenario is too hard for it, too

    def allows(self, scenario: Scenario, schedule: Schedule) -> bool:
        """Return whether a run is worth trying."""
        known = self._scenario
        return (
            all(getattr(scenario, key) == getattr(known, key) for key in self._kept)
            and set(scenario.faults) <= set(known.faults)
            and all(map(self._is_no_worse, _faults_of(schedule)))
        )

    def confirms(self, scenario: Scenario, schedule: Schedule, watched: FaultWatch) -> bool:
        """Return whether a run that has failed counts, if its `continuations` fail too."""
        return (
            watched.last_us <= self._watched.last_us
            and watched.outside_us >= min(watched.answered_us, self._watched.outside_us)
            and self._may_be_left(scenario, watched.left)
            and not (self._needs_faults and self._fails_without_faults(scenario, schedule))
            and not self._fails_with_control(scenario, schedule)
        )

    def _is_no_worse(self, fault: Fault) -> bool:
        if fault.kind == "heal-all":  # as the nemesis does
            return True
        return fault.at_us >= self._from_us and any(
            (fault.kind == one.kind or (fault.kind, one.kind) == ("request", "leave"))
            and (fault.duration_us or inf) <= max(one.duration_us or inf, self._longest_us)
            and abs(fault.amount_us) <= abs(one.amount_us)
            and abs(fault.rate_ppm - TRUE_RATE_PPM) <= abs(one.rate_ppm - TRUE_RATE_PPM)
            for one in self._faults
        )

    def _may_be_left(self, scenario: Scenario, left: frozenset[Hold]) -> bool:
        """Return whether these faults may last for ever.

        A part of the faults on links may be worse than all: a node that cannot hear the others
        disturbs them, and one that is cut off does not. A smaller group may not spare a node.
        """
        found, groups = self._watched.left, self._scenario.groups
        if not left <= found or (left != found and any(len(place) > 1 for _, place in left)):
            return False
        harmed = {group_of(name) for _, place in left for name in place}
        return all(scenario.groups.get(group) == groups.get(group) for group in harmed)

    def _fails_without_faults(self, scenario: Scenario, schedule: Schedule = ()) -> bool:
        """Return whether a scenario fails by itself, with the requests of a schedule."""
        operations = tuple(one for one in schedule if one.key.kind == "operation")
        return self._fails(fault_free(scenario), operations, None)

    def _fails_with_control(self, scenario: Scenario, schedule: Schedule) -> bool:
        with suppress(ScenarioError):
            control = self._control and scenario.derive(protocol=self._control)
            return isinstance(control, Scenario) and self._fails(control, schedule, None)
        return False


def _faults_of(schedule: Iterable[Choice]) -> list[Fault]:
    return list(filter(None, map(fault_of, schedule)))
