"""Tests of protocols with Hypothesis and pytest.

Only here are Hypothesis and pytest imported: `pip install hypothesis pytest`.
"""

from typing import TYPE_CHECKING, Any

from paxos_des.support.extras import require_packages
from paxos_des.support.first_release import old_names
from paxos_des.support.lazy_imports import lazy_getattr

if TYPE_CHECKING:
    from paxos_des.simulation.untested import UntestedWarning
    from paxos_des.testing.assertions import SafetyViolation, assert_histories_agree, assert_safe
    from paxos_des.testing.drawn_scenarios import scenarios
    from paxos_des.testing.live_cluster import LiveCluster
    from paxos_des.testing.stateful import ClusterMachine
    from paxos_des.testing.strategies import runs

__all__ = [
    "ClusterMachine",
    "LiveCluster",
    "SafetyViolation",
    "UntestedWarning",
    "assert_histories_agree",
    "assert_safe",
    "runs",
    "scenarios",
]

# Imported on first use, as pytest imports the plugin each time it starts.
_find = lazy_getattr(
    __name__,
    {
        "ClusterMachine": "paxos_des.testing.stateful",
        "LiveCluster": "paxos_des.testing.live_cluster",
        "SafetyViolation": "paxos_des.testing.assertions",
        "assert_histories_agree": "paxos_des.testing.assertions",
        "assert_safe": "paxos_des.testing.assertions",
        "UntestedWarning": "paxos_des.simulation.untested",
        "scenarios": "paxos_des.testing.drawn_scenarios",
        "runs": "paxos_des.testing.strategies",
    },
)
_find_old = old_names(
    __name__, "Case", "FaultPlan", "Schedule", "UnsafeError", "Workload", "fault_plans", "networks",
    "schedules", "workloads",
)  # fmt: skip


def __getattr__(name: str) -> Any:  # noqa: ANN401 - any object
    if name in ("ClusterMachine", "runs", "scenarios"):
        require_packages(f"paxos_des.testing.{name}", "hypothesis")
    return _find(name) if name in __all__ else _find_old(name)


def __dir__() -> list[str]:
    return __all__
