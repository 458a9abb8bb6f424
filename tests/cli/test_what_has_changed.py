"""Files say what made them, and a replay that differs names what has changed since."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from shell import in_process
from sizes import QUICK_MAIN

from paxos_des import __version__, simulate
from paxos_des.paxos import saved_schedule
from paxos_des.search import Failure
from paxos_des.support.version import python_version

ADAPTER = """
from paxos_des import Program
import words

class Counts(Program):
    packages = ["counter"]

    def on_request(self, request):
        import counter
        self.learned(0, [words.PREFIX, counter.count(self.name)])
        self.reply(request)
"""
FILES = {
    "adapter.py": ADAPTER,
    "words.py": "PREFIX = 'a'\n",
    "counter.py": "import shared\ndef count(name):\n    return name\n",
    "shared.py": "SIZE = 1\n",
}


@pytest.fixture
def file(tmp_path):
    saved = Failure.load(saved_schedule("accept-below-promise"))
    Failure.of(saved.scenario, saved.schedule, saved.check).save(tmp_path / "failure.json")
    return tmp_path / "failure.json"


def replay_edited(file, edit, *, has_other_digest=True):
    document = json.loads(file.read_bytes())
    edit(document["found"])
    document["digest"] = "0" * 64 if has_other_digest else document["digest"]
    file.write_text(json.dumps(document), encoding="utf-8")
    code, printed, _ = in_process("replay", str(file))
    assert code == 1
    rows = [line.split(maxsplit=1) for line in printed.splitlines() if line.startswith("changed")]
    return rows[0][1] if rows else None


@pytest.mark.parametrize(
    ("made_with", "says"),
    [
        ({"python": "CPython 3.9.1"}, f"Python (from CPython 3.9.1 to {python_version()})"),
        ({"paxos_des": "0.3.0 #1"}, f"paxos_des (from 0.3.0 to {__version__})"),
        ({"paxos_des": f"{__version__} #1"}, "the source of paxos_des"),
        ({}, "neither Python nor any code whose version the failure file records"),
    ],
)
def test_a_replay_with_another_digest_names_what_has_changed(file, made_with, says):
    assert replay_edited(file, lambda found: found["made with"].update(made_with)) == says


@pytest.mark.parametrize("edit", [dict.clear, lambda found: found.update({"made with": 5})])
def test_a_replay_does_not_guess_what_made_an_old_file(file, edit):
    assert replay_edited(file, edit).startswith("not known")


def test_a_replay_with_the_same_digest_says_nothing_of_changes(file):
    def edit(found):
        found["made with"]["python"] = "CPython 3.9.1"

    assert replay_edited(file, edit, has_other_digest=False) is None


def test_a_trace_a_journal_and_a_table_name_their_python(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    in_process("run", "duel", "--trace", "run.jsonl")
    in_process("fuzz", "duel", "--seeds", "0:1", "--jobs", "1", "--out", ".")
    in_process("sweep", "--vary", "acceptors=3", "--set", "requests=2", "--quick", "--out", ".")

    for name in ("run.jsonl", "journal.jsonl", "table.parquet"):
        assert python_version().encode() in Path(name).read_bytes(), name


def test_the_python_is_outside_the_digest(monkeypatch):
    before = simulate("duel", record="trace")
    monkeypatch.setattr(sys, "version", "3.99.0")
    after = simulate("duel", record="trace")

    assert (after.digest, after.trace.header != before.trace.header) == (before.digest, True)


def test_fuzz_tries_the_seeds_of_another_python_again(tmp_path, monkeypatch):
    command = ("fuzz", "duel", "--seeds", "0:2", "--jobs", "1", "--out", str(tmp_path))
    in_process(*command)
    assert "has changed" not in in_process(*command)[2]
    monkeypatch.setattr(sys, "version", "3.99.0")

    assert "has changed" in in_process(*command)[2]


@pytest.mark.unbudgeted("main use")
def test_a_replay_tells_the_library_from_the_users_code(tmp_path):
    def paxos_des(command, **edits):
        for name, source in FILES.items():
            edited = source.replace(*edits.get(name.removesuffix(".py"), ("", "")))
            (tmp_path / name).write_bytes(edited.encode())
        arguments = [sys.executable, "-c", QUICK_MAIN, *command.split(), "--json"]
        done = subprocess.run(arguments, cwd=tmp_path, capture_output=True, check=False)
        return json.loads(done.stdout)

    paxos_des("fuzz --protocol adapter.py:Counts --seeds 0:1 --jobs 1 --out found")
    (file,) = tmp_path.glob("found/*.json")
    replay = f"replay found/{file.name}"

    assert paxos_des(replay, adapter=("\n", "\r\n"), counter=("\n", "\r\n"))["changed"] == []
    assert paxos_des(replay, words=("'a'", "'b'"))["changed"] == ["your code (words.py)"]
    assert paxos_des(replay, shared=("1", "2"))["changed"] == ["the source of the library shared"]
    fixed = paxos_des(replay, counter=("return name", "return 1"))
    assert (fixed["verdict"], fixed["changed"]) == ("ok", ["the source of the library counter"])
