"""Once faults have ended, Paxos answers within a bound. If it stalls, it says why."""

import re
import warnings
from pathlib import Path

import pytest
from shell import in_process
from sizes import in_parts

from paxos_des import Scenario, simulate
from paxos_des.paxos import Leader, StableProposer
from paxos_des.sweep import sweep
from tests.paxos.everyday_clusters import draw, misses

STALLS = Path(__file__).parent / "stalls"


def stall(name, **keys):
    return Scenario.load(STALLS / f"{name}.toml").replace(**keys)


def warnings_of(function, *arguments, **options):
    with warnings.catch_warnings(record=True, action="always") as caught:
        function(*arguments, **options)
    return "\n".join(str(warning.message) for warning in caught)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@in_parts(ci=25, quality=50, full=5_000)
def test_drawn_clusters_answer_within_their_bound_and_later_without_a_wait(seeds):
    for seed in seeds:
        assert misses(draw(seed), seed) == [], seed


@pytest.mark.parametrize("seed", [488, 491, 674])
def test_clusters_that_are_prone_to_stall_keep_that_law(seed):
    assert misses(draw(seed), seed) == []


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize(
    ("name", "keys", "within_ms", "count"),
    [
        ("lagging-primary", {}, 6_000, 70),
        ("dead-first-contact", {"requests": 600}, 1_000, 510),
        ("dead-first-contact", {"requests": 600, "client_retries": "off"}, 1_000, 530),
        ("silent-follower", {}, 6, 1),
        ("missed-prepare", {}, 40, 195),
        ("one-refusal", {}, 5_000, 50),
        ("per-slot-restart", {"drop": 0, "delay": "600ms"}, 8_000, 30),
        ("idle-change", {}, 10, 50),
        ("idle-change", {"phase1": "per-slot"}, 10, 50),
        ("missed-slots", {}, 12_000, 45),
        ("redirect-loop", {}, 10, 330),
        ("short-lag", {}, 5_000, 60),
    ],
)
def test_requests_are_in_time_in_scenarios_that_invite_a_stall(name, keys, within_ms, count):
    run = simulate(stall(name, **keys), record="nothing")

    assert run.verdict != "violated"
    assert sum(latency_us <= within_ms * 1000 for latency_us in run.stats.reply_us) >= count


def test_a_leader_does_not_redirect_to_a_primary_that_it_no_longer_hears():
    faults = [
        {"at": "1500ms", "crash": "leader-2"},
        {"at": "1500ms", "pause": "leader-1", "duration": "5s"},
    ]
    run = simulate(stall("silent-follower", leaders=3, first_contact="leader-1", faults=faults))

    assert list(run.stats.reply_us) == [6_000]


def test_a_subclass_sees_phase_1_while_a_lease_is_in_the_way():
    class ReadsPhase(StableProposer):
        def _begin_phase2(self, phase1):
            assert self.phase is phase1
            super()._begin_phase2(phase1)

    class Mine(Leader):
        def __init__(self, *arguments):
            super().__init__(*arguments, stable=ReadsPhase)

    assert simulate(stall("one-refusal", protocol=Mine)).finished


def test_a_lease_at_one_acceptor_does_not_cost_the_promises_of_each_round():
    cuts = [
        {"at": "1100ms", "cut": ["leader-1", other], "ways": "both"}
        for other in ("leader-0", "client-0", "acceptor-[1-8]")
    ]
    lossy = [{"from": "leader-0", "to": "acceptor-[1-8]", "drop": 0.5}]
    keys = {"acceptors": 9, "quorums": "flexible 8 2", "requests": 10, "horizon": "30s"}

    assert simulate(stall("one-refusal", faults=cuts, links=lossy, **keys)).finished


EARLY = [{"at": "1010ms", "crash": "acceptor-[01]"}]
LOST_BEAT = {"drop": 0, "faults": [{"at": "3s", "cut": ["leader-1", "leader-0"], "duration": "2s"}]}
REASONS = [
    ("idle-change", {"faults": EARLY}, "never took effect", {"reconfiguration_lag": 1}),
    ("restart-after-change", {}, "leaders store no log", {"snapshot_interval": 5}),
    ("flexible", {"failed_acceptors": 2, **LOST_BEAT}, "check_quorum=on", {"check_quorum": "on"}),
    (
        "missed-prepare",
        {"faults": [], "delay": "300ms"},
        "lease_duration=1200ms",
        {"lease_duration": "1200ms"},
    ),
]


@pytest.mark.parametrize(("name", "keys", "reason", "cure"), REASONS)
def test_a_run_says_why_it_stalls_and_not_with_the_cure(name, keys, reason, cure):
    scenario = stall(name, horizon="15s", **keys)

    assert reason in warnings_of(simulate, scenario)
    assert warnings_of(simulate, scenario, **cure) == ""


@pytest.mark.parametrize(
    ("name", "keys"),
    [
        ("idle-change", {"faults": [{"at": "2010ms", "crash": "acceptor-[0-3]"}]}),
        ("flexible", {"failed_acceptors": 2, "faults": [{"at": "1500ms", "crash": "leader-1"}]}),
        ("flexible", {"failed_acceptors": 1, **LOST_BEAT}),
    ],
)
def test_no_setting_is_blamed_for_another_cause(name, keys):
    assert warnings_of(simulate, stall(name, horizon="15s", **keys)) == ""


@pytest.mark.parametrize("options", [(), ("--default-schedule",)])
def test_the_command_says_the_reason_once(options):
    *_, errors = in_process("run", str(STALLS / "restart-after-change.toml"), *options)

    assert errors.count("leaders store no log") == 1


def test_a_sweep_names_the_points_that_stall():
    scenario = stall("missed-prepare", faults=[], requests=30)
    vary = {"delay": ["20ms", "300ms", "400ms"]}

    said = warnings_of(sweep, vary, scenario, replications=2, deadline="3s", jobs=1)

    assert re.search("with delay=300ms, .*lease_duration.*likewise in 1 other", said)


@pytest.mark.parametrize(
    "keys", [{}, {"max_in_flight": 1}, {"clients": 12}, {"clients": 2, "max_in_flight": 6}]
)
def test_requests_are_spread_or_a_warning_says_that_they_are_not(keys):
    scenario = Scenario(requests=12, first_contact="spread", **keys)
    first_asked = {}
    for entry in simulate(scenario, record="trace").trace:
        if entry["event"] == "send" and entry["node"].startswith("client"):
            first_asked.setdefault(str(entry["message"]), entry["to"][0])

    is_spread = [*first_asked.values()].count("leader-0") == 6
    assert is_spread != ("spread" in warnings_of(simulate, scenario))


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_no_noops_fill_a_huge_lag():
    run = simulate(stall("idle-change", reconfiguration_lag=10**6, faults=[]))

    assert not any("noop" in history for history in run.leader_histories.values())
