"""A run that depends on the order of a set is recognised, even if two hash seeds agree on it."""

import os
import subprocess
import sys

import pytest

TIE = """
from paxos_des import Node

class Tie(Node):
    def on_start(self):
        assert next(iter({"commit", "abort"})) == "commit"
"""


@pytest.mark.unbudgeted("fixed bug")
def test_twice_and_replay_name_the_order_of_a_set(tmp_path):
    def command(hash_seed, line):
        return subprocess.run(
            [sys.executable, "-m", "paxos_des", *line.split()],
            env=os.environ | {"PYTHONHASHSEED": hash_seed},
            cwd=tmp_path, capture_output=True, encoding="utf-8", check=False,
        )  # fmt: skip

    (tmp_path / "tie.py").write_text(TIE)

    saved = command("0", "run tie.py --set nemesis=none --twice --save tie.json")
    replayed = command("3", "replay tie.json")

    for result in (saved, replayed):
        assert result.returncode == 3, result
        assert "order of a set" in result.stdout
    assert "saved run is not reproducible" in replayed.stdout
