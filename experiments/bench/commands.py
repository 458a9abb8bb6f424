"""What users wait for: whole commands, each in a new process."""

import os
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).parents[2]
_RAFT = "experiments/raft"
_FIND = "--max-failures 1 --jobs 1 --out OUT"
COMMANDS = {
    "start, and one short run": ("run duel", 0),
    "fuzz Paxos: 2,000 short schedules": ("fuzz duel --seeds 0:2000 --jobs 1", 0),
    "fuzz Paxos: 50 schedules with all faults": ("fuzz everything --seeds 0:50 --jobs 1", 0),
    "fuzz Raft: 50 schedules": (f"fuzz --protocol {_RAFT}/raft.py:Raft --seeds 0:50 --jobs 1", 0),
    "find and shrink a bug in Paxos": (
        f"fuzz duel --protocol accept-below-promise --check agreement --seeds 0:2000 {_FIND}",
        1,
    ),
    "find and shrink a bug in Raft": (
        (
            f"fuzz {_RAFT}/faults.toml --protocol {_RAFT}/mistakes.py:ForgottenVote "
            f"--seeds 0:2000 {_FIND}"
        ),
        1,
    ),
    "replay a failure": ("replay paxos-2009-adversarial", 1),
    "sweep: 40 runs, with a figure": (
        "sweep --vary failed_acceptors=0:4 --replications 10 --jobs 1 --out OUT --plot",
        0,
    ),
}
"""The arguments of each command, and its exit code."""


def cpu_s_of_command(name: str) -> float:
    """Run a command, and return the CPU time of all its processes. Windows does not report it."""
    line, expected = COMMANDS[name]
    with TemporaryDirectory() as folder:
        arguments = [folder if word == "OUT" else word for word in line.split()]
        command, before = [sys.executable, "-m", "paxos_des", *arguments], os.times()
        done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)  # noqa: S603
    after = os.times()
    assert done.returncode == expected, (line, done.stdout, done.stderr)
    return sum(after[2:4]) - sum(before[2:4])
