"""Version 0.9 ignored some overrides that now run. `overrides.py` wrote these files with it."""

from pathlib import Path

import pytest
from shell import in_process


@pytest.mark.parametrize("name", ["WithoutNoops", "WithoutHelper"])
def test_a_run_that_ignored_an_override_is_reproduced(name, monkeypatch):
    monkeypatch.chdir(Path(__file__).with_name("a1c57829"))
    replay = "replay", f"{name}.json", "--exact"

    code, printed, _ = in_process(*replay)

    assert code == 1
    assert "override_rules=v2" in printed
    assert in_process(*replay, "--set", "override_rules=v2")[0] == 0
    token = Path(f"{name}.token").read_text(encoding="utf-8")
    assert in_process("replay", token, "--exact")[0] == 1
    assert in_process("replay", token, "--exact", "--protocol", "multi-paxos")[0] == 0
    assert in_process("show", f"{name}.jsonl", "--step", "1", "--trust")[0] == 0
