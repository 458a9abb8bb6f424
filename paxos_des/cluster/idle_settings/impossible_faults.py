"""Refuses a fault that the user has set for a time that the run never reaches.

This is not part of a scenario's validation, because a shrunk or stored scenario may have such a
fault, and must still run.
"""

from paxos_des.cluster.idle_settings.idle_keys import Asked
from paxos_des.scenario.parse import reject_described, unparse_duration
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.fault_kinds import RULES

REPAIRS = {kind for kind, rule in RULES.items() if rule.ends} | {"heal-all"}
"""These may come too late, as the end of a `duration` may: the run is then only harsher."""


def refuse_late_faults(scenario: Scenario) -> None:
    """Raise a ScenarioError if the horizon can come before one of the user's faults."""
    if not scenario.has_mid_run_faults:
        return
    asked = Asked(scenario)
    faults = (fault for _, fault in asked.items("faults") if fault.kind not in REPAIRS)
    starts = [(fault.at_us, f"'{fault}'") for fault in faults]
    if "failed_at" in asked.keys and scenario.may_fail_nodes:
        starts.append((scenario.failed_at_us, "failed_at"))
    jitter_us = scenario.fault_jitter_us if scenario.warm_start == "off" else 0
    for at_us, subject in sorted(starts, reverse=True):
        if at_us >= scenario.horizon_us or (at_us and at_us + jitter_us > scenario.horizon_us):
            latest = unparse_duration(at_us + jitter_us)
            expected = f"more than {latest}, so that the run reaches {subject}"
            reject_described("horizon", unparse_duration(scenario.horizon_us), expected)
