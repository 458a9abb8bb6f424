"""The shortcuts for a long passing trace show what the full analysis shows."""

import re
from unittest.mock import patch

import pytest
from shell import in_process

from experiments.raft.raft import Raft
from paxos_des import Run, Scenario, simulate
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.selection import select_events, select_first_events
from paxos_des.report.telling import outline_of
from paxos_des.report.timeline import timeline
from paxos_des.report.view import view_of

PRESETS = [
    "duel",
    "2009",
    "lossy",
    "crashes",
    "partitions",
    "disk-faults",
    "everything",
    "own",
    "reconfigure",
]


@pytest.fixture(params=[(name, seed) for name in PRESETS for seed in (1, 2)], ids=str)
def run(request):
    name, seed = request.param
    keys = {"protocol": Raft} if name == "own" else {}
    return simulate(Scenario.named(name).replace(requests=4, **keys), seed=seed, record="trace")


@pytest.mark.sampled(every=3)
def test_an_outline_gives_the_summary_of_the_whole_story(run):
    whole = explanation_of(run).with_next_step()

    assert explanation_of(run, outline_of(run)).with_next_step() == whole


@pytest.mark.sampled(every=2)
def test_the_first_events_are_those_of_the_whole_selection(run):
    def shown(selected):
        return [re.sub(", like.*", "", one) if type(one) is str else id(one) for one in selected]

    events = list(timeline(run.trace, view_of(run.scenario).wording))
    for lines in (0, 3, 9):
        first = select_first_events(iter(events), lines)

        assert shown(first) == shown(select_events(events, None, lines))


def test_show_simulates_a_passing_trace_once(tmp_path):
    simulate("duel", seed=1).trace.save(file := tmp_path / "run.jsonl")

    with patch.object(Run, "_simulate", autospec=True, side_effect=Run._simulate) as simulated:
        assert "the verdict is ok" in in_process("show", str(file))[1]

    assert simulated.call_count == 1


def test_a_passing_run_shows_the_slot_that_an_unanswered_request_lost():
    faults = [
        {"at": "0ms", "filter": ["leader-0", "acceptor-[12]"], "types": ["Accept"]},
        {"at": "0ms", "cut": ["acceptor-0", "leader-1"]},
        {"at": "1ms", "request": "client-0", "asks": "leader-0"},
        {"at": "20ms", "request": "client-1", "asks": "leader-1"},
    ]
    scenario = Scenario(
        acceptors=3, clients=2, requests=0, delay="2ms", phase1="per-slot", heartbeats="off",
        initial_primaries="all", max_slots=1, horizon="100ms", faults=faults,
    )  # fmt: skip
    run = simulate(scenario, schedule=())

    _, lost, won, first, second = explanation_of(run, outline_of(run)).tables[0]

    assert (run.verdict, run.stats.unanswered) == ("ok", 1)
    assert re.match(r"\(1, 0\) +A ", lost)
    assert re.match(r"\(1, 1\) +B.*chosen", won)
    assert (first[:12], second[:12]) == ("A = client-0", "B = client-1")
