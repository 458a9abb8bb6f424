"""The examples that check liveness although the user has set no deadline.

They have the scenarios that the default search of `fuzz` uses for this: a drawn script for Paxos,
and lasting faults for a custom protocol. As there, a run that is merely late is no violation.
"""

from collections.abc import Callable
from contextlib import suppress

from paxos_des.cluster.attempt import Attempt
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.lasting_share import (
    LastingShare,
    calm_pump_keys,
    with_lasting_faults,
)
from paxos_des.search.fuzzing.strategies.many_scenarios import Scripts, scripts_around
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.sim.choices import Random

_NAME = "random-deadline"
"""Marks these scenarios, even if a test changes some of their keys."""
_KINDS_OF_RUN = 24
"""A search for a stall starts at one of the first liveness runs of `fuzz`, which include all its
kinds of run."""


def has_drawn_deadline(scenario: Scenario) -> bool:
    is_drawn = scenario.name == _NAME and "liveness_deadline" not in scenario.given_keys
    return is_drawn and scenario.liveness_deadline_us is not None


def scripts_of(fitter: Fitter) -> Scripts | None:
    calm = calm_pump_keys(simplest := fitter.simplest)
    return scripts_around(simplest.replace(**calm) if calm else simplest)


def with_deadline(drawn: Scenario, scripts: Scripts | None, seed: int) -> Scenario:
    """Return a scenario with a deadline, and with the given keys and the size of a drawn one.
    Return that one if its given keys leave no room for a deadline.
    """
    given, timed = drawn.given_keys, None
    if given & {"liveness_deadline", "name"}:
        return drawn
    with suppress(ScenarioError):
        if scripts is not None:
            timed = scripts.draw(seed)
        elif drawn.definition.kinds:
            keys = drawn.to_full_dict()
            keys = {key: keys[key] for key in keys if key in given or key == "nodes"}
            timed = with_lasting_faults(Unnamed(None, keys).scenario().with_given_keys(given))
    if timed is None or timed.liveness_deadline_us is None:
        return drawn
    return timed.derive(name=_NAME).with_given_keys(given)


def liveness_runs(scenario: Scenario, checks: tuple[str, ...]) -> Callable[[int], Attempt]:
    """Return a function that runs a seed of a scenario with a drawn deadline."""
    if not scenario.definition.kinds:
        return RandomDelays(scenario, checks).attempt
    share = LastingShare(scenario, scenario, checks)
    return lambda seed: share.liveness_attempt(Random(seed, "kind").randrange(_KINDS_OF_RUN), seed)
