"""What real processes cannot do, as far as a scenario shows it."""

from paxos_des import InputError, Scenario
from paxos_des.cluster.cluster import prepare
from paxos_des.scenario.rules import DiskFaults

SUPPORTED_FAULTS = frozenset((
    "fail", "heal", "crash", "restart", "pause", "resume", "slow", "crash-loop", "leave",
    "cut", "heal-link", "latency", "hold", "release", "filter", "lose", "bandwidth", "flap",
    "partition", "disk-latency", "clock-rate", "clock-jump", "heal-all", "request",
))  # fmt: skip
_UNREACHABLE_MOMENTS = ("before-durable", "between-writes")
"""The parent hears of a write only once it is durable."""


def require_supported(scenario: Scenario) -> None:
    """Raise an InputError if a scenario cannot run on real processes."""
    if (feature := _unsupported_feature(scenario)) is not None:
        message = f"a real run does not support {feature}"
        raise InputError(message)


def _unsupported_feature(scenario: Scenario) -> str | None:
    is_used = {
        "hosted libraries": scenario.definition.declared.has_programs,
        f'transport = "{scenario.transport}"': scenario.transport != "datagram",
        f'pump = "{scenario.pump}"': scenario.pump != "plain",
        "receive_cost or send_cost": bool(prepare(scenario).costs),
        "disk_faults": scenario.disk_faults != DiskFaults(),
        'servers without disks (set disks = "on")': not scenario.has_disks,
    }
    for kind in sorted(scenario.fault_kinds - SUPPORTED_FAULTS):
        is_drawn = scenario.nemesis is not None and kind in scenario.nemesis.may_inject
        advice = " (list other faults in nemesis.kinds)" if is_drawn else ""
        is_used[f"the fault {kind!r}{advice}"] = True
    for fault in scenario.faults:
        is_used[f"the scripted fault '{fault}'"] = fault.is_scripted
        is_used[f'crashes with when = "{fault.when}"'] = fault.when in _UNREACHABLE_MOMENTS
    return next((feature for feature in is_used if is_used[feature]), None)
