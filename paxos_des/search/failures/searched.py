"""The scenario that was searched, as far as the notes in a failure's `found` record it."""

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from paxos_des.errors import FailureError, ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.saved_scenario import with_saved_keys

if TYPE_CHECKING:
    from paxos_des.search.failures.failure import Failure

BEFORE_VARYING = "before varying"
"""In `found`, the keys of the scenario that a search has varied, as the user gave them."""
BEFORE_SHRINKING = "before shrinking"
"""In `found`, the old values of the keys that shrinking has changed. A token has it in place of
`original`."""
DEFAULT_SEARCH = "default search"
"""In `found`, after the default search of `fuzz`: the names of the keys that the user has set."""
GIVEN_KEYS = "given keys"
"""In `found`, the same after another search of `fuzz`, or a test that has scaled its times."""
TIME_SCALE = "time scale"
"""In `found`, the two factors by which such a test has scaled them."""
FIRST_SEED = "first seed"
"""In `found`, the seed at which `fuzz` began, unless that is 0."""
LASTS = "nemesis.lasts"
"""In `found`, after a sweep or `run`: "default" if the user has not set that key."""
_SCALE_LIMIT = 1e6


def note_on_lasts(scenario: Scenario) -> dict[str, Any]:
    is_default = scenario.nemesis is not None and not scenario.sets_nemesis("lasts")
    return {LASTS: "default"} if is_default else {}


def note_on_scale(scenario: Scenario, found: Mapping[str, Any]) -> dict[str, Any]:
    """Return what `found` needs for a replay to scale the times of a test's scenario again."""
    if scenario._applied_scale is None or DEFAULT_SEARCH in found:
        return {}
    given = found.get(GIVEN_KEYS, sorted(scenario.given_keys - {"name", "protocol"}))
    return {GIVEN_KEYS: given, TIME_SCALE: list(scenario._applied_scale)}


def noted_scale(failure: "Failure") -> tuple[float, float] | None:
    match failure.found.get(TIME_SCALE):
        case [int() | float() as faults, int() | float() as network]:
            if all(1 / _SCALE_LIMIT < factor < _SCALE_LIMIT for factor in (faults, network)):
                return faults, network
    return None


def scenario_as_found(failure: "Failure") -> Scenario:
    """Return the scenario from before shrinking, as far as a failure records it."""
    return _with_noted_keys((failure.original or failure).scenario, failure, BEFORE_SHRINKING)


def scenario_as_searched(failure: "Failure") -> Scenario:
    """Return the scenario that the user gave to the search."""
    return _with_noted_keys(scenario_as_found(failure), failure, BEFORE_VARYING)


def _with_noted_keys(scenario: Scenario, failure: "Failure", note: str) -> Scenario:
    if isinstance(keys := failure.found.get(note), dict):
        # It may be too large for a replay, or may not fit `--set`.
        with suppress(FailureError, ScenarioError):
            return with_saved_keys(scenario, keys, note)
    return scenario
