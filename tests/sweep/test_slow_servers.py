"""A client finds a server that responds only after the client has retried elsewhere."""

from random import Random
from typing import ClassVar

import pytest
from sizes import sized

from paxos_des import Node, Request
from paxos_des.sweep import rerun, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

SEEDS = range(sized(ci=4, full=60))
LOADS = [{}, {"arrivals": "closed", "max_in_flight": 1}]


class Slow(Node):
    params: ClassVar = {"wait": 0.25, "forwards": False}

    def run(self):
        while True:
            _, request = yield self.receive(Request)
            if self.name == self.nodes[-1]:
                self.env.process(self.respond(request))
            elif self.params["forwards"]:
                self.send(self.nodes[-1], request)

    def respond(self, request):
        yield self.env.timeout(self.params["wait"])
        self.reply(request)


def swept(vary, seed, load, **params):
    random = Random(seed)  # noqa: S311
    keys = {"nodes": random.randint(3, 7), "params": {"wait": random.uniform(0.2, 0.37)} | params}
    return sweep(vary, protocol=Slow, seed=seed, replications=1, diagnose=False, **keys, **load)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("load", LOADS, ids=str)
def test_a_slow_leader_with_silent_followers_is_available(load, seed):
    assert swept({}, seed, load)["availability"][0] == 1


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("load", LOADS, ids=str)
def test_a_run_keeps_its_digest_if_the_guessed_node_serves(load, seed):
    table = swept({"rules": [2, 3]}, seed, load, forwards=True)

    assert rerun(table, 0).digest == rerun(table, 1).digest


def test_rules_2_stay_with_the_silent_node():
    table = sweep({}, protocol=Slow, rules=2, replications=1, diagnose=False)

    assert table["availability"][0] < 0.1
