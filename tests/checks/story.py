"""Traces that tests write event by event, observed by all checks."""

from collections.abc import Callable
from typing import Any

from paxos_des.checks.check import CheckContext
from paxos_des.checks.suite import PAXOS_CHECKS
from paxos_des.names import NodeId
from paxos_des.node.runtime.events import ApplyEvent, InstallEvent, SnapshotEvent, TruncateEvent
from paxos_des.paxos.checks.suite import CheckSuite
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.messages import Accepted, Message, Promise
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import Ballot, Command, Slot, Value, Vote
from paxos_des.sim.events import (
    CompleteEvent,
    InvokeEvent,
    LearnEvent,
    NemesisEvent,
    PrimaryEvent,
    RecoverEvent,
    SendEvent,
    TraceEvent,
)
from paxos_des.sim.trace import Trace

LEADERS = ("leader-0", "leader-1")
ACCEPTORS = ("acceptor-0", "acceptor-1", "acceptor-2")
CLIENT = "client-0"
LOW, HIGH = Ballot(1, 0), Ballot(2, 1)


def command(number: int) -> Command:
    return Command(CLIENT, number, ("put", "x", number))


class Story:
    """A trace that a test writes event by event, and the checks that observe it."""

    def __init__(self, *, acceptors: int = 3, **keys: Any) -> None:
        self.trace = Trace("nothing")
        context = CheckContext(leaders=LEADERS, **keys)
        self.suite = CheckSuite(Majority(acceptors), context=context)
        self.suite.observe(self.trace.observers)
        self.now_us = 0

    @property
    def violated(self) -> set[str]:
        return {name for name in PAXOS_CHECKS if self.suite.verdicts[name] == "violated"}

    def message(self, check: str) -> str:
        """Return the message of a violated check."""
        return next(one.message for one in self.suite.violations if one.check == check)

    def send(self, source: NodeId, target: NodeId, message: Message) -> None:
        event = SendEvent(self.trace.events, self.now_us, source, (target,), message, [0])
        self.trace.events += 1
        for observer in self.trace.observers[type(message)]:
            observer(event)

    def vote(self, acceptor: NodeId, slot: Slot, value: Value, *, ballot: Ballot = LOW) -> None:
        voted = Voted(slot, ballot, value)
        self.trace.add_write(self.now_us, acceptor, (("votes", slot, voted, False),))

    def promise(self, acceptor: NodeId, ballot: Ballot, slot: Slot | None = None) -> None:
        change = ("promises", slot, Promised(ballot, slot=slot), False)
        if slot is None:
            change = ("promised", None, Promised(ballot, from_slot=0), False)
        self.trace.add_write(self.now_us, acceptor, (change,))

    def say_promise(self, acceptor: NodeId, ballot: Ballot, **covered: Slot) -> None:
        self.send(acceptor, LEADERS[0], Promise(ballot, (), **covered))

    def finish_phase_1(
        self,
        ballot: Ballot,
        acceptors: tuple[NodeId, ...] = ACCEPTORS[:2],
        slot: Slot | None = None,
    ) -> None:
        """Let the leader of a ballot use the promises of some acceptors."""
        from_slot = 0 if slot is None else None
        leader = LEADERS[ballot.leader]
        self.trace.add(Phase1CompleteEvent, self.now_us, leader, ballot, acceptors, slot, from_slot)

    def say_accepted(self, acceptor: NodeId, slot: Slot, value: Value) -> None:
        self.send(acceptor, LEADERS[0], Accepted(slot, LOW, value))

    def choose(self, slot: Slot, value: Value) -> None:
        for acceptor in ACCEPTORS:
            self.vote(acceptor, slot, value)

    def learn(self, leader: NodeId, slot: Slot, value: Value) -> None:
        self.trace.add(LearnEvent, self.now_us, leader, slot, value, LOW, ACCEPTORS[:2])

    def apply(
        self, leader: NodeId, slot: Slot, value: Value, result: object = None, *, again: int = 0
    ) -> None:
        self.trace.add(ApplyEvent, self.now_us, leader, slot, value, result, bool(again))

    def invoke(self, value: Command) -> None:
        self.trace.add(InvokeEvent, self.now_us, CLIENT, value)

    def complete(self, value: Command, slot: Slot | None, result: object = None) -> None:
        self.trace.add(CompleteEvent, self.now_us, CLIENT, value, "ok", slot, result)

    def pass_through(self, slot: Slot, *, leaders: tuple[NodeId, ...] = LEADERS) -> Command:
        """Let a command be requested, chosen, learned, applied and answered in a slot."""
        value = command(slot)
        self.invoke(value)
        self.choose(slot, value)
        for leader in leaders:
            self.learn(leader, slot, value)
            self.apply(leader, slot, value, slot)
        self.complete(value, slot, slot)
        return value

    def fault(self, event: type[TraceEvent], node: NodeId) -> None:
        self.trace.add(event, self.now_us, node)

    def nemesis(self, action: str, node: NodeId) -> None:
        self.trace.add(NemesisEvent, self.now_us, node, None, action)

    def recover(
        self,
        acceptor: NodeId,
        votes: tuple[Vote, ...] = (),
        *,
        to_all: Ballot | None = None,
        promised: dict[Slot, Ballot] | None = None,
        refused: str | None = None,
    ) -> None:
        said: list[dict[str, object]] = [
            {"ballot": ballot, "slot": slot} for slot, ballot in (promised or {}).items()
        ]
        if to_all is not None:
            said.append({"ballot": to_all, "from_slot": 0})
        self.trace.add(RecoverEvent, self.now_us, acceptor, tuple(said), votes, refused)

    def snapshot(self, leader: NodeId, slot: Slot, history_hash: str = "c") -> None:
        self.trace.add(SnapshotEvent, self.now_us, leader, slot, history_hash)

    def install(self, leader: NodeId, slot: Slot, history_hash: str = "c") -> None:
        told_by = LEADERS[1 - LEADERS.index(leader)]
        self.trace.add(InstallEvent, self.now_us, leader, slot, history_hash, told_by)

    def truncate(self, below: Slot, *nodes: NodeId) -> None:
        for node in nodes or (*LEADERS, *ACCEPTORS):
            self.trace.add(TruncateEvent, self.now_us, node, below)

    def primary(self, leader: NodeId, primary: NodeId) -> None:
        self.trace.add(PrimaryEvent, self.now_us, leader, primary)


class Stories:
    """The stories of a test module, each with the checks that it violates."""

    def __init__(self) -> None:
        self._told: list[tuple[Callable[[Story], object], set[str]]] = []

    def breaking(self, *checks: str) -> Callable[[Callable[[Story], object]], object]:
        """Add a function that writes a story, which violates exactly these checks."""
        return lambda tell: self._told.append((tell, set(checks)))

    def assert_violated(self) -> None:
        for tell, checks in self._told:
            story = Story()
            tell(story)
            assert story.violated == checks, getattr(tell, "__name__", tell)
