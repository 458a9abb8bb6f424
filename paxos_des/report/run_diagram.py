"""The diagram of a run that can be repeated. It has more than a trace: how each event changes its
node, and where the first rule is broken.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import replace

import msgspec

from paxos_des.cluster.run import Run
from paxos_des.names import NodeId, group_of
from paxos_des.report.ascii_diagram import diagram_of, draw
from paxos_des.report.differences import describe_update
from paxos_des.report.selection import proves, select_events
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.report.telling import try_to_tell
from paxos_des.report.timeline import TimelineEvent
from paxos_des.report.value_text import message_type
from paxos_des.report.view import view_of
from paxos_des.sim.link_words import join_names

EVENTS_MAX = 250


def diagram_of_run(
    run: Run, lines_max: int = EVENTS_MAX, steps: Collection[int] = (), node: NodeId | None = None
) -> str:
    """Return a diagram that has the rows of some `steps`, too; with a `node`, all rows in which it
    takes part. The run is simulated again.
    """
    wording, violation = view_of(run.scenario).wording, run.first_violation
    story = None if violation is not None and violation.runaway else try_to_tell(run)
    if story is None:
        return diagram_of(run.trace, run.first_violation, wording)
    violation, first = story.run.first_violation, story.first_broken
    if first is not None:  # its earlier evidence is shown too, but breaks no rule
        first = msgspec.structs.replace(first, evidence=tuple(sorted(first.evidence)[-1:]))
    if node is not None:
        own = [row for row in _explained(story) if node in row.affected]
        return draw(list(own), wording, violation, first)
    needed, noise = {*steps, *_needed(story)}, set(_noise(story))
    rows = {at: row for at, row in enumerate(_explained(story)) if at in needed or at not in noise}

    def places(numbers: Collection[int]) -> set[int]:
        return {place for place, at in enumerate(rows) if at in numbers}

    selected = select_events(
        list(rows.values()),
        violation,
        lines_max,
        needed=places(needed),
        changing=places({at for changes in story.states.values() for at, _ in changes if at}),
        causes=places(set(story.led)),
    )
    return draw(selected, wording, violation, first)


def _needed(story: Story) -> Iterator[int]:
    """Yield the rows of faults and broken rules, and the message or timer that broke each rule."""
    yield from (step.row for step in story.steps if step.kind == "fault")
    handled: dict[NodeId, int] = {}
    for at, row in enumerate(story.rows):
        if row.entries[0]["event"] in ("deliver", "timer"):
            handled[row.node] = at
        if proves(row, story.run.first_violation) or proves(row, story.first_broken):
            yield from (handled.get(row.node, at), at)
        elif row.is_duplicate or row.entries[0].get("reason") == "loss":
            yield at


def _noise(story: Story) -> Iterator[int]:
    """Yield the rows of heartbeats, of clients' disks, and of invariants that are still broken."""
    error = None
    for at, row in enumerate(story.rows):
        entry = row.entries[0]
        is_of_client = entry["event"] == "durable" and group_of(row.node) == "client"
        is_known = row.mark == "E" and entry["error"] == error and len(row.entries) == 1
        error = entry.get("error", error)
        if is_of_client or is_known or all(map(row.wording.is_heartbeat, row.entries)):
            yield at


def _explained(story: Story) -> Iterator[TimelineEvent]:
    """Yield the rows with their notes, and without what these or the violation say already."""
    crashed = {row.node for row in story.rows if row.entries[0]["event"] == "crash"}
    violation, sends = story.run.first_violation, _sends(story)
    calls = defaultdict[int, list[HandlerCall]](list)
    for call in story.active_calls:
        calls[story.first_row_of(call)].append(call)
    for at, row in enumerate(story.rows):
        if row.mark == "E" and violation and row.entries[0]["error"] in violation.message:
            yield replace(row, details=row.details[1:])
        elif not story.has_attributes:
            yield row
        elif group_of(row.node) == "client":
            is_none = any(one.get("outcome") == "ok" and "result" not in one for one in row.entries)
            yield replace(row, details=[*row.details, ("the result is None",)]) if is_none else row
        else:
            updates = [update for call in calls[at] for update in story.updates_of(call)]
            notes = list(map(describe_update, updates))
            notes += [text for call in calls[at] for text in story.remarks.get(call, ())]
            notes = [note for note in notes if (note,) not in row.details]
            if any(call.kind == RESTART for call in calls[at]):
                notes.insert(0, "changed since its crash:" if notes else "no attribute is lost")
            notes += [f"sends {kind} to {join_names(to)}" for kind, to in sends[at].items()]
            shown = row if row.node in crashed else _without_stored_values(row)
            yield replace(shown, notes=notes, updates=updates)


def _sends(story: Story) -> dict[int, dict[str, dict[NodeId, None]]]:
    """Return what each row sends, and to whom. The fields of a message are shown where it arrives,
    if it does.
    """
    arrived = {row.entries[0].get("message_id") for row in story.rows}
    sends = defaultdict[int, dict[str, dict[NodeId, None]]](dict)
    for entry in story.entries:
        if entry["event"] != "send" or not story.rows:
            continue
        at, message = story.row_of(entry["index"]), entry["message"]
        while at and story.rows[at].is_lost:  # the same step has sent that message too
            at -= 1
        row = story.rows[at]
        if (row.node, row.at_us) == (entry["node"], entry["time_us"]):
            is_drawn = entry["index"] in arrived
            kind = message_type(message) if is_drawn else row.wording.whole(message)
            sends[at].setdefault(kind, {}).update(dict.fromkeys(entry["to"]))
    return sends


def _without_stored_values(row: TimelineEvent) -> TimelineEvent:
    details = [tuple(part for part in one if not part.startswith(" = ")) for one in row.details]
    return replace(row, details=details)
