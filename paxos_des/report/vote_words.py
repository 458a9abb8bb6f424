"""Recognises and describes the trace entries of `PromiseMade` and `VoteCast`."""

from collections.abc import Collection

from paxos_des.checks.values import describe_ballot
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.value_text import Text, format_value
from paxos_des.report.wording import Entry


def report_in(entry: Entry) -> Entry | None:
    """Return the promise or vote in an entry. A user's own event of the same name has no rank."""
    report: Entry | None = entry.get("what")
    match report:
        case {"type": "PromiseMade", "ballot": _, "ballot_rank": list()}:
            return report
        case {"type": "VoteCast", "ballot": _, "ballot_rank": list(), "slot": _, "value": _}:
            return report
    return None


def is_quorum(names: Collection[str], vote: Entry, acceptors: Collection[str]) -> bool:
    """Return whether the votes of these nodes choose a value, by the terms of one of the votes."""
    voters = vote.get("voters") or acceptors
    return sum(name in voters for name in names) >= (vote.get("quorum") or len(voters) // 2 + 1)


def describe_report(report: Entry) -> Text:
    ballot, slot = describe_ballot(report["ballot"]), report.get("slot")
    if report["type"] == "VoteCast":
        where = f" in {describe_slot(slot)}, ballot {ballot}"
        return "votes for ", format_value(report["value"]), where
    if slot is None:
        return (f"promises ballot {ballot}",)
    scope = repr(slot) if isinstance(slot, str) else describe_slot(slot)  # it may name a log
    return (f"promises ballot {ballot} for {scope}",)
