"""A cluster under its checks: timed runs, scheduled runs, their results, and saved traces."""

from paxos_des.simulation.simulation import Simulation

__all__ = ["Simulation"]
