"""Generated SimPy programs log the same events at the same times in a node as on stock SimPy."""

from random import Random

import pytest
import simpy
from simpy.util import start_delayed, subscribe_at
from sizes import sized

from paxos_des import Node, Scenario, simulate

TICK = 1 / 64  # exact both as a float and in microseconds, so that ties are the same
DEPTH_MAX = 2


class Program:
    """All processes draw from one generator, so any change of order changes the rest of the log."""

    def __init__(self, env, seed, sleep):
        self.env, self.random, self.sleep, self.log = env, Random(seed), sleep, []  # noqa: S311
        self.processes, self.old_events, self.signal = [], [], env.event()
        self.stores = [simpy.Store(env, 2), simpy.PriorityStore(env), simpy.FilterStore(env)]
        self.ranked = [simpy.PriorityResource(env), simpy.PreemptiveResource(env)]
        self.resource, self.tank = simpy.Resource(env, 2), simpy.Container(env, 5, 2)

    def main(self):
        self.processes.append(self.env.active_process)
        for _ in range(3):
            self.spawn(1)
        yield from self.work("main", 0)

    def spawn(self, depth):
        self.processes.append(self.env.process(self.work(len(self.processes), depth)))
        return self.processes[-1]

    def work(self, name, depth):
        actions = [self.wait, self.wait, self.hold, self.take, self.notify, self.interrupt]
        actions += [self.join] if depth < DEPTH_MAX else []
        for _ in range(6):
            action = self.random.choice(actions)
            try:
                result = yield from action(depth)
            except simpy.Interrupt as interrupt:
                result = type(interrupt.cause).__name__, getattr(interrupt.cause, "usage_since", 0)
            except KeyError as error:
                result = error.args
            states = [event.processed for event in self.old_events]
            self.log.append((self.env.now, name, action.__name__, result, states, self.env.peek()))
        return name

    def timeout(self):
        return self.env.timeout(self.random.randrange(5) * TICK, self.random.randrange(100))

    def event(self, depth=0):  # noqa: PLR0911 - one for each kind
        kind = self.random.randrange(9 if depth < DEPTH_MAX else 7)
        if kind == 0:
            return self.signal | self.timeout()
        if kind == 1 and self.old_events:
            return self.random.choice(self.old_events)
        if kind == 2:
            return self.random.choice(self.stores).put(self.random.randrange(9)) | self.timeout()
        if kind == 3:
            return self.random.choice([self.tank.put, self.tank.get])(2) | self.timeout()
        if kind == 4:
            return self.env.any_of([self.sleep(self.random.randrange(4) * TICK)])
        if kind < 7:
            self.old_events.append(self.timeout())
            return self.old_events[-1]
        parts = [self.event(depth + 1) for _ in range(self.random.randrange(4))]
        return (self.env.any_of if kind == 7 else self.env.all_of)(parts)

    def wait(self, _):
        result = yield self.event()
        return list(result.values()) if hasattr(result, "values") else result

    def hold(self, _):
        if self.random.randrange(3):
            request = self.random.choice(self.ranked).request(self.random.randrange(3))
        else:
            request = self.resource.request()
        with request:
            if request in (yield request | self.timeout()):
                yield self.timeout()
        return request.usage_since

    def take(self, _):
        store = self.random.choice(self.stores)
        filters = [lambda item: item % 2] if isinstance(store, simpy.FilterStore) else []
        with store.get(*filters) as get:
            return list((yield get | self.timeout()).values())

    def notify(self, _):
        signal, self.signal = self.signal, self.env.event()
        signal.succeed(len(self.log))
        self.old_events.append(self.timeout())
        event = self.random.choice(self.old_events)
        if not event.processed:
            event.callbacks.append(lambda event: self.log.append((self.env.now, event.value)))
        yield self.timeout()

    def interrupt(self, _):
        victim = self.random.choice(self.processes)
        if victim.is_alive and victim is not self.env.active_process:
            victim.interrupt("stop")
        yield self.timeout()

    def join(self, depth):
        kind = self.random.randrange(4)
        if kind == 0:
            child = self.env.process(self.fail())
            child.defused = True
        elif kind == 1:
            child = yield start_delayed(self.env, self.work("late", depth + 1), TICK)
        else:
            child = self.spawn(depth + 1)
        if kind == 2:
            subscribe_at(child)
        return (yield child)

    def fail(self):
        raise KeyError((yield self.timeout()))


class WithProcess(Node):
    def on_start(self):
        self.env.process(self.main())


class WithStartProcess(Node):
    def on_start(self):
        self.start_process(self.main())


class WithRun(Node):
    def run(self):
        yield from self.main()


@pytest.mark.parametrize("base", [WithProcess, WithStartProcess, WithRun])
def test_generated_programs_behave_as_on_stock_simpy(base):
    programs = []

    class Host(base):
        def main(self):
            programs.append(Program(self.env, len(programs), self.sleep))
            return programs[-1].main()

    scenario = Scenario(protocol=Host, nodes=1, requests=0, stop_when="horizon", horizon="60s")
    for seed in range(sized(ci=100, full=2_000)):
        env = simpy.Environment()
        stock = Program(env, seed, env.timeout)
        env.process(stock.main())
        env.run()

        run = simulate(scenario, seed=seed)

        assert not run.violations, seed
        assert programs[seed].log == stock.log, seed
        assert len(stock.log) > 10
