"""Runs with plots are ordinary schedules that keep the user's keys."""

import gc
from itertools import pairwise

import pytest
from garbage import only_new_garbage
from search.fuzzing.strategies import small_bugs
from search.fuzzing.strategies.checkpointed_store import Server
from sizes import sized

from experiments.detection.bugs import BUGS
from paxos_des import Scenario
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.faults.steps import watch_steps
from paxos_des.cluster.signature import TraceSignature
from paxos_des.search import fuzz
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import could_be_drawn, keeps_bound
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.ruled_out import ruled_out_parts
from paxos_des.search.fuzzing.strategies.kinds import KINDS, allowed_kinds
from paxos_des.search.fuzzing.strategies.plots.plot_runs import TRICKS
from paxos_des.search.fuzzing.strategies.runs import Setup

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.filterwarnings("ignore:the preset is changed"),
]
PIPELINED = BUGS["pipelined.stale-accepted"].twin_keys()["protocol"]
WITHOUT_PLOTS = ("log gaps", "faults at steps")


def plotted_runs(scenario, seeds, kinds=None):
    """Yield runs of each kind with plots, each with its seed and its search."""
    setup = Setup(scenario, CHECKS, guided=None)
    allowed = [kind for kind in allowed_kinds(scenario, "aimed") if kind not in WITHOUT_PLOTS]
    for seed in range(seeds):
        for kind in kinds or allowed:
            yield KINDS[kind].start(setup).short_run(seed), seed, setup.step_faults


def faults_in(short, *kinds):
    return [fault for fault in map(fault_of, short.faults) if fault.kind in kinds]


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    ("protocol", "keys"),
    [
        (small_bugs.Counter, {}),
        (small_bugs.Counter, {"nodes": 5, "drop": 0.05, "duplicate": 0.2}),
        (Server, {"duplicate": 0, "nemesis.kinds": ["partition"]}),
        (Server, {"transport": "ordered"}),
        (small_bugs.Backup, {"nemesis.until": "300ms"}),
        (PIPELINED, {"duplicate": 0, "delay": "uniform 1ms 40ms"}),
        (None, {}),
    ],
    ids=str,
)
def test_a_correct_protocol_passes_runs_that_its_scenario_allows(protocol, keys):
    scenario = Unnamed(protocol, keys).scenario() if protocol else Scenario.named("partitions")

    for short, _, search in plotted_runs(scenario, sized(ci=1, full=100)):
        nemesis = short.scenario.nemesis
        assert short.attempt.violation is None
        assert could_be_drawn(search.reported_scenario(short), short.overrides)
        assert could_be_drawn(scenario, short.overrides)
        assert keeps_bound(scenario, scenario.nemesis, short.faults)
        for fault in map(fault_of, short.faults):
            assert fault.kind in scenario.nemesis.may_draw
            assert nemesis.lasts_us[0] <= fault.duration_us <= nemesis.lasts_us[1]
            assert fault.at_us + fault.duration_us <= scenario.nemesis.until_us
        for earlier, later in pairwise(faults_in(short, "crash", "pause")):
            assert earlier.at_us + earlier.duration_us < later.at_us


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("keys", [{}, {"duplicate": 0.2, "drop": 0.05}, {"drop": 0}], ids=str)
def test_the_overrides_repeat_the_run(keys, monkeypatch):
    sent, observe = [], TraceSignature.observe

    def observe_sends(signature, cluster):
        observe(signature, cluster)
        sent.append(steps := [])
        machines = map(cluster.machines.get, cluster.scenario.roles.servers)
        watch_steps(machines, lambda it: steps.append((cluster.env.now, it.node, it.message)))

    monkeypatch.setattr(TraceSignature, "observe", observe_sends)
    scenario = Unnamed(small_bugs.Counter, keys).scenario()
    for short, seed, search in plotted_runs(scenario, sized(ci=1, full=20)):
        search.repeat(short, seed)
        first, again = sent[-2:]
        assert first
        assert first[: len(again)] == again[: len(first)]


@pytest.mark.parametrize(
    ("keys", "fates"),
    [
        ({}, {"drop", "delay", "duplicate"}),
        ({"duplicate": 0}, {"drop", "delay"}),
        ({"transport": "ordered"}, set()),
        ({"delay": "5ms"}, set()),
    ],
    ids=str,
)
def test_single_messages_get_only_the_fates_that_their_links_allow(keys, fates):
    scenario, found = Unnamed(small_bugs.Counter, keys).scenario(), set()

    for short, _, _ in plotted_runs(scenario, 5, ["takeovers"]):
        found |= {override.key.kind for override in short.overrides if override.answer}

    assert found & {"drop", "delay", "duplicate"} == fates


def test_no_node_crashes_before_a_write_that_changes_nothing():
    def crashes(protocol):
        runs = plotted_runs(Unnamed(protocol, {}).scenario(), 20, ["lagging splits"])
        return [fault for short, _, _ in runs for fault in faults_in(short, "crash")]

    assert crashes(small_bugs.Backup)  # the methods of its stored values would raise
    assert not crashes(small_bugs.Rewrites)


def test_a_run_with_plots_leaves_no_garbage():
    setup = Setup(Scenario.named("partitions"), CHECKS, guided=None)
    kinds = [KINDS[name].start(setup) for name in ("takeovers", "shifting quorums")]
    for kind in kinds:  # the first runs prepare their variants
        kind.short_run(0)
    with only_new_garbage():
        assert all(kind.short_run(0).overrides for kind in kinds)
        assert gc.collect() == 0


@pytest.mark.parametrize(
    ("keys", "tricks", "kinds"),
    [
        ({}, set(), set()),
        ({"duplicate": 0}, {"late duplicates"}, set()),
        (
            {"drop": 0},
            {"lost or late messages"},
            {"log gaps", "held messages", "old answers", "comebacks", "stale messages"},
        ),
        ({"disk_faults.torn": 0}, {"torn writes"}, {"split writes", "lagging splits"}),
        ({"think_max": "1s"}, {"scripted requests"}, {"deposed leaders", "catch-ups"}),
        (
            {"nemesis.without": ["pause"]},
            {"pauses"},
            {"long pauses", "liveness after pauses"},
        ),
    ],
    ids=str,
)
def test_each_key_that_bars_a_plot_is_named(keys, tricks, kinds):
    ruled_out = ruled_out_parts(Unnamed(small_bugs.Counter, keys).scenario())

    assert ruled_out.keys() == tricks | kinds
    assert all(key.startswith(named) for (named,) in ruled_out.values() for key in keys)


def test_the_report_names_the_key_but_lists_only_kinds_as_ruled_out():
    report = fuzz(protocol=small_bugs.Counter, seeds=1, duplicate=0)

    assert [row for row in report.not_tried if "late duplicates" in row and "duplicate" in row[-9:]]
    assert report.ruled_out == {}
    assert TRICKS.keys().isdisjoint(KINDS)


def test_the_built_in_paxos_gets_partitions_instead_of_held_messages():
    planned = planned_kinds(Scenario.named("partitions"))

    assert {"takeovers", "shifting quorums"} <= set(planned)
    assert "held messages" not in planned
