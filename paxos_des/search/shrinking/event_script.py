"""Scripts: lists of named events that are made to happen in order, and nothing else.

An event that cannot happen when it is next in the script is skipped. If a message is not there,
another message of the same type on the same link replaces it: the one with the most fields in
common. So a message of a later ballot or slot does not keep the events alive that led to that
ballot or slot. This follows Scott et al., *Minimizing Faulty Executions of Distributed Systems*
(DEMi, NSDI 2016).

`executed_events` returns the script of a failing run.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple, TypeVar

import msgspec

from paxos_des.cluster.scheduled_run import what_of
from paxos_des.names import NodeId
from paxos_des.sim.choices import canonical_json
from paxos_des.sim.describe import describe_message, stored_item
from paxos_des.sim.environment import Call
from paxos_des.sim.event_kinds import EnabledEvent, EventKind
from paxos_des.sim.scheduler import Action, Allowed, ScheduledEnvironment, Scheduler
from paxos_des.sim.trace import Trace

T = TypeVar("T")
EVERYTHING = Allowed(frozenset(("happen", "lose", "double")), frozenset(), frozenset())


class EventName(NamedTuple):
    """Names an event in the same way in each run."""

    kind: EventKind
    node: NodeId  # where it happens; for a message, its receiver
    peer: NodeId = ""  # the sender of a message
    type: str = ""  # the type of a message, or the name of a timer
    what: str = "{}"  # what identifies the message, timer or write: see `ChoiceKey`
    copy: int = 1  # which of several equal messages on the link it is
    again: int = 0  # 1 for the duplicate of a message that has been delivered before
    action: Action = "happen"  # `double` if a duplicate of the message arrives later

    @property
    def description(self) -> str:
        """The event in a sentence."""
        node, what = self.node, msgspec.json.decode(self.what)
        match self.kind:
            case "deliver":
                first = {key: what[key] for key in ("type", "slot") if key in what}
                duplicate = "a duplicate of " if self.again else ""
                message = f"{duplicate}the {describe_message(first | what)} from {self.peer}"
                number = "" if self.copy == 1 else f" (equal message number {self.copy})"
                return f"{node} receives {message}{number}"
            case "timer":
                slot = f" of slot {what['slot']}" if "slot" in what else ""
                return f"{node}'s timer {self.type}{slot} fires"
            case "fsync":
                item = stored_item(what.get("append", what.get("rewrite", {})))
                return f"{node} completes the fsync of {item}"
            case "crash":
                return f"{node} crashes"
            case "restart":
                return f"{node} restarts"

    def to_dict(self) -> dict[str, Any]:
        """Return the event as failure files hold it: its name, and a sentence under `says`."""
        table: dict[str, Any] = {"event": self.kind, "node": self.node}
        if self.kind == "deliver":
            table |= {"peer": self.peer, "message": msgspec.json.decode(self.what)}
            table |= {"copy": self.copy} | ({"again": self.again} if self.again else {})
        elif self.kind in ("timer", "fsync"):
            table[self.kind] = msgspec.json.decode(self.what)
        return table | {"says": self.description}


def name_of_event(kind: EventKind, node: NodeId, peer: NodeId, content: object) -> EventName:
    """Return the name of an event, as the first one with this content."""
    if kind in ("crash", "restart"):
        return EventName(kind, node)
    return EventName(kind, node, peer, _type_of(kind, content), what_of(kind, content))


class ScriptedScheduler:
    """Lets the events of a script happen in order; skips those that cannot happen.

    Attributes
    ----------
    marks
        The number of trace events before each event of the script.
    """

    def __init__(self, script: Iterable[EventName], trace: Trace) -> None:
        self._left = iter(script)
        self._trace = trace
        self._delivered: list[tuple[EnabledEvent, Action]] = []
        self.marks: list[int] = []

    def next_event(
        self, events: list[EnabledEvent], _: frozenset[Action]
    ) -> tuple[Action, int] | None:
        for wanted in self._left:
            place = self._place_of(wanted, events)
            if place is not None:
                self.marks.append(self._trace.events)
                if wanted.kind == "deliver":
                    self._delivered.append((events[place], wanted.action))
                return wanted.action, place
        return None

    def _place_of(self, wanted: EventName, events: list[EnabledEvent]) -> int | None:
        places = [
            place
            for place, (_, kind, node, peer, content, _) in enumerate(events)
            if node == wanted.node
            and peer == wanted.peer
            and kind == wanted.kind
            and _type_of(kind, content) == wanted.type
        ]
        if len(places) <= 1:
            return places[0] if places else None  # the event itself, or its only replacement
        kind, what = wanted.kind, wanted.what
        equal = [place for place in places if what_of(kind, events[place].content) == what]
        if len(equal) > 1:
            return self._copy_among(wanted, equal, events)
        if equal:
            return equal[0]
        fields = _fields(what)
        return max(  # the youngest one of the best
            reversed(places),
            key=lambda place: len(fields & _fields(what_of(kind, events[place].content))),
        )

    def _copy_among(self, wanted: EventName, equal: list[int], events: list[EnabledEvent]) -> int:
        """Return the place of the copy that the script names, or else of the nearest one."""
        delivered = [
            (event, action)
            for event, action in self._delivered
            if (event.node, event.peer) == (wanted.node, wanted.peer)
            and what_of("deliver", event.content) == wanted.what
        ]
        # A duplicate is like its original, but for a higher number.
        originals = {
            (event.parent, id(event.content)): event.number
            for event, action in delivered
            if action == "double"
        }

        def original_of(event: EnabledEvent) -> int:
            return min(event.number, originals.get((event.parent, id(event.content)), event.number))

        known = (*(event for event, _ in delivered), *(events[place] for place in equal))
        sent = sorted(set(map(original_of, known)))
        return min(equal, key=lambda at: abs(sent.index(original_of(events[at])) + 1 - wanted.copy))


class ScriptedEnvironment(ScheduledEnvironment):
    """Runs a script or another scheduler, allows every action, and names what has happened."""

    def __init__(self, scheduler: Scheduler, steps_max: int) -> None:
        super().__init__(scheduler, step_us=1, steps_max=steps_max, allowed=EVERYTHING)

    def _change(self, action: Action, event: EnabledEvent, call: Call) -> Action:
        assert event.kind == "deliver", f"cannot {action} {event}: it is not a message"
        self._duplicate(event, call)
        return action

    def names(self) -> list[EventName]:
        """Return the names of the events that have happened, in order."""
        events = sorted((*(event for _, event in self.executed), *self.enabled))
        copies = copy_numbers(
            (event.number, event.peer, event.node, event.content)
            for event in events
            if event.kind == "deliver" and event.number not in self.copies
        )
        names: list[EventName] = []
        for action, event in self.executed:
            name = name_of_event(event.kind, event.node, event.peer, event.content)
            if event.kind == "deliver":
                number = self.copies.get(event.number, event.number)
                again = int(number != event.number)
                name = name._replace(copy=copies[number], again=again, action=action)
            names.append(name)
        return names


def copy_numbers(sent: Iterable[tuple[T, NodeId, NodeId, Any]]) -> dict[T, int]:
    """Return which of several equal messages on its link each message is, from 1.

    A message is given by a key, its sender, its receiver, and its content.
    """
    counts: Counter[tuple[NodeId, NodeId, str]] = Counter()
    found = {}
    for key, source, target, message in sent:
        link = source, target, what_of("deliver", message)
        counts[link] += 1
        found[key] = counts[link]
    return found


def causal_past(events: Sequence[EnabledEvent], recent: Iterable[int]) -> list[int]:
    """Return the places of some events and of their causal past, in order.

    The causes of an event are the event before it at the same node, and the event that sent its
    message or set its timer (Lamport, *Time, Clocks, and the Ordering of Events in a Distributed
    System*, CACM 1978).
    """
    places = {event.number: place for place, event in enumerate(events)}
    before: list[int | None] = []
    last_at: dict[NodeId, int] = {}
    for place, event in enumerate(events):
        before.append(last_at.get(event.node))
        last_at[event.node] = place
    past: set[int] = set()
    waiting = list(recent)
    while waiting:
        place = waiting.pop()
        if place not in past:
            past.add(place)
            causes = (before[place], places.get(events[place].parent))
            waiting += [cause for cause in causes if cause is not None]
    return sorted(past)


def _type_of(kind: EventKind, content: Any) -> str:  # noqa: ANN401 - a message, a timer or a batch
    if kind == "deliver":
        return type(content).__name__
    return content.name if kind == "timer" else ""


def _fields(what: str) -> frozenset[tuple[str, str]]:
    """Return the fields that identify an event, with their values."""
    table = msgspec.json.decode(what)
    items = table.items() if isinstance(table, dict) else ()
    return frozenset((key, canonical_json(value)) for key, value in items)
