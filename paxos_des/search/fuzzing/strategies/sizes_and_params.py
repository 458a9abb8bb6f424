"""The default search of a custom protocol, in each cluster size and with each of its params.

Some bugs need five nodes (with three, a fast quorum is all of them), and some need an even number
(two halves need not intersect). Most show with any size, and small clusters are faster and easier
to explain, so the usual size gets most seeds. Every other turn has values from `param_choices`.

Each variant has a search of its own, but they take turns in one round, with one mix. A parameter
that changes nothing therefore changes no run.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, lru_cache, partial

from paxos_des.cluster.attempt import Attempt
from paxos_des.errors import ScenarioError
from paxos_des.scenario.groups import declared_sizes
from paxos_des.scenario.node_params import Params, param_choices
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.mix import OPENING
from paxos_des.search.fuzzing.strategies.shares import Shares
from paxos_des.search.fuzzing.strategies.strategy import Strategy
from paxos_des.search.time_scale import at_scale, scale_of
from paxos_des.sim.choices import Random

TURN, PARAMS_TURN = 16, 11
"""This many seeds in a row have the same sizes, and the same params. The turns must not align."""
DECLARED_ONE_IN, DEFAULT_ONE_IN = 2, 5
"""The other sizes share one in so many turns: more if a class has asked for them."""
USUAL_FIRST = OPENING + 1
"""After the easy runs and one liveness run, each other size gets a run, so that even a short search
notices a size at which nothing works."""
PARAMS_KEPT = 8
"""The searches of so many values of `params` are kept, because preparing one takes several runs."""


def with_other_params(scenario: Scenario, number: int) -> Scenario:
    """Return the variant with this number. Consecutive ones go through all values of each param."""
    params = dict(scenario.params)
    for name, values in param_choices(scenario.definition.kinds.values(), scenario.params).items():
        cycle, place = divmod(number, len(values))
        params[name] = Random(cycle, f"params.{name}").shuffled(values)[place]
    if params != scenario.params:
        with suppress(ScenarioError):  # the user's keys may rule these values out
            # A failure file has scaled times, but not their scale.
            scaled = scenario._draft(_applied_scale=scenario._applied_scale or scale_of(scenario))
            return at_scale(scaled.derive(params=params))
    return scenario


class _Sizes:
    """The searches of one value of `params`, by number. The first has the usual size."""

    def __init__(self, scenarios: Sequence[Scenario], make: Callable[[Scenario], Shares]) -> None:
        self.others, usual = len(scenarios) - 1, scenarios[0]
        self.search = cache(lambda number: make(scenarios[number]))
        kinds = usual.definition.kinds.values()
        is_wanted = any(declared_sizes(kind, usual.params)[1:] for kind in kinds)
        self.period = DECLARED_ONE_IN if self.others and is_wanted else DEFAULT_ONE_IN

    def number_of(self, seed: int) -> int:
        periods, turn = divmod(seed // TURN, self.period)
        return 1 + periods % self.others if self.others and turn == self.period // 2 else 0


class SizesAndParams(Strategy):
    """Gives each seed to the search of one variant of the `usual` scenario."""

    learns = True

    def __init__(
        self,
        usual: Scenario,
        other_sizes: Callable[[Scenario], Sequence[Scenario]],
        make: Callable[[Scenario], Shares],
    ) -> None:
        self._scenario, self._other_sizes, self._make = usual, other_sizes, make
        self._has_choices = bool(param_choices(usual.definition.kinds.values(), usual.params))
        self._variant = lru_cache(1)(partial(with_other_params, usual))
        self._usual = _Sizes([usual, *other_sizes(usual)], make)
        self._by_params: dict[Params, _Sizes] = {}
        first = self._usual.search(0)
        self.round_size = first.round_size * (2 if self._usual.period == DECLARED_ONE_IN else 1)
        self.deadline_us = first.deadline_us
        self.start_round()

    def start_round(self) -> None:
        if len(self._by_params) > PARAMS_KEPT:
            self._by_params.clear()
        self._latest = self._usual.search(0)
        self._latest.start_round()
        self._started = {self._latest}
        self._seeds_in_round = 0
        self._skipped: int | None = None

    def skip(self, seeds: int) -> None:
        self._seeds_in_round = self._skipped = seeds
        self._latest.skip(seeds)

    def attempt(self, seed: int) -> Attempt:
        place = self._seeds_in_round - USUAL_FIRST
        self._seeds_in_round += 1
        if 0 <= place < self._usual.others:
            search = self._usual.search(1 + place)
            if search not in self._started:  # an easy run, outside the mix
                search.start_round()
                return search.attempt(seed)
        sizes = self._sizes_of(seed)
        search = sizes.search(number := sizes.number_of(seed))
        if search not in self._started:
            self._started.add(search)
            search.start_round()
            if self._skipped is not None:  # another size has had only a part of those seeds
                search.skip(self._skipped // (sizes.period if number else 1))
        if search is not self._latest:
            search.continue_round(self._latest)
            self._latest = search
        return search.attempt(seed)

    def _sizes_of(self, seed: int) -> _Sizes:
        number, is_varied = divmod(seed // PARAMS_TURN, 2)
        if not (self._has_choices and is_varied) or self._seeds_in_round <= 2 * OPENING:
            return self._usual
        variant = self._variant(number)
        if variant is self._scenario:
            return self._usual
        if variant.params not in self._by_params:
            scenarios = [variant, *self._other_sizes(variant)]
            self._by_params[variant.params] = _Sizes(scenarios, self._make)
        return self._by_params[variant.params]
