"""Says what a run does instead of making progress: which states, messages and timers repeat."""

import re
from collections import Counter, deque
from dataclasses import dataclass, field
from itertools import pairwise

from paxos_des.names import NodeId, group_of
from paxos_des.sim.describe import format_duration, format_size
from paxos_des.sim.events import SendEvent, TimerEvent, TraceEvent

_STATES_KEPT = 128
_ROUNDS_MIN = 3
"""How often a sequence of states must occur in a row to count as a cycle."""
_EVENTS_KEPT = 2_000
_KINDS_SHOWN, _NODES_SHOWN, _NAME_MAX = 6, 3, 40


@dataclass(slots=True)
class _Activity:
    """The messages of one type, or the timers of one name."""

    counts: Counter[NodeId] = field(default_factory=Counter)
    first_us: dict[NodeId, int] = field(default_factory=dict)
    last_us: dict[NodeId, int] = field(default_factory=dict)

    def add(self, entry: TraceEvent, count: int) -> None:
        self.counts[entry.node] += count
        self.first_us.setdefault(entry.node, entry.time_us)
        self.last_us[entry.node] = entry.time_us

    def repeating(self, end_us: int) -> Counter[NodeId]:
        """Return the counts of the nodes that are still repeating it. A node has stopped if it has
        been silent for longer than it was active.
        """
        counts = Counter[NodeId]()
        for node, last_us in self.last_us.items():
            active_us = last_us - self.first_us[node]
            if active_us and end_us - last_us <= active_us:
                counts[node] = self.counts[node]
        return counts


class LivelockDetector:
    """Keeps the last states, messages and timers of a run, to say what repeats."""

    def __init__(self) -> None:
        self._states: deque[tuple[int, object]] = deque(maxlen=_STATES_KEPT)
        self._events: deque[TraceEvent] = deque(maxlen=_EVENTS_KEPT)

    def restart(self) -> None:
        self._states.clear()

    def add(self, state: object, now_us: int) -> None:
        """Add the state after a node has started a ballot, or follows another primary."""
        self._states.append((now_us, state))

    def on_event(self, entry: TraceEvent) -> None:
        if (type(entry) is SendEvent and entry.to) or type(entry) is TimerEvent:
            self._events.append(entry)

    def describe(self, start_us: int, due_us: int, now_us: int) -> str:
        """Return sentences about the time from the start of a deadline until it was due; or until
        now, if later events or states have displaced most of those that were kept.
        """
        is_displaced = (
            len(self._events) == _EVENTS_KEPT and self._events[_EVENTS_KEPT // 2].time_us > due_us
        ) or (len(self._states) == _STATES_KEPT and self._states[_STATES_KEPT // 2][0] > due_us)
        end_us = now_us if is_displaced else due_us
        if len(self._events) == _EVENTS_KEPT:
            start_us = max(start_us, self._events[0].time_us)
        events = [one for one in self._events if start_us <= one.time_us <= end_us]
        repeats = _describe_repeats(events)
        sentences = [
            _describe_busiest_link(events, end_us - start_us),
            self._describe_cycle(end_us),
            repeats,
        ]
        times_us = (start_us, *(one.time_us for one in events), end_us)
        from_us, to_us = max(pairwise(times_us), key=lambda gap: gap[1] - gap[0])
        if not repeats or 2 * (to_us - from_us) > end_us - start_us:
            between = f"{format_duration(from_us)} and {format_duration(to_us)}"
            sentences.append(f"Between {between}, no message is sent and no timer fires.")
        return " ".join(filter(None, sentences))

    def _describe_cycle(self, end_us: int) -> str:
        kept = [one for one in self._states if one[0] <= end_us]
        states = [state for _, state in kept]
        for size in range(1, len(states) // _ROUNDS_MIN + 1):
            rounds = 1
            while states[-(rounds + 1) * size : -rounds * size] == states[-size:]:
                rounds += 1
            first_us, last_us = kept[-1 - (rounds - 1) * size][0], kept[-1][0]
            if rounds >= _ROUNDS_MIN and end_us - last_us < last_us - first_us:
                period = format_duration((last_us - first_us) // (rounds - 1))
                return (
                    f"The state repeats every {period} on average, at least {rounds} times up to "
                    f"{format_duration(last_us)}."
                )
        return ""


def _describe_repeats(events: list[TraceEvent]) -> str:
    """Return which messages and timers some node keeps having; empty if there are none."""
    messages: dict[str, _Activity] = {}
    timers: dict[str, _Activity] = {}
    for entry in events:
        if isinstance(entry, SendEvent):
            messages.setdefault(_type_of(entry.message), _Activity()).add(entry, len(entry.to))
        elif isinstance(entry, TimerEvent):
            timers.setdefault(_name_of(entry), _Activity()).add(entry, 1)
    lists = (
        ("messages", _listed(messages, "from", events)),
        ("timers", _listed(timers, "at", events)),
    )
    said = "; and ".join(f"these {what} repeat: {listed}" for what, listed in lists if listed)
    if not said:
        return ""
    first, last = (format_duration(events[place].time_us) for place in (0, -1))
    return f"In a sample from {first} to {last}, {said}."


def _describe_busiest_link(events: list[TraceEvent], waited_us: int) -> str:
    """Return what occupies the link whose bandwidth delays a message most; empty unless that is
    most of the message's delay, and a hundredth of the time that was waited.
    """
    sent = [one for one in events if isinstance(one, SendEvent) and one.wire_us]
    waits = [
        (wire_us, one.node, target)
        for one in sent
        for target, delay_us in zip(one.to, one.delays_us, strict=False)
        if 2 * (wire_us := (one.wire_us or {}).get(target, 0)) > (delay_us or 0)
    ]
    if not waits or 100 * max(waits)[0] < waited_us:
        return ""
    wire_us, source, target = max(waits)
    sizes, counts = Counter[str](), Counter[str]()
    for one in sent:
        if one.node == source and target in (one.wire_us or ()):
            sizes[_type_of(one.message)] += one.size or 0
            counts[_type_of(one.message)] += 1
    ((name, size),) = sizes.most_common(1)
    times = "once" if counts[name] == 1 else f"{counts[name]:,} times"
    return (
        f"The bandwidth from {source} to {target} delays messages by up to "
        f"{format_duration(wire_us)}; {name[:_NAME_MAX]} takes most of it ({times}, "
        f"{format_size(size)} in all)."
    )


def _type_of(message: object) -> str:
    """Return the type of a message. A saved trace has the messages of users as tables."""
    return str(message.get("type")) if isinstance(message, dict) else type(message).__name__


def _name_of(entry: TimerEvent) -> str:
    """Return the name of a timer without its numbers: a retry may have a new one each time."""
    name = re.sub(r"\d+", "#", str(getattr(entry.timer, "name", entry.timer)))
    return name if len(name) <= _NAME_MAX else f"{name[: _NAME_MAX - 1]}…"


def _listed(kinds: dict[str, _Activity], preposition: str, events: list[TraceEvent]) -> str:
    """Return the most frequent of the kinds that repeat, each with its count and its nodes."""
    repeating, end_us = [], events[-1].time_us if events else 0
    for name, one in kinds.items():
        if counts := one.repeating(end_us):
            first_us = min(one.first_us[node] for node in counts)
            is_late = first_us - events[0].time_us > end_us - first_us
            repeating.append((name, counts, f" since {format_duration(first_us)}" * is_late))
    repeating.sort(key=lambda one: -one[1].total())
    items = []
    for name, counts, since in repeating[:_KINDS_SHOWN]:
        nodes = _describe_nodes(counts)
        items.append(f"{name[:_NAME_MAX]} ({counts.total():,} times {preposition} {nodes}{since})")
    if len(repeating) > _KINDS_SHOWN:
        items.append(f"{len(repeating) - _KINDS_SHOWN:,} more")
    return ", ".join(items)


def _describe_nodes(names: Counter[NodeId]) -> str:
    if len(names) <= _NODES_SHOWN:
        return ", ".join(sorted(names))
    kinds = Counter("client" if group_of(name) == "client" else "node" for name in names)
    counts = sorted(kinds.items(), reverse=True)
    return " and ".join(f"{count} {kind}{'s' if count > 1 else ''}" for kind, count in counts)
