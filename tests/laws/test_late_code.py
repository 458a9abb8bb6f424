"""Code that only a run imports is guarded and hashed like any other."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from projects import project  # noqa: F401 - a fixture

from paxos_des import simulate

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
MEMBER = """
import importlib
from paxos_des import Node

class Member(Node):
    def on_start(self):
        self.learned(0, 0)
        self.set_timer("late", 0.5)

    def on_timer(self, timer):
        if {condition}:
            self.learned(0, importlib.import_module("helper").value())
"""


@pytest.mark.parametrize(
    ("helper", "verdict"),
    [
        ("import time\ndef value(): return int(time.time() < 0)", "violated"),
        ("from time import time\ndef value(): return int(time() < 0)", "violated"),
        ("import time\nLOADED = time.time()\ndef value(): return 0", "ok"),
    ],
)
def test_a_helper_may_read_the_real_clock_only_while_it_is_imported(helper, verdict):
    Path("member.py").write_text(MEMBER.format(condition=True))
    Path("helper.py").write_text(helper)

    run = simulate("own", protocol="member.py", nodes=1, nemesis="none")

    assert run.verdicts["no-exceptions"] == verdict


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.extras
def test_a_sweep_reuses_its_rows_only_until_a_late_helper_is_edited():
    Path("member.py").write_text(MEMBER.format(condition="self.params['is_late']"))
    with Path("member.py").open("a") as file:
        file.write("    params = {'is_late': False}\n")
    words = "sweep --protocol member.py --vary params.is_late=true,false --replications 1 --json"
    words += " --set horizon=3s --no-diagnose"
    command = [sys.executable, "-B", "-m", "paxos_des", *words.split(), "--jobs=1", "--out=out"]
    results = []
    for value in (0, None, 1):
        if value is not None:
            Path("helper.py").write_text(f"def value(): return {value}")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        results.append(json.loads(done.stdout))

    assert [one["violated"] for one in results] == [0, 0, 1]
    assert results[1]["simulations"] < results[0]["simulations"]
