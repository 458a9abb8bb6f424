"""The runs of Paxos and its variants that have a drawn cluster and a drawn script of faults.

They cover the features that the other liveness runs do not enable, such as leases and snapshots. So
a script gets the ending of a liveness run, unless its drawn links are slower than its timeouts.

The timers of these clusters fit their deadline, so a variant has to do more than recover in the
end: it violates liveness if it misses a deadline that the built-in Paxos meets with time to spare.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import deadline_checks
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.patience import PATIENCE
from paxos_des.search.fuzzing.strategies.lasting_share import (
    LivenessRuns,
    lasting_scenario,
    with_lasting_faults,
)
from paxos_des.search.fuzzing.strategies.many_scenarios import (
    Scripts,
    draw_scenario,
    scripts_around,
)
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.runs import Runs, Setup

CONTROL_SEEDS = 4
"""The built-in Paxos has to be quick with so many seeds. One might be luck, if the user's timeouts
hardly allow progress."""
PRESET_ONE_IN = 4
"""Hypothesis and `replay` use the preset so rarely, and else a script, as `fuzz` roughly does."""


class ScriptRuns(Runs):
    """Runs each drawn script once."""

    def __init__(self, setup: Setup) -> None:
        scenario, self._checks = setup.scenario, setup.checks
        scripts = scripts_around(scenario)
        assert scripts is not None, scenario.name
        self._scripts, self._liveness = scripts, None
        is_wanted = not set(self._checks).isdisjoint(deadline_checks(scenario))
        if is_wanted and (lasting := lasting_scenario(scenario)):
            self._liveness = LivenessRuns(scenario, lasting, self._checks)

    def attempt(self, seed: int) -> Attempt:
        cluster, liveness = draw_scenario(self._scripts.fitter, seed), self._liveness
        timed = liveness and _with_deadline(self._scripts, cluster, seed, liveness)
        if liveness and timed and liveness.checks_safety:
            return replace(liveness.attempt_in(timed, seed, _is_control_quick), drawn=timed)
        scenario = self._scripts.with_script(cluster, seed, is_lasting=False)
        return replace(RandomDelays(scenario, self._checks).attempt(seed), drawn=scenario)


def liveness_runs(
    scenario: Scenario, lasting: Scenario, checks: tuple[str, ...]
) -> Callable[[int, int], Attempt]:
    """Return a function that makes the liveness run with a number and a seed, for any protocol."""
    liveness, scripts = LivenessRuns(scenario, lasting, checks), scripts_around(scenario)
    if scripts is None:
        return liveness.liveness_attempt

    links = scenario.links if "links" in scenario.given_keys else ()

    def run(number: int, seed: int) -> Attempt:
        number, place = divmod(number, PRESET_ONE_IN)
        if place < PRESET_ONE_IN - 1:
            cluster = draw_scenario(scripts.fitter, seed).derive(name=lasting.name, links=links)
            if timed := _with_deadline(scripts, cluster, seed, liveness):
                return liveness.attempt_in(timed, seed, _is_control_quick)
        return liveness.liveness_attempt(number, seed)

    return run


def _with_deadline(
    scripts: Scripts, cluster: Scenario, seed: int, liveness: LivenessRuns
) -> Scenario | None:
    if cluster.links and "links" not in cluster.given_keys:
        return None
    with suppress(ScenarioError):  # other keys may rule that out
        if lasting := with_lasting_faults(scripts.with_script(cluster, seed, is_lasting=True)):
            deadline_us = max(scripts.space.deadline_us, liveness.deadline_us or 0)
            horizon_us = lasting.horizon_us + deadline_us - (lasting.liveness_deadline_us or 0)
            keys = {"liveness_deadline_us": deadline_us, "horizon_us": horizon_us}
            return lasting.derive(name=cluster.name, **keys)
    return None


def _is_control_quick(scenario: Scenario, seed: int) -> bool:
    """Return whether this is a variant whose original needs far less than the deadline."""
    control, deadline_us = scenario.definition.control, scenario.liveness_deadline_us
    if control is None or deadline_us is None:
        return False
    with suppress(ScenarioError):  # other keys may need the variant
        hurried = scenario.derive(
            protocol=control, params={}, liveness_deadline_us=deadline_us // PATIENCE
        )
        runs = map(RandomDelays(hurried, ("liveness",)).attempt, range(seed, seed + CONTROL_SEEDS))
        return all(run.verdicts["liveness"] != "violated" for run in runs)
    return False
