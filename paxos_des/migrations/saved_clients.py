"""Recovers what a file up to 0.13 does not record about its clients, by trying the options."""

from collections.abc import Callable, Iterator
from enum import IntEnum
from itertools import combinations
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

EARLY_RETRY_US = 100_000
"""With this `request_timeout`, a client retries as soon as it did up to 0.13."""


class Fit(IntEnum):
    """How much of a saved failure its schedule reproduces in some scenario."""

    NOTHING = 0
    CHECK = 1
    VIOLATION = 2
    RUN = 3


def with_saved_contacts(saved: "Scenario", fit_of: Callable[["Scenario"], Fit]) -> "Scenario":
    """Return the scenario with the `clients_ask` that reproduces the run, or else its violation.

    If none does, the code has changed, and today's rule applies. If that rule finds several groups,
    prefer those with which the check is still violated, so that no bug passes as fixed.
    """
    if not saved.infers_contacts:
        return saved
    fits = []
    for scenario in possible_contacts(saved):
        fit = fit_of(scenario)
        if fit == Fit.RUN:
            return scenario
        if fit == Fit.CHECK and not set(scenario.groups_asked) <= set(saved.groups_asked):
            fit = Fit.NOTHING
        fits.append((fit, scenario))
    return max(fits, key=lambda pair: pair[0])[1]


def possible_contacts(scenario: "Scenario") -> Iterator["Scenario"]:
    """Yield a saved scenario with each `clients_ask` that it may have had, today's first."""
    if not scenario.infers_contacts:
        yield scenario
        return
    today, groups = scenario.groups_asked, scenario.definition.groups_with_processes
    yield scenario.asking(today or scenario.groups)
    for size in range(1, len(groups) + 1):
        for asked in combinations(groups, size):
            if asked != today:
                yield scenario.asking(asked)


def with_early_retries(saved: "Scenario", fit_of: Callable[["Scenario"], Fit]) -> "Scenario":
    """Return the scenario with a short `request_timeout`, if the bug shows only with that.

    A missed deadline, which has a `default_seed`, is left alone: the retries alone may cause one.
    """
    if saved.default_seed is not None or fit_of(saved):
        return saved
    timeout_us = min(saved.request_timeout_us, EARLY_RETRY_US)
    hasty = saved.derive(request_timeout_us=timeout_us, warm_start="off")
    return hasty if fit_of(hasty) else saved
