"""Draws a trace as a space-time diagram in ASCII.

There is a column for each node, time goes downwards, and arrows are messages. After Lamport, *Time,
Clocks, and the Ordering of Events in a Distributed System* (CACM 1978), where space goes up and
time to the right. A message is drawn where it arrives, with the time that it took.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from paxos_des.checks.check import Violation
from paxos_des.errors import printable
from paxos_des.names import NodeId, group_of
from paxos_des.report.selection import LINES_MAX, proves, select_events, select_first_events
from paxos_des.report.timeline import TimelineEvent, signs_of, timeline
from paxos_des.report.value_text import first_lines, hanging, packed
from paxos_des.report.wording import Entry, Wording
from paxos_des.sim.describe import format_duration

_COLUMN, _TIME, _TEXT_WIDTH, _WRAPS_MAX, _FURTHER_MAX = 11, 12, 100, 8, 8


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
    events = timeline(entries, wording)
    if violation is None:
        return draw(select_first_events(events, lines_max), wording)
    return draw(select_events(list(events), violation, lines_max), wording, violation)


def _heading(name: str) -> str:
    """Return the name of a node; if it is too long for a column, with less of its group."""
    group, dash, index = name.rpartition("-")
    return (group[: max(_COLUMN - 2 - len(index), 1)] + dash + index)[: _COLUMN - 1]


def draw(
    selected: Sequence[TimelineEvent | str], wording: Wording, *violations: Violation | None
) -> str:
    """Return a diagram of events. A text stands for events that are left out."""
    events = [one for one in selected if not isinstance(one, str)]
    nodes = nodes_of(events)
    lines = [" " * _TIME + "".join(f"{_heading(name):{_COLUMN}}" for name in nodes)]
    for one in selected:
        if isinstance(one, str):
            lines.append(f"{'':{_TIME}}{one}")
        else:
            lines += _lines(one, nodes, [it.check for it in violations if it and proves(one, it)])
    signs = signs_of(events, wording) | ({">": "proves the violation"} if any(violations) else {})
    lines += ["", "  ".join(f"{sign} {text}" for sign, text in signs.items())]
    return "".join(f"{printable(line.rstrip())}\n" for line in lines)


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
    further = ["".join(one) for one in event.details[kept:]]
    return replace(event, details=event.details[:kept]), first_lines(further, _FURTHER_MAX)


def _lines(event: TimelineEvent, nodes: Sequence[NodeId], checks: Sequence[str]) -> Iterator[str]:
    """Yield the lines of an event that proves the violation of these checks."""
    event, further = _with_further_changes(event)
    text, lanes = event.text, _lanes(event, nodes)
    if event.peer == event.node:  # there is no arrow for its type
        text = f"{event.label} to itself: {text}".removesuffix(": ")
    elif event.label not in lanes:  # the arrow has only its start
        text = f"{event.label}: {text}".removesuffix(": ")
    first, *rest = _wrapped("a duplicate: " * event.is_duplicate + text, "") or [""]
    if checks:
        first = f"{first}  <== violates {' and '.join(checks)}".lstrip()
    time = f"{'>' if checks else ' '}{format_duration(event.at_us):>{_TIME - 3}} "
    yield f"{time:{_TIME}}{lanes}{first}"
    rest += [line for one in further for line in _wrapped(one, "")]
    notes = first_lines(packed(event.notes, _TEXT_WIDTH - len("  ")))
    rest += [line for one in notes for line in _wrapped(one, "  ")]
    yield from (f"{'':{_TIME}}{'|'.ljust(_COLUMN) * len(nodes)}{line}" for line in rest)


def _wrapped(text: str, indent: str) -> list[str]:
    return hanging(printable(text), _TEXT_WIDTH, _WRAPS_MAX, indent, "      ")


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
    room = high - low - 1 - len(end)
    label = event.label[:room]
    if (here < there) == event.is_lost:
        arrow = f"o-{label.ljust(room, '-')}{end}"
    else:
        arrow = f"{end[::-1].replace('>', '<')}{label.rjust(room, '-')}-o"
    return f"{lanes[:low]}{arrow}{lanes[high + 1 :]}"
