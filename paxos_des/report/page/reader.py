"""Reads the events of a trace: which of them mattered, and what the acceptors did in each slot."""

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, Literal

import msgspec

from paxos_des.cluster.check_selection import make_check_context
from paxos_des.names import NodeId
from paxos_des.paxos.checks.votes import QuorumsBySlot
from paxos_des.paxos.types import NOOP, Command, Slot
from paxos_des.report.timeline import (
    FAULTS,
    Entry,
    Text,
    TimelineEvent,
    describe_entry,
    format_ballot,
    format_value,
)
from paxos_des.scenario.scenario import Scenario

VOTES_SHOWN = 3

OF_NEMESIS = ("bounded", "unbounded", "healed")
"""What the nemesis reports about itself."""
_ELECTION = ("Prepare", "Promise", "Nack")

StepKind = Literal["fault", "override", "event", "chosen", "first-broken", "broken", "waiting"]


@dataclass(slots=True)
class Step:
    """A sentence about an event that mattered."""

    row: int
    """The number of the event."""
    kind: StepKind
    text: Text
    slot: Slot | None = None
    """The slot that it is about; None: all."""
    override: int | None = None
    """The number of the override in the schedule that it tells of."""


@dataclass(slots=True)
class Ballots:
    """What acceptors did in one slot, by ballot. For a protocol of one's own, what nodes have
    learned, by index.
    """

    cells: list[tuple[int, str, NodeId, str, Any]] = field(default_factory=list)
    """In order: the number of the event, the ballot, the acceptor, what it did, and its value."""
    chosen: list[tuple[int, str, Any]] = field(default_factory=list)
    """For each value that a quorum voted for: the number of the event, the ballot, the value."""


class Reader:
    """Finds out what the events of a trace mean."""

    def __init__(self, scenario: Scenario, entries: Iterable[Entry]) -> None:
        self.steps: list[Step] = []  # what mattered, in order
        # By slot: the numbers of the rows that are about it.
        self.slots: defaultdict[Slot, list[int]] = defaultdict(list)
        # By slot: what the acceptors did; with None, what the nodes of one's own protocol learned.
        self.tables: defaultdict[Slot | None, Ballots] = defaultdict(Ballots)
        # By ballot: the numbers of the rows in which it was prepared for all slots.
        self.elections: defaultdict[str, list[int]] = defaultdict(list)
        self.is_own = scenario.is_own
        lag = make_check_context(scenario).reconfiguration_lag
        self.quorums = QuorumsBySlot(scenario.quorum_system, lag)
        # By slot, ballot and value: who has voted.
        self.voters: defaultdict[tuple[Slot, str, str], dict[NodeId, None]] = defaultdict(dict)
        # By acceptor: its last vote in each slot, and the slots that it has truncated.
        self.votes: defaultdict[NodeId, dict[Slot, Any]] = defaultdict(dict)
        self.truncated_below: defaultdict[NodeId, Slot] = defaultdict(int)
        # By leader and ballot: the votes that each promise reported.
        self.reported: defaultdict[tuple[NodeId, str], dict[NodeId, Any]] = defaultdict(dict)
        self.proposed: dict[tuple[NodeId, str, Slot], Any] = {}
        self.led: set[tuple[str, Slot | None]] = set()
        self.faults: set[tuple[int, str]] = set()
        self._readers: dict[str, Callable[[int, Entry], object]] = {
            "deliver": self._read_message,
            "drop": self._read_message,
            "durable": self._read_write,
            "phase1-complete": self._read_election,
            "learn": self._read_learned,
            "install": self._read_snapshot,
            "truncate": self._read_truncation,
            "recover": self._read_recovery,
        }
        for entry in () if self.is_own else entries:
            message = entry.get("message")
            if isinstance(message, dict) and message.get("type") == "Accept":
                key = entry["node"], format_ballot(message["ballot"]), message["slot"]
                self.proposed.setdefault(key, message["value"])

    def read(self, row: int, event: TimelineEvent) -> None:
        """Read all trace entries of an event, which is the `row`-th one."""
        for entry in event.entries:
            name = entry["event"]
            if name in self._readers:
                self._readers[name](row, entry)
            elif name == "emit":
                self._add(row, "event", f"{event.node} {describe_entry(entry)}")
            elif name == "nemesis":
                self._read_nemesis(row, event, entry)
            elif name in FAULTS:
                self._add(row, "fault", f"{event.node} {event.text}")

    def _add(self, row: int, kind: StepKind, *text: str, slot: Slot | None = None) -> None:
        self.steps.append(Step(row, kind, text, slot))

    def _read_message(self, row: int, entry: Entry) -> None:
        message = entry.get("message")
        if self.is_own or not isinstance(message, dict):
            return
        slot, kind = message.get("slot"), message.get("type")
        if slot is not None:
            self.slots[slot].append(row)
        elif kind in _ELECTION:
            self.elections[format_ballot(message["ballot"])].append(row)
        if kind == "Promise" and entry["event"] == "deliver":
            ballot = format_ballot(message["ballot"])
            self.reported[entry["node"], ballot][entry["peer"]] = message.get("votes", ())

    def _read_write(self, row: int, entry: Entry) -> None:
        written, node = entry.get("value"), entry["node"]
        if self.is_own or not isinstance(written, dict) or "ballot" not in written:
            return
        ballot, slot = format_ballot(written["ballot"]), written.get("slot")
        if slot is None:
            self.elections[ballot].append(row)
            return
        cells = self.tables[slot].cells
        if written["type"] == "Promised":
            cells.append((row, ballot, node, "promise", None))
            return
        value = written["value"]
        cells.append((row, ballot, node, "vote", value))
        self.votes[node][slot] = written
        voters = self.voters[slot, ballot, msgspec.json.encode(value).decode()]
        had_quorum = self._is_quorum(slot, voters)
        voters[node] = None
        if not had_quorum and self._is_quorum(slot, voters):
            self._choose(row, slot, ballot, value, voters)

    def _is_quorum(self, slot: Slot, voters: Iterable[NodeId]) -> bool:
        acceptors, quorums = self.quorums.at(slot)
        return quorums.is_phase2(acceptors & set(voters))

    def _choose(
        self,
        row: int,
        slot: Slot,
        ballot: str,
        value: object,
        voters: Iterable[NodeId],
    ) -> None:
        chosen = self.tables[slot].chosen
        before = [other for _, _, other in chosen]
        chosen.append((row, ballot, value))
        self.quorums.on_chosen(slot, as_value(value))
        if value not in before:
            again = "A second value is chosen: " if before else ""
            votes = f"{join_names(voters)} have voted for it in ballot {ballot}"
            text = again, format_value(value), f" is chosen in slot {slot}: {votes}"
            self._add(row, "chosen", *text, slot=slot)

    def _read_election(self, row: int, entry: Entry) -> None:
        """Add how a leader completed phase 1: what was reported to it, and what it proposes."""
        leader, ballot, slot = entry["node"], format_ballot(entry["ballot"]), entry.get("slot")
        promises = dict.fromkeys(entry.get("promises", ()))
        reported = self.reported[leader, ballot]
        votes = [(name, vote) for name in promises for vote in reported.get(name, ())]
        where = "for all slots" if slot is None else f"in slot {slot}"
        again = ", which was used before," if (ballot, slot) in self.led else ""
        self.led.add((ballot, slot))
        text = [
            f"{leader} leads ballot {ballot}{again} {where}: {join_names(promises)} promised, and "
        ]
        text.append("reported votes: " if votes else "reported no vote")
        for number, (acceptor, (voted_slot, voted, value)) in enumerate(votes[:VOTES_SHOWN]):
            here = f" in slot {voted_slot}" if slot is None else ""
            text += ["; " * bool(number) + f"{acceptor} for ", format_value(value)]
            text.append(f"{here} in ballot {format_ballot(voted)}")
        if len(votes) > VOTES_SHOWN:
            text.append(f"; and {len(votes) - VOTES_SHOWN:,} more")
        if slot is None:
            self.elections[ballot].append(row)
        elif (leader, ballot, slot) in self.proposed:
            text += [". It proposes ", format_value(self.proposed[leader, ballot, slot])]
        self._add(row, "event", *text, slot=slot)

    def _read_learned(self, row: int, entry: Entry) -> None:
        slot, node, value = entry["slot"], entry["node"], entry.get("value")
        if self.is_own:
            self.tables[None].cells.append((row, str(slot), node, "learned", value))
            self._add(row, "event", f"{node} learns ", format_value(value), f" at index {slot}")
            return
        how = f", told by {entry['from']}" if entry.get("from") else ""
        if entry.get("votes"):
            ballot = format_ballot(entry.get("ballot"))
            how = f", by the votes of {join_names(entry['votes'])} in ballot {ballot}"
        text = f"{node} learns ", format_value(value), f" in slot {slot}{how}"
        self._add(row, "event", *text, slot=slot)
        rows = self.slots[slot]
        if not rows or rows[-1] != row:
            rows.append(row)

    def _read_nemesis(self, row: int, event: TimelineEvent, entry: Entry) -> None:
        """Add a fault; of those of several links at the same time, only the first one."""
        place = event.at_us, "link" if entry.get("peer") else entry["node"]
        if entry["action"] in OF_NEMESIS or {place, (event.at_us, "nemesis")} & self.faults:
            return
        self.faults.add(place)
        text, peer = event.text.removeprefix("nemesis: "), entry.get("peer")
        if peer:
            text = f"{text.removesuffix(f', to {peer}')}: from {entry['node']} to {peer}"
        elif entry["node"] != "nemesis":
            text = f"{text}: {entry['node']}"
        self._add(row, "fault", text)

    def _read_snapshot(self, row: int, entry: Entry) -> None:
        what = f"the snapshot of {entry['from']}, of all slots below {entry['slot']}"
        history = f"with the history hash {entry['history_hash'][:8]}"
        self._add(row, "event", f"{entry['node']} installs {what}, {history}")

    def _read_truncation(self, _: int, entry: Entry) -> None:
        self.truncated_below[entry["node"]] = entry["below"]

    def _read_recovery(self, row: int, entry: Entry) -> None:
        """Mark the votes that an acceptor no longer has after a crash."""
        node = entry["node"]
        if entry.get("refused"):
            self._add(row, "event", f"{node} stops: {entry['refused']}")
            return
        kept = {slot: ballot for slot, ballot, _ in entry.get("votes", ())}
        for slot, vote in list(self.votes[node].items()):
            is_lost = slot not in kept or kept[slot] < vote["ballot"]
            if is_lost and slot >= self.truncated_below[node]:
                ballot = format_ballot(vote["ballot"])
                self.tables[slot].cells.append((row, ballot, node, "lost", vote["value"]))
                self._add(row, "fault", f"{node} has lost its vote in slot {slot}", slot=slot)
                del self.votes[node][slot]


def as_value(value: Any) -> object:  # noqa: ANN401 - any JSON
    """Return a value of a trace as Paxos has it."""
    try:
        return NOOP if value == NOOP else msgspec.convert(value, Command)
    except (msgspec.ValidationError, ValueError):
        return value


def join_names(nodes: Iterable[NodeId]) -> str:
    *others, last = list(nodes) or ["nobody"]
    return f"{', '.join(others)} and {last}" if others else last
