"""Tries every order of events in a small scope, on the classes that are simulated.

With `--full`, `explore` finds 16,668 states in the Stateright model checker's Paxos example, as
Stateright does: see `tests/search/exploring/test_known_count.py`.
"""

from paxos_des.search.exploring.exhaustive_search import Exploration
from paxos_des.search.exploring.exploration import explore

__all__ = ["Exploration", "explore"]
