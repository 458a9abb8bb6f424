"""The processes of a node get their messages as they would from SimPy's `FilterStore`."""

from random import Random
from typing import NamedTuple

import pytest
import simpy

from paxos_des import Node, Request, Scenario, simulate

pytestmark = pytest.mark.smoke
A, B, C = KINDS = [NamedTuple(name, [("number", int)]) for name in "ABC"]


def run_of(kind, **keys):
    run = simulate(Scenario(protocol=kind, nodes=1, horizon="5s", **keys), seed=0)
    assert run.first_violation is None
    return run


def by_simpy(messages, plans):
    env, got = simpy.Environment(), []
    store = simpy.FilterStore(env)

    def role(number, plan):
        for sleep_us, types, timeout_us in plan:
            yield env.timeout(sleep_us)
            with store.get(lambda one, types=types: not types or isinstance(one, types)) as get:
                yield get if timeout_us is None else get | env.timeout(timeout_us)
                got.append((env.now, number, get.value if get.triggered else None))

    for at_us, message in messages:
        env.timeout(at_us + 1).callbacks.append(lambda _, message=message: store.put(message))
    for number, plan in enumerate(plans):
        env.process(role(number, plan))
    env.run()
    return got


def by_a_node(messages, plans, *, has_run):
    got = []

    class Roles(Node):
        def __init__(self):
            for at_us, message in messages:
                self.set_timer(message, at_us / 1e6)
            for number in range(has_run, len(plans)):
                self.start_process(self.role(number))

        def on_timer(self, message):
            self.send(self.name, message)

        async def role(self, number):
            for sleep_us, types, timeout_us in plans[number]:
                await self.sleep(sleep_us / 1e6)
                _, message = await self.receive(*types, timeout=timeout_us and timeout_us / 1e6)
                got.append((round(self.now * 1e6), number, message))

    class WithRun(Roles):
        def run(self):
            return self.role(0)

    run_of(WithRun if has_run else Roles, requests=0, stop_when="horizon")
    return got


@pytest.mark.parametrize("seed", range(40))
def test_each_message_goes_where_a_filter_store_puts_it(seed):
    random = Random(seed)  # noqa: S311 - it has to be reproducible

    def step():
        types = tuple(random.sample(KINDS, random.randrange(3)))
        return random.randint(1, 10**5), types, random.choice((None, random.randint(1, 10**5)))

    messages = [(random.randint(1, 10**6), random.choice(KINDS)(number)) for number in range(25)]
    plans = [[step() for _ in range(10)] for _ in range(random.randint(1, 4))]

    assert by_a_node(messages, plans, has_run=seed % 2) == by_simpy(messages, plans) != []


def test_a_handler_gets_what_no_process_waits_for_as_after_an_interrupt():
    got = []

    class Mixed(Node):
        def on_start(self):
            self.start_process(self.role())
            for message in (A(0), B(1), A(2)):
                self.send(self.name, message)

        def role(self):
            while True:
                got.append(("role", (yield self.receive(A, timeout=1))[1].number))

        def on_message(self, _, message):
            got.append(("handler", message.number))
            self.interrupt_process("role")

    run_of(Mixed)

    assert got == [("role", 0), ("handler", 1), ("handler", 2)]


def test_an_inbox_keeps_a_long_backlog():
    got = []

    def role(node):
        yield node.sleep(1)
        while True:
            got.append((yield node.receive())[1].number)

    class Late(Node):
        def on_start(self):
            self.start_process(role(self))
            for number in range(10_500):
                self.send(self.name, A(number))

    run_of(Late)

    assert got == list(range(10_500))


@pytest.mark.parametrize("fault", ["crash", "pause"])
def test_a_process_answers_clients_also_after_a_fault(fault):
    class Server(Node):
        def on_start(self):
            self.start_process(self.serve())

        def serve(self):
            while True:
                _, request = yield self.receive(Request)
                self.reply(request)

    faults = [{"at": "1us", fault: "node-0", "duration": "1s"}]
    run = run_of(Server, requests=3, request_timeout="200ms", faults=faults)

    assert run.stats.answered == 3
    assert run.stats.reply_us[0] > 10**6
