"""The writes that a node's state shows already, although a crash would still lose them."""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import chain, groupby
from operator import itemgetter

from paxos_des.names import NodeId
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import Text, truncate
from paxos_des.sim.describe import stored_item

_NAMES_MAX = 3  # more would push the node's state out of view


def pending_writes(story: Story) -> dict[NodeId, list[tuple[int, Text]]]:
    """Return, by node, from which row on which note applies. It is empty if all is durable."""
    edges = defaultdict[NodeId, list[tuple[int, str, int]]](list)
    for node, name, first_row, end_row in _writes(story):
        if first_row < end_row:
            edges[node] += [(first_row, name, 1), (end_row, name, -1)]
    notes = defaultdict[NodeId, list[tuple[int, Text]]](list)
    for node, changes in edges.items():
        pending = Counter[str]()
        for row, simultaneous in groupby(sorted(changes, key=itemgetter(0)), itemgetter(0)):
            for _, name, change in simultaneous:
                pending[name] += change
            pending = +pending
            notes[node].append((row, _note(list(pending))))
    return notes


def _writes(story: Story) -> Iterator[tuple[NodeId, str, int, int]]:
    """Yield the node and name of each change to a server's storage, the row in which it is made,
    and the row in which it becomes durable or the node crashes.
    """
    scenario = story.run.scenario
    if not scenario.has_disks or scenario.definition.declared.has_programs:
        return  # a `Program` has files, and decides itself when to sync them
    durable_rows = defaultdict[HandlerCall | None, list[int]](list)
    crashes = defaultdict[NodeId, list[int]](list)
    for entry in story.entries:
        if entry["event"] == "durable":
            durable_rows[story.recorder.owner(entry["index"])].append(story.row_of(entry["index"]))
        elif entry["event"] == "crash":
            crashes[entry["node"]].append(story.row_of(entry["index"]))
    never = len(story.rows)
    for call in story.recorder.calls:
        if call.is_of_client or not call.writes or not never or call.at_us > story.rows[-1].at_us:
            continue
        first_row = story.first_row_of(call)
        later_crashes = crashes[call.node][bisect_right(crashes[call.node], first_row) :]
        crash_row = later_crashes[0] if later_crashes else never
        ends = iter(durable_rows[call])  # in the order of its changes
        for item, key, *_ in chain.from_iterable(call.writes):
            name = truncate(stored_item({"item": item, "key": key}))
            yield call.node, name, first_row, min(next(ends, never), crash_row)


def _note(names: list[str]) -> Text:
    if len(names) > _NAMES_MAX:
        names = [*names[:_NAMES_MAX], f"{len(names) - _NAMES_MAX:,} more"]
    return (f"not yet durable: {', '.join(names)}",) if names else ()
