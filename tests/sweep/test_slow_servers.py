"""A client finds a server that responds only after the client has retried elsewhere."""

from random import Random
from typing import ClassVar

import pytest
from sizes import sized

from paxos_des import Node, Request
from paxos_des.sweep import sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

SEEDS = range(sized(ci=4, full=60))
LOADS = [{}, {"arrivals": "closed", "max_in_flight": 1}]


class Slow(Node):
    params: ClassVar = {"wait": 0.25}

    def run(self):
        while True:
            _, request = yield self.receive(Request)
            if self.name == self.nodes[-1]:
                self.env.process(self.respond(request))

    def respond(self, request):
        yield self.env.timeout(self.params["wait"])
        self.reply(request)


def swept(seed, load):
    random = Random(seed)  # noqa: S311
    keys = {"nodes": random.randint(3, 7), "params": {"wait": random.uniform(0.2, 0.37)}}
    return sweep({}, protocol=Slow, seed=seed, replications=1, diagnose=False, **keys, **load)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("load", LOADS, ids=str)
def test_a_slow_leader_with_silent_followers_is_available(load, seed):
    assert swept(seed, load)["availability"][0] == 1
