"""`self.refuse(request)` is an early timeout for the client, in every style of node."""

import socket

import pytest

from paxos_des import Node, Program, Request, Scenario, simulate


class Handlers(Node):
    """Only the last node serves."""

    def on_request(self, request):
        if self.name == self.nodes[-1]:
            self.reply(request, "ok")
        else:
            self.refuse(request)


class Process(Node):
    def run(self):
        while True:
            _, request = yield self.receive(Request)
            Handlers.on_request(self, request)


class Hosted(Program):
    packages = ()

    async def main(self):
        pass

    on_request = Handlers.on_request


class Closed(Node):
    def on_request(self, request):
        self.refuse(request)


@pytest.mark.parametrize("routing", ["sticky", "round-robin"])
@pytest.mark.parametrize("kind", [Handlers, Process, Hosted])
def test_a_client_tries_the_next_node_without_waiting_for_its_timeout(kind, routing):
    keys = {"client_routing": routing, "first_contact": "node-0", "transport": "ordered"}
    run = simulate(Scenario(protocol=kind, nodes=3, requests=4, **keys), seed=1)
    assert run.stats.messages["Refusal"] > 0
    assert run.stats.answered == run.scenario.total_requests
    assert run.stats.simulated_us < run.scenario.request_timeout_us


def test_a_client_that_every_node_refuses_waits_for_its_timeout():
    keys = {"clients": 1, "requests": 1, "request_timeout": "1s", "horizon": "1900ms"}
    run = simulate(Scenario(protocol=Closed, nodes=3, **keys), seed=1)
    assert (run.stats.messages["Refusal"], run.stats.answered) == (3, 0)
    assert run.verdict == "unknown"


def test_a_client_without_retries_gives_up_at_once():
    keys = {"clients": 1, "requests": 2, "client_retries": "off"}
    run = simulate(Scenario(protocol=Closed, nodes=3, **keys), seed=1)
    assert run.stats.messages["Request"] == 2
    assert run.stats.simulated_us < run.scenario.request_timeout_us


def test_a_cluster_that_only_refuses_is_stuck():
    run = simulate(Scenario(protocol=Closed, liveness_deadline="5s", horizon="10s"), seed=1)
    assert run.verdicts["liveness"] == "violated"


class Participant(Node):
    def run(self):
        self.refuse = False
        while True:
            sender, _ = yield self.receive()
            self.send(sender, "no" if self.refuse else "yes")


class Gate(Node):
    def run(self):
        while True:
            _, request = yield self.receive(Request)
            self.send("back-0", "prepare")
            self.refuse(request)


def test_clients_ask_a_group_that_calls_refuse_but_not_one_with_such_a_flag():
    assert Scenario(protocol={"front": Gate, "back": Participant}).groups_asked == ("front",)


class Declines(Program):
    packages = ()

    async def main(self):
        with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
            datagrams.sendto(b'{"type": "Refusal", "sequence": 0}', (self.peers[0], 7000))


def test_a_message_of_a_hosted_library_keeps_the_name_refusal():
    run = simulate(Scenario(protocol=Declines, horizon="1s"), checks=["no-exceptions"])
    assert run.stats.messages["Refusal"] == 3
