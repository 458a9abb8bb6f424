"""The cost of a report grows only with the run. It is counted in calls and bytes, never in time."""

import sys
from collections import deque
from dataclasses import dataclass
from itertools import permutations
from random import Random

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.report.charts.drawing import Drawing
from paxos_des.report.charts.run_chart import draw_overview
from paxos_des.report.differences import describe_update, trimmed, updates_between
from paxos_des.report.run_overview import Overview
from paxos_des.report.snapshots import Copier, is_same
from paxos_des.report.steps.call_recorder import CallRecorder
from paxos_des.report.telling import tell
from paxos_des.report.value_text import KnownTexts, describe_data


@dataclass
class Entry:
    value: object
    is_chosen: bool = False


class Helper:
    def __init__(self):
        self.count = 0


def seeded():
    return Random(0)  # noqa: S311 - test data


def calls_of(function):
    calls, outer = [], sys.getprofile()
    sys.setprofile(lambda _, event, __: event == "call" and calls.append(event))
    try:
        function()
    finally:
        sys.setprofile(outer)
    return len(calls)


LOGS = {
    "list": (list, lambda log, slot: log.append((slot, f"v{slot}"))),
    "dict": (dict, lambda log, slot: log.update({("client", slot): (slot, "v")})),
    "set": (set, lambda log, slot: log.add(("client", slot))),
    "objects": (list, lambda log, slot: log.append(Entry(f"v{slot}"))),
    "nested": (dict, lambda log, slot: log.update({slot: {"acks": {"a"}, "slot": slot}})),
    "log in an object": (lambda: Entry([]), lambda log, slot: log.value.append([slot])),
}


@pytest.mark.parametrize("kind", LOGS)
@pytest.mark.parametrize("named", [frozenset(), frozenset(("v7", "client"))], ids=["ok", "failed"])
def test_a_new_entry_takes_less_than_one_call_for_every_two_old_ones(kind, named):
    make, add = LOGS[kind]

    def cost(size):
        log, blocks, known, snapshots = make(), {}, KnownTexts(), [{}]

        def look():
            copier = Copier(has_private=True, blocks=blocks)
            snapshots.append(copier.copy_attributes({"log": log}, snapshots[-1]))
            describe_data(snapshots[-1]["log"], named=named, known=known)
            return list(map(describe_update, updates_between(*snapshots[-2:])))

        for slot in range(size):
            add(log, slot)
        look()
        add(log, size)
        return calls_of(look)

    assert cost(640) - cost(64) < (640 - 64) / 2


def change_something(state, random):
    log, table = state["log"], state["table"]
    entry, row = random.choice(log), random.choice(list(table.values()))
    changes = [
        lambda: log.append(Entry(Helper())),
        lambda: log.pop(random.randrange(len(log))),
        lambda: log.__setitem__(random.randrange(len(log)), entry),
        lambda: setattr(entry, "is_chosen", random.choice((True, 1, False))),
        lambda: setattr(entry.value, "count", random.random()),
        lambda: state.update(current=entry.value),
        lambda: row["acks"].add(random.random()),
        lambda: random.choice(table[0]["rows"]).append(1),
        lambda: table.update({random.random(): {"acks": set()}}),
        lambda: table.update({random.random(): table.pop(list(table)[-1])}),
        state["queue"].rotate,
        lambda: None,
    ]
    random.choice(changes)()


def test_a_snapshot_that_reuses_earlier_work_equals_a_fresh_one():
    table = {slot: {"acks": set()} for slot in range(40)}
    table[0]["rows"] = [[] for _ in range(40)]
    log = [Entry(Helper()) for _ in range(70)]
    state = {"log": log, "table": table, "queue": deque(range(40)), "current": None}
    random, blocks, snapshot = seeded(), {}, {}
    for _ in range(150):
        change_something(state, random)
        reusing, fresh = Copier(has_private=True, blocks=blocks), Copier(has_private=True)

        snapshot = reusing.copy_attributes(state, snapshot)

        assert is_same(snapshot, fresh.copy_attributes(state, {}))
        assert paths_of(reusing) == paths_of(fresh)


def paths_of(copier):
    return {address: path for address, (path, _) in copier.places.items()}


class Writer(Node):
    def on_start(self):
        self.log = []
        self.env.process(self.write())

    def write(self):
        while True:
            self.log.append(len(self.log))
            self.storage["length"] = len(self.log)
            yield self.env.timeout(0.01)


def run_of(protocol, steps):
    keys = {"nodes": 1, "faults": "none", "requests": 0, "stop_when": "horizon"}
    return simulate(Scenario(protocol=protocol, horizon=f"{10 * steps}ms", **keys), seed=1)


def test_a_story_keeps_no_copy_of_a_long_log_for_each_entry():
    story = tell(run_of(Writer, 200))
    updates = [update for call in story.active_calls for update in story.updates_of(call)]

    assert "log[190] = 190" in map(describe_update, updates)
    assert max(len(update.new) for update in updates if type(update.new) is list) < 10


@pytest.mark.parametrize("kind", [list, frozenset])
@pytest.mark.parametrize(
    "new", [range(101), range(103), range(98), [*range(90), 200], range(5, 100)]
)
def test_a_trimmed_update_reads_the_same(kind, new):
    (update,) = updates_between({"log": kind(range(100))}, {"log": kind(new)})

    assert describe_update(trimmed(update)) == describe_update(update)


class Ticker(Node):
    def on_start(self):
        self.set_timer("late", 50)
        self.env.process(self.tick())

    def on_timer(self, name):
        self.is_late = name == "late"

    def tick(self):
        while True:
            yield self.env.timeout(0.01)


def test_an_early_step_repeats_only_the_start_of_a_long_run(monkeypatch):
    run, steps = run_of(Ticker, 6_000), []
    begin = CallRecorder._begin
    monkeypatch.setattr(CallRecorder, "_begin", lambda *given: steps.append(1) or begin(*given))

    text = run.explain(step=1)

    assert len(steps) < 1_100
    assert "sets timer late (not fired by step 1001)" in text


def test_a_picture_grows_no_faster_than_the_square_of_the_node_count():
    def size(count):
        nodes, random = [f"node-{number}" for number in range(count)], seeded()
        cut = {"event": "nemesis", "action": "cut", "time_us": 1}
        links = [link for link in permutations(nodes, 2) if random.random() < 0.9]
        entries = [{**cut, "node": node, "peer": peer} for node, peer in links]
        draw_overview(drawing := Drawing(), Overview(nodes, entries, 10))
        return len(drawing.svg())

    assert size(50) < 100 * size(5)
