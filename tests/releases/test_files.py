"""The files that commit 0139ed0 wrote still open, and its runs keep their digests.

Never write the files in that folder again: they stand for those that users have.
"""

import json
import runpy
import shutil
from pathlib import Path

import pandas as pd
import pytest
from shell import ROOT, in_process

from paxos_des import Scenario, simulate
from paxos_des.failure import Failure
from paxos_des.mutants import mutant_named
from paxos_des.sweep.intervals import summarize

RELEASE = Path(__file__).with_name("0139ed0")


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Work in a copy of the files, as their owner would."""
    monkeypatch.chdir(shutil.copytree(RELEASE, tmp_path / "project"))
    return Path.cwd()


def scenario_of(row):
    if "mutant" in row:
        return mutant_named(row["mutant"]).scenario
    if "file" in row:
        return Scenario.load(row["file"])
    return Scenario.named(row["preset"]).replace(**row["changes"])


def test_a_scenario_and_a_seed_keep_their_digest(monkeypatch):
    monkeypatch.chdir(ROOT)
    rows = map(json.loads, (RELEASE / "digests.jsonl").read_bytes().splitlines())
    runs = ((row, simulate(scenario_of(row), seed=row["seed"])) for row in rows)

    assert [row for row, run in runs if not run.digest.startswith(row["digest"])] == []


@pytest.mark.parametrize("folder", ["paxos", "own"])
def test_a_failure_and_its_token_replay_with_their_digest(project, folder):
    (file,) = project.glob(f"{folder}/*.json")
    digest = json.loads(file.read_bytes())["digest"]
    token = file.with_name("token.txt").read_text(encoding="utf-8").strip()

    assert Failure.load(file).replay().digest == digest
    for given in (str(file), token):
        code, printed, _ = in_process("replay", given, "--json")
        assert (code, json.loads(printed)["digest"]) == (1, digest)


@pytest.mark.parametrize("folder", ["paxos", "own"])
def test_a_generated_test_fails_while_the_bug_is_there(project, folder):
    (file,) = project.glob(f"{folder}/test_*.py")
    (test,) = (one for name, one in runpy.run_path(str(file)).items() if name.startswith("test_"))

    with pytest.raises(AssertionError, match="is again violated"):
        test()


@pytest.mark.parametrize("trace", ["duel.jsonl", "register.jsonl"])
def test_a_trace_is_checked_and_shown(project, trace):
    needs_model = trace == "register.jsonl"  # `check` imports it only if told
    assert in_process("check", str(project / trace))[0] == (3 if needs_model else 0)
    assert in_process("check", str(project / trace), "--trust")[0] == 0
    assert "client-0" in in_process("show", str(project / trace))[1]


def test_fuzzing_takes_the_folder_of_its_journal(project):
    command = "fuzz duel --protocol accept-below-promise --check agreement --seeds 0:200"

    code, _, told = in_process(*command.split(), "--max-failures", "1", "--out", "paxos")

    assert code == 1, told
    assert "the code has changed" in told
    assert (project / "paxos/agreement-6815261ca4.json").exists()


def test_the_table_of_a_sweep_is_summarized():
    table = pd.read_parquet(RELEASE / "sweep/table.parquet")

    assert list(summarize(table, "availability", by=["failed_acceptors"]).estimate) == [1, 0]


def test_a_sweep_takes_its_folder_and_keeps_the_points(project):
    points = {file: file.read_bytes() for file in project.glob("sweep/points/*")}
    command = "sweep --vary failed_acceptors=0,3 --set requests=10 --quick --out sweep"

    assert in_process(*command.split())[0] == 0
    assert {file: file.read_bytes() for file in points} == points


def test_an_old_deadline_with_the_adversarial_pump_is_left_out_with_a_warning(tmp_path):
    file = tmp_path / "old.toml"
    file.write_text('values = 2\npump = "adversarial"\nlive_within = "30s"\n')

    code, _, told = in_process("run", str(file))

    assert (code, "live_within is not checked" in told) == (0, True)
