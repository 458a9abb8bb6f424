"""The search strategies, by name."""

from collections.abc import Callable
from typing import Protocol

from paxos_des.cluster.attempt import Attempt
from paxos_des.errors import InputError
from paxos_des.names import did_you_mean
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.pct import PctStrategy
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays


class Strategy(Protocol):
    """Chooses one schedule of a scenario for each seed.

    The same seed gives the same schedule. `coverage-guided` is an exception: it gives the same
    schedule only after the same attempts.
    """

    def attempt(self, seed: int) -> Attempt: ...


STRATEGIES: dict[str, Callable[[Scenario, tuple[str, ...]], Strategy]] = {
    "coverage-guided": CoverageGuided,
    "random-delays": RandomDelays,
    "pct": PctStrategy,
}
"""Each makes a strategy from a scenario and the names of the checks."""
DEFAULT = "coverage-guided"


def make_strategy(name: str, scenario: Scenario, checks: tuple[str, ...]) -> Strategy:
    """Make a strategy. It is an InputError if there is none of this name, or if it cannot explore
    the scenario.
    """
    if name not in STRATEGIES:
        hint = did_you_mean(name, STRATEGIES) or f"; expected one of {', '.join(STRATEGIES)}"
        message = f"unknown strategy {name!r}{hint}"
        raise InputError(message)
    return STRATEGIES[name](scenario, checks)
