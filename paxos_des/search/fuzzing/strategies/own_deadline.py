"""Liveness runs in the scenario for which the user has chosen a `liveness_deadline`.

They add no permanent fault, so a run that misses the deadline is a violation, even if the cluster
recovers later. Their faults are random or aimed, as far as `variation` allows under a deadline.
"""

from typing import Self

from paxos_des.cluster.attempt import Attempt
from paxos_des.search.fuzzing.strategies.mix import OPENING
from paxos_des.search.fuzzing.strategies.runs import Runs, Setup


class OwnDeadline(Runs):
    """It gets the first seeds, so that even the shortest search checks the deadline."""

    def __init__(self, setup: Setup) -> None:
        self._search = setup.guided(setup.scenario)

    def start_round(self) -> None:
        self._search.start_round()

    def skip(self, seeds: int) -> None:
        self._search.skip(seeds)

    def continue_round(self, earlier: Self) -> None:
        self._search.continue_round(earlier._search)

    def is_due(self, _seed: int, place: int) -> bool:
        return place <= OPENING

    def attempt(self, seed: int) -> Attempt:
        return self._search.attempt(seed)
