"""A run that violates a check is saved as a failure with the same violation and digest. For any
other run, the answer says how to repeat it.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from advice import Command
from hypothesis import Phase, given, settings
from shell import assert_refuses, in_process
from sizes import combined, one_per_check, sized

from paxos_des import InputError, Scenario, simulate
from paxos_des.paxos import MUTANTS
from paxos_des.search import Failure, replay
from paxos_des.search.fuzzing.strategies import STRATEGIES
from paxos_des.testing import runs

BUG = "accept-below-promise"
TWO_MINDS = """
from paxos_des import Node

class TwoMinds(Node):
    def on_request(self, request):
        self.learned(0, request.client)
        self.reply(request)
"""
OWN = "--protocol", "minds.py:TwoMinds", "--set", "nemesis=none"


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    Path("minds.py").write_text(TWO_MINDS, encoding="utf-8")


def assert_is_saved(run):
    run.save("saved/run.json")
    again = replay("saved/run.json")

    assert again.digest == run.digest
    assert str(again.first_violation) in map(str, run.violations)
    assert Failure.load("saved/run.json").original is None


def document_of(*arguments):
    return json.loads(in_process(*arguments, "--json")[1])


def test_the_run_of_a_seed_and_that_of_a_replay_are_saved():
    assert_is_saved(simulate("duel", protocol=BUG, seed=0))
    assert_is_saved(replay("ignores-accepted-values"))


def test_a_run_with_the_pump_is_saved():
    pumped = (simulate("duel", protocol=BUG, pump="adversarial", seed=one) for one in range(200))
    assert_is_saved(next(run for run in pumped if run.verdict == "violated"))


def test_of_two_violations_the_one_that_ends_the_run_is_saved():
    run = simulate("duel", protocol=BUG, seed=0, stop_at=["agreement"])

    assert run.first_violation.check != "agreement"
    assert_is_saved(run)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", one_per_check(MUTANTS))
def test_a_run_of_each_built_in_bug_is_saved(name):
    assert_is_saved(replay(name))
    seeded = (simulate(MUTANTS[name].scenario, seed=seed) for seed in range(sized(ci=2, full=5)))
    if run := next((one for one in seeded if one.verdict == "violated"), None):
        assert_is_saved(run)


def test_a_drawn_run_is_saved_and_that_does_not_count_as_a_test_of_it():
    saved = []

    @settings(max_examples=30, derandomize=True, phases=[Phase.generate], database=None)
    @given(runs("duel", protocol=BUG, may_violate="all"))
    def save(run):
        if run._violations:
            run.save("drawn.json")
            assert run._used <= {"save"}
            assert replay("drawn.json").first_violation.message in [
                one.message for one in run.violations
            ]
            saved.append(run.digest == replay("drawn.json").digest)
        assert run.ok == (run.verdict == "ok")

    save()
    assert saved
    assert all(saved)


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_the_run_of_each_strategy_is_saved(strategy):
    search = "duel", "--protocol", BUG, "--strategy", strategy
    limits = "--seeds", "500", "--max-failures", "1", "--no-shrink", "--jobs", "1"
    (bug,) = document_of("fuzz", *search, *limits)["failures"]
    ran = document_of("run", *search, "--seed", str(bug["first_seed"]), "--save", "run.json")
    replayed = document_of("replay", ran["saved"])

    assert (replayed["digest"], replayed["violations"]) == (ran["digest"], ran["violations"])


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    ("choices", "file"),
    combined(
        [("--seed", "3"), ("--default-schedule",)],
        ["bug.json", "new/folder/bug.json", "../beside/bug.json"],
    ),
)
def test_the_commands_for_a_saved_run_open_it_wherever_it_is(choices, file):
    ran = Command(("run", *OWN, *choices, "--save", file))
    assert ran.code == 1
    folder = Path() if file.startswith("..") else Path(file).parent  # paths start at the project
    name = str(Path(file).relative_to(folder))
    elsewhere = subprocess.run(
        [sys.executable, "-m", "paxos_des", "replay", name, "--trust", "--json"],
        cwd=folder, capture_output=True, check=False,
    )  # fmt: skip

    assert [json.loads(elsewhere.stdout)["digest"]] == ran.rows("digest")
    commands = [command for _, command in ran.printed_commands()]
    assert [one.words[0] for one in commands[-2:]] == ["show", "shrink"]
    assert all(one.code == 0 for one in commands)  # the summary has printed the others
    assert all("is violated" in one.text for one in commands[-2:])


@pytest.mark.parametrize(
    "arguments",
    [
        ("--seed", "3", "--set", "drop=0.2", "--check", "agreement"),
        ("--default-schedule",),
        ("--seed", "3", "--set", "drop=1"),
        ("--seed", "3", "--strategy", "pct"),
        ("--seed", "3", "--strategy", "coverage-guided", "--first-seed", "2"),
    ],
    ids=" ".join,
)
def test_run_prints_the_command_that_repeats_a_run_without_a_violation(arguments):
    ran = Command(("run", "duel", *arguments, "--save", "new/run.json"))
    [(_, again)] = ran.printed_commands()

    assert ran.code in (0, 3)
    assert (again.code, again.rows("digest")) == (ran.code, ran.rows("digest"))
    assert not Path("new").exists()


@pytest.mark.parametrize("keys", [{"seed": 3}, {"schedule": []}, {"seed": 3, "drop": 1.0}], ids=str)
def test_save_names_the_call_that_repeats_a_run_without_a_violation(keys):
    run = simulate("duel", **keys)
    with pytest.raises(InputError, match=f"this one is {run.verdict}") as error:
        run.save("run.json")
    call = re.search("call (.*)", str(error.value), re.DOTALL)[1]

    assert eval(call, {"simulate": simulate, "Scenario": Scenario}).digest == run.digest  # noqa: S307
    assert not Path("run.json").exists()


def test_no_file_is_written_that_replay_would_refuse(monkeypatch):
    monkeypatch.setattr("paxos_des.report.saved_run.BYTES_MAX", 100)

    code, printed, error = in_process("run", *OWN, "--save", "run.json")

    assert_refuses("at most 100 bytes", (code, "", error))
    assert "violated" in printed
    assert "Saved" not in printed
    assert not Path("run.json").exists()


def test_a_violation_that_needs_extend_is_not_saved():
    def learn_another_value(cluster):
        cluster.env.call_at(0, lambda _: cluster.machines["node-0"].node.learned(0, "x"), None)

    run = simulate(Scenario(protocol="minds.py:TwoMinds"), extend=learn_another_value)

    with pytest.raises(InputError, match="do not reproduce this violation"):
        run.save("run.json")


def test_only_the_verdict_ok_is_ok():
    found = [simulate("duel", **keys) for keys in ({}, {"drop": 1.0}, {"protocol": BUG})]

    assert {run.verdict: run.ok for run in found} == {
        "ok": True,
        "unknown": False,
        "violated": False,
    }
