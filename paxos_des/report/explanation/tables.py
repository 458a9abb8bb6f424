"""What may follow the steps: the votes in a slot, the operations of clients, and threads."""

from collections.abc import Iterator

from paxos_des.names import index_of
from paxos_des.report.charts.operations_chart import chart_of_violation
from paxos_des.report.explanation.moments import COLUMNS, wrapped
from paxos_des.report.explanation.watching import judged_us
from paxos_des.report.selection import proves
from paxos_des.report.story.changes import first_lines
from paxos_des.report.story.reader import round_order
from paxos_des.report.story.story import ROUNDS_MAX, Story
from paxos_des.report.value_text import format_value, truncate
from paxos_des.sim.describe import format_duration

_LABEL = 11
_CELL_TEXTS = {"unsynced": "vote sent", "lost": "vote lost"}
_UNSYNCED_LEGEND = "vote sent: the acceptor sent Accepted, but has no durable Voted record for it"


def tables_of(story: Story) -> Iterator[list[str]]:
    """Yield the lines of each table; none if it has no content."""
    yield rounds_table(story)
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
    waiting = ["".join(step.text) for step in story.steps if step.kind == "waiting"]
    for texts in (stalls, threads, waiting if run.first_violation else []):
        yield [line for text in first_lines(texts) for line in wrapped(text, most=6)]


def rounds_table(story: Story) -> list[str]:
    """Return what the voters did in the slot, up to the violation: a line for each round."""
    if story.slot is None:
        return []
    table = story.tables[story.slot]
    cells = {
        (label, node): format_value(value) if what == "vote" else _CELL_TEXTS.get(what, what)
        for row, label, node, what, value in table.cells
        if row <= story.judged_row
    }
    if not cells:
        return []
    labels = {label for label, _ in cells}
    voters = sorted({node for _, node in cells}, key=index_of)
    chosen = {label for row, label, _ in table.chosen if row <= story.judged_row}
    width = min(
        max(map(len, (*voters, *cells.values()))) + 4, (COLUMNS - 2 * _LABEL) // len(voters)
    )
    rows = [(f"slot {story.slot}", *voters, "")]
    for label in sorted(labels, key=round_order)[-ROUNDS_MAX:]:
        row = (cells.get((label, node), "") for node in voters)
        rows.append((label, *row, "chosen" if label in chosen else ""))
    lines = (
        first.ljust(_LABEL) + "".join(truncate(it, width - 1).ljust(width) for it in others) + last
        for first, *others, last in rows
    )
    legend = [_UNSYNCED_LEGEND] if _CELL_TEXTS["unsynced"] in cells.values() else []
    return [*(line.rstrip() for line in lines), *legend]
