"""Finds other runs with the same violation. The passes may make one of them smaller."""

from itertools import count
from math import inf

from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.errors import raise_if_from_outside
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.causal_core import Core, causal_core
from paxos_des.search.shrinking.cuts import COSTLY, LONG
from paxos_des.search.shrinking.event_script import ScriptedScheduler
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import (
    SHORTENING,
    Schedule,
    ended_after,
    schedule_within,
)
from paxos_des.sim.trace import Trace

RANDOM_RUNS, SEEDS_PER_SCENARIO = 200, 10
"""Number of random seeds that are tried in the same scenario, and in each smaller one."""


def in_best_scenario(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Try a schedule in the scenario of the best result."""
    scenario = oracle.best.scenario
    return oracle.still_fails(scenario, schedule_within(failing.schedule, scenario)) or failing


class SeedSearch:
    """Its public methods are passes that try random seeds."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self.second: FailingSchedule | None = None  # the shortest failing run but one
        self._seeds = count()

    def find_shorter(self, failing: FailingSchedule) -> FailingSchedule:
        """Replace a long run by the shortest failing run of some random seeds, if there is one."""
        failing = self._oracle.still_fails(failing.scenario, ()) or failing
        if failing.events <= LONG or not failing.schedule:
            return failing
        failing = before = self._try_seeds(failing)
        if failing.events > LONG:
            for scenario_pass in SHORTENING:
                runs = (
                    self._oracle.random_failure(
                        ended_after(scenario, failing.at_us), seed, failing.events - 1
                    )
                    for scenario, _ in scenario_pass(failing.scenario, ())
                    for seed in range(SEEDS_PER_SCENARIO)
                )
                failing = next(filter(None, runs), failing)
        return failing if failing == before else self._try_seeds(failing)

    def try_next(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the run of the next seed in the failure's scenario, if it fails and is short."""
        scenario = self._oracle.failure.scenario
        return self._oracle.random_failure(scenario, next(self._seeds), LONG) or failing

    def _try_seeds(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the shortest failing run of some random seeds in the same scenario."""
        for seed in range(RANDOM_RUNS):
            scenario = ended_after(failing.scenario, failing.at_us)
            shorter = self._oracle.random_failure(scenario, seed, failing.events - 1)
            if shorter is not None:
                self.second, failing = failing, shorter
        return failing


class CoreRuns:
    """Finds the causal cores of results, and runs in which only the events of a core happen."""

    def __init__(self, oracle: Oracle) -> None:
        self._oracle = oracle
        self._cores: dict[FailingSchedule, Core] = {}
        self._runs: dict[FailingSchedule, tuple[Scenario, Schedule]] = {}

    def find(self, failing: FailingSchedule) -> bool:
        """Search for the core of a result and its run; return whether there is one."""
        oracle = self._oracle
        core = self._cores[failing] = self._core_of(oracle.to_failure(failing))
        if not core:
            return False
        try:
            scheduler = ScriptedScheduler(core, Trace("nothing"))
            run = run_scheduled(failing.scenario, scheduler, (oracle.failure.check,))
            self._runs[failing] = run.scenario, run.schedule()
        except Exception as error:  # noqa: BLE001 - as in `_core_of`
            raise_if_from_outside(error)
            return False
        return True

    def try_run(self, failing: FailingSchedule) -> FailingSchedule:
        """Try the run that `find` has found for a result."""
        return self._oracle.still_fails(*self._runs[failing]) or failing

    def smallest(self, small: Failure) -> Core:
        """Return the causal core of the best result.

        The schedule with the fewest overrides need not have the core with the fewest events. So the
        search also starts from the smaller cores of other results.
        """
        best = self._oracle.best
        if best.events > COSTLY and self._oracle.ends_at_s < inf:  # it takes minutes
            return ()
        core = self._cores.get(best) or self._core_of(small)
        others = filter(None, self._cores.values())
        smaller = (one for one in others if not core or len(one) < len(core))
        found = (core, *(self._core_of(small, events) for events in smaller))
        return min(filter(None, found), key=len, default=())

    def _core_of(self, failure: Failure, events: Core | None = None) -> Core:
        oracle = self._oracle
        try:
            return causal_core(
                failure, events=events, ends_at_s=oracle.ends_at_s, deadline_s=oracle.deadline_s
            )
        except Exception as error:  # noqa: BLE001 - the protocol may raise anything if events come in a new order
            raise_if_from_outside(error)
            return ()
