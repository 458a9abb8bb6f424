"""A fuzzing run is killed at any moment, also while it shrinks: no failure that it told is lost."""

import random
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest
from fuzzing import BROKEN

from paxos_des.search.failures import Failure

COMMAND = (
    sys.executable, "-m", "paxos_des", "fuzz", "duel", "--protocol", BROKEN.protocol,
    "--strategy", "random-delays", "--seeds", "0:100000", "--jobs", "2", "--out", "found",
)  # fmt: skip
MOMENTS = 20


@pytest.mark.slow
def test_no_failure_that_was_told_is_lost(tmp_path: Path) -> None:
    moments = random.Random(20)  # noqa: S311 - for times, not for secrets
    told: set[str] = set()
    for _ in range(MOMENTS):
        with (tmp_path / "told").open("w+", encoding="utf-8") as output:
            process = subprocess.Popen(COMMAND, cwd=tmp_path, stderr=output)
            time.sleep(moments.uniform(0.5, 6))
            process.kill()
            process.wait()
            output.seek(0)
            told.update(re.findall(r"\((found/.+\.json)\)$", output.read(), re.MULTILINE))
        for name in told:
            failure = Failure.load(tmp_path / name)
            violation = failure.replay("nothing").first_violation
            assert violation is not None, name
            assert violation.check == failure.check, name

    assert len(told) > 1
