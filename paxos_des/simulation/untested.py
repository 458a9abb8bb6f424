"""What a run that passes has not tested: classes that it never uses, and checks that it skips."""

import warnings

from paxos_des.cluster.cluster import once_per_scenario, prepare
from paxos_des.cluster.forbidden_calls import forbidden_calls
from paxos_des.errors import InputError
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.text import InputWarning


class UntestedWarning(InputWarning):
    """Runs pass without testing something that they were meant to test."""


@once_per_scenario
def unused_classes(scenario: Scenario) -> tuple[str, ...]:
    """Return a sentence for each class of the protocol that no node of the scenario uses.

    It is a ScenarioError if the protocol refuses the scenario.
    """
    try:
        with forbidden_calls(prepare(scenario).replacements):
            return scenario.definition.unused_classes(scenario)
    except InputError:
        raise
    except Exception:  # noqa: BLE001 - the run reports it
        return ()


def warn_of_unused_classes(scenario: Scenario) -> None:
    for sentence in unused_classes(scenario):
        warnings.warn(sentence, UntestedWarning, stacklevel=3)


def why_skipped(check: str, scenario: Scenario, *, is_timed: bool = True) -> str:
    """Return why a check that was selected has the verdict "not checked". Without `is_timed`, a
    scheduler may have picked the order of events.
    """
    if check == "liveness":
        if scenario.liveness_deadline_us is None:
            return "liveness_deadline is not set"
        unbounded = "the faults were not bounded (set nemesis.bounded=yes)"
        scheduled = "a scheduler picked the order of events (use --strategy random-delays)"
        bounded = "yes" if scenario.nemesis is None else scenario.nemesis.bounded
        if is_timed or bounded == "no":
            return unbounded
        return scheduled if bounded == "yes" else f"{unbounded}, or {scheduled}"
    return {
        "agreement": "no node called learned",
        "stable-history": "no node called learned",
        "linearizability": "there is no state_machine or model",
    }.get(check, "the scenario has nothing that it could judge")


def why_unknown(check: str) -> str:
    """Return why a check has the verdict "unknown"."""
    return {
        "something-chosen": "no request was answered (is request_timeout or horizon too short?)",
        "linearizability": (
            "too many orders of the operations are possible (use fewer requests at a time, or a "
            "longer request_timeout)"
        ),
        "liveness": "the run, or the last request, ended before the deadline",
    }.get(check, "it could not decide")
