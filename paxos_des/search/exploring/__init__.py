"""Tries every order of events in a small scope, on the classes that are simulated."""

from paxos_des.search.exploring.exhaustive_search import Exploration
from paxos_des.search.exploring.exploration import explore

__all__ = ["Exploration", "explore"]
