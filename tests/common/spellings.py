"""Protocols and models whose results once depended on how they were spelled."""

from enum import Enum
from typing import NamedTuple

from paxos_des import UNKNOWN, Node, Request
from paxos_des.node import TimerLoop
from paxos_des.paxos.leader import Leader


class Hello(NamedTuple):
    pass


def converged(nodes):
    assert len({node.value for node in nodes}) == 1


class Diverges(Node):
    eventually = [converged]  # noqa: RUF012 - a list is allowed
    must_reach = ("never",)

    def on_start(self):
        self.value = self.name


class Greets(Node):
    def on_start(self):
        self.start_process(self.greet())


class ReceivesLate(Greets):
    def greet(self):
        self.send(self.nodes, Hello())
        yield self.sleep(0.5)
        yield self.receive(Hello)
        self.learned(0, "greeted")


class OnlySleeps(Greets):
    def greet(self):
        self.send(self.nodes, Hello())
        yield self.sleep(0.5)


class ServesWhenGreeted(Greets):
    """Only one node waits for requests, after a message from another."""

    async def greet(self):
        while self.name != "node-0":
            self.send("node-0", Hello())
            await self.sleep(1)
        await self.receive(Hello)
        while True:
            _, request = await self.receive(Request)
            self.reply(request)


class ServesAnything(Greets):
    def greet(self):
        while True:
            _, message = yield self.receive()
            assert not isinstance(message, Request), "a request has arrived"


class TakesNoRequests(Greets):
    def greet(self):
        self.send(self.nodes, Hello())
        while True:
            _, message = yield self.receive()
            self.learned(0, len(message))


class ForgetsToWait(Greets):
    def greet(self):
        self.sleep(1)
        self.pause()
        self.check()
        {"check": self.check}["check"]()
        yield self.pause()
        self.receive(Hello)

    def pause(self):
        return self.sleep(0.1)

    def check(self):
        yield self.pause()


class Wakes(Node):
    def on_start(self):
        self.timer_loops = (TimerLoop("ticker", ticks),)
        self.set_timer("tick", 0.5)


def ticks(node):
    while True:
        yield "tick"
        node.emit(Hello())
        node.set_timer("tick", 0.5)


class RefusesRequests(Leader):
    def on_request(self, request):
        assert request.number < 1, "a second request has arrived"


# Models of a register. All but the first lack a test for `UNKNOWN`.


def careful(state, operation, result):
    if operation[0] == "set":
        yield operation[1]
    elif result is UNKNOWN or result == state:
        yield state


def asks_for_true(state, operation, result):
    if operation[0] == "set":
        yield operation[1] if result is True else state
    elif result == state:
        yield state


class Status(Enum):
    OK = 1


def asks_for_member(state, operation, result):
    if operation[0] == "set":
        yield operation[1] if result is Status.OK else state
    elif result == state:
        yield state
