"""The released import path of `simulation.run`."""

from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.simulation.run import Run, simulate

__all__ = ["Run", "make_check_suite", "simulate"]
