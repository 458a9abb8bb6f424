"""Builds the ballot tables of a custom protocol from the promises and votes that it reports."""

# ruff: noqa: ANN401 - the slots of any protocol

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from paxos_des.checks.values import describe_ballot
from paxos_des.names import NodeId, group_of
from paxos_des.node.runtime.logs import describe_slot, log_and_index, slot_from_json
from paxos_des.node.values.equality import value_key
from paxos_des.report.story.reader import Reader
from paxos_des.report.value_text import format_value
from paxos_des.report.vote_words import describe_report, is_quorum, report_in
from paxos_des.report.wording import Entry
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.link_words import join_names


class VoteReader(Reader):
    """Reads any custom protocol. Without reports, it does the same as its base class.

    A table has a row for each ballot. If a ballot has several values, each gets its own row, so
    that no vote hides another and it is clear which value is chosen.
    """

    def __init__(self, scenario: Scenario, entries: Iterable[Entry]) -> None:
        super().__init__(scenario, entries)
        reporting = {group_of(entry["node"]) for entry in entries if report_in(entry)}
        self.acceptors = tuple(name for name in scenario.node_names if group_of(name) in reporting)
        self._ranks: dict[str, tuple[Any, ...]] = {}  # by the label of a row
        self._labels: dict[int, str] = {}  # by the trace index of a report
        self._promises: list[tuple[int, Any, str, NodeId]] = []  # row, scope, ballot and acceptor
        # By slot and ballot, and then by value: who has voted.
        self._tallies = defaultdict[tuple[Any, str], dict[bytes, list[NodeId]]](dict)

    def round_order(self, label: str) -> tuple[Any, ...]:
        return self._ranks[label]

    def rounds_in(self, evidence: Sequence[int]) -> set[str]:
        return {self._labels[index] for index in evidence if index in self._labels}

    def promises_for(self, slot: Any, last_row: int) -> Iterator[tuple[int, str, NodeId]]:
        scopes = None, slot, log_and_index(slot)[0]
        voters = self.tables[slot].voters or self.acceptors
        nearest_first = sorted(self._promises, key=lambda it: (it[0] > last_row, -it[0]))
        for row, scope, ballot, node in nearest_first:
            if scope in scopes and node in voters:
                yield row, ballot, node

    def _read_emitted(self, row: int, entry: Entry, text: str) -> None:
        report = report_in(entry)
        if report is None:
            super()._read_emitted(row, entry, text)
            return
        node, ballot = entry["node"], describe_ballot(report["ballot"])
        slot: Any = slot_from_json(report.get("slot"))
        self._ranks[ballot] = (report["ballot_rank"],)
        self._labels[entry["index"]] = ballot
        is_vote = report["type"] == "VoteCast"
        self._add(
            row, "event", f"{node} ", *describe_report(report), slot=slot if is_vote else None
        )
        if is_vote:
            self._read_vote(row, entry, slot, ballot)
        else:
            self._promises.append((row, slot, ballot, node))

    def _read_vote(self, row: int, entry: Entry, slot: Any, ballot: str) -> None:
        node, value = entry["node"], entry["what"]["value"]
        tallies, key = self._tallies[slot, ballot], value_key(value)
        voters, label = tallies.setdefault(key, []), ballot
        if place := list(tallies).index(key):
            label = self._labels[entry["index"]] = f"{ballot}, value {place + 1}"
            self._ranks[label] = (*self._ranks[ballot], place)
        self.slots[slot].append(row)
        if node in voters:
            return
        was_chosen = is_quorum(voters, entry["what"], self.acceptors)
        voters.append(node)
        self.decided.append((slot, value))
        table = self.tables[slot]
        table.cells.append((row, label, node, "vote", value))
        table.voters.update(entry["what"].get("voters", ()))
        if was_chosen or not is_quorum(voters, entry["what"], self.acceptors):
            return
        before = [value_key(other) for _, _, other in table.chosen]
        table.chosen.append((row, label, value))
        if key not in before:
            where = f"chosen in {describe_slot(slot)}: {'a second value, ' if before else ''}"
            how = f", by {join_names(voters)} in ballot {ballot}"
            self._add(row, "chosen", where, format_value(value), how, slot=slot)


def violated_slot(evidence: Sequence[Entry]) -> Any:
    """Return the slot of the last learned value in some evidence, or else of the last report. The
    result is None if the evidence concerns no slot.
    """
    learned = [entry for entry in evidence if entry["event"] == "learn"]
    named = learned or list(filter(None, map(report_in, evidence)))
    return slot_from_json(named[-1].get("slot")) if named else None
