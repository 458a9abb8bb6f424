"""Draws a trace as a space-time diagram in ASCII.

There is a column for each node, time goes downwards, and arrows are messages. After Lamport, *Time,
Clocks, and the Ordering of Events in a Distributed System* (CACM 1978), where space goes up and
time to the right. A message is drawn where it arrives, with the time that it took.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from paxos_des.checks.check import Violation
from paxos_des.errors import printable
from paxos_des.names import NodeId, group_of
from paxos_des.report.timeline import TimelineEvent, signs_of, timeline
from paxos_des.report.wording import Entry, Wording
from paxos_des.sim.describe import format_duration

LINES_MAX = 60
AFTER = 2
"""Lines that follow the last one that proves a violation."""

_COLUMN, _TIME, _TEXT_MAX, _FURTHER_MAX = 11, 12, 160, 8


def diagram_of(
    entries: Iterable[Entry],
    violation: Violation | None,
    wording: Wording,
    *,
    lines_max: int = LINES_MAX,
) -> str:
    """Return a trace as an ASCII diagram: see `select_events`. The events that prove the violation
    are marked.
    """
    return draw(select_events(entries, violation, wording, lines_max), wording, violation)


def draw(
    selected: Sequence[TimelineEvent | int], wording: Wording, violation: Violation | None = None
) -> str:
    """Return a diagram of events. A number stands for so many events that are left out."""
    events = [one for one in selected if not isinstance(one, int)]
    nodes = nodes_of(events)
    lines = [" " * _TIME + "".join(f"{name[: _COLUMN - 1]:{_COLUMN}}" for name in nodes)]
    for one in selected:
        if isinstance(one, int):
            lines.append(f"{'':{_TIME}}… {one:,} left out")
        else:
            first, further = _with_further_changes(one)
            lines.append(_line(first, nodes, violation))
            lines += [f"{'':{_TIME}}{'|'.ljust(_COLUMN) * len(nodes)}{text}" for text in further]
    signs = signs_of(events, wording) | ({">": "proves the violation"} if violation else {})
    lines += ["", "  ".join(f"{sign} {text}" for sign, text in signs.items())]
    return "".join(f"{printable(line.rstrip())}\n" for line in lines)


def select_events(
    entries: Iterable[Entry],
    violation: Violation | None,
    wording: Wording,
    lines_max: int = LINES_MAX,
) -> list[TimelineEvent | int]:
    """Return the events to show. A number stands for so many events that are left out.

    Shown are the events that prove the violation, those before the last of them, and a few more.
    Without a violation, the first events are shown.
    """
    events = list(timeline(entries, wording))
    proof = [number for number, one in enumerate(events) if proves(one, violation)]
    end = min(proof[-1] + 1 + AFTER if proof else lines_max, len(events))
    selected: list[TimelineEvent | int] = []
    following = 0
    for number in sorted({*proof, *range(max(0, end - lines_max), end), len(events)}):
        if number > following:
            selected.append(number - following)
        selected += events[number : number + 1]
        following = number + 1
    return selected


def proves(event: TimelineEvent, violation: Violation | None) -> bool:
    return violation is not None and not set(violation.evidence).isdisjoint(event.numbers)


def nodes_of(events: Iterable[TimelineEvent]) -> list[NodeId]:
    return sort_nodes(node for one in events for node in reversed(one.nodes))


def sort_nodes(found: Iterable[NodeId]) -> list[NodeId]:
    """Return nodes without duplicates: clients first, then each group as it comes, by number."""
    nodes = dict.fromkeys(found)
    groups = ["client", *map(group_of, nodes)]
    return sorted(nodes, key=lambda name: (groups.index(group_of(name)), len(name), name))


def _with_further_changes(event: TimelineEvent) -> tuple[TimelineEvent, list[str]]:
    """Return an event, and the texts of further lines if it changes files."""
    kept = int(event.peer is None)  # else the message needs the first line
    if sum("says" in entry for entry in event.entries) <= kept:
        return event, []
    further = ["".join(one)[:_TEXT_MAX] for one in event.details[kept:]]
    if (more := len(further) - _FURTHER_MAX) > 1:
        further[_FURTHER_MAX:] = [f"… and {more:,} more"]
    return replace(event, details=event.details[:kept]), further


def _line(event: TimelineEvent, nodes: Sequence[NodeId], violation: Violation | None) -> str:
    text = event.text
    if event.peer == event.node:  # there is no arrow for its type
        text = f"{event.label} to itself: {text}".removesuffix(": ")
    elif " " in event.label and len(event.label) > _COLUMN - 4:  # the arrow has only its start
        text = f"{event.label}: {text}".removesuffix(": ")
    if len(text) > _TEXT_MAX:
        text = f"{text[:_TEXT_MAX]}…"
    sign = " "
    if violation is not None and proves(event, violation):
        sign, text = ">", f"{text}  <== violates {violation.check}"
    time = f"{sign}{format_duration(event.at_us):>{_TIME - 3}} "
    return f"{time:{_TIME}}{_lanes(event, nodes)}{text}"


def _lanes(event: TimelineEvent, nodes: Sequence[NodeId]) -> str:
    """Return a line for each node, and what the event draws over it: `o-Accept---->V` for a message
    that arrives, `o-Accept--x |` for one that is lost.
    """
    lanes = "|".ljust(_COLUMN) * len(nodes)
    here = nodes.index(event.node) * _COLUMN
    if event.peer is None or event.peer == event.node:
        return f"{lanes[:here]}{event.mark}{lanes[here + 1 :]}"
    there = nodes.index(event.peer) * _COLUMN
    low, high = sorted((here, there))
    end = "x |" if event.is_lost else f">{event.mark}"
    label = event.label[: _COLUMN - 1 - len(end)]
    room = high - low - 1 - len(end)
    if (here < there) == event.is_lost:
        arrow = f"o-{label.ljust(room, '-')}{end}"
    else:
        arrow = f"{end[::-1].replace('>', '<')}{label.rjust(room, '-')}-o"
    return f"{lanes[:low]}{arrow}{lanes[high + 1 :]}"
