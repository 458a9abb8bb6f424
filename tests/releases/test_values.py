"""Files from before `value_rules` reproduce their runs. `attributes.py` wrote them with 0.9."""

import shutil
from pathlib import Path

import pytest
from shell import in_process

pytestmark = pytest.mark.unbudgeted("release")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(Path(__file__).with_name("a1c57829"), tmp_path / "project"))


@pytest.mark.parametrize("name", ["Disagrees", "UsesNumpy", "UsesRandom"])
def test_an_old_failure_keeps_its_digest(name):
    code, printed, _ = in_process("replay", f"{name}.json")

    assert code == 1
    assert "the same as when the failure was saved" in printed


def test_an_old_trace_opens_and_keeps_its_verdict():
    assert in_process("show", "Shares.jsonl", "--html", "run.html")[0] == 0
    assert in_process("check", "Shares.jsonl", "--trust")[0] == 0
