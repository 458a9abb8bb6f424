"""Examples of `runs` whose faults begin at steps of nodes: see `step_faults`."""

import warnings
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.cluster.untested import UntestedWarning
from paxos_des.errors import NotSimulatedError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies import DEFAULT, varied_keys
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults
from paxos_des.search.fuzzing.variation import step_kinds
from paxos_des.sim.choices import Choice

AT_STEPS_ONE_IN = 3
SHORT_RUNS = 8
"""A test has few examples, so each tries so many short runs."""


class Example(NamedTuple):
    """What determines a run."""

    scenario: Scenario
    seed: int
    overrides: tuple[Choice, ...] = ()


def example_of(scenario: Scenario, seed: int) -> Example:
    """Return the plain run of a seed or, for some seeds, a run with faults at steps.

    That is the first short run that violates a check, which may have a variant of the scenario. If
    none does, it is a run of the scenario itself.
    """
    if seed % AT_STEPS_ONE_IN == 1 and step_kinds(scenario):
        with (
            suppress(NotSimulatedError),  # the examples of other seeds report it
            warnings.catch_warnings(action="ignore", category=UntestedWarning),
            SettingsWatch(scenario).watching(),  # only examples count for the warnings of a test
            quiet_nodes(),
        ):
            return _at_steps(scenario, scenario.given_keys, seed)
    return Example(scenario, seed)


@lru_cache(maxsize=16)  # equal scenarios may differ in their given keys
def _at_steps(scenario: Scenario, given_keys: frozenset[str], seed: int) -> Example:
    search = StepFaults(scenario, CHECKS)
    for own_seed in range(seed * SHORT_RUNS, (seed + 1) * SHORT_RUNS - 1):
        short = search.try_short(own_seed)
        if short.attempt.violation is not None:
            return Example(short.scenario, own_seed, short.overrides)
    fixed = scenario.with_given_keys((*given_keys, *varied_keys(scenario, DEFAULT)))
    unvaried = StepFaults(fixed, CHECKS)
    unvaried.steps = search.steps
    return Example(scenario, seed, unvaried.try_short(seed).overrides)
