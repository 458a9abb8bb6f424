"""The first passes for a large failure. Each takes few runs, and makes all later runs cheaper."""

from contextlib import suppress
from itertools import product
from typing import Any

from paxos_des.cluster.fault_injector import injection
from paxos_des.errors import InputError
from paxos_des.failure import fault_of
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.shrink.ddmin import kind_of, without
from paxos_des.shrink.oracle import FailingSchedule, Oracle
from paxos_des.shrink.scenario_passes import as_schedule_faults, with_end
from paxos_des.sim.choices import Choice

PATIENCE = 30
"""A pass of random cuts ends when so many of them have together removed less than a tenth."""
COSTLY = 1_000
"""With more events, such a pass saves each gain, as the time may be up before it ends."""


def without_nemesis(scenario: Scenario) -> Scenario:
    """Return a scenario without its nemesis, but with the disks and clocks that it needed."""
    devices: dict[str, Any] = {"disks": "on"} if scenario.has_disks else {}
    if scenario.has_clocks and not scenario.clocks:
        devices["clocks"] = ({"node": "*", "rate": 1},)
    return scenario.replace(nemesis=None, **devices)


def replace_nemesis(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Let the schedule inject what the nemesis did, if need be also its final healing."""
    nemesis = failing.scenario.nemesis
    if nemesis is None:
        return failing
    scenario, schedule = (
        without_nemesis(failing.scenario),
        as_schedule_faults(failing.schedule, "step"),
    )
    healing = injection(len(schedule) + 1, Fault(nemesis.until_us, "heal-all").to_text())
    # Faults of one instant happen in the order of the schedule, and some come after the healing.
    lasting = tuple(one for one in schedule if (it := fault_of(one)) and it.kind == "leave")
    healed = (*without(schedule, lasting), healing, *lasting)
    endless = scenario.replace(stop_when="horizon")  # a run with a nemesis outlasts its requests
    return oracle.first_failing(product((scenario, endless), (schedule, healed))) or failing


def cut_run(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """End the run soon after the violation."""
    return (
        oracle.still_fails(with_end(failing.scenario, failing.at_us), failing.schedule) or failing
    )


def cut_workload(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Halve the number of requests as often as possible."""
    before = None
    while failing is not before and failing.scenario.requests > 1:
        before, failing = (
            failing,
            _with_keys(oracle, failing, requests=failing.scenario.requests // 2),
        )
    return failing


def remove_kinds(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove all overrides of one kind, such as all pauses or all times of fsyncs."""
    kinds: dict[str, list[Choice]] = {}
    for override in failing.schedule:
        fault = fault_of(override)
        kinds.setdefault(kind_of(override) if fault is None else fault.kind, []).append(override)
    for removed in (failing.schedule, *sorted(kinds.values(), key=len, reverse=True)):
        failing = (
            oracle.still_fails(failing.scenario, without(failing.schedule, removed)) or failing
        )
    return failing


def _with_keys(oracle: Oracle, failing: FailingSchedule, **keys: int) -> FailingSchedule:
    with suppress(InputError):
        return oracle.still_fails(failing.scenario.replace(**keys), failing.schedule) or failing
    return failing
