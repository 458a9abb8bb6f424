"""Tries every order of events in a small scope, on the classes that are simulated.

from paxos_des.explore import explore
"""

from paxos_des.explore.exploration import Exploration, explore

__all__ = ["Exploration", "explore"]
