"""Reconstructs the search that found a failure, as it would run on the current code.

A failure stores times that were scaled to the old code. An edit that slows the protocol down would
hide its bug at those times, so the protocol is measured again:

- A default search of `fuzz` starts again from the user's keys and the preset that they extend.
- The example of a test keeps its scenario, with the times at today's scale.
- Other strategies, sweeps, `run` and `explore` scale nothing, so their scenario stays as it is.

If `fuzz` did not find the failure, its search is the plain runs of that scenario. After a
sweep or `run`, they also play its timed faults and its nemesis more slowly.
"""

import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from math import inf

from paxos_des.checks.suite import SAFETY
from paxos_des.cluster.check_selection import is_final_check, safety_checks
from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario, with_protocol
from paxos_des.search.failures.failure import NAMED_CHECKS, Failure, checks_for_fix, needs_progress
from paxos_des.search.failures.searched import (
    BEFORE_VARYING,
    DEFAULT_SEARCH,
    FIRST_SEED,
    GIVEN_KEYS,
    LASTS,
    noted_scale,
)
from paxos_des.search.failures.similar_runs import as_searched
from paxos_des.search.fuzzing.default_search import Unnamed, as_fuzzed
from paxos_des.search.fuzzing.strategies import DEFAULT, STRATEGIES
from paxos_des.search.fuzzing.strategies.lasting_share import selects_deadline
from paxos_des.search.fuzzing.worker import FuzzConfig
from paxos_des.search.time_scale import at_scale
from paxos_des.support.diagnostics import reporting

PLAIN = "random-delays"
"""The strategy whose seeds give the runs of `run`."""
_DURATION = re.compile(r"\b[1-9]\d*(us|ms|s)\b")
_FOLLOW_THE_CODE = ("protocol", "params", "nodes", "clients_ask", "arrival_rate", "stall_max")
"""An edit of the protocol may change these keys in other ways than by scaling a duration."""


def is_from_fuzz(failure: Failure) -> bool:
    return str(failure.found.get("strategy")) in STRATEGIES or DEFAULT_SEARCH in failure.found


def seeds_until_found(failure: Failure) -> range:
    """Return the seeds that `fuzz` needed. The seed of a single run or a sweep is no such count."""
    first, seed = failure.found.get(FIRST_SEED, 0), failure.found.get("seed")
    if type(first) is int and type(seed) is int and is_from_fuzz(failure):
        return range(first, seed + 1) if 0 <= seed - first < sys.maxsize else range(0)
    return range(0)


def searches_of(failure: Failure, *, checks_progress: bool) -> Iterator[FuzzConfig]:
    """Yield the search of a failure, and then a plain one, in case that cannot run the fix."""
    scenario = searched_scenario(failure)
    checks = checks_for_fix(failure)
    if not checks_progress:
        # With other checks than those of the search, a seed would get another run.
        kept = safety_checks(scenario) if failure.found.get(NAMED_CHECKS) == SAFETY else ()
        checks = tuple(one for one in checks if one in kept or not is_final_check(scenario, one))
    if failure.check not in checks:
        checks += (failure.check,)
    strategy = str(failure.found.get("strategy"))
    if isinstance(failure.found.get(DEFAULT_SEARCH), list):
        today = _started_again(scenario)
        yield FuzzConfig(
            scenario=today, strategy=DEFAULT, checks=checks, is_default=True,
            seeks_stalls=_has_sought_stalls(failure, today),
        )  # fmt: skip
    elif strategy in STRATEGIES:
        yield FuzzConfig(scenario=scenario, strategy=strategy, checks=checks)
    elif (scale := noted_scale(failure)) is not None:
        scenario = at_scale(scenario._draft(_applied_scale=scale))
    elif _may_be_slowed(failure, scenario) and _has_timed_faults(scenario):
        longest_us = longest_fault_us(failure, scenario)
        yield FuzzConfig(
            scenario=scenario, strategy=PLAIN, checks=checks, longest_fault_us=longest_us
        )
    yield FuzzConfig(scenario=scenario, strategy=PLAIN, checks=checks)


def _has_sought_stalls(failure: Failure, scenario: Scenario) -> bool:
    if isinstance(noted := failure.found.get(NAMED_CHECKS), list):
        return selects_deadline(scenario, list(map(str, noted)))
    return needs_progress(failure)


def has_only_nemesis_to_slow(failure: Failure) -> bool:
    """Return whether a slower search follows the plain one. It takes no seeds from the plain one,
    because each seed of a nemesis has other faults.
    """
    scenario = searched_scenario(failure)
    has_only_nemesis = scenario.nemesis is not None and not _has_timed_faults(scenario)
    return has_only_nemesis and _may_be_slowed(failure, scenario)


def longest_fault_us(failure: Failure, scenario: Scenario) -> float:
    """Return the upper end of `nemesis.lasts` if the user has set it, and otherwise infinity."""
    nemesis = None if LASTS in failure.found else scenario.nemesis
    return inf if nemesis is None else nemesis.lasts_us[1]


def _may_be_slowed(failure: Failure, scenario: Scenario) -> bool:
    """Return whether a sweep or `run` has found a safety violation."""
    is_of_one_run = failure.found.get("strategy", "sweep") == "sweep"
    return is_of_one_run and not is_final_check(scenario, failure.check)


def _has_timed_faults(scenario: Scenario) -> bool:
    return bool(scenario.faults or (scenario.has_timed_failures and scenario.may_fail_nodes))


def searched_scenario(failure: Failure) -> Scenario:
    """Return the scenario that was searched, with the keys that a search must not vary.

    If the failure does not say which keys the user has set, a key is known to be free only if the
    search has varied it in the run that failed.
    """
    scenario = as_searched(failure).scenario.derive(default_seed=None)
    given = failure.found.get(DEFAULT_SEARCH, failure.found.get(GIVEN_KEYS))
    if isinstance(given, list):
        return scenario.with_given_keys(("protocol", "params", *map(str, given)))
    varied = failure.found.get(BEFORE_VARYING)
    free = set(varied) if isinstance(varied, dict) else set()
    faults = filter(None, map(fault_of, (failure.original or failure).schedule))
    if any(fault.when == "between-writes" for fault in faults):
        free.add("disk_faults")  # see `may_split_writes`
    return scenario.with_given_keys(scenario.to_full_dict().keys() - free, is_saved=True)


def _started_again(saved: Scenario) -> Scenario:
    """Return what `fuzz` makes of the user's keys today.

    A failure does not name the preset that its scenario file extends. That is the preset which
    gives the saved scenario, apart from the length of its times. If there is no single such preset,
    the saved times stay: other ones might break the assumptions of a correct protocol.
    """
    keys = saved.given_values()
    if not saved.params:
        keys.pop("params", None)
    with suppress(ScenarioError), reporting(is_silent=True):  # the search has given its warnings
        if saved.definition.draws_scenarios:
            return Unnamed(None, keys).scenario()
        shape, fitting = _shape_of(saved), []
        for preset in sorted((None, *Scenario.names()), key=lambda name: name != saved.name):
            today = _fuzzed_from(preset, keys, saved.name)
            if today is None or _shape_of(today) != shape:
                continue
            if preset == saved.name:
                return today
            fitting.append(today)
        if fitting and all(one == fitting[0] for one in fitting):
            return fitting[0]
    return saved


def _fuzzed_from(preset: str | None, keys: dict[str, object], name: str) -> Scenario | None:
    """Return the scenario that `fuzz` searches; None if the preset contradicts the keys."""
    others = {key: value for key, value in keys.items() if key != "protocol"}
    with suppress(ScenarioError):
        start = Scenario._defaults() if preset is None else Scenario.named(preset)
        scenario = with_protocol(start, keys["protocol"], ("", others))
        if name != preset:
            scenario = scenario.replace(name=name)
        return as_fuzzed(scenario, DEFAULT, is_named=True)[0]
    return None


def _shape_of(scenario: Scenario) -> dict[str, str]:
    """Return the values of the keys, with a placeholder for each duration that is not zero."""
    shape = {}
    for key, value in scenario.with_fault_kinds.to_full_dict().items():
        if key not in _FOLLOW_THE_CODE:
            shape[key] = _DURATION.sub("TIME", repr(value))
    return shape
