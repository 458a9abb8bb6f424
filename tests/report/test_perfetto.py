"""Traces for Perfetto, read as Perfetto reads them."""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cache
from itertools import pairwise
from math import inf
from pathlib import Path
from typing import Any

import pytest
from failures import duel_failure
from shell import in_process

from experiments.primary_backup import Register
from paxos_des import Scenario, simulate
from paxos_des.report.perfetto import DEPTH, LENGTH_US, perfetto_of
from paxos_des.report.timeline import Entry, with_deliveries
from paxos_des.report.view import view_of

SCENARIOS = {
    "2009": Scenario.named("2009").replace(requests=20),
    "everything": Scenario.named("everything").replace(requests=20),
    "own": Scenario.named("own").replace(protocol=Register),
    "reconfigure": Scenario.named("reconfigure"),
}
LOST = ("loss", "partition")

in_every_run = pytest.mark.parametrize("name", SCENARIOS)


@dataclass
class Slice:
    row: str
    name: str
    start_us: float
    depth: int
    about: dict[str, Any]
    end_us: float = inf


@dataclass
class Picture:
    """What Perfetto shows. An arrow has a slice at each end."""

    slices: list[Slice] = field(default_factory=list)
    starts: dict[int, Slice] = field(default_factory=dict)
    ends: dict[int, Slice] = field(default_factory=dict)
    lost: list[tuple[str, str, int]] = field(default_factory=list)
    requests: dict[str, list[int]] = field(default_factory=lambda: defaultdict(list))


def read(text: str) -> Picture:
    """Read a file. Simultaneous events keep their order, and each row has a stack of slices. An
    arrow is attached to the top of a stack, which must not be an instant.
    """
    events = json.loads(text)
    rows = {
        event["tid"]: event["args"]["name"]
        for event in events
        if event.get("name") == "thread_name"
    }
    picture = Picture()
    stacks: defaultdict[str, list[Slice]] = defaultdict(list)
    has_instant = dict.fromkeys(rows.values(), False)
    for event in sorted(events, key=lambda event: event.get("ts", 0)):
        row, at_us, phase = rows.get(event["tid"], ""), event.get("ts", 0), event["ph"]
        if phase in ("B", "E", "i"):
            has_instant[row] = phase == "i"
        if phase == "B":
            begun = Slice(row, event["name"], at_us, len(stacks[row]), event.get("args", {}))
            stacks[row].append(begun)
            picture.slices.append(begun)
        elif phase == "E":
            ended = stacks[row].pop()
            ended.end_us = at_us
            ended.about |= event.get("args", {})
        elif phase in ("s", "f"):
            assert not has_instant[row]
            assert (phase == "f") == (event["id"] in picture.starts)
            (picture.starts if phase == "s" else picture.ends)[event["id"]] = stacks[row][-1]
        elif phase == "i":
            picture.lost.append((row, event["args"]["to"], int(at_us)))
        elif phase in ("b", "e"):
            picture.requests[event["id"]].append(at_us)
    return picture


@cache
def draw(name: str) -> tuple[tuple[Entry, ...], Picture]:
    """Return the events of a run, and its picture."""
    run = simulate(SCENARIOS[name], seed=1, record="trace")
    return tuple(with_deliveries(run.trace)), read(
        perfetto_of(run.trace, view_of(run.scenario).wording)
    )


@in_every_run
def test_arrows_lead_from_where_messages_were_sent_to_where_they_were_handled(name: str) -> None:
    events, picture = draw(name)
    sent = [event for event in events if event["event"] in ("send", "duplicate")]
    arrivals = [event for event in events if event["event"] in ("deliver", "drop")]
    lost = [event for event in arrivals if event.get("reason") in LOST]
    handled = [event for event in arrivals if event.get("reason") not in (*LOST, "end")]
    starts = {number: picture.starts[number] for number in picture.ends}

    assert len(picture.starts) == sum(len(event["to"]) for event in sent)
    assert Counter(
        (starts[number].row, int(starts[number].start_us), end.row, int(end.start_us))
        for number, end in picture.ends.items()
    ) == Counter((one["peer"], one["sent_us"], one["node"], one["time_us"]) for one in handled)
    assert Counter(picture.lost) == Counter(
        (one["peer"], one["node"], one["time_us"]) for one in lost
    )


@in_every_run
def test_the_slices_of_a_node_are_short_and_nested(name: str) -> None:
    _, picture = draw(name)
    levels: defaultdict[tuple[str, int], list[Slice]] = defaultdict(list)
    for one in picture.slices:
        levels[one.row, one.depth].append(one)

    assert max(one.depth for one in picture.slices) < DEPTH
    for (row, _), slices in levels.items():
        assert all(one.end_us <= following.start_us for one, following in pairwise(slices))
        if " " not in row:  # not a row for a fault
            assert all(0 < one.end_us - one.start_us <= LENGTH_US for one in slices)


@in_every_run
def test_faults_last_as_long_as_in_the_trace(name: str) -> None:
    events, picture = draw(name)
    expected = {
        *spans(events, "paused", "pause", "resume", "crash"),
        *spans(events, "down", "crash", "restart"),
        *spans(events, "failed", "fail", "heal"),
    }

    found = {(one.row, one.start_us, one.end_us) for one in picture.slices if " " in one.row}
    assert found == expected


def spans(
    events: Iterable[Entry], fault: str, begin: str, *ends: str
) -> Iterator[tuple[str, float, float]]:
    """Yield where, from when and until when a fault lasts. A node is also down if its disk is
    damaged, so that it refuses to recover.
    """
    since: dict[str, int] = {}
    for event in events:
        node, at_us = event["node"], event["time_us"]
        if event["event"] in ends and node in since:
            yield f"{node} {fault}", since.pop(node), at_us
        if event["event"] == begin or (event.get("refused") and fault == "down"):
            since[node] = at_us
    for node, at_us in since.items():
        yield f"{node} {fault}", at_us, inf


@in_every_run
def test_requests_last_until_the_client_knows_the_outcome(name: str) -> None:
    events, picture = draw(name)
    expected: defaultdict[str, list[int]] = defaultdict(list)
    for event in events:
        if event["event"] in ("invoke", "complete"):
            expected[str(event["command"])].append(event["time_us"])

    assert len(expected) >= 20
    assert picture.requests == expected


def test_show_prints_a_failure_and_its_saved_trace(tmp_path: Path) -> None:
    duel_failure().save(tmp_path / "it.json")
    duel_failure().replay("trace").trace.save(tmp_path / "run.jsonl")

    code, printed, _ = in_process("show", str(tmp_path / "it.json"), "--perfetto")
    assert code == 0
    assert in_process("show", str(tmp_path / "run.jsonl"), "--perfetto") == (0, printed, "")
    accept = next(one for one in read(printed).slices if one.name == "Accept")
    assert accept.about == {
        "from": "leader-0", "slot": 0, "ballot": "(1, 0)", "value": "client-0 #0 put x 0",
        "details": "(1, 0) slot 0 after 1.56 ms; votes for client-0 #0 put x 0",
    }  # fmt: skip
