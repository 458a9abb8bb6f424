"""Calls of all methods of a node and its storage, with one argument that may be anything."""

import threading
from dataclasses import dataclass, field
from decimal import Decimal

import numpy as np

from paxos_des import Node, Request, Scenario, simulate


@dataclass
class Hello:
    value: object = 0


@dataclass
class Unset:
    value: object = field(init=False, repr=False)


@dataclass
class Locked:
    def __post_init__(self):
        self.lock = threading.Lock()


def waits(what):
    yield what


VALUES = [
    "None", "True", "-1", "3", "2**70", "10**400", "0.5", "1e308", "float('nan')", "float('inf')",
    "1j", "Decimal('nan')", "''", "'soon'", "'node-1'", "'map'", "'log'", "'plain'", "b'x'", "()",
    "[]", "[[]]", "([],)", "(1, 'a')", "{1: 2}", "{None}", "slice(1, None)", "slice('a')",
    "iter([1])", "object()", "int", "len", "node", "Hello", "Hello()", "Unset()", "Locked()",
    "np.int64(1)", "np.arange(2)", "Request('client-9', 0, 0)", "Request('client-0', [], 0)",
]  # fmt: skip
_OF_MAPS = [
    "[it]", "[it] = 1", "['a'] = it", ".__delitem__(it)", ".update(it)", ".update(a=it)",
    ".pop(it)", ".pop(it, 0)", ".pop('a', 0, it)", ".setdefault(it)", ".setdefault('b', it)",
    ".__ior__(it)",
]  # fmt: skip
_OF_LOGS = [
    "[it] = 1", "[0] = it", "[:] = it", ".__delitem__(it)", ".append(it)", ".extend(it)",
    ".insert(it, 1)", ".insert(0, it)", ".sort(key=it)", ".sort(it)", ".reverse(it)", ".pop(it)",
    ".remove(it)", ".__iadd__(it)", ".__imul__(it)",
]  # fmt: skip
CALLS = [
    "node.send(it, Hello())",
    "node.send(node.peers, it)",
    "node.send(node.peers, Hello(it))",
    "node.send(node.peers, Hello(), it)",
    "node.reply(it)",
    "node.reply(request, it)",
    "node.reply(request, waits=it)",
    "node.refuse(it)",
    "node.refuse(request, waits=it)",
    "node.redirect(it, 'node-1')",
    "node.redirect(request, it)",
    "node.start_process(it)",
    "node.start_process(waits(it))",
    "node.start_process(waits(node.sleep(1)), it)",
    "node.start_process(waits(node.sleep(it)))",
    "node.start_process(waits(node.sleep(0.1, it)))",
    "node.start_process(waits(node.receive(it)))",
    "node.start_process(waits(node.receive(timeout=it)))",
    "node.interrupt_process(it)",
    "node.interrupt_process(node.start_process(waits(node.sleep(1))), it)",
    "node.set_timer(it, 0.001)",
    "node.set_timer('t', it)",
    "node.set_timer('t', 0.1, it)",
    "node.set_timer_us(it, 1)",
    "node.set_timer_us('t', it)",
    "node.set_timer_us('t', 0, it)",
    "node.set_timer_us('t', 1, is_steady=it)",
    "node.cancel_timer(it)",
    "node.emit(it)",
    "node.trace(it)",
    "node.learned(it, 1)",
    "node.learned(0, it)",
    "node.learned(0, 1, it)",
    "node.believes(it)",
    "node.reached(it)",
    "node.chance(it, 0.5)",
    "node.chance('rare', it)",
    "node.storage.map(it)[1] = 1",
    "node.storage.log(it).append(1)",
    "node.storage['map'] = it",
    "node.storage['log'] = it",
    *(f"node.storage{call}" for call in _OF_MAPS),
    *(f"node.storage.map('map'){call}" for call in _OF_MAPS),
    *(f"node.storage.log('log'){call}" for call in _OF_LOGS),
]


class Caller(Node):
    params = {"code": ""}  # noqa: RUF012

    def on_request(self, request):
        self.storage["plain"] = self.storage.map("map")["a"] = 1
        self.storage.log("log").extend([1, 2])
        names = {"node": self, "request": request, "np": np, "Decimal": Decimal, "Request": Request}
        exec(self.params["code"], globals() | names)  # noqa: S102
        self.reply(request)

    def on_message(self, sender, message):
        pass

    def on_timer(self, timer):
        pass


def run_of(call, value):
    params = {"code": f"it = {value}; {call}"}
    scenario = Scenario(
        protocol=Caller, params=params, nodes=2, clients=1, requests=1, horizon="1s"
    )
    return simulate(scenario, seed=1, checks=["no-exceptions"])


def outcome(call, value):
    run = run_of(call, value)
    found = run.first_violation
    bug = found and [found.exception, found.line and found.line.function]  # see `is_same_bug`
    return {"gap": run.gap, "bug": bug, "words": found and found.message, "digest": run.digest}


def outcomes(cases):
    return [outcome(*case) for case in cases]
