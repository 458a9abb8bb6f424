"""A random pass for a failure whose faults have begun at steps of nodes.

Random runs hardly ever hit those moments. So this pass takes the steps that the faults affect as
rules for a `Director`, and searches for another short run that fails.
"""

from contextlib import suppress
from functools import cache, cached_property
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.director import Director, StepPlan, StepRule, StepType, type_of_step
from paxos_des.cluster.fault_steps import FaultSteps
from paxos_des.cluster.faults.steps import SendStep
from paxos_des.errors import ScenarioError
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.cuts import DAMAGING, LONG, without_nemesis
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.sim.choices import Random
from paxos_des.sim.delays import Constant, median_us
from paxos_des.sim.fault_kinds import FaultKind

EVENTS = 60_000
"""Of all runs in one search for a shorter run."""


class StepResampler:
    """Searches near the failure that was found. A pass continues where its last call ended."""

    def __init__(self, oracle: Oracle, found: FailingSchedule) -> None:
        self._oracle, self._found = oracle, found
        self._random = Random(0, "steps")
        self._scenarios = cache(self._scenarios_with)

    @cached_property
    def kinds(self) -> dict[StepType, FaultKind]:
        """The kind of fault at each step; none if the nemesis has drawn the faults."""
        return {
            type_of_step(step): fault.kind
            for (fault, at_us), step in self._steps.items()
            if (fault, at_us) not in self._second_faults
        }

    @cached_property
    def _second_faults(self) -> set[tuple[Fault, int]]:
        """The restarts of a custom protocol's nodes during a partition.

        The search adds many of them as `StepRule.then`. The steps that happen to precede them would
        crowd out the rules that matter.
        """
        if not self._found.scenario.definition.kinds:
            return set()
        partitions = [
            range(at_us, at_us + (fault.duration_us or 0))
            for fault, at_us in self._steps
            if fault.kind == "partition"
        ]
        restarts = set()
        for (fault, at_us), step in self._steps.items():
            is_partitioned = any(at_us in period for period in partitions)
            if fault.kind == "crash" and is_partitioned and not step.is_early:
                restarts.add((fault, at_us))
        return restarts

    @cached_property
    def _steps(self) -> dict[tuple[Fault, int], SendStep]:
        """The step of each fault, by the fault and its start."""
        found, watches = self._found, list[FaultSteps]()
        if found.scenario.nemesis is None or all(it.key.kind != "fault" for it in found.schedule):
            return {}

        def watch(cluster: Cluster) -> None:
            watches.append(steps := FaultSteps(cluster))
            injector = cluster.injector()
            injector.on_apply = lambda fault: steps.on_apply(fault, injector.places(fault))

        choices = WatchedChoices(None, found.schedule)
        self._oracle.sample(found.scenario, choices, found.events, watch)
        may_draw = found.scenario.nemesis.may_draw
        return {
            (fault, at_us): step
            for steps in watches
            for (fault, at_us), step in steps.steps.items()
            if fault.kind in may_draw
        }

    def shorten(self, failing: FailingSchedule) -> FailingSchedule:
        """Search for a run with fewer events: all later passes take less time with it."""
        return self._search(failing, failing.events * 3 // 4, EVENTS)

    def resample(self, failing: FailingSchedule, budget: int) -> FailingSchedule:
        """Search for any other run that is not much longer. It may have more overrides."""
        return self._search(failing, max(failing.events * 5 // 4, 2 * LONG), budget)

    def _search(self, failing: FailingSchedule, events_max: int, budget: int) -> FailingSchedule:
        """Return the shortest failing run found within `budget` events, or else `failing`."""
        ends_at = self._oracle.events + budget
        while self.kinds and self._oracle.events < ends_at and events_max > LONG:
            if found := self._run(events_max):
                failing, events_max = found, found.events * 3 // 4
        return failing

    def _run(self, events: int) -> FailingSchedule | None:
        oracle, random, plan = self._oracle, self._random, self._plan()
        even, calm = self._scenarios(
            random.choice((2, 4)), thinks=random.chance(2), has_fixed_delay=random.chance(3)
        )
        seed = random.getrandbits64()
        directors: list[Director] = []

        def direct(cluster: Cluster) -> None:
            directors.append(Director(cluster, plan))

        if oracle.sample(even, WatchedChoices(seed), events, direct) is None:
            return None
        schedule = directors[0].schedule() + directors[0].orders()
        choices = WatchedChoices(seed, schedule, remember="schedule")
        found = oracle.sample(even, choices, events)
        return found and oracle.still_fails(calm, found.schedule)

    def _plan(self) -> StepPlan:
        random, nemesis = self._random, self._found.scenario.nemesis
        assert nemesis is not None, self._found.scenario.name
        steps = random.shuffled(list(self.kinds))[: random.choice((2, 2, 3))]
        has_restarts = self._second_faults and random.chance(2)
        rules = {}
        for step in steps:
            kind = self.kinds[step]
            then: FaultKind | None = "crash" if has_restarts and kind == "partition" else None
            rules[step] = StepRule(kind, random.choice((1, 1, 2)), is_after=False, then=then)
        return StepPlan(
            nemesis,
            rules,
            faults=random.choice((2, 4, 4, 6)),
            from_us=nemesis.from_us,
            # A correct protocol may need time to recover from one damage before the next.
            every_us=1 if DAMAGING.isdisjoint(self.kinds.values()) else nemesis.every_us,
            kept_us=nemesis.lasts_us[0],
            longest_us=nemesis.lasts_us[1],
            open_until_us=0,
            end_us=None,
            dice=random.getrandbits64(),
        )

    def _scenarios_with(
        self, requests: int, *, thinks: bool, has_fixed_delay: bool
    ) -> tuple[Scenario, Scenario]:
        """Return the scenario in which runs are drawn, and the one in which they are replayed. The
        times that the first one fixes are the defaults of the second, and need no overrides.
        """
        calm = without_nemesis(self._found.scenario)
        with suppress(ScenarioError):
            calm = calm.derive(requests=min(calm.requests, requests * calm.clients))
            keys: dict[str, Any] = {"fsync": Constant(median_us(calm.fsync))}
            if has_fixed_delay:
                keys["delay"] = Constant(median_us(calm.delay))
            if not thinks:
                keys["think_max_us"] = calm.think_min_us
            return calm.derive(**keys), calm
        return calm, calm
