"""The reference for the starter: what a SimPy user would write instead of using paxos_des.

python -m experiments.bench.baseline FILE FIRST_SEED

The unchanged protocol runs on stock SimPy, with random delays, losses, duplicates, crashes and
partitions. The only check is that leaders agree. Writes are durable at once, and there is no trace,
replay file or shrinker. The command exits with 1 at the first failure.
"""

import re
import sys
import time
from collections.abc import Callable, Generator, Iterable
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import simpy
from simpy.events import Condition

ACCEPTORS = ("acceptor-0", "acceptor-1", "acceptor-2")
LEADERS = ("leader-0", "leader-1", "leader-2")
CLIENTS = ("client-0", "client-1", "client-2")
SERVERS = ACCEPTORS + LEADERS

HORIZON_S = 6
REQUESTS_PER_CLIENT = 10
REQUEST_TIMEOUT_S, THINKING_S = 0.3, 0.2
LOSS_RATES, DUPLICATION_RATE = (0.01, 0.05, 0.2), 0.01
LOG_DELAY_MEAN, LOG_DELAY_DEVIATION, DELAY_MAX_S = -5, 1.2, 1.0  # the median is about 7 ms
FAULT_INTERVAL_S, DOWNTIME_S = 0.25, 0.1  # means of exponential distributions

Process = Generator[simpy.Event, Any]
Code = dict[str, Any]
"""The globals of the protocol's file."""


class Request(NamedTuple):
    client: str
    number: int
    operation: object


class Reply(NamedTuple):
    request: Request


class Redirect(NamedTuple):
    primary: str


class DisagreementError(Exception):
    """Two leaders have learned different values for one slot."""


class Storage(dict[str, Any]):
    def map(self, name: str) -> object:
        return self.setdefault(name, {})


class Receive(simpy.Event):
    kinds: tuple[type, ...]

    def is_awaited(self) -> bool:
        """Return False once it has lost its race against a timeout."""
        for callback in self.callbacks:
            owner = getattr(callback, "__self__", None)
            if not (isinstance(owner, Condition) and owner.triggered):
                return True
        return False


class Life:
    """A node's view of the environment, which remembers its processes so that they can crash."""

    def __init__(self, env: simpy.Environment) -> None:
        self.timeout, self.schedule = env.timeout, env.schedule
        self.is_over = False
        self._env = env
        self._processes: list[simpy.Process] = []

    @property
    def active_process(self) -> simpy.Process | None:
        return self._env.active_process

    def process(self, steps: Process) -> simpy.Process:
        self._processes.append(self._env.process(steps))
        return self._processes[-1]

    def end(self) -> None:
        self.is_over = True
        for process in self._processes:
            if process.is_alive and process._resume in (process.target.callbacks or ()):
                process.target.callbacks.remove(process._resume)


class Node:
    """The part of `paxos_des.Node` that the starter uses."""

    on_start: Callable[[], None]
    on_request: Callable[[Request], None]

    def __init__(self, world: "World", name: str) -> None:
        self.world, self.name, self.nodes = world, name, SERVERS
        self.peers = [other for other in SERVERS if other != name]
        self.env, self.storage = Life(world.env), world.disks[name]
        self._inbox: list[tuple[str, object]] = []
        self._waiting: list[Receive] = []

    def deliver(self, sender: str, message: object) -> None:
        if type(message) is Request:
            self.on_request(message)
            return
        self._waiting = [event for event in self._waiting if event.is_awaited()]
        for event in self._waiting:
            if isinstance(message, event.kinds):
                self._waiting.remove(event)
                event.succeed((sender, message))
                return
        self._inbox.append((sender, message))

    def receive(self, *kinds: type) -> simpy.Event:
        event = Receive(self.world.env)
        event.kinds = kinds
        for index, (_, message) in enumerate(self._inbox):
            if isinstance(message, kinds):
                return event.succeed(self._inbox.pop(index))
        self._waiting.append(event)
        return event

    def send(self, to: str | Iterable[str], message: object) -> None:
        if not self.env.is_over:
            for target in [to] if isinstance(to, str) else to:
                self.world.send(self.name, target, message)

    def sleep(self, low: float, high: float) -> simpy.Event:
        return self.env.timeout(self.world.random.uniform(low, high))

    def reply(self, request: Request, _result: object) -> None:
        self.send(request.client, Reply(request))

    def redirect(self, request: Request, primary: str) -> None:
        self.send(request.client, Redirect(primary))

    def learned(self, slot: int, value: object) -> None:
        if self.world.chosen.setdefault(slot, value) != value:
            raise DisagreementError

    def emit(self, _: object) -> None:
        """Ignore it."""

    believes = emit


class Client(Node):
    def on_start(self) -> None:
        self.env.process(self.ask())

    def ask(self) -> Process:
        random = self.world.random
        leader = random.choice(LEADERS)
        for number in range(REQUESTS_PER_CLIENT):
            operation = self.world.code["Leader"].operations(random, self.name, number)
            request = Request(self.name, number, operation)
            answer: object = None
            while not (type(answer) is Reply and answer.request == request):
                self.send(leader, request)
                arrival = self.receive(Reply, Redirect)
                result = yield arrival | self.env.timeout(REQUEST_TIMEOUT_S)
                answer = result[arrival][1] if arrival in result else None
                if answer is None:
                    leader = random.choice(LEADERS)
                elif type(answer) is Redirect:
                    leader = answer.primary
            yield self.env.timeout(random.expovariate(1 / THINKING_S))


class World:
    """The nodes, the network and the faults of one run."""

    def __init__(self, code: Code, seed: int) -> None:
        self.code, self.env = code, simpy.Environment()
        self.random = Random(seed)  # noqa: S311 - it has to be reproducible
        self.disks = {name: Storage() for name in SERVERS + CLIENTS}
        self.chosen: dict[int, object] = {}
        self.messages = 0
        self._running: dict[str, Node] = {}
        self._cut_off: set[str] = set()
        self._loss_rate = self.random.choice(LOSS_RATES)
        for name in self.disks:
            self._start(name)
        self.env.process(self._partitions())
        self.env.process(self._crashes())

    def send(self, sender: str, target: str, message: object) -> None:
        self.messages += 1
        random, cut_off = self.random, self._cut_off
        if random.random() < self._loss_rate:
            return
        is_across = (sender in cut_off) != (target in cut_off)
        if is_across and sender not in CLIENTS and target not in CLIENTS:
            return
        for _ in range(1 + (random.random() < DUPLICATION_RATE)):
            delay_s = min(DELAY_MAX_S, random.lognormvariate(LOG_DELAY_MEAN, LOG_DELAY_DEVIATION))
            arrival = self.env.timeout(delay_s)
            arrival.callbacks.append(partial(self._deliver, sender, target, message))

    def _deliver(self, sender: str, target: str, message: object, _: simpy.Event) -> None:
        if target in self._running:
            self._running[target].deliver(sender, message)

    def _start(self, name: str) -> None:
        kind = Client if name in CLIENTS else self.code["Leader" if name in LEADERS else "Acceptor"]
        self._running[name] = kind(self, name)
        self._running[name].on_start()

    def _partitions(self) -> Process:
        while True:
            yield self.env.timeout(self.random.expovariate(1 / FAULT_INTERVAL_S))
            size = self.random.randrange(len(SERVERS) // 2 + 1)
            self._cut_off = set(self.random.sample(SERVERS, size))

    def _crashes(self) -> Process:
        while True:
            yield self.env.timeout(self.random.expovariate(1 / FAULT_INTERVAL_S))
            name = self.random.choice(SERVERS)
            self._running.pop(name).env.end()
            yield self.env.timeout(self.random.expovariate(1 / DOWNTIME_S))
            self._start(name)


class Tally(NamedTuple):
    """The outcome of a search."""

    failures: int
    messages: int
    cpu_s: float


def load(source: str) -> Code:
    """Execute the starter, or an edited copy, with this module's classes in place of ours."""
    code: Code = {"__name__": "starter", "Node": Node, "Request": Request}
    code["PromiseMade"] = code["VoteCast"] = lambda *_: None
    exec(re.sub(r"(?m)^from paxos_des import .*", "", source), code)  # noqa: S102 - our own file
    return code


def fails(world: World) -> bool:
    """Run a world to its end. Any exception of the protocol is a failure."""
    try:
        world.env.run(until=HORIZON_S)
    except Exception:  # noqa: BLE001 - a bug may raise anything
        return True
    return False


def search(source: str, seconds: float, first_seed: int = 0) -> Tally:
    """Run seed after seed for so many CPU seconds."""
    code, began_s = load(source), time.process_time()
    seed, failures, messages = first_seed, 0, 0
    while (cpu_s := time.process_time() - began_s) < seconds:
        world = World(code, seed)
        failures += fails(world)
        seed, messages = seed + 1, messages + world.messages
    return Tally(failures, messages, cpu_s)


def main(file: str, first_seed: str) -> int:
    code = load(Path(file).read_text(encoding="utf-8"))
    seed = next(seed for seed in count(int(first_seed)) if fails(World(code, seed)))
    sys.stdout.write(f"seed {seed}: agreement or an assertion is violated\n")
    return 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
