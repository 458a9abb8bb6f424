"""A search for a different failing run stops early if it gains nothing."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.oracle import Oracle
from paxos_des.search.shrinking.pass_order import Shrinker
from paxos_des.sim.choices import Choice, ChoiceKey

pytestmark = pytest.mark.usefixtures("no_fresh_process")


class Pinging(Node):
    """Fails only if all pings are lost, so no loss can be removed and random runs pass."""

    params = {"pings": 1}  # noqa: RUF012 - copied

    def on_start(self):
        self.has_heard = False
        if self.name == "node-0":
            for _ in range(self.params["pings"]):
                self.send("node-1", "ping")
        elif self.name == "node-1":
            self.set_timer("deadline", 0.5)

    def on_message(self, _sender, _message):
        self.has_heard = True

    def on_timer(self, _):
        assert self.has_heard


def oracle_with_losses(count):
    scenario = Scenario(
        protocol=Pinging, nodes=2, requests=0, drop=0.01, params={"pings": count},
        stop_when="horizon", horizon="1s",
    )  # fmt: skip
    losses = tuple(
        Choice(ChoiceKey("drop", ("node-0", "node-1"), '{"type":"ping"}', copy), answer=True)
        for copy in range(1, count + 1)
    )
    return Oracle(Failure.of(scenario, losses, "no-exceptions"))


@pytest.mark.parametrize(("size", "budget"), [(10, 16_000), (19, 16_000), (24, 48_000)])
def test_restarts_that_gain_nothing_end_after_a_budget_that_grows_with_the_size(size, budget):
    oracle = oracle_with_losses(size)

    Shrinker(oracle)._restart()

    assert oracle.best.size == size
    assert 0.9 * budget < oracle.events < 1.1 * budget


def test_a_random_search_leaves_the_other_passes_a_second_turn():
    oracle = oracle_with_losses(19)

    Shrinker(oracle)._restart()

    assert oracle.statistics["events"].calls > 1
