"""A protocol is not blamed for retries that the sweep chose, but still is for its own bugs."""

import json
import re
import shlex
import warnings
from typing import ClassVar

import pytest
from shell import in_process

from paxos_des import Node, Request, simulate
from paxos_des.sweep import rerun, sweep

BRIEF = {"horizon": "900ms", "deadline": "500ms", "replications": 6}


def count(state, _):
    total = (state or 0) + 1
    return total, total


class Counter(Node):
    """Requests wait for the first election, and then go to the leader."""

    operations = (("increment",),)
    model = count
    params: ClassVar = {"deduplicates": False, "overflows_at": 1_000}

    def run(self):
        yield self.env.timeout(self.random.uniform(0.1, 0.4))
        total, seen = 0, set()
        while True:
            _, request = yield self.receive(Request)
            if self.name != "node-0":
                self.send("node-0", request)
            elif not (self.params["deduplicates"] and request.number in seen):
                seen.add(request.number)
                total = (total + 1) % self.params["overflows_at"]
                self.reply(request, total)


@pytest.mark.parametrize("diagnose", [True, False])
def test_a_run_that_fails_only_with_early_retries_is_measured_without_them(diagnose):
    with pytest.warns(UserWarning, match="without early client retries") as caught:
        table = sweep({}, protocol=Counter, diagnose=diagnose, **BRIEF)
    patient = sweep({}, protocol=Counter, request_timeout="2s", **BRIEF)

    assert (set(table["verdict"]), len(caught)) == ({"ok"}, 1)
    with warnings.catch_warnings(action="error"):
        for index in table["early_retry_violation"].dropna().index:
            assert list(table["latency_us"][index]) == list(patient["latency_us"][index])
            assert rerun(table, index).digest == rerun(patient, index).digest


@pytest.mark.parametrize(
    "keys",
    [
        {"client_routing": "sticky"},
        {"links": [{"from": "client-0", "to": "node-1", "drop": 1}]},
        {"faults": [{"at": "10ms", "fail": "node-1"}]},
        {"duplicate": 1},
    ],
    ids=str,
)
def test_a_violation_stands_if_it_may_have_another_cause(keys):
    table = sweep({}, protocol=Counter, diagnose=False, **BRIEF, **keys)

    assert "violated" in set(table["verdict"])
    assert not table["early_retry_violation"].count()


def test_a_fault_after_the_violation_is_not_another_cause():
    faults = [{"at": "800ms", "fail": "node-1"}]

    with pytest.warns(UserWarning, match="without early client retries"):
        table = sweep({}, protocol=Counter, diagnose=False, faults=faults, **BRIEF)

    assert set(table["verdict"]) == {"ok"}


@pytest.mark.filterwarnings("error:client_routing has no effect")
def test_sticky_routing_has_an_effect_even_with_one_node():
    keys = {"protocol": Counter, "nodes": 1, "client_routing": "sticky", "horizon": "900ms"}

    assert "violated" in {simulate("steady", seed=seed, **keys).verdict for seed in range(6)}


class Disagrees(Counter):
    def reply(self, request, total):
        self.learned(request.number, total)
        super().reply(request, total)


def test_early_retries_never_excuse_a_disagreement():
    table = sweep({}, protocol=Disagrees, diagnose=False, **BRIEF)

    assert "violated" in set(table["verdict"])
    assert not table["early_retry_violation"].count()


def test_a_protocol_that_deduplicates_keeps_its_early_retries():
    table = sweep({}, protocol=Counter, params={"deduplicates": True}, **BRIEF)

    assert (set(table["verdict"]), table["early_retry_violation"].count()) == ({"ok"}, 0)


def reported(*options):
    brief = ("--set=horizon=900ms", "--deadline=500ms", "--replications=6", "--jobs=1", "--json")
    return json.loads(in_process("sweep", f"--protocol={__file__}:Counter", *brief, *options)[1])


def exit_code(command):
    return in_process(*shlex.split(command)[1:])[0]


def test_the_printed_commands_repeat_the_violation_and_the_measured_run():
    report = reported()

    (violating,) = re.findall("`(paxos-des .*)`", report["warnings"][0])
    assert (exit_code(violating), exit_code(report["worst_command"])) == (1, 0)


@pytest.mark.parametrize("setting", ["params.overflows_at=30", "request_timeout=20ms"])
def test_a_violation_that_needs_no_early_retries_is_reported(setting, tmp_path):
    report = reported(f"--set={setting}", f"--out={tmp_path}")

    assert (report["violated"], report["warnings"]) == (6, [])
    assert exit_code(report["command"]) == exit_code(report["worst_command"]) == 1
