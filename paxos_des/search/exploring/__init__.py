"""Tries every order of events in a small scope, on the classes that are simulated."""

from paxos_des.search.exploring.exploration import Exploration, explore

__all__ = ["Exploration", "explore"]
