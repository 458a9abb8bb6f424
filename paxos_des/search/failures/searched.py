"""The scenario that was searched, as far as the notes in a failure's `found` record it."""

from contextlib import suppress
from typing import TYPE_CHECKING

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
"""In `found`, if the search had no scenario: the names of the keys that the user has set."""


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
