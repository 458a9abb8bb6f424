"""Variants of a scenario, so that seeds differ in more than their random numbers.

A bug that needs three lost messages is rare at 1 % loss, and crashes may hide it. So each variant
has more of some faults, and none of others (Groce et al., *Swarm Testing*, ISSTA 2012). Most have
few requests: such runs are fast, and their failures are small.

A variant keeps the assumptions of the scenario. It has no other kind of fault, no more clients or
requests in flight, and no delay outside the scenario's range.
"""

from contextlib import suppress
from typing import Any

from msgspec.structs import replace

from paxos_des.errors import ScenarioError
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Random
from paxos_des.sim.delays import ALL, Exponential, Lognormal, Quantiles, quantile_function

VARIANTS = 61
"""Preparing a scenario takes longer than a short run, so variants are used again."""
SMALL_FIRST = 8
"""So many runs at the start of a search have the fewest requests."""
UNCHANGED_ONE_IN = 4
REQUESTS_PER_CLIENT = (2, 2, 3, 4, 8)
RATES = (0.05, 0.1, 0.2, 0.3)
"""Of loss and of duplication."""
FAULT_EVERY_US_MIN = 1_000


def has_deadline(scenario: Scenario) -> bool:
    """Whether a check may limit how long something takes. A correct protocol meets a deadline only
    with the rates of the scenario.
    """
    further = scenario.definition.further_checks(scenario)
    return scenario.liveness_deadline_us is not None or bool(further)


def alternatives(scenario: Scenario) -> dict[str, list[Any]]:
    """Return the values from which variants draw, by attribute."""
    counts = [min(scenario.requests, each * scenario.clients) for each in REQUESTS_PER_CLIENT]
    found: dict[str, list[Any]] = {"requests": counts}
    if not has_deadline(scenario):
        found["think_max_us"] = [scenario.think_min_us, scenario.think_max_us]
        for key in ("drop", "duplicate"):
            if rate := getattr(scenario, key):
                found[key] = [0.0, rate, *RATES]
        if scenario.latency_matrix is None:
            found["delay"] = [scenario.delay, *_with_heavier_tail(scenario)]
        if scenario.nemesis is not None:
            found["nemesis"] = [None, *_with_other_rates(scenario.nemesis)]
    return {
        key: values
        for key, values in found.items()
        if key.removesuffix("_us") not in scenario.given_keys
        and any(value != getattr(scenario, key) for value in values)
    }


def varied_keys(scenario: Scenario, strategy: str) -> list[str]:
    """Return the keys that differ between the runs of a strategy."""
    varied = alternatives(scenario) if strategy == "coverage-guided" else ()
    return [key.removesuffix("_us") for key in varied]


def _with_other_rates(nemesis: NemesisConfig) -> list[NemesisConfig]:
    """Return a nemesis as it is, with many short faults, and with a few long ones."""
    (low_us, high_us), every_us = nemesis.lasts_us, nemesis.every_us
    often_us = max(FAULT_EVERY_US_MIN, every_us // 4)
    return [
        nemesis,
        replace(nemesis, every_us=often_us, lasts_us=(low_us, max(low_us, high_us // 32))),
        replace(nemesis, every_us=4 * every_us, lasts_us=(max(low_us, high_us // 2), high_us)),
    ]


def _with_heavier_tail(scenario: Scenario) -> list[Quantiles]:
    """Return a delay of which a quarter is as slow as the slowest tenth of the scenario's."""
    if not isinstance(scenario.delay, Exponential | Lognormal | Quantiles):
        return []
    sample = quantile_function(scenario.delay).sample
    permille = {0.0: 0, 0.25: 100, 0.5: 500, 0.75: 900, 0.95: 980, 1.0: 999}
    return [Quantiles(tuple((at, sample(ALL * old // 1000)) for at, old in permille.items()))]


class Variation:
    """Gives the scenario of each random run of a search."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._alternatives = alternatives(scenario)
        self._variants: dict[tuple[int, bool], Scenario] = {}

    def scenario_of(self, seed: int, earlier_runs: int) -> Scenario:
        is_small = earlier_runs < SMALL_FIRST and "requests" in self._alternatives
        if not self._alternatives or (not is_small and earlier_runs % UNCHANGED_ONE_IN == 0):
            return self._scenario
        key = seed % VARIANTS, is_small
        if key not in self._variants:
            self._variants[key] = self._draw(Random(key[0], "variant"), is_small=is_small)
        return self._variants[key]

    def _draw(self, random: Random, *, is_small: bool) -> Scenario:
        keys = {key: random.choice(values) for key, values in self._alternatives.items()}
        if is_small:
            keys["requests"] = min(self._alternatives["requests"])
        if (nemesis := keys.get("nemesis")) and keys.get("requests"):
            # A run lasts at least as long as its nemesis.
            span_us = nemesis.until_us - nemesis.from_us
            share_us = max(nemesis.every_us, span_us * keys["requests"] // self._scenario.requests)
            keys["nemesis"] = replace(nemesis, until_us=nemesis.from_us + min(span_us, share_us))
        with suppress(ScenarioError):  # other keys may need the values as they are
            return self._scenario.replace(**keys)
        return self._scenario
