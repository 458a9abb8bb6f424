"""A summary names the line behind each send, vote and decision."""

import re
import sys
from typing import NamedTuple

import pytest

from paxos_des import Node, Scenario, VoteCast, simulate


class Note(NamedTuple):
    text: str


def here():
    """Return a value that contains the number of the calling line."""
    return f"L{sys._getframe(1).f_lineno}"


def vote(node):
    node.storage["votes"] = node.storage.get("votes", 0) + 1
    node.emit(VoteCast(0, 1, here()))


class Handlers(Node):
    def on_start(self):
        self.set_timer("go", 0.01)

    def on_timer(self, _):
        vote(self)
        [self.send(name, Note(here())) for name in self.nodes]

    def on_message(self, _sender, _message):
        self.storage["done"] = True
        self.learned(0, here())


class Generator(Node):
    def run(self):
        yield from self.ask()
        self.learned(0, here())

    def ask(self):
        yield self.sleep(0.01)
        vote(self)
        self.send(self.name, Note(here()))
        yield self.receive(Note)


class Processes(Node):
    def on_start(self):
        self.env.process(self.parent())

    def parent(self):
        yield self.env.process(self.child())
        self.env.timeout(0).callbacks.append(lambda _: self.send(self.name, Note(here())))
        yield self.receive(Note)
        self.learned(0, here())

    def child(self):
        yield self.env.timeout(0.01)
        vote(self)


class Coroutine(Node):
    async def run(self):
        await self.ask()
        self.learned(0, here())

    async def ask(self):
        await self.sleep(0.01)
        vote(self)
        self.send(self.name, Note(here()))
        await self.receive(Note)


def summary(protocol, **keys):
    keys |= {"nodes": 1, "requests": 0, "stop_when": "horizon", "horizon": "1s"}
    return simulate(Scenario(protocol=protocol, **keys), schedule=()).explain()


@pytest.mark.parametrize("fsync", ["0us", "2ms"])
@pytest.mark.parametrize("protocol", [Handlers, Generator, Processes, Coroutine])
def test_each_output_has_its_own_line_even_if_it_waits_for_the_disk(protocol, fsync):
    text = summary(protocol, disks="on", fsync=fsync)
    located = re.findall(r"  (sends|votes|learns) .*L(\d+).*\(test_source_lines.py:\2\)", text)

    assert sorted(verb for verb, _ in located) == ["learns", "sends", "votes"], text


class SharedHelper(Node):
    def run(self):
        yield from self.decide(here())
        yield from self.decide(here())

    def decide(self, caller):
        yield self.sleep(0.01)
        self.learned(0, here() + caller)


def test_a_helper_with_several_callers_is_named_with_its_caller():
    text = summary(SharedHelper)

    assert len(re.findall(r"learns 'L(\d+)L(\d+)'.*py:\1 from line \2\)", text)) == 2, text
