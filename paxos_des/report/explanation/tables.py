"""What may follow the steps: the votes in a slot, the operations of clients, and threads."""

from collections.abc import Iterable, Iterator
from itertools import dropwhile

from paxos_des.names import index_of
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.charts.operations_chart import chart_of_violation
from paxos_des.report.explanation.moments import COLUMNS, wrapped
from paxos_des.report.explanation.watching import judged_us
from paxos_des.report.selection import proves
from paxos_des.report.story.reader import ROUNDS_MAX
from paxos_des.report.story.slot_values import SlotValues
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import first_lines
from paxos_des.scenario.scenario import pluralize
from paxos_des.sim.describe import format_duration

_LABEL = 11
CELL_MAX = 20
"""A longer value gets a name, so that a table has room for four acceptors."""
_CELL_TEXTS = {"unsynced": "vote sent", "lost": "vote lost"}
_UNSYNCED_LEGEND = "vote sent: the acceptor sent Accepted, but has no durable Voted record for it"


def tables_of(story: Story, values: SlotValues) -> Iterator[list[str]]:
    """Yield the lines of each table; none if it has no content."""
    yield rounds_table(story, values)
    run = story.run
    chart = chart_of_violation(story.overview.exchanges, run.first_violation, run.scenario)
    yield list(chart.lines()) if chart else []
    stalls = [
        f"from {format_duration(at_us)} to {format_duration(one.stalled_until_us or 0)}, "
        f"{node}'s {one}"
        for at_us, node, one in reversed(story.stalls)
    ]
    nodes = dict.fromkeys(row.node for row in story.rows if proves(row, run.first_violation))
    time = format_duration(judged_us(run))
    threads = [
        f"At {time}, {node}'s {one}" for node in nodes for one in story.threads.get(node, ())
    ]
    for texts in (stalls, [] if story.recorder.waits else threads):  # the table of waits has them
        yield _paragraphs(texts)


def states_of(story: Story) -> list[str]:
    """Return what each node has when a deadline is missed."""
    steps = story.steps if story.run.first_violation else ()
    return _paragraphs(["".join(step.text) for step in steps if step.kind == "waiting"])


def _paragraphs(texts: list[str]) -> list[str]:
    return [line for text in first_lines(texts) for line in wrapped(text, most=6)]


def rounds_table(story: Story, values: SlotValues | None = None) -> list[str]:
    """Return what the voters did in the slot, up to the violation: a line for each round."""
    if story.slot is None:
        return []
    values = values or story.slot_values()
    reader, slot, last_row, evidence = story.reader, story.slot, story.judged_row, story.evidence
    table = reader.tables[slot]
    cells = {}
    for row, label, node, what, value in table.cells:
        if row <= last_row:
            cells[label, node] = what, value
    if not cells:
        return []
    chosen = {label for row, label, _ in table.chosen if row <= last_row}
    every = sorted(dict.fromkeys(label for label, _ in cells), key=reader.round_order)
    needed = reader.rounds_in(evidence)
    voted = {label for (label, _), (what, _) in cells.items() if what != "promise"}
    if evidence and voted:  # promises below every vote say nothing
        every = list(dropwhile(lambda label: label not in voted | needed, every))
    labels = _shown_rounds(every, chosen, needed)
    involved = sorted({node for _, node in cells} | table.voters, key=index_of)
    voters = involved if table.voters or not reader.acceptors else reader.acceptors
    title = describe_slot(slot)
    label_width = max(_LABEL, *(len(label) + 2 for label in (title, *labels)))
    texts = {
        place: values.label(value) if what == "vote" else _CELL_TEXTS.get(what, what)
        for place, (what, value) in cells.items()
        if place[0] in labels
    }
    longest = max(map(len, (*voters, *texts.values())))
    width = max(longest + 2, min(longest + 4, (COLUMNS - label_width - _LABEL) // len(voters)))

    def line(first: str, others: Iterable[str], last: str = "") -> str:
        middle = "".join(text.ljust(width) for text in others)
        return f"{first:{label_width}}{middle}{last}".rstrip()

    lines = [line(title, voters)]
    for label in labels:
        outcome = "chosen" if label in chosen else ""
        lines.append(line(label, (texts.get((label, node), "") for node in voters), outcome))
    if len(every) > len(labels):
        lines.append(f"… and {pluralize(len(every) - len(labels), 'other ballot')}")
    if any(what == "unsynced" for what, _ in cells.values()):
        lines.append(_UNSYNCED_LEGEND)
    return lines


def _shown_rounds(labels: list[str], chosen: set[str], needed: set[str]) -> list[str]:
    """Of many sorted rounds, keep the `needed` ones, the first that chooses, and the highest."""
    first_chosen = next((label for label in labels if label in chosen), None)
    kept = sorted(labels, key=lambda label: label in needed or label == first_chosen)[-ROUNDS_MAX:]
    return [label for label in labels if label in kept]
