"""Groups the entries of a trace into the events that diagrams show, one per line.

Each is a delivery, a loss, a timer or a fault, together with what the node did because of it.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush

from paxos_des.cluster.narrator import describe_action
from paxos_des.cluster.result import RunTrace
from paxos_des.errors import short_repr
from paxos_des.names import NodeId
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.differences import Update
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.value_text import (
    DATA_MAX,
    Text,
    format_value,
    message_type,
    shortened,
    truncate,
)
from paxos_des.report.vote_words import describe_report, report_in
from paxos_des.report.wording import Entry, Wording
from paxos_des.sim.describe import describe_message, format_duration, format_size
from paxos_des.sim.fault_events import describe_fault_event
from paxos_des.support.time_limit import raise_if_time_is_up

SENDS = ("send", "duplicate")
_FAULTS = {
    "fail": "fails, and ignores messages", "heal": "receives messages again", "crash": "crashes",
    "restart": "restarts", "pause": "is paused", "resume": "resumes",
}  # fmt: skip
FAULTS = (*_FAULTS, "nemesis")
_OTHER_EFFECTS = {
    "apply": "applies the command", "snapshot": "takes a snapshot",
    "install": "installs a snapshot", "truncate": "truncates the log",
    "recover": "has read its disk", "recovering": "starts recovery",
    "recovered": "has recovered",
}  # fmt: skip
_EFFECTS = {"learn", "complete", "emit", *_OTHER_EFFECTS} - {"recover"}
"""What a node does because of the event before."""
_OUTCOMES = {
    "loss": "lost", "partition": "lost: the link is cut",
    "down": "not received: the node is down", "stopped": "ignored: the node has failed",
    "reset": "lost: the connection is reset",
}  # fmt: skip
_LinkFaults = dict[tuple[NodeId, NodeId, bool], Entry]
"""The last entry on a cut (False) and on a filter (True) of each link."""
_LEGEND = {
    "o": "sent", "*": "arrived", "x": "lost", "L": "learned", "!": "fault", "t": "timer",
    "?": "request", ":": "note", "E": "error",
}  # fmt: skip


def signs_of(events: Iterable["TimelineEvent"], wording: Wording) -> dict[str, str]:
    """Return what the signs of a diagram mean, without those that do not occur."""
    found = {"o"} | {sign for one in events for sign in (one.mark, "x" if one.is_lost else "*")}
    return {sign: text for sign, text in {**_LEGEND, **wording.signs}.items() if sign in found}


@dataclass(slots=True)
class TimelineEvent:
    """One line of a diagram, and the trace entries that it stands for."""

    entries: list[Entry]
    node: NodeId
    wording: Wording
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
    notes: Sequence[str] = ()
    """Further lines: how the node has changed, and what it has sent."""
    updates: Sequence[Update] = ()
    """The changes in `notes`, as data."""

    @property
    def is_duplicate(self) -> bool:
        return "is_duplicate" in self.entries[0]

    @property
    def at_us(self) -> int:
        time_us: int = self.entries[0]["time_us"]
        return time_us

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return (self.node,) if self.peer is None else (self.node, self.peer)

    @property
    def affected(self) -> set[NodeId]:
        """Its `nodes`, and both ends of each link that it disturbs."""
        faults = (one for one in self.entries if one["event"] == "nemesis" and one.get("peer"))
        return set(self.nodes).union(*((one["node"], one["peer"]) for one in faults))

    @property
    def numbers(self) -> list[int]:
        return [entry.get("index", -1) for entry in self.entries]

    @property
    def text(self) -> str:
        """All that happened, as one text. It begins with the fields of the message."""
        after = f"after {format_duration(self.took_us)}" if self.took_us else ""
        about = filter(None, (self.wording.fields(self.message), after, self.outcome))
        return "; ".join(filter(None, (" ".join(about), *map("".join, self.details))))

    @property
    def message(self) -> object:
        """The message that arrived or was lost; None if the event is something else."""
        return self.entries[0].get("message")


def timeline(
    entries: Iterable[Entry],
    wording: Wording,
    *,
    has_heartbeats: bool = False,
    owner: Callable[[int], HandlerCall | None] | None = None,
) -> Iterator[TimelineEvent]:
    """Yield the events of a trace in order; those of heartbeats only with `has_heartbeats`. If the
    `owner` of each entry is known, writes of different steps that share an fsync are kept apart.
    """
    last: TimelineEvent | None = None
    leads: dict[NodeId, bool] = {}
    for entry in with_deliveries(entries):
        raise_if_time_is_up()
        event = entry["event"]
        if event in ("primary", "crash"):
            leads[entry["node"]] = entry.get("primary") == entry["node"]
        is_end = event == "end" or entry.get("reason") == "end"
        if is_end or (not has_heartbeats and wording.is_heartbeat(entry)):
            continue
        is_effect = event in _EFFECTS or event in wording.effects
        if (
            (is_effect or event in SENDS)
            and last is not None
            and not last.is_lost
            and last.entries[0]["event"] != "nemesis"  # at a step, it comes within a handler
            and (last.node, last.at_us) == (entry["node"], entry["time_us"])
            and not (is_effect and owner and _is_of_other_step(entry, last, owner))
        ):
            last.entries.append(entry)
            if is_effect:
                _add_effect(last, entry)
            continue
        if event in SENDS:  # the message is shown where it arrives
            continue
        if last is not None and _is_same_fault(last, entry):
            last.entries.append(entry)
            continue
        if last is not None:
            yield _with_links(last)
        last = _new_event(entry, wording, has_primary=any(leads.values()))
    if last is not None:
        yield _with_links(last)


def _is_of_other_step(
    entry: Entry, event: TimelineEvent, owner: Callable[[int], HandlerCall | None]
) -> bool:
    if event.mark == "!" or (call := owner(entry.get("index", -1))) is None:
        return False  # a restart reports the writes that it finds
    first = event.entries[0]["index"]
    return call is not owner(first) and call.event != first


def first_difference(one: Sequence[TimelineEvent], other: Sequence[TimelineEvent]) -> int:
    """Return the number of the first event in which two runs differ; -1 if they do not."""
    for number, (event, another) in enumerate(zip(one, other, strict=False)):
        if event.entries == another.entries:  # much cheaper than their texts
            continue
        if (event.at_us, event.nodes, event.text) != (another.at_us, another.nodes, another.text):
            return number
    return -1 if len(one) == len(other) else max(0, min(len(one), len(other)) - 1)


def _is_same_fault(event: TimelineEvent, entry: Entry) -> bool:
    """Whether an entry is one more link of a partition, or of another fault of several links."""
    last = event.entries[-1]
    if not (entry["event"] == last["event"] == "nemesis" and entry.get("peer")):
        return False
    is_alike = all(last.get(key) == entry.get(key) for key in ("action", "detail"))
    is_part = (last["action"], entry["action"]) == ("partition", "cut")
    return event.at_us == entry["time_us"] and (is_alike or is_part)


def _with_links(event: TimelineEvent) -> TimelineEvent:
    """Let a fault of links name all their nodes. It belongs to the node that it cuts off from the
    others, if there is one, and otherwise to the nemesis.
    """
    last = event.entries[-1]
    if last["event"] == "nemesis" and last.get("peer"):
        whole = [] if event.entries[0].get("peer") else event.details
        links = [{one["node"], one["peer"]} for one in event.entries if one.get("peer")]
        shared = set.intersection(*links)
        event.node = shared.pop() if len(shared) == 1 else "nemesis"
        event.details = [*whole, _describe_nemesis(event.entries)]
    return event


def with_deliveries(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Yield the events of a trace in order, with a `deliver` event for each message that is
    handled.

    `deliver` and `drop` events gain the fields `peer` (the sender), `message` and `sent_us`.
    Bandwidth-limited links add `size` and `wire_us`, duplicates add `is_duplicate`, and filtered
    messages add `is_filtered`.
    """
    entries = entries if isinstance(entries, RunTrace) else list(entries)  # they are read twice
    exceptions = {(one["message_id"], one["node"]) for one in entries if "message_id" in one}
    sent: dict[int, Entry] = {}
    faults: _LinkFaults = {}
    due: list[tuple[int, int, NodeId]] = []  # the time, the number of the message, and the receiver
    for entry in entries._for_reports() if isinstance(entries, RunTrace) else entries:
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
        if entry.get("action") in ("cut", "heal", "filter"):
            faults[node, entry.get("peer", ""), entry["action"] == "filter"] = entry
        if entry["event"] in ("deliver", "drop"):
            yield _with_filter(_with_message(entry, sent), faults)
        else:
            yield entry


def _with_filter(entry: Entry, faults: _LinkFaults) -> Entry:
    """Mark a message that a filter has lost. In the trace, its reason is that of a cut link."""
    link = entry["peer"], entry["node"]
    is_cut = faults.get((*link, False), {}).get("action") == "cut"
    if entry.get("reason") == "partition" and (*link, True) in faults and not is_cut:
        return {**entry, "is_filtered": True}
    return entry


def _with_message(entry: Entry, sent: Mapping[int, Entry]) -> Entry:
    sending = sent.get(entry["message_id"], entry)  # a damaged trace may have no such message
    message, sent_us = sending.get("message"), sending["time_us"]
    found = {**entry, "peer": sending["node"], "message": message, "sent_us": sent_us}
    if sending["event"] == "duplicate":
        found["is_duplicate"] = True
    if isinstance(times_us := sending.get("wire_us"), dict) and entry["node"] in times_us:
        found |= {"size": sending.get("size"), "wire_us": times_us[entry["node"]]}
    return found


def describe_entry(entry: Entry, wording: Wording) -> str:
    """Return what an entry says that is not about a message."""
    return _new_event(entry, wording).text


def _new_event(entry: Entry, wording: Wording, *, has_primary: bool = False) -> TimelineEvent:
    event = TimelineEvent([entry], entry["node"], wording)
    match entry["event"]:
        case "deliver" | "drop":
            _add_message(event, entry)
        case "timer":
            timer = entry["timer"]
            name = timer.get("name", timer) if isinstance(timer, dict) else timer
            event.mark, event.details = "t", [(f"timer {truncate(str(name))}",)]
        case "nemesis":
            event.mark, event.details = "!", [_describe_nemesis([entry], has_primary=has_primary)]
        case fault if fault in _FAULTS:
            event.mark, event.details = "!", [(_FAULTS[fault],)]
        case "invoke":
            event.mark, event.details = "?", [("requests ", format_value(entry["command"]))]
        case "primary":
            event.mark = ":"
            event.details = [(f"considers {truncate(entry['primary'] or 'nobody')} the primary",)]
        case "error":
            event.mark, event.details = "E", [(shortened(entry["error"]),)]
        case _:
            _add_effect(event, entry)
    return event


def _add_message(event: TimelineEvent, entry: Entry) -> None:
    reason = entry.get("reason")
    event.peer, event.label = entry["peer"], message_type(entry["message"])
    event.outcome = _OUTCOMES.get(str(reason), "")
    if "is_filtered" in entry:
        event.outcome = f"lost: a filter on the link drops {event.label}"
    if reason in ("loss", "partition"):
        event.is_lost = True
        event.node, event.peer = entry["peer"], event.node
    elif reason is not None:
        event.mark = "x"
    else:
        event.took_us = entry["time_us"] - entry["sent_us"]
        if isinstance(size := entry.get("size"), int) and isinstance(entry.get("wire_us"), int):
            waited = format_duration(entry["wire_us"])
            event.details.append((f"{format_size(size)}, {waited} for the bandwidth",))


def _describe_nemesis(entries: Sequence[Entry], *, has_primary: bool = False) -> Text:
    """Return a sentence for the entries of one fault: see `_is_same_fault`."""
    action, detail = entries[-1]["action"], entries[-1].get("detail")
    links = [(one["node"], one["peer"]) for one in entries if one.get("peer")]
    text = describe_fault_event(action, detail, entries[-1]["node"], links)
    if isinstance(detail, dict) and action in detail and "the primary" in text and not has_primary:
        text = describe_action(detail, "one node")  # the next entries name the node
    return (text if links else shortened(text),)


def _add_effect(event: TimelineEvent, entry: Entry) -> None:
    """Add what the node did: what it made durable, learned, answered and so on."""
    match entry["event"]:
        case "durable" if entry["item"] in event.wording.bookkeeping and len(event.entries) > 1:
            pass
        case name if name in event.wording.effects:
            mark, text = event.wording.effect(entry)
            event.mark = mark or event.mark
            event.details.append(text)
        case "learn":
            event.mark = "L"
            slot = describe_slot(entry["slot"])
            event.details.append(("learns ", format_value(entry.get("value")), f" in {slot}"))
        case "emit" if report := report_in(entry):
            event.details.append(describe_report(report))
        case "emit":
            what = entry["what"]
            noted = describe_message(what) if isinstance(what, dict) else short_repr(what)
            event.details.append((f"emits {noted}"[:DATA_MAX],))
        case "complete" if entry["outcome"] != "ok":
            event.details.append(("gives up ", format_value(entry["command"])))
        case "complete":
            result = f": {short_repr(entry['result'])}" if "result" in entry else ""
            event.details.append(("receives the reply to ", format_value(entry["command"]), result))
        case other:
            effect = (_OTHER_EFFECTS.get(other, truncate(other)),)
            if effect not in event.details:
                event.details.append(effect)
