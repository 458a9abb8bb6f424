"""One short run in three simulators: two proposers compete for the votes of three acceptors.

All three call the same handlers. A message takes 1 to 10 ms; a tenth is lost, and a tenth comes
twice. Most of such a run is what a simulator does before and after the messages.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

import simpy

from experiments.bench.plain_simpy import Process
from paxos_des import Node, Scenario, simulate

ACCEPTORS = ("acceptor-0", "acceptor-1", "acceptor-2")
PROPOSERS = ("proposer-0", "proposer-1")
QUORUM = 2
DROP = DUPLICATE = 0.1
DELAY_MS, RETRY_MS = (1, 10), (20, 40)

Ballot = tuple[int, str]


class Message(NamedTuple):
    kind: str
    ballot: Ballot
    content: Any = None


@dataclass
class Role:
    """A node, with the functions that its simulator provides."""

    name: str
    send: Callable[[str, Message], object]
    set_timer: Callable[[], object]
    learn: Callable[[str], object]
    ballot: Ballot = (0, "")

    def on_timer(self) -> None:
        """Start, or try again."""

    def on_message(self, sender: str, message: Message) -> None:
        raise NotImplementedError  # each role has its own


@dataclass
class Acceptor(Role):
    vote: tuple[Ballot, str] | None = None

    def on_message(self, sender: str, message: Message) -> None:
        if message.ballot < self.ballot:
            return
        self.ballot = message.ballot
        if message.kind == "prepare":
            self.send(sender, Message("promise", self.ballot, self.vote))
        else:
            self.vote = self.ballot, message.content
            self.send(sender, Message("accepted", self.ballot))


@dataclass
class Proposer(Role):
    awaited: str | None = "promise"
    answers: dict[str, Any] = field(default_factory=dict)
    value: str = ""

    def on_timer(self) -> None:
        if self.awaited is not None:
            self.ballot = self.ballot[0] + 1, self.name
            self._ask(Message("prepare", self.ballot), "promise")
            self.set_timer()

    def on_message(self, sender: str, message: Message) -> None:
        if message.kind != self.awaited or message.ballot != self.ballot:
            return
        self.answers[sender] = message.content
        if len(self.answers) < QUORUM:
            return
        if message.kind == "promise":
            _, self.value = max(filter(None, self.answers.values()), default=(None, self.name))
            self._ask(Message("accept", self.ballot, self.value), "accepted")
        else:
            self.awaited = None
            self.learn(self.value)

    def _ask(self, message: Message, awaited: str) -> None:
        self.awaited, self.answers = awaited, {}
        for acceptor in ACCEPTORS:
            self.send(acceptor, message)


ROLES: dict[str, type[Role]] = {
    **dict.fromkeys(ACCEPTORS, Acceptor),
    **dict.fromkeys(PROPOSERS, Proposer),
}


class _OnPaxosDes(Node):
    def on_start(self) -> None:
        set_timer = partial(self.set_timer, "retry", RETRY_MS[0] / 1000, RETRY_MS[1] / 1000)
        self.role = ROLES[self.name](self.name, self.send, set_timer, partial(self.learned, 0))
        self.role.on_timer()

    def on_timer(self, _: object) -> None:
        self.role.on_timer()

    def on_message(self, sender: str, message: Message) -> None:
        self.role.on_message(sender, message)


def short_runs_on_paxos_des(seeds: int) -> int:
    scenario = Scenario(
        protocol={"acceptor": _OnPaxosDes, "proposer": _OnPaxosDes},
        nodes={"acceptor": len(ACCEPTORS), "proposer": len(PROPOSERS)},
        clients=0,
        requests=0,
        delay="uniform {}ms {}ms".format(*DELAY_MS),
        drop=DROP,
        duplicate=DUPLICATE,
        stop_when="horizon",
        horizon="5s",
    )
    for seed in range(seeds):
        run = simulate(scenario, seed=seed, record="digest")
        assert run.verdict == "ok", (seed, run.verdicts)
        assert all(run.leader_histories[name].length == 1 for name in PROPOSERS), seed
    return seeds


def short_runs_on_simpy(seeds: int) -> int:
    for seed in range(seeds):
        _assert_agreement(_learned_on_simpy(seed))
    return seeds


def _learned_on_simpy(seed: int) -> list[str]:
    env, chance = simpy.Environment(), random.Random(seed)  # noqa: S311 - no secrets
    inboxes = {name: simpy.Store(env) for name in ROLES}
    learned: list[str] = []

    def transmit(sender: str, target: str, message: Message) -> Process:
        yield env.timeout(chance.uniform(*DELAY_MS))
        inboxes[target].put((sender, message))

    def serve(name: str) -> Process:
        def send(target: str, message: Message) -> None:
            if chance.random() >= DROP:
                for _ in range(2 if chance.random() < DUPLICATE else 1):
                    env.process(transmit(name, target, message))

        def timer() -> Process:
            yield env.timeout(chance.uniform(*RETRY_MS))
            role.on_timer()

        role = ROLES[name](name, send, lambda: env.process(timer()), learned.append)
        role.on_timer()
        while True:
            sender, message = yield inboxes[name].get()
            role.on_message(sender, message)

    for name in ROLES:
        env.process(serve(name))
    env.run()
    return learned


def short_runs_on_musil(seeds: int) -> int:
    from musil import sim  # noqa: PLC0415 - it needs Python 3.12

    learned: list[str] = []

    class OnMusil(sim.BaseNode):  # type: ignore[misc]
        def on_start(self, context: Any) -> None:  # noqa: ANN401 - of musil
            def set_timer() -> None:
                self.context.set_timer("retry", self.context.randint(*RETRY_MS))

            def send(target: str, message: Message) -> None:
                self.context.send(target, message)

            self.role = ROLES[context.node](context.node, send, set_timer, learned.append)
            self.on_timer(context, "retry")

        def on_timer(self, context: Any, _: str) -> None:  # noqa: ANN401
            self.context = context
            self.role.on_timer()

        def on_message(self, context: Any, sender: str, message: Message) -> None:  # noqa: ANN401
            self.context = context
            self.role.on_message(sender, message)

    network = sim.NetworkModel(
        loss=DROP, duplicate=DUPLICATE, min_latency=DELAY_MS[0], max_latency=DELAY_MS[1]
    )
    for seed in range(seeds):
        learned.clear()
        nodes = {name: OnMusil() for name in ROLES}
        sim.Simulator(nodes, seed=seed, network=network).run(max_steps=5_000)
        _assert_agreement(learned)
    return seeds


def _assert_agreement(learned: list[str]) -> None:
    assert learned in ([name] * len(PROPOSERS) for name in PROPOSERS), learned
