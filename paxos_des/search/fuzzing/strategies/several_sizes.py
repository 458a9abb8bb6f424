"""The default search of a protocol whose classes declare several `cluster_sizes`.

Half the seeds use the size nearest to three. The rest use up to five other sizes, the smallest
ones. A group whose class declares no sizes has three nodes.
"""

from collections.abc import Callable, Sequence

from paxos_des.cluster.attempt import Attempt
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.strategy import Strategy

TURN = 16
"""So many seeds in a row have the same sizes."""


class SeveralSizes(Strategy):
    """Gives every second turn to the `usual` scenario. The `others` share the rest."""

    learns = True

    def __init__(
        self, usual: Scenario, others: Sequence[Scenario], make: Callable[[Scenario], Strategy]
    ) -> None:
        self._usual = make(usual)
        self._others = [make(scenario) for scenario in others]
        self.round_size = 2 * self._usual.round_size
        self.deadline_us = self._usual.deadline_us

    def start_round(self) -> None:
        for strategy in (self._usual, *self._others):
            strategy.start_round()

    def skip(self, seeds: int) -> None:
        pairs = seeds // (2 * TURN)
        self._usual.skip(pairs * TURN)
        if turns_each := pairs // len(self._others):
            for strategy in self._others:
                strategy.skip(turns_each * TURN)

    def attempt(self, seed: int) -> Attempt:
        pair, is_other = divmod(seed // TURN, 2)
        strategy = self._others[pair % len(self._others)] if is_other else self._usual
        return strategy.attempt(seed)
