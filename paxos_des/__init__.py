"""paxos_des: a deterministic simulator of Paxos that finds, shrinks and replays bugs.

    from paxos_des import Scenario, simulate

    run = simulate(Scenario.named("2009"), seed=7)

A run depends only on its scenario and its seed.

PYTEST_DONT_REWRITE: or pytest would warn in any project that imports Hypothesis before it starts.
"""

from typing import TYPE_CHECKING

from paxos_des.support.first_release import find_old_modules
from paxos_des.support.lazy_imports import lazy_getattr

if TYPE_CHECKING:
    from paxos_des.checks.linearizability.own_model import UNKNOWN
    from paxos_des.hosting.program import Program
    from paxos_des.node import Node, Request
    from paxos_des.scenario.scenario import Scenario
    from paxos_des.simulation.run import Run, simulate

__version__ = "0.3.0.dev0"
__all__ = ["UNKNOWN", "Node", "Program", "Request", "Run", "Scenario", "__version__", "simulate"]

_HOMES = {
    "UNKNOWN": "paxos_des.checks.linearizability.own_model",
    "Node": "paxos_des.node",
    "Program": "paxos_des.hosting.program",
    "Request": "paxos_des.node",
    "Run": "paxos_des.simulation.run",
    "Scenario": "paxos_des.scenario.scenario",
    "simulate": "paxos_des.simulation.run",
}

# Imported on first use, as simulations need NumPy, and `paxos-des --version` does not.
__getattr__ = lazy_getattr(__name__, _HOMES)
find_old_modules()
