"""A verdict is about the code that the user named, however it is spread over files."""

import subprocess
import sys

import pytest
from shell import assert_refuses

BACK = """
from dataclasses import dataclass
from paxos_des import Node

@dataclass(frozen=True)
class Job:
    number: int

class Back(Node):
    def on_message(self, sender, message):
        assert isinstance(message, Job)
"""
FRONT = """
from back import Job
from paxos_des import Node

class Front(Node):
    def on_request(self, request):
        self.send("back-0", Job(1))
        self.learned(0, "same")
        self.reply(request)
"""


def command(folder, *words):
    words = sys.executable, "-m", "paxos_des", *words
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout, done.stderr


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    "protocol",
    [
        "front=front.py:Front,back=back.py:Back",
        "back=back.py:Back,front=front.py:Front",
        "back=back.py:Back,front=front:Front",
    ],
)
def test_the_files_of_a_protocol_share_their_classes(protocol, tmp_path):
    (tmp_path / "back.py").write_text(BACK)
    (tmp_path / "front.py").write_text(FRONT)

    said = command(tmp_path, "fuzz", "--protocol", protocol, "--seeds", "0:4", "--jobs", "2")

    assert said[0] == 0, said


def test_python_m_runs_another_worktree_with_that_worktrees_modules(tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "limits.py").write_text(f"open('{name} ran', 'w').close()")
    (tmp_path / "new/back.py").write_text(f"import limits{BACK}")

    command(tmp_path / "old", "run", "../new/back.py")

    assert [file.name for file in tmp_path.glob("old/* ran")] == ["new ran"]


def test_a_protocol_never_runs_with_the_modules_of_another_folder(tmp_path):
    for name in ("old", "new"):
        (folder := tmp_path / name).mkdir()
        (folder / "front.py").write_text(FRONT.replace("back-0", "node-0"))
        (folder / "back.py").write_text(f"from limits import LIMIT{BACK}")
        (folder / "limits.py").write_text(f"LIMIT = {name!r}")

    both = "protocol=old/front.py:Front,new/front.py:Front"
    said = command(tmp_path, "sweep", "--vary", both, "--quick", "--out", "table")

    assert_refuses("limits.py: run each project in its own process", said)
