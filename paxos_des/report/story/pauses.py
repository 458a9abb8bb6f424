"""Tells of a pause of the whole cluster in one sentence, instead of two for each node."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from paxos_des.names import NodeId
from paxos_des.report.story.reader import Step
from paxos_des.report.timeline import TimelineEvent
from paxos_des.sim.describe import format_duration
from paxos_des.sim.link_words import join_names


def with_pauses_merged(
    steps: list[Step], rows: Sequence[TimelineEvent], names: Sequence[NodeId]
) -> list[Step]:
    """Merge the steps of nodes that pause together, if they are most of these nodes."""
    pauses = defaultdict[int, dict[NodeId, Step]](dict)  # by time
    ends: dict[int, Step] = {}  # by the row of a pause
    latest: dict[NodeId, int] = {}
    for step in steps:
        if step.kind == "fault" and step.override is None:
            row = rows[step.row]
            if row.entries[0]["event"] == "pause":
                pauses[row.at_us][row.node], latest[row.node] = step, step.row
            elif row.entries[0]["event"] == "resume" and row.node in latest:
                ends[latest.pop(row.node)] = step
    changed: dict[int, Step | None] = {}  # by `id`
    for at_us, paused in pauses.items():
        others = [name for name in names if name not in paused]
        if len(paused) <= max(1, len(others)):
            continue
        text = (
            f"all nodes but {join_names(others)} are paused" if others else "all nodes are paused"
        )
        resumptions = [ends[one.row] for one in paused.values() if one.row in ends]
        if resumptions:  # a node that another fault keeps paused still gets a step of its own
            end_us = min(rows[one.row].at_us for one in resumptions)
            text += f" for {format_duration(end_us - at_us)}"
            changed |= {id(one): None for one in resumptions if rows[one.row].at_us == end_us}
        first, *rest = paused.values()
        changed |= dict.fromkeys(map(id, rest)) | {id(first): replace(first, text=(text,))}
    return [kept for step in steps if (kept := changed.get(id(step), step)) is not None]
