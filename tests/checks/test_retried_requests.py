"""A violation of linearizability names a request that has reached two nodes."""

import pytest

from paxos_des import Node, Scenario, simulate


def counter(state, _operation):
    return (state or 0) + 1, (state or 0) + 1


class Counter(Node):
    """Each node passes requests to node-0, which cannot detect duplicates."""

    operations = (("add",),)
    model = counter
    count = 0

    def on_request(self, request):
        self.send("node-0", request)

    def on_message(self, sender, request):
        self.count += 1
        if sender != "node-0" or request.number:
            self.reply(request, self.count)


class Skips(Counter):
    count = 5


@pytest.mark.parametrize(
    ("protocol", "faults", "is_named"),
    [
        (Counter, [], True),
        (Skips, [{"at": "0s", "fail": "node-1"}], False),
    ],
)
def test_the_hint_needs_a_request_that_two_nodes_have_received(protocol, faults, is_named):
    contact = "node-1" if faults else "node-0"
    scenario = Scenario(protocol=protocol, requests=1, first_contact=contact, faults=faults)

    run = simulate(scenario)

    assert run.first_violation.check == "linearizability"
    assert ("client_retries" in (run.first_violation.advice or "")) == is_named
