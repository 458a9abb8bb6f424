"""Keeps a nemesis that the user did not ask for from reviving the nodes that the user stopped.

A nemesis that `fuzz` or `scenarios()` adds does not crash the target of a pause or write-triggered
fault, because the restart would cancel that fault.
"""

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.user_keys import WHOLE_NEMESIS
from paxos_des.scenario.validate import endless_faults


def keeping_nodes_down(scenario: Scenario) -> Scenario:
    """Set `nemesis.ends = "own"` in a default preset if its nemesis could revive a stopped node.

    Other scenarios are returned unchanged, so that their runs keep their digests.
    """
    healed_us = scenario.healed_us
    if healed_us is None or "nemesis" in scenario.given_keys or not scenario.has_outages:
        return scenario
    try:
        sparing = scenario.derive(**{"nemesis.ends": "own"})
    except ScenarioError:  # a liveness deadline needs those nodes; the run warns that they return
        return scenario
    return sparing if _may_have_stopped_nodes(sparing, healed_us) else scenario


def sparing_faults(scenario: Scenario) -> Scenario:
    """Keep the nemesis of the preset from undoing the faults that a user has set."""
    is_users = scenario.sets_nemesis("ends") or WHOLE_NEMESIS in scenario.given_keys
    if scenario.nemesis is None or is_users:
        return scenario
    if not (scenario.has_outages or scenario.clocks):
        return scenario
    return scenario.derive(**{"nemesis.ends": "own"})


def _may_have_stopped_nodes(scenario: Scenario, at_us: int) -> bool:
    if scenario.may_fail_nodes and scenario.failed_at_us <= at_us:
        until_us = scenario.failed_until_us
        if until_us is None or until_us + scenario.fault_jitter_us > at_us:
            return True
    if any(rule.end_us is None or rule.end_us > at_us for rule in scenario.random_failures):
        return True
    endless = endless_faults(scenario, ()).values()
    for fault in scenario.faults:
        latest = (
            fault if fault in scenario.initial_faults else fault.shifted(scenario.fault_jitter_us)
        )
        outlasts = fault in endless or latest.at_us + fault.length_us > at_us
        if fault.rule.stops and fault.at_us <= at_us and outlasts:
            return True
    return False
