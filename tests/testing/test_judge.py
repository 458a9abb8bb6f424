"""`LiveCluster.judge` may be called at any time."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.testing import LiveCluster


def seven(state, _):
    return state, 7


class Answers(Node):
    model = seven
    operations = ("read",)
    params = {"later": 7}  # noqa: RUF012

    def on_request(self, request):
        self.reply(request, self.params["later"] if request.number else 7)


@pytest.mark.parametrize(("later", "violated"), [(1, ["linearizability"]), (7, [])])
def test_an_early_call_hides_no_later_violation(later, violated):
    cluster = LiveCluster(Scenario(protocol=Answers, requests=0, params={"later": later}))
    found = []
    for _ in range(2):
        cluster.request("client-0")
        cluster.advance(100_000)
        found.append([one.check for one in cluster.judge()])

    assert found == [[], violated]
