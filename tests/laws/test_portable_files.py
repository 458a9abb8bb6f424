"""Saved files reveal no absolute path, and a copy of the project tests its own code."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from shell import in_process

from paxos_des.scenario import own_protocol

BROKEN = """
from paxos_des import Node

class Broken(Node):
    def on_request(self, request):
        assert request.number < 0, "planted"
        self.reply(request)
"""
FUZZ = "fuzz {protocol} --seeds 0:1 --jobs 1 --out {out}/found"
COMMANDS = [
    FUZZ,
    "run {protocol} --save {out}/a.json --trace {out}/a.jsonl --html {out}/a.html",
    "sweep --vary protocol={protocol} --quick --no-diagnose --jobs 1 --out {out} --csv {out}/a.csv",
]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr(own_protocol, "_FOLDERS", [])
    project = tmp_path / f"home-of-{tmp_path.name}"
    for folder in (".git", "tests"):
        (project / folder).mkdir(parents=True)
    (project / "portable.py").write_text(BROKEN)
    (project / "salaries.csv").write_text("1\n")
    return project


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize(("start", "out"), [(".", "."), ("tests", "."), (".", "../elsewhere")])
def test_saved_files_name_nothing_private(project, command, start, out, monkeypatch):
    monkeypatch.chdir(project / start)
    folder = (project / start / out / "saved").resolve()
    folder.mkdir(parents=True)

    words = command.format(protocol=project / "portable.py", out=folder).split()
    assert in_process(*words)[0] == 1

    for file in filter(Path.is_file, folder.rglob("*")):
        content = file.read_bytes()
        assert [name for name in (project.name, "salaries") if name.encode() in content] == [], file
    for file in folder.rglob("*.json"):
        assert in_process("replay", str(file), "--exact")[0] == 1


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("start", [".", "tests"])
def test_a_copy_of_the_project_tests_its_own_code(project, start, monkeypatch):
    monkeypatch.chdir(project / start)
    in_process(*FUZZ.format(protocol=project / "portable.py", out=".").split())
    copy = shutil.copytree(project, project.with_name("copy"))
    for fixed in (project, project.parent):
        (fixed / "portable.py").write_text(BROKEN.replace("< 0", ">= 0"))

    command = sys.executable, "-m", "paxos_des", "replay", f"{start}/found", "--trust", "--exact"
    done = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)

    assert (done.returncode, "planted" in done.stdout) == (1, True)
