"""Groups the entries of a trace into the events that diagrams show, one per line.

Each is a delivery, a loss, a timer or a fault, together with what the node did because of it.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from heapq import heappop, heappush
from itertools import islice
from typing import Any

from msgspec.structs import fields

from paxos_des.errors import printable, short_repr
from paxos_des.names import NodeId
from paxos_des.node import Request
from paxos_des.paxos.messages import KINDS
from paxos_des.paxos.types import NOOP
from paxos_des.sim.describe import describe_fault, describe_message, format_duration, stored_item
from paxos_des.values import fields_of

Entry = Mapping[str, Any]

ITEMS_SHOWN, DEPTH_MAX, DATA_MAX = 3, 3, 80
"""Of a value of your own protocol: items of a list, nested values, and characters."""

SENDS = ("send", "duplicate")
_FAULTS = {
    "fail": "fails, and ignores messages", "heal": "receives messages again", "crash": "crashes",
    "restart": "restarts", "pause": "is paused", "resume": "resumes",
}  # fmt: skip
FAULTS = (*_FAULTS, "nemesis")
_EFFECTS = (
    "durable", "phase1-complete", "learn", "apply", "complete", "snapshot", "install", "truncate",
    "emit",
)  # fmt: skip
"""What a node does because of the event before."""
_OTHER_EFFECTS = {
    "apply": "applies the command", "snapshot": "takes a snapshot",
    "install": "installs a snapshot", "truncate": "truncates the log",
    "recover": "has read its disk",
}  # fmt: skip
_BOOKKEEPING = ("reserved_round", "requests")
"""What leaders and clients store without any effect until they restart."""
_OUTCOMES = {
    "loss": "lost", "partition": "lost: the link is cut",
    "down": "not received: the node is down", "stopped": "ignored: the node has failed",
}  # fmt: skip
_MARKS = {"Promised": "P", "Voted": "V"}
_LEGEND = {
    "o": "sent", "*": "arrived", "x": "lost", "P": "promised", "V": "voted", "L": "learned",
    "A": "phase 1 done", "!": "fault", "t": "timer", "?": "request", ":": "note", "E": "error",
}  # fmt: skip


def explain_signs(events: Iterable["TimelineEvent"], *, has_proof: bool) -> str:
    """Return what the signs of a diagram mean, without those that do not occur."""
    found = {"o"} | {sign for one in events for sign in (one.mark, "x" if one.is_lost else "*")}
    signs = [f"{sign} {text}" for sign, text in _LEGEND.items() if sign in found]
    return "  ".join([*signs, "> proves the violation"] if has_proof else signs)


class ValueText(str):
    """A value that the protocol decides about, as a text. It is a part of a `Text` of its own, so
    that a page can mark it.
    """

    __slots__ = ("value",)

    value: object


Text = tuple[str, ...]
"""A text in parts: plain strings and `ValueText`."""


@dataclass(slots=True)
class TimelineEvent:
    """One line of a diagram, and the trace entries that it stands for."""

    entries: list[Entry]
    node: NodeId
    peer: NodeId | None = None
    """The node at the other end of a message."""
    label: str = ""
    """The text on an arrow."""
    mark: str = "*"
    """The letter at the node."""
    details: list[Text] = field(default_factory=list)
    """What happened, and what the node did; but not what the message says."""
    is_lost: bool = False
    """Whether it is a message that does not arrive. Then `node` is the sender."""
    took_us: int = 0
    """How long the message took."""
    outcome: str = ""
    """Why a message was not handled."""

    @property
    def at_us(self) -> int:
        time_us: int = self.entries[0]["time_us"]
        return time_us

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return (self.node,) if self.peer is None else (self.node, self.peer)

    @property
    def numbers(self) -> list[int]:
        return [entry.get("index", -1) for entry in self.entries]

    @property
    def text(self) -> str:
        """All that happened, as one text. It begins with the fields of the message."""
        after = f"after {format_duration(self.took_us)}" if self.took_us else ""
        about = filter(None, (ballot_and_slot(self.message), after, self.outcome))
        return "; ".join(filter(None, (" ".join(about), *map("".join, self.details))))

    @property
    def message(self) -> object:
        """The message that arrived or was lost; None if the event is something else."""
        return self.entries[0].get("message")


def timeline(entries: Iterable[Entry], *, has_heartbeats: bool = False) -> Iterator[TimelineEvent]:
    """Yield the events of a trace in order; those of heartbeats only with `has_heartbeats`."""
    last: TimelineEvent | None = None
    for entry in with_deliveries(entries):
        event = entry["event"]
        if event == "end" or entry.get("reason") == "end":
            continue
        if not has_heartbeats and _is_heartbeat(entry):
            continue
        is_effect = event in _EFFECTS
        if (
            (is_effect or event in SENDS)
            and last is not None
            and not last.is_lost
            and (last.node, last.at_us) == (entry["node"], entry["time_us"])
        ):
            last.entries.append(entry)
            if is_effect:
                _add_effect(last, entry)
            continue
        if event in SENDS:  # the message is shown where it arrives
            continue
        if last is not None:
            yield last
        last = _new_event(entry)
    if last is not None:
        yield last


def with_deliveries(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Yield the events of a trace in order, with a `deliver` event for each message that is
    handled.

    A trace has such an event only if a message is not handled when its `send` says so. The events
    `deliver` and `drop` have three more fields here: `peer`, the sender; `message`; and `sent_us`.
    """
    entries = list(entries)
    exceptions = {(one["message_id"], one["node"]) for one in entries if "message_id" in one}
    sent: dict[int, Entry] = {}
    due: list[tuple[int, int, NodeId]] = []  # the time, the number of the message, and the receiver
    for entry in entries:
        # Messages that are handled before: earlier ones, and one for the same node at the same
        # time, because a message comes first there.
        now_us, node = entry["time_us"], entry["node"]
        later = []
        while due and due[0][0] <= now_us:
            time_us, number, receiver = one = heappop(due)
            if time_us < now_us or node in ("", receiver):
                arrival = {"time_us": time_us, "node": receiver, "message_id": number}
                yield _with_message({"event": "deliver", **arrival}, sent)
            else:
                later.append(one)
        for one in later:
            heappush(due, one)
        if entry["event"] in SENDS:
            number = entry["index"]
            sent[number] = entry
            for receiver, delay_us in zip(entry["to"], entry["delays_us"], strict=False):
                if delay_us is not None and (number, receiver) not in exceptions:
                    heappush(due, (now_us + delay_us, number, receiver))
        yield _with_message(entry, sent) if entry["event"] in ("deliver", "drop") else entry


def _with_message(entry: Entry, sent: Mapping[int, Entry]) -> Entry:
    sending = sent.get(entry["message_id"], entry)  # a damaged trace may have no such message
    message, sent_us = sending.get("message"), sending["time_us"]
    return {**entry, "peer": sending["node"], "message": message, "sent_us": sent_us}


def describe_entry(entry: Entry) -> str:
    """Return what an entry says that is not about a message."""
    return _new_event(entry).text


def format_value(value: object) -> ValueText:
    """Return a value in a few words; for a command, its client and operation."""
    asked = command_of(value)
    if value == NOOP:
        words = "a no-op"
    elif asked is not None:
        client, _, operation = asked
        command = " ".join(map(str, operation)) if isinstance(operation, list) else operation
        words = truncate(f"{client}'s {command}")
    else:
        words = truncate(str(value))
    text = ValueText(words)
    text.value = value
    return text


def command_of(value: object) -> tuple[str, int, Any] | None:
    """Return client, number and operation, if a client has asked for this value: it is a command of
    Paxos, or a `Request` to your own protocol.
    """
    if isinstance(value, dict) and tuple(value) == Request._fields:
        value = list(value.values())
    match value:
        case [str(client), int(number), operation] if client[-1:].isdecimal():
            return client, number, operation
    return None


def format_ballot(ballot: object) -> str:
    if isinstance(ballot, list):
        return f"({', '.join(map(str, ballot))})"
    return str(ballot)


def ballot_and_slot(message: object) -> str:
    """Return the ballot and the slot of a message; of one that Paxos does not have, all fields."""
    if not isinstance(message, dict):
        return ""
    if not is_of_paxos(message):
        fields = (f"{name} {describe_data(one)}" for name, one in message.items() if name != "type")
        return ", ".join(fields)
    ballot = format_ballot(message["ballot"]) if "ballot" in message else ""
    places = {"slot": "slot", "from_slot": "from slot"}
    named = (f"{words} {message[key]}" for key, words in places.items() if key in message)
    return " ".join(filter(None, (ballot, *named)))


def describe_data(value: object, depth: int = DEPTH_MAX) -> str:
    """Return a value of a user's protocol in a few words, whatever it is."""
    try:
        text = printable(_describe(value, depth))
    except Exception as error:  # noqa: BLE001 - of the user's class
        text = f"<{type(value).__name__}: {type(error).__name__}>"
    return text if len(text) <= DATA_MAX else f"{text[: DATA_MAX - 1]}…"


def _describe(value: Any, depth: int) -> str:  # noqa: ANN401 - any protocol's
    """Describe a value. Of a long list, the end is shown, where it grows. Of a large set only the
    size, because its order means nothing.
    """

    def inner(one: object) -> str:
        return describe_data(one, depth - 1)

    kind: Any = type(value)
    names, _ = fields_of(kind)
    asked = value._asdict() if kind is Request else value
    if isinstance(asked, dict) and command_of(asked) is not None:
        return str(format_value(asked))
    if isinstance(value, str):
        return value[: 2 * DATA_MAX]
    if not (names or isinstance(value, dict | set | frozenset | list | tuple)):
        return repr(value)
    if not depth:
        return "…"
    if names:
        fields = (inner(getattr(value, name)) for name in names)
        return f"{kind.__name__}({', '.join(fields)})"
    size = f"{len(value):,} items" if len(value) > ITEMS_SHOWN else ""
    if isinstance(value, dict):
        some = islice(value.items(), ITEMS_SHOWN)
        items = ", ".join(f"{inner(key)}: {inner(one)}" for key, one in some)
        text = f"{{{items}{size and f', {size}'}}}"
    elif isinstance(value, set | frozenset):
        text = f"{{{size or ', '.join(sorted(map(inner, value)))}}}"
    else:
        last = ", ".join(map(inner, value[-ITEMS_SHOWN:]))
        text = f"[{size and f'{size}, the last: '}{last}]"
    return text


def is_of_paxos(message: dict[str, Any]) -> bool:
    """Whether a message is one of Paxos. Your own protocol may have messages of the same names."""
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


def message_type(message: object) -> str:
    kind = message.get("type", "message") if isinstance(message, dict) else "message"
    return truncate(str(kind))


def truncate(text: str) -> str:
    return text if len(text) <= _TEXT_MAX else text[: _TEXT_MAX - 1] + "…"


_TEXT_MAX = 60


def _is_heartbeat(entry: Entry) -> bool:
    if "message" in entry:
        message = entry["message"]
        return message_type(message) == "Heartbeat" and is_of_paxos(message)
    timer = entry.get("timer")
    return isinstance(timer, dict) and timer.get("name") in ("beat", "silence")


def _new_event(entry: Entry) -> TimelineEvent:
    event = TimelineEvent([entry], entry["node"])
    match entry["event"]:
        case "deliver" | "drop":
            _add_message(event, entry)
        case "timer":
            timer = entry["timer"]
            name = timer.get("name", timer) if isinstance(timer, dict) else timer
            event.mark, event.details = "t", [(f"timer {truncate(str(name))}",)]
        case "nemesis":
            event.mark, event.details = "!", [(_describe_nemesis(entry),)]
        case fault if fault in _FAULTS:
            event.mark, event.details = "!", [(_FAULTS[fault],)]
        case "invoke":
            event.mark, event.details = "?", [("requests ", format_value(entry["command"]))]
        case "primary":
            event.mark = ":"
            event.details = [(f"considers {truncate(entry['primary'])} the primary",)]
        case "error":
            event.mark, event.details = "E", [(truncate(entry["error"]),)]
        case _:
            _add_effect(event, entry)
    return event


def _add_message(event: TimelineEvent, entry: Entry) -> None:
    reason = entry.get("reason")
    event.peer, event.label = entry["peer"], message_type(entry["message"])
    event.outcome = _OUTCOMES.get(str(reason), "")
    if reason in ("loss", "partition"):
        event.is_lost = True
        event.node, event.peer = entry["peer"], event.node
    elif reason is not None:
        event.mark = "x"
    else:
        event.took_us = entry["time_us"] - entry["sent_us"]


def _describe_nemesis(entry: Entry) -> str:
    fault, detail, peer = entry["action"], entry.get("detail"), entry.get("peer")
    if isinstance(detail, dict) and fault in detail:
        fault = describe_fault(detail)
    elif detail is not None:
        fault = f"{fault} {short_repr(detail)}"
    who = "" if entry["node"] == "nemesis" else "nemesis: "
    return truncate(f"{who}{fault}" + (f", to {peer}" if peer else ""))


def _add_effect(event: TimelineEvent, entry: Entry) -> None:
    """Add what the node did: what it made durable, learned, answered and so on."""
    match entry["event"]:
        case "durable" if entry["item"] in _BOOKKEEPING and len(event.entries) > 1:
            pass
        case "durable":
            kind = message_type(entry.get("value"))
            event.mark = _MARKS.get(kind, event.mark)
            event.details.append(_describe_write(kind, entry))
        case "phase1-complete":
            event.mark = "A"
            event.details.append((f"completes phase 1 of {format_ballot(entry['ballot'])}",))
        case "learn":
            event.mark = "L"
            event.details.append(
                ("learns ", format_value(entry.get("value")), f" in slot {entry['slot']}")
            )
        case "emit":
            what = entry["what"]
            noted = describe_message(what) if isinstance(what, dict) else short_repr(what)
            event.details.append((truncate(f"emits {noted}"),))
        case "complete":
            result = f": {short_repr(entry['result'])}" if "result" in entry else ""
            event.details.append(("gets the reply to ", format_value(entry["command"]), result))
        case other:
            effect = (_OTHER_EFFECTS.get(other, truncate(other)),)
            if effect not in event.details:
                event.details.append(effect)


def _describe_write(kind: str, entry: Entry) -> Text:
    value = entry.get("value")
    if kind == "Voted" and isinstance(value, dict):
        return "votes for ", format_value(value.get("value"))
    if kind == "Promised":
        return ("promises",)
    named = {name: entry[name] for name in ("item", "key") if name in entry}
    if entry.get("deleted"):
        return (truncate(f"deletes {stored_item(named)}"),)
    is_short = isinstance(value, str | int | None)
    return (truncate(f"stores {stored_item(named)}" + (f" = {value}" if is_short else "")),)
