"""Draws a trace as a Mermaid sequence diagram: text that many web pages and editors render.

The syntax is described at https://mermaid.js.org/syntax/sequenceDiagram.html: `->>` is a message
that arrives, `--x` one that is lost, and `Note over` an event at one node.
"""

import re
from collections.abc import Iterable

from paxos_des.checks.check import Violation
from paxos_des.names import NodeId
from paxos_des.report.ascii_diagram import nodes_of
from paxos_des.report.selection import proves, select_events
from paxos_des.report.timeline import TimelineEvent, timeline
from paxos_des.report.wording import Entry, Wording
from paxos_des.sim.describe import format_duration


def mermaid_of(entries: Iterable[Entry], violation: Violation | None, wording: Wording) -> str:
    """Return the diagram, with the same events as `diagram_of` shows."""
    selected = select_events(list(timeline(entries, wording)), violation)
    nodes = nodes_of(one for one in selected if not isinstance(one, str))
    names = {name: f"n{place}" for place, name in enumerate(nodes)}
    all_nodes = ",".join(dict.fromkeys(("n0", f"n{len(nodes) - 1}")))
    lines = ["sequenceDiagram"]
    lines += [f"    participant {names[name]} as {_plain(name)}" for name in nodes]
    for one in selected:
        if isinstance(one, str):
            lines.append(f"    Note over {all_nodes}: {_plain(one)}")
            continue
        lines.append(_line(one, names))
        if violation is not None and proves(one, violation):
            lines.append(f"    Note over {names[one.node]}: {_plain(violation.check)} is violated")
    return "\n".join(lines) + "\n"


def _line(event: TimelineEvent, names: dict[NodeId, str]) -> str:
    here, text, at = names[event.node], _plain(event.text), format_duration(event.at_us)
    if event.peer is None:
        return f"    Note over {here}: {at} {text}"
    there = names[event.peer]
    if event.is_lost:
        ends = f"{here}--x{there}"
    else:
        ends = f"{there}{'--x' if event.mark == 'x' else '->>'}{here}"
    return f"    {ends}: {_plain(f'{event.label} {event.text}')} ({at})"


def _plain(text: str) -> str:
    """Return text without Mermaid syntax: `;` would end the line, and `#` start an entity."""
    line = " ".join(text.split())
    return re.sub(r"[#;<>]", lambda found: f"#{ord(found[0])};", line) or "-"
