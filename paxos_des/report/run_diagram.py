"""The diagram of a run that can be repeated. It has more than a trace: how each event changes its
node, and where the first rule is broken.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

import msgspec

from paxos_des.cluster.run import Run
from paxos_des.names import NodeId, group_of
from paxos_des.report.ascii_diagram import diagram_of, draw
from paxos_des.report.selection import proves, select_events
from paxos_des.report.story.changes import whole_message
from paxos_des.report.story.story import Story
from paxos_des.report.telling import try_to_tell
from paxos_des.report.timeline import TimelineEvent
from paxos_des.report.value_text import describe_data, message_type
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
        own = [row for row in _explained(story) if node in row.nodes]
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
    arrived = {row.entries[0].get("message_id") for row in story.rows}
    violation = story.run.first_violation
    for at, row in enumerate(story.rows):
        if row.mark == "E" and violation and row.entries[0]["error"] in violation.message:
            yield replace(row, details=row.details[1:])
        elif story.differences is None:
            yield row
        elif group_of(row.node) == "client":
            is_none = any(one.get("outcome") == "ok" and "result" not in one for one in row.entries)
            yield replace(row, details=[*row.details, ("the result is None",)]) if is_none else row
        else:
            notes = []
            if (change := story.differences.get(at)) is not None:
                notes = [one for one in change.texts if (one,) not in row.details]
                if change.is_restart:
                    notes.insert(0, "changed since its crash:" if notes else "no attribute is lost")
            notes += _sends(story, at, arrived)
            shown = row if row.node in crashed else _without_stored_values(row)
            yield replace(shown, notes=notes, updates=change.updates if change else ())


def _sends(story: Story, at: int, arrived: Collection[int | None]) -> Iterator[str]:
    """Yield what a row sends. The fields of a message are shown where it arrives, if it does."""
    targets: dict[str, list[NodeId]] = {}
    for entry in story.outputs.get(at, ()):
        if entry["event"] == "send":
            message, is_drawn = entry["message"], entry["index"] in arrived
            kind = message_type(message) if is_drawn else whole_message(message, story.rows[at])
            targets.setdefault(kind, []).extend(entry["to"])
    for kind, nodes in targets.items():
        yield f"sends {kind} to {join_names(dict.fromkeys(nodes))}"


def _without_stored_values(row: TimelineEvent) -> TimelineEvent:
    values = [f" = {describe_data(one.get('value'))}" for one in row.entries if "item" in one]
    details = [tuple(part for part in one if part not in values) for one in row.details]
    return replace(row, details=details)
