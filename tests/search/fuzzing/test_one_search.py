"""A custom protocol has one search: at its own time scale, and with liveness runs of its own."""

import asyncio
import json
from typing import ClassVar

import pytest
from hypothesis import given, settings
from shell import in_process
from starter_bugs import starter_with

from experiments.raft.raft import Raft
from paxos_des import Node, NotSimulatedError, Program, Scenario, simulate
from paxos_des.search import fuzz
from paxos_des.search.fuzzing import patience
from paxos_des.search.fuzzing.strategies.lasting_share import with_lasting_faults
from paxos_des.testing import UntestedWarning, runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")
FIND = {"max_failures": 1, "shrink": False}
OWN = Scenario.named("own")
SLOW = {"protocol": Raft, "params": {"election_timeout": 5.0}}
QUIET = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


# The time scale.


@QUIET
def test_a_protocol_of_the_usual_speed_keeps_the_times_of_the_preset():
    report = fuzz(protocol=Raft, seeds=1)

    assert (report.time_scale, report.scenario) == (1, OWN.replace(protocol=Raft))


@QUIET
@pytest.mark.parametrize("keys", [{"nemesis.every": "70ms"}, {"nemesis": {"every": "70ms"}}])
def test_only_the_times_that_the_user_has_not_set_are_scaled(keys):
    report = fuzz(seeds=1, think_max="30ms", **SLOW, **keys)

    scenario, usual = report.scenario, OWN.replace(**keys)
    assert 10 <= report.time_scale <= 60
    assert (scenario.think_max_us, scenario.nemesis.every_us) == (30_000, 70_000)
    assert scenario.nemesis.until_us == report.time_scale * usual.nemesis.until_us
    assert scenario.request_timeout_us == report.time_scale * usual.request_timeout_us


@QUIET
def test_a_scaled_scenario_is_not_scaled_again():
    scaled = fuzz(seeds=1, **SLOW).scenario

    assert fuzz(scaled, 1).scenario == scaled
    assert fuzz(scaled, 1, time_scale=1).scenario.horizon_us >= OWN.horizon_us
    assert fuzz(scaled, 1, time_scale=1).scenario.nemesis == OWN.nemesis


def test_the_key_overrules_the_measurement_and_the_report_states_the_scale():
    words = "fuzz", "--protocol", Scenario(protocol=Raft).protocol, "--seeds=1", "--jobs=1"

    assert json.loads(in_process(*words, "--set=time_scale=3", "--json")[1])["time_scale"] == 3
    assert "\ntime scale  " in in_process(*words, "--set=params.election_timeout=5")[1]
    assert "time scale" not in in_process(*words)[1]


def test_a_single_run_says_that_it_ignores_the_key():
    with pytest.warns(UntestedWarning, match="time_scale has no effect"):
        simulate(Scenario(protocol=Raft, requests=1, time_scale=3), seed=0)


class Ticks(Node):
    def on_start(self):
        self.on_timer("tick")

    def on_timer(self, _):
        self.set_timer("tick", 0.03)

    def on_request(self, request):
        pass


@QUIET
def test_the_report_says_if_the_measuring_runs_saw_no_response():
    report = fuzz(protocol=Ticks, seeds=1, nodes=1)

    assert "saw no response" in str(report)
    assert report.time_scale == 1  # although its ticks are short


class CommitsLate(Ticks):
    def on_request(self, request):
        self.set_timer(request, 3)

    def on_timer(self, timer):
        if timer == "tick":
            self.set_timer("tick", 0.05)
        else:
            self.reply(timer)


@QUIET
def test_a_response_counts_although_the_measuring_client_has_given_up():
    assert fuzz(protocol=CommitsLate, seeds=1, nodes=1, client_retries="off").time_scale > 1


class Numberer(Program):
    """Starts after five seconds, and counts from 0 again after a crash."""

    packages: ClassVar = []

    async def main(self):
        await asyncio.sleep(5)
        for number in range(1_000):
            await asyncio.sleep(1)
            self.learned(number, self.random.random(), log=self.name)


@QUIET
def test_the_faults_reach_a_hosted_program_that_starts_late():
    [bug] = fuzz(protocol=Numberer, seeds=30, nodes=1, **FIND).bugs

    assert bug.failure.check == "agreement"
    assert bug.failure.scenario.horizon_us > OWN.horizon_us


# Liveness runs.


FAR_APART = {"a": {"b": "900ms"}, "b": {"a": "900ms"}}


def test_a_liveness_run_has_each_links_own_loss_until_the_faults_end():
    links = [{"from": "client-*", "to": "*", "drop": 0.0}]
    lasting = with_lasting_faults(OWN.replace(protocol=Raft, drop=0.5, links=links))

    sends = [one for one in simulate(lasting, seed=1).trace if one["event"] == "send"]

    def lost(is_client, is_early):
        delays = [
            delay
            for one in sends
            if one["node"].startswith("client") == is_client
            and (one["time_us"] < lasting.nemesis.until_us) == is_early
            and (is_client or not one["to"][0].startswith("node"))  # partitions spare clients
            for delay in one["delays_us"]
        ]
        return delays.count(None) / len(delays)

    assert lost(is_client=False, is_early=True) > 0.25
    assert lost(is_client=False, is_early=False) < 0.1
    assert lost(is_client=True, is_early=True) == 0


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    "keys",
    [
        {"drop": 0.6},
        {"delay": "400ms"},
        {"client_retries": "off"},
        {"fsync": "400ms"},
        {"latency_matrix": FAR_APART, "regions": {"*": "a", "node-[12]": "b"}},
    ],
    ids=str,
)
@QUIET
def test_a_correct_protocol_is_not_blamed_for_a_bad_network(keys):
    report = fuzz(protocol=Raft, seeds=6, nodes=3, checks=["liveness"], **keys)

    assert (report.violated, report.checked_for_liveness) == (0, 6)


def test_selecting_liveness_makes_only_liveness_runs():
    report = fuzz(protocol=Raft, seeds=6, checks=["liveness"])

    assert (report.verdict, report.checked_for_liveness) == ("ok", 6)


def test_a_condition_is_checked_despite_heavy_loss(tmp_path):
    protocol = starter_with("never_converges", tmp_path)

    [bug] = fuzz(protocol=protocol, seeds=30, drop=0.15, checks=["caught-up"], **FIND).bugs

    assert bug.failure.check == "caught-up"


def always(nodes):
    assert nodes


class Answers(Node):
    def on_request(self, request):
        self.learned(0, "value")
        self.reply(request)


class Converges(Answers):
    eventually: ClassVar = [always]


NO_QUORUM = {"protocol": Answers, "failed_nodes": 2, "nodes": 3, "requests": 3}


@QUIET
@pytest.mark.parametrize(
    ("keys", "check"),
    [(NO_QUORUM, "liveness"), ({"protocol": Converges, "strategy": "random-delays"}, "always")],
)
def test_a_check_without_a_deadline_is_unknown_unless_the_user_opts_out(keys, check):
    report = fuzz(seeds=3, **keys)

    assert report.verdict == "unknown"
    assert ("untested", check) in [(one.kind, one.subject) for one in report.diagnostics]
    opted_out = fuzz(seeds=3, liveness_deadline="none", **keys).diagnostics
    assert "untested" not in [one.kind for one in opted_out]


def test_the_text_has_the_reason_why_liveness_is_unknown():
    words = "--protocol", Scenario(protocol=Answers).protocol, "--set=nodes=3"

    code, printed, _ = in_process("fuzz", *words, "--set=failed_nodes=2", "--seeds=3", "--jobs=1")

    assert code == 3
    assert "liveness was never checked" in printed


@QUIET
def test_hypothesis_fails_if_no_example_can_check_liveness():
    test = settings(max_examples=3)(given(runs(scenarios(**NO_QUORUM)))(lambda _: None))

    with pytest.raises(NotSimulatedError, match="liveness was never checked"):
        test()


# Stuck, or only late.


class WaitsOutALease(Node):
    """Serves nobody for some time after a restart, and is busy meanwhile."""

    params: ClassVar = {"lease": 100}

    def on_start(self):
        self.until = self.now + self.params["lease"] * self.storage.get("has_started", False)
        self.storage["has_started"] = True
        self.on_timer("tick")

    def on_timer(self, _):
        self.set_timer("tick", 0.02)

    def on_request(self, request):
        if self.now >= self.until:
            self.learned(0, "value")
            self.reply(request)


LEASE = {"protocol": WaitsOutALease, "nodes": 1, "clients": 1, "time_scale": 1}


@QUIET
@pytest.mark.usefixtures("stalls_confirmed")
def test_a_cluster_that_waits_out_a_long_lease_is_only_late():
    report = fuzz(seeds=3, checks=["liveness"], **LEASE)

    assert (report.verdict, report.violated, report.stuck) == ("ok", 0, 0)
    assert report.late > 0


@QUIET
@pytest.mark.usefixtures("stalls_confirmed")
def test_hypothesis_does_not_blame_a_long_lease():
    deadlines = []

    @settings(max_examples=12)
    @given(runs("own", requests=4, **LEASE))
    def is_safe(run):
        deadlines.append(run.scenario.name == "random-deadline")

    is_safe()

    assert any(deadlines)


@QUIET
@pytest.mark.usefixtures("stalls_confirmed")
def test_a_stall_that_outlasts_the_confirmation_names_the_deadline(monkeypatch):
    monkeypatch.setattr(patience, "CONFIRMING_EVENTS", 5_000)

    report = fuzz(seeds=3, checks=["liveness"], params={"lease": 1e6}, **LEASE, **FIND)

    assert report.stuck == 1
    assert "liveness_deadline" in report.bugs[0].advice
