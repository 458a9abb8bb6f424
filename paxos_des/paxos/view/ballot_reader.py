"""Reads from a trace what the acceptors did in each slot, and what leaders made of it."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import msgspec

from paxos_des.cluster.check_selection import make_check_context
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Slot
from paxos_des.paxos.checks.counting import counted_acceptors, describe_counted
from paxos_des.paxos.checks.votes import QuorumsBySlot
from paxos_des.paxos.messages import Accept, Nack, Prepare
from paxos_des.paxos.settings import settings_of
from paxos_des.paxos.types import Vote
from paxos_des.paxos.view.paxos_wording import VOTES_SHOWN, format_ballot
from paxos_des.report.snapshots import FieldName, ValuePath, stored_name
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.reader import Reader, as_value
from paxos_des.report.value_text import format_value
from paxos_des.report.wording import Entry
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.sim.link_words import join_names

_ELECTION = ("Prepare", "Promise", "Nack")


class BallotReader(Reader):
    """Makes a table of ballots for each slot."""

    def __init__(self, scenario: Scenario, entries: Iterable[Entry]) -> None:
        super().__init__(scenario, entries)
        self.voters = scenario.acceptor_names
        self._settings = settings_of(scenario)
        lag = make_check_context(scenario).reconfiguration_lag
        self.quorums = QuorumsBySlot(scenario.quorum_system, lag)
        # By slot, ballot and value: who has voted.
        self.voted: defaultdict[tuple[Slot, str, str], dict[NodeId, None]] = defaultdict(dict)
        # By acceptor: its last vote in each slot, and the slots that it has truncated.
        self.votes: defaultdict[NodeId, dict[Slot, Any]] = defaultdict(dict)
        self.truncated_below: defaultdict[NodeId, Slot] = defaultdict(int)
        # By leader and ballot: the votes that each promise reported.
        self.reported: defaultdict[tuple[NodeId, str], dict[NodeId, Any]] = defaultdict(dict)
        self.led: set[tuple[str, Slot | None]] = set()
        self._readers |= {
            "deliver": self._read_message,
            "drop": self._read_message,
            "durable": self._read_write,
            "phase1-complete": self._read_election,
            "install": self._read_snapshot,
            "truncate": self._read_truncation,
        }
        self._known_votes: set[tuple[NodeId, Slot, str]] = set()
        for entry in entries:
            if _is_readable(entry):
                self._note_votes(entry)

    def _note_votes(self, entry: Entry) -> None:
        """Record a vote that an acceptor sends before the trace shows it on disk."""
        match entry:
            case {"event": "durable", "value": {"type": "Voted", "slot": slot, "ballot": ballot}}:
                self._known_votes.add((entry["node"], slot, format_ballot(ballot)))
            case {"event": "recover", "votes": votes}:
                for slot, ballot, _ in votes:
                    self._known_votes.add((entry["node"], slot, format_ballot(ballot)))
            case {"event": "send", "message": {"type": "Accepted", "slot": slot} as vote}:
                node, ballot = entry["node"], format_ballot(vote.get("ballot"))
                if node in self.voters and (node, slot, ballot) not in self._known_votes:
                    self._known_votes.add((node, slot, ballot))
                    self.unsynced_votes.append(
                        (entry["index"], slot, ballot, node, vote.get("value"))
                    )

    def initial_settings(self, nodes: set[NodeId]) -> Iterator[str]:
        primaries = self._settings.primary_names
        if len(primaries) != 1 and not nodes.isdisjoint(self._settings.leader_names):
            who = f"{join_names(primaries)} start" if primaries else "no leader starts"
            setting = msgspec.json.encode(self._settings.initial_primaries).decode()
            yield f"With initial_primaries = {setting}, {who} as primary."

    def stored_at(self, entry: Entry) -> ValuePath | None:
        match entry.get("message") or entry.get("value"):
            case {"type": "Voted" | "Accepted", "slot": int(slot)}:
                return FieldName("votes"), slot
            case {"type": "Promised" | "Promise", "slot": int(slot)}:
                return FieldName("promises"), slot
            case {"type": "Promised" | "Promise"}:
                return (FieldName(stored_name("promised")),)
        return None

    def values_in(self, entry: Entry) -> Iterator[Any]:
        yield from super().values_in(entry)
        match entry.get("message"):
            case {"type": "Promise", "votes": votes} if _is_readable(entry):
                yield from (value for _, _, value in votes)

    def obstacles(self, calls: Sequence[HandlerCall]) -> Iterator[str]:
        """Yield how often one leader's Prepare makes acceptors refuse another's Accept."""
        preparers: dict[tuple[NodeId, str], NodeId] = {}  # by acceptor and ballot
        refusals = Counter[tuple[NodeId, NodeId]]()
        for call in calls:
            if type(call.message) is Prepare:
                preparers[call.node, repr(call.message.ballot)] = call.sender
            for sent in call.sent if type(call.message) is Accept else ():
                if type(sent.message) is Nack:
                    preparer = preparers.get((call.node, repr(sent.message.promised)), call.sender)
                    refusals[call.sender, preparer] += preparer != call.sender
        for (leader, preparer), count in sorted((+refusals).items()):
            yield (
                f"The acceptors reject {pluralize(count, 'Accept')} from {leader}, because "
                f"{preparer}'s Prepare with a higher ballot arrived first."
            )

    def _read_message(self, row: int, entry: Entry) -> None:
        message = entry.get("message")
        if not (isinstance(message, dict) and _is_readable(entry)):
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
        written: Any = entry.get("value") if _is_readable(entry) else None
        node = entry["node"]
        match written:
            case {"type": "Promised", "ballot": _} | {"type": "Voted", "ballot": _, "value": _}:
                ballot, slot = format_ballot(written["ballot"]), written.get("slot")
            case _:
                return
        if slot is None:
            self.elections[ballot].append(row)
            self.lasting_promises.append((row, written.get("from_slot") or 0, ballot, node))
            return
        self.slots.setdefault(slot, [])  # an outline has no messages
        cells = self.tables[slot].cells
        if written["type"] == "Promised":
            last = self.votes[node].get(slot)
            if last is None or format_ballot(last["ballot"]) != ballot:  # a Prepare may come late
                cells.append((row, ballot, node, "promise", None))
            return
        value = written["value"]
        cells.append((row, ballot, node, "vote", value))
        if entry["item"] == "votes":  # a recovery reports no others
            self.votes[node][slot] = written
        voters = self.voted[slot, ballot, msgspec.json.encode(value).decode()]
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
            again = "a second value, " if before else ""
            votes = f"by {join_names(voters)} in ballot {ballot}"
            text = f"chosen in slot {slot}: {again}", format_value(value), f", {votes}"
            self._add(row, "chosen", *text, slot=slot)

    def _read_election(self, row: int, entry: Entry) -> None:
        """Add how a leader completed phase 1, and which votes were reported to it."""
        leader, ballot, slot = entry["node"], format_ballot(entry["ballot"]), entry.get("slot")
        promises = counted_acceptors(entry.get("promises", ()), self.voters)
        reported = self.reported[leader, ballot]
        by_vote: dict[str, tuple[list[NodeId], Any]] = {}
        for name in dict.fromkeys(promises):
            for vote in reported.get(name, ()):
                by_vote.setdefault(repr(vote), ([], vote))[0].append(name)
        votes = list(by_vote.values())
        first = entry.get("from_slot")
        every = f" from slot {first} on" if first else ""
        where = every if slot is None else f" in slot {slot}"
        again = "reused ballot " if (ballot, slot) in self.led else ""
        self.led.add((ballot, slot))
        counted = describe_counted(promises) or "nobody"
        text = [f"{leader} completes phase 1 of {again}{ballot}{where}: promises from {counted}"]
        if not votes:
            text.append(", no votes")
        for acceptors, (voted_slot, voted, value) in votes[:VOTES_SHOWN]:
            here = f" in slot {voted_slot}" if slot is None else ""
            text += ["\n", f"{join_names(acceptors)} reported a vote for ", format_value(value)]
            text.append(f"{here} in ballot {format_ballot(voted)}")
        if len(votes) > VOTES_SHOWN:
            text += ["\n", f"… and {pluralize(len(votes) - VOTES_SHOWN, 'more vote')}"]
        if slot is None:
            self.elections[ballot].append(row)
        self._add(row, "event", *text, slot=slot)

    def _read_learned(self, row: int, entry: Entry) -> None:
        slot, node, value = entry["slot"], entry["node"], entry.get("value")
        how = f", told by {entry['from']}" if entry.get("from") else ""
        if entry.get("votes"):
            ballot = format_ballot(entry.get("ballot"))
            counted = describe_counted(counted_acceptors(entry["votes"], self.voters))
            how = f" from the votes of {counted} in ballot {ballot}"
        text = f"{node} learns ", format_value(value), f" in slot {slot}{how}"
        self._add(row, "event", *text, slot=slot)
        rows = self.slots[slot]
        if not rows or rows[-1] != row:
            rows.append(row)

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
            super()._read_recovery(row, entry)
            return
        kept = {slot: ballot for slot, ballot, _ in entry.get("votes", ())}
        for slot, vote in list(self.votes[node].items()):
            is_lost = slot not in kept or kept[slot] < vote["ballot"]
            if is_lost and slot >= self.truncated_below[node]:
                ballot = format_ballot(vote["ballot"])
                self.tables[slot].cells.append((row, ballot, node, "lost", vote["value"]))
                self._add(row, "fault", f"{node} no longer has its vote in slot {slot}", slot=slot)
                del self.votes[node][slot]


def _is_readable(entry: Entry) -> bool:
    """Return whether an entry's message or record fits into a table. A variant may send any."""
    content = entry.get("message", entry.get("value"))
    if not isinstance(content, dict):
        return True
    if not all(isinstance(content.get(key), int | None) for key in ("slot", "from_slot")):
        return False
    kind = content.get("type")
    if kind in _ELECTION and "ballot" not in content:
        return False
    votes = content.get("votes", []) if kind == "Promise" else []
    return isinstance(votes, list) and all(map(_is_vote, votes))


def _is_vote(vote: object) -> bool:
    return isinstance(vote, list) and len(vote) == len(Vote.__struct_fields__)
