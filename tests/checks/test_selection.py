"""A check stops only if the user turns that check off."""

import json

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.checks import CHECKS
from paxos_des.search import fuzz
from paxos_des.sweep import rerun, sweep
from paxos_des.sweep.provenance import ATTRIBUTE
from paxos_des.testing import assert_safe


def never_hit(nodes):
    assert not any(node.is_hit for node in nodes)


def always_true(_nodes):
    pass


class Greets(Node):
    is_hit = False

    def on_start(self):
        self.send(self.peers, 1)
        self.learned(0, 1)

    def on_message(self, _sender, _message):
        self.is_hit = True


class Hit(Greets):
    invariants = (never_hit, always_true)


class HitOnInstance(Greets):
    def on_start(self):
        self.invariants = [never_hit]
        super().on_start()


class NeverDecides(Greets):
    invariants = (always_true,)

    def on_start(self):
        self.send(self.peers, 1)

    def on_message(self, _sender, message):
        if message == 2:
            self.learned(0, message)


def without(omitted):
    return [name for name in CHECKS if name != omitted]


PAIR = ["agreement", "stable-history"]


@pytest.mark.parametrize("protocol", [Hit, HitOnInstance])
@pytest.mark.parametrize("checks", [*map(without, ("lost-write", "liveness", "agreement")), PAIR])
def test_a_list_of_built_in_checks_keeps_the_invariants(protocol, checks):
    assert simulate(protocol=protocol, scenario="own", checks=checks).verdict == "violated"


@pytest.mark.parametrize("checks", [["agreement"], [*PAIR, "always-true"]])
def test_one_check_or_a_list_with_invariants_runs_no_others(checks):
    assert simulate("own", protocol=Hit, checks=checks).verdicts["never-hit"] == "not checked"


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_with_a_list_keeps_the_invariants():
    assert fuzz(Scenario(protocol=Hit), 1, checks=PAIR, jobs=1).verdict == "violated"


def test_a_sweep_with_a_list_keeps_the_invariants_unless_an_earlier_release_made_it():
    table = sweep({}, Scenario(protocol=Hit), checks=PAIR, replications=1, diagnose=False)
    assert list(table["violation"]) == ["never-hit"]

    table = sweep({}, Scenario(protocol=Hit), checks=["agreement"], replications=1, diagnose=False)
    old = {"version": "0.15.0", "checks": PAIR}
    table.attrs[ATTRIBUTE] = json.dumps(json.loads(table.attrs[ATTRIBUTE]) | old)
    assert rerun(table, 0).verdict == "ok"


def test_a_trace_that_was_saved_without_the_invariants_is_shown_without_them(tmp_path):
    run = simulate(Scenario(protocol=Hit), checks=[*PAIR, "invariants"])
    run.trace.save(tmp_path / "trace.jsonl")

    code, _, _ = in_process("show", str(tmp_path / "trace.jsonl"), "--node", "node-0")

    assert (code, run.verdict) == (0, "ok")


@pytest.mark.parametrize("scenario", ["duel", Scenario(protocol=Greets)])
def test_a_run_has_a_verdict_for_each_built_in_check(scenario):
    verdicts = simulate(scenario).verdicts

    assert verdicts.keys() == set(CHECKS)
    assert verdicts["lost-write"] == "not checked"


@pytest.mark.usefixtures("nothing_waived", "no_fresh_process")
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_protocol_that_could_learn_but_never_does_is_unknown():
    scenario = Scenario(protocol=NeverDecides, horizon="1s")

    assert simulate(scenario).verdict == fuzz(scenario, 2, jobs=1).verdict == "unknown"
    with pytest.raises(Exception, match="nothing-learned"):
        assert_safe(simulate(scenario))
