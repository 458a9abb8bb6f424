"""How diagrams name the messages and the writes of Paxos: by ballot and slot."""

from collections.abc import Mapping
from typing import Any, ClassVar

from msgspec.structs import fields

from paxos_des.paxos.messages import KINDS
from paxos_des.report.value_text import Text, format_value, message_type
from paxos_des.report.wording import Caption, Entry, Wording

VOTES_SHOWN = 3


class PaxosWording(Wording):
    """`Wording` explains the methods."""

    signs: ClassVar[Mapping[str, str]] = {"P": "promised", "V": "voted", "A": "phase 1 done"}
    effects = (*Wording.effects, "phase1-complete")
    bookkeeping = (*Wording.bookkeeping, "reserved_round")

    def fields(self, message: object) -> str:
        if not isinstance(message, dict) or not is_of_paxos(message):
            return super().fields(message)
        ballot = format_ballot(message["ballot"]) if "ballot" in message else ""
        places = {"slot": "slot", "from_slot": "from slot", "below": "below slot"}
        named = (f"{words} {message[key]}" for key, words in places.items() if key in message)
        votes = _votes(message)
        return " ".join(filter(None, (ballot, *named, votes and f"({votes})")))

    def field(self, name: str, value: object) -> str:
        if name == "ballot":
            return format_ballot(value)
        return format_value(value) if name == "value" else super().field(name, value)

    def caption(self, message: Mapping[str, Any]) -> Caption:
        if not (message.keys() & {"ballot", "slot"} and is_of_paxos(message)):
            return super().caption(message)
        return Caption(
            format_ballot(message.get("ballot", "")), _votes(message), message.get("slot")
        )

    def proposed(self, data: object) -> tuple[object, ...]:
        if isinstance(data, dict) and "ballot" in data and "value" in data:
            return (data["value"],)
        return ()

    def is_heartbeat(self, entry: Entry) -> bool:
        if "message" in entry:
            return message_type(entry["message"]) == "Heartbeat"
        timer = entry.get("timer")
        return isinstance(timer, dict) and timer.get("name") in ("beat", "silence")

    def effect(self, entry: Entry) -> tuple[str, Text]:
        if entry["event"] == "phase1-complete":
            return "A", (f"completes phase 1 of {format_ballot(entry['ballot'])}",)
        match entry.get("value"):
            case {"type": "Voted", **vote}:
                return "V", ("votes for ", format_value(vote.get("value")))
            case {"type": "Promised"}:
                return "P", ("promises",)
            case dict() | list():  # a learned value or a snapshot: other events tell of it
                return "", (super().effect(entry)[1][0],)
        return super().effect(entry)


def _votes(message: Mapping[str, Any]) -> str:
    """Return which votes a Promise reports; nothing for other messages."""
    votes = message.get("votes")
    if not isinstance(votes, list):
        return ""
    said = [f"{len(votes) - VOTES_SHOWN:,} earlier votes"] * (len(votes) > VOTES_SHOWN + 1)
    for vote in votes[-VOTES_SHOWN:] if said else votes:
        match vote:
            case [slot, ballot, value]:
                where = "" if slot == message.get("slot") else f" in slot {slot}"
                said.append(f"vote {format_ballot(ballot)} for {format_value(value)}{where}")
            case _:  # of a changed role
                said.append(format_value(vote))
    return f"with {', '.join(said) or 'no vote'}"


def format_ballot(ballot: object) -> str:
    if isinstance(ballot, list):
        return f"({', '.join(map(str, ballot))})"
    return str(ballot)


def is_of_paxos(message: Mapping[str, Any]) -> bool:
    """Whether a message is one of Paxos. A changed role may send others."""
    kind, ballot = message.get("type"), message.get("ballot")
    if kind not in _FIELDS or not isinstance(ballot, list | None):
        return False
    return _FIELDS[kind][0] <= message.keys() <= _FIELDS[kind][1]


_FIELDS = {
    kind.__name__: (
        frozenset(one.encode_name for one in fields(kind) if one.required),
        frozenset(("type", *kind.__struct_encode_fields__)),
    )
    for kind in KINDS
}
"""By type of message: the fields that it always has, and all that it may have."""
