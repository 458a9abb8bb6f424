"""A reply to a retry may decline it, although the first attempt reaches the log."""

import pytest

from paxos_des import Node, Scenario, simulate


class Pair(Node):
    """`node-0` never replies, so each request is retried at `node-1`, which always does."""

    params = {"logs": "node-0"}  # noqa: RUF012

    def on_request(self, request):
        if self.name == self.params["logs"] and request.number != 1:
            self.learned(min(request.number, 1), request)
        if self.name == "node-1":
            self.reply(request, "some words")


@pytest.mark.parametrize(("logs", "verdict"), [("node-0", "unknown"), ("node-1", "violated")])
def test_a_retry_is_acknowledged_only_by_a_node_that_knows_its_entry(logs, verdict):
    keys = {"clients": 1, "requests": 3, "max_in_flight": 1, "first_contact": "node-0"}

    run = simulate(Scenario(protocol=Pair, nodes=2, params={"logs": logs}, **keys))

    assert run.verdicts["lost-write"] == verdict
