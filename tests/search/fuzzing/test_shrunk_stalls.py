"""A stall, shrunk or not, is kept unless the cluster recovers from it by design."""

from typing import ClassVar

import pytest

from paxos_des import Node, Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.patience import recovers_when_shrunk, recovery_of


class Waiting(Node):
    """Serves requests once its lease has expired, or a heartbeat has been slow."""

    params: ClassVar = {"lease": 0}

    def on_start(self):
        self.is_serving = False
        self.on_timer("tick")

    def on_timer(self, _):
        self.is_serving |= self.now >= self.params["lease"]
        self.send(self.peers, ("heartbeat", self.now))
        self.set_timer("tick", 0.05)

    def on_message(self, _, message):
        self.is_serving |= self.now > 6 and self.now - message[1] > 0.018

    def on_request(self, request):
        if self.is_serving:
            self.reply(request)


@pytest.mark.usefixtures("stalls_confirmed")
@pytest.mark.parametrize(("lease", "is_only_late"), [(8, True), (1e6, False)])
def test_a_lease_ends_a_stall_but_a_slow_heartbeat_does_not(lease, is_only_late):
    scenario = Scenario(
        protocol=Waiting, params={"lease": lease}, nodes=2, clients=1, requests=1,
        delay="uniform 1ms 20ms", liveness_deadline="4s", horizon="5s",
    )  # fmt: skip

    assert recovers_when_shrunk(Failure.of(scenario, (), "liveness")) is is_only_late
    assert recovery_of(scenario, "liveness", seed=0).is_stuck is not is_only_late
