"""A cluster of roles without a simulator: whatever could happen next is drawn at random.

Messages are delivered in any order, twice or never; timers fire at any time; a node crashes between
any two of its calls, and comes back with what it made durable. Every step is checked: one value is
chosen for a slot at most, what is learned, told, applied or in a snapshot is what was chosen, and
no ballot is ever used twice.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random
from typing import Any

from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.checks.votes import QuorumsBySlot
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accept, Message, Prepare, Reply, Request
from paxos_des.paxos.records import Timer, Voted
from paxos_des.paxos.types import Ballot, Command, Slot, Value
from paxos_des.scenario.protocol.history import EMPTY_HISTORY_HASH, extend_history_hash

SLOW_TIMERS = ("silence", "lost", "retry")


class Crashed(Exception):  # noqa: N818 - no error
    """A node has crashed, in the middle of a handler."""


class Machine:
    """Carries out the calls of one node, and may crash after each.

    Attributes
    ----------
    disk
        What the node has written.
    timers
        The timers that run.
    lives
        How often the node was started.
    """

    def __init__(self, pool: "Pool", name: NodeId) -> None:
        self.pool = pool
        self.name = name
        self.node: Acceptor | Leader
        self.disk: list[Write] = []
        self.timers: dict[Timer, None] = {}
        self.is_up = False
        self.lives = 0

    def start(self, node: Acceptor | Leader) -> None:
        """Begin another life."""
        self.node = node
        node.name, node.host = self.name, self
        self.is_up, self.lives = True, self.lives + 1
        self.timers.clear()
        if self.lives == 1:
            self.handle(node.on_start)
        else:
            node.storage.restore(self.disk)
            self.handle(node.on_restart)

    def handle(self, handler: Callable[..., object], *arguments: Any) -> None:
        """Call a method of the node, which may not come to its end."""
        with suppress(Crashed):
            handler(*arguments)

    def send(self, to: NodeId | tuple[NodeId, ...], message: Message) -> None:
        for target in (to,) if isinstance(to, str) else to:
            self.pool.send(self, target, message)
        self._may_crash()

    def write(self, write: Write) -> None:
        self.disk.append(write)
        for _, _, value, _ in write:
            if isinstance(value, Voted):
                self.pool.vote(self.name, value)
        self._may_crash()

    def set_timer(self, timer: Timer, low_us: int, high_us: int, *, is_steady: bool) -> None:  # noqa: ARG002
        self.timers[timer] = None
        self._may_crash()

    def cancel_timer(self, timer: Timer) -> None:
        self.timers.pop(timer, None)
        self._may_crash()

    def emit(self, event: Any) -> None:
        raise AssertionError(event)

    def learned(self, index: int, value: Any) -> None:
        self.pool.check("learn", (index, value))

    def believes(self, leader: NodeId | None) -> None:
        self.pool.check("primary", (leader,))

    def now_us(self) -> int:
        return 0

    def random_seed(self) -> int:
        return 0

    def trace(self, kind: Any, fields: tuple[Any, ...], *, waits: bool) -> None:  # noqa: ARG002
        tag = kind.__struct_config__.tag  # events are structs
        self.pool.check(str(tag), fields)
        self._may_crash()

    def _may_crash(self) -> None:
        if self.pool.crash_rate and self.pool.random.random() < self.pool.crash_rate:
            self.is_up = False
            self.pool.counts["crash"] += 1
            raise Crashed


class Pool:
    """Runs a cluster of these settings, by a random schedule."""

    def __init__(self, settings: ClusterConfig, commands: Sequence[Command], seed: int) -> None:
        self.settings = settings
        self.random = Random(seed)  # noqa: S311 - not a secret
        self.acceptors = (*settings.acceptors, *settings.standby_acceptors)
        self.machines = {name: Machine(self, name) for name in (*settings.leaders, *self.acceptors)}
        self.flying: list[tuple[NodeId, NodeId, Message]] = []
        self.open: dict[tuple[NodeId, int], Command] = {
            (one.client, one.sequence): one for one in commands
        }
        self.votes: dict[tuple[Slot, Ballot], set[NodeId]] = {}
        self.asked: dict[tuple[Slot, Ballot], Value] = {}
        self.chosen: dict[Slot, Value] = {}
        self.configurations = QuorumsBySlot(settings.quorums, settings.reconfiguration_lag)
        self.prepared: dict[Ballot, tuple[NodeId, int]] = {}
        self.replies: dict[tuple[NodeId, int], tuple[Slot | None, Any]] = {}
        self.counts: Counter[str] = Counter()
        self.crash_rate = 0.0
        for machine in self.machines.values():
            self.boot(machine)

    # What may happen.

    def run_wildly(self, steps: int, *, crash: float, drop: float, double: float) -> None:
        """Let anything happen."""
        for _ in range(steps):
            self.crash_rate = crash
            draw = self.random.random()
            down = [machine for machine in self.machines.values() if not machine.is_up]
            if down and draw < 0.02:
                self.boot(self.random.choice(down))
            elif draw < 0.08 or not self.flying:
                self.fire(is_wild=True)
            elif draw < 0.12 and self.open:
                self.ask()
            else:
                self.deliver(drop=drop, double=double)

    def run_calmly(self, rounds: int) -> bool:
        """Let all come back, lose nothing, and see to it that everything is answered and equal."""
        self.crash_rate = 0.0
        for machine in self.machines.values():
            if not machine.is_up:
                self.boot(machine)
        for count in range(rounds):
            self.deliver_all()
            if self.is_done():
                return True
            for name in list(self.open):
                self.ask(name)
            for machine in self.machines.values():
                self.fire_all(machine, is_slow_too=count % 8 == 7)
        return self.is_done()

    def fire_all(self, machine: Machine, *, is_slow_too: bool) -> None:
        """Let the timers of a node fire that are set now, and what follows from each happen."""
        for timer in list(machine.timers):
            if timer in machine.timers and (is_slow_too or timer.name not in SLOW_TIMERS):
                self.fire_one(machine, timer)
                self.deliver_all()

    def deliver_all(self) -> None:
        while self.flying:
            self.deliver(drop=0, double=0)

    def is_done(self) -> bool:
        firsts = {self.leader(name).learner.first_unlearned for name in self.settings.leaders}
        if self.settings.phase1 == "per-slot":
            # A slot may be chosen whose voters all crashed before they told: nobody asks for it.
            return not self.open and len(firsts) == 1
        return not self.open and firsts == {max(self.chosen, default=-1) + 1}

    def leader(self, name: NodeId) -> Leader:
        leader = self.machines[name].node
        assert isinstance(leader, Leader)
        return leader

    def deliver(self, *, drop: float, double: float) -> None:
        place = self.random.randrange(len(self.flying))
        self.flying[place], self.flying[-1] = self.flying[-1], self.flying[place]
        source, target, message = self.flying.pop()
        draw = self.random.random()
        if draw < drop:
            return
        if draw < drop + double:
            self.flying.append((source, target, message))
        if target not in self.machines:
            assert isinstance(message, Reply) or type(message).__name__ == "Redirect", message
            if isinstance(message, Reply):
                self.complete(target, message)
            return
        machine = self.machines[target]
        if machine.is_up:
            machine.handle(machine.node.on_message, source, message)

    def fire(self, *, is_wild: bool) -> None:
        running = [
            (machine, timer)
            for machine in self.machines.values()
            if machine.is_up
            for timer in machine.timers
        ]
        if not running:
            return
        machine, timer = self.random.choice(running)
        if is_wild and timer.name in SLOW_TIMERS and self.random.random() < 0.8:
            return
        self.fire_one(machine, timer)

    def fire_one(self, machine: Machine, timer: Timer) -> None:
        del machine.timers[timer]
        machine.handle(machine.node.on_timer, timer)

    def ask(self, name: tuple[NodeId, int] | None = None) -> None:
        name = self.random.choice(list(self.open)) if name is None else name
        leader = self.random.choice(self.settings.leaders)
        self.flying.append((name[0], leader, Request(self.open[name])))

    def boot(self, machine: Machine) -> None:
        if machine.name in self.acceptors:
            machine.start(Acceptor(self.settings.leaders))
        else:
            machine.start(Leader(machine.name, self.settings, self.settings.leaders[-1]))

    def send(self, machine: Machine, target: NodeId, message: Message) -> None:
        if isinstance(message, Prepare):
            life = (machine.name, machine.lives)
            assert self.prepared.setdefault(message.ballot, life) == life, message
        elif isinstance(message, Accept):
            asked = self.asked.setdefault((message.slot, message.ballot), message.value)
            assert asked == message.value, f"asked for {asked}, then {message}"
        self.counts[type(message).__name__] += 1
        self.flying.append((machine.name, target, message))

    # What must hold.

    def check(self, event: str, fields: tuple[Any, ...]) -> None:
        """Check what a node reports; count it, and apart what a leader was told by another."""
        match event, fields:
            case "learn", (slot, value, None, (), _):
                event = "told"
                self.expect_chosen(slot, value, event)
            case (("learn" | "apply"), (slot, value, *_)):
                self.expect_chosen(slot, value, event)
            case (("snapshot" | "install"), (slot, history_hash, *_)):
                assert history_hash == self.history_hash(slot), (event, fields)
            case _:
                assert event in ("phase1-complete", "truncate", "recover", "primary"), (
                    event,
                    fields,
                )
        self.counts[event] += 1

    def vote(self, name: NodeId, vote: Voted) -> None:
        assert self.asked[vote.slot, vote.ballot] == vote.value, vote
        voters = self.votes.setdefault((vote.slot, vote.ballot), set())
        voters.add(name)
        if self.is_quorum(vote.slot, voters):
            if vote.slot not in self.chosen:
                self.configurations.on_chosen(vote.slot, vote.value)
            chosen = self.chosen.setdefault(vote.slot, vote.value)
            assert chosen == vote.value, f"slot {vote.slot}: {chosen}, then {vote}"

    def is_quorum(self, slot: Slot, voters: set[NodeId]) -> bool:
        members, quorums = self.configurations.at(slot)
        return quorums.is_phase2([name for name in voters if name in members])

    def expect_chosen(self, slot: Slot, value: Value, event: str) -> None:
        chosen = self.chosen.get(slot)
        assert chosen == value, f"slot {slot}: {event} {value}, but chosen is {chosen}"

    def history_hash(self, length: int) -> str:
        history_hash = EMPTY_HISTORY_HASH
        for slot in range(length):
            history_hash = extend_history_hash(history_hash, self.chosen[slot])
        return history_hash

    def complete(self, client: NodeId, reply: Reply) -> None:
        name = (client, reply.sequence)
        found = (reply.slot, reply.result)
        if (
            self.settings.state_machine != "none"
        ):  # else each leader names the slot that it learned first
            assert self.replies.setdefault(name, found) == found, f"{found}, then {reply}"
        self.open.pop(name, None)
