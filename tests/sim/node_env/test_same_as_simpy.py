"""Generated SimPy programs log the same events at the same times in a node as on stock SimPy."""

from operator import iadd, setitem
from random import Random

import pytest
import simpy
from simpy.util import start_delayed, subscribe_at
from sizes import sized

from paxos_des import Node, Scenario, simulate

DELAYS = {
    "binary": lambda random: random.randrange(5) / 64,
    "decimal": lambda random: random.randrange(5) / 10,  # 0.1 + 0.2 is later than 0.3
    "thirds": lambda random: random.randrange(5) / 3,  # their rounding errors add up
    "arbitrary": lambda random: random.random() * random.choice([0, 1e-7, 1e-5, 1, 1]),
    "integer": lambda random: random.randrange(5),
}
DEPTH_MAX = 2
WAYS_TO_ADD = (
    lambda callbacks, new: callbacks.append(*new),
    lambda callbacks, new: callbacks.insert(0, *new),
    lambda callbacks, new: callbacks.extend(new),
    lambda callbacks, new: setitem(callbacks, slice(0, 0), new),
    iadd,
)


class Program:
    """All processes draw from one generator, so any change of order changes the rest of the log."""

    def __init__(self, env, seed, sleep, delay):
        self.start, self.delay = env.now, lambda: delay(self.random)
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
        actions += [self.meet_deadline]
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
        return self.env.timeout(self.delay(), self.random.randrange(100))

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
            return self.env.any_of([self.sleep(self.delay())])
        if kind < 7:
            self.old_events.append(self.timeout())
            return self.old_events[-1]
        parts = [self.event(depth + 1) for _ in range(self.random.randrange(4))]
        return (self.env.any_of if kind == 7 else self.env.all_of)(parts)

    def wait(self, _):
        result = yield self.event()
        return list(result.values()) if hasattr(result, "values") else result

    def meet_deadline(self, _):
        start, delay = self.env.now, self.delay()
        yield self.env.timeout(delay)
        assert self.env.now == start + delay
        return repr(self.env.now) if type(delay) is int else None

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
            callbacks = [lambda event: self.log.append((self.env.now, event.value))]
            self.random.choice(WAYS_TO_ADD)(event.callbacks, callbacks)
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
            child = yield start_delayed(self.env, self.work("late", depth + 1), 1)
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
@pytest.mark.parametrize("unit", [None, "10ms"])
@pytest.mark.parametrize("delays", DELAYS)
def test_generated_programs_behave_as_on_stock_simpy(base, unit, delays):
    programs, first = [], 10_000 * len(base.__name__) + 5_000 * bool(unit)

    class Host(base, time_unit=unit):
        def main(self):
            sleep = self.env.timeout if unit else self.sleep  # `sleep` always takes seconds
            programs.append(Program(self.env, first + len(programs), sleep, DELAYS[delays]))
            return programs[-1].main()

    scenario = Scenario(protocol=Host, nodes=1, requests=0, stop_when="horizon", horizon="1h")
    for seed in range(sized(ci=10, full=300)):
        env = simpy.Environment()
        stock = Program(env, first + seed, env.timeout, DELAYS[delays])
        env.process(stock.main())
        env.run()

        run = simulate(scenario, seed=seed)

        assert not run.violations, seed
        assert programs[seed].log == stock.log, seed
        assert len(stock.log) > 10
