"""A file that cannot be written never hides what `fuzz` has found, and is named."""

import errno
import json
import os
import re
import shlex
from pathlib import Path

import pytest
from shell import in_process

from paxos_des import InputError, Node
from paxos_des.search import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")


class Picky(Node):
    def on_start(self):
        self.send(self.peers, "hello")

    def on_message(self, *_):
        raise ZeroDivisionError


KEYS = {"nodes": 2, "clients": 0, "nemesis": "none", "drop": 0, "horizon": "2s"}
FUZZ = ["fuzz", "--protocol", f"{__file__}:Picky", "--jobs", "1", "--seeds", "3", "--out", "found"]
FUZZ += [f"--set={key}={value}" for key, value in KEYS.items()]
FULL = OSError(errno.ENOSPC, "No space left on device")


@pytest.fixture
def fill_disk(tmp_path, monkeypatch):
    """Return a function after which the files that match a pattern cannot be written."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PAXOS_DES_FAILURES", "found/spare")
    write_bytes, write = Path.write_bytes, os.write

    def fill(pattern):
        def write_file(path, content):
            if re.search(pattern, path.relative_to(tmp_path).as_posix()):
                raise FULL
            return write_bytes(path, content)

        def write_journal(descriptor, text):
            if re.search(pattern, "journal.jsonl") and text.startswith(b'{"line"'):
                write(descriptor, text[:5])
                raise FULL
            return write(descriptor, text)

        monkeypatch.setattr(Path, "write_bytes", write_file)
        monkeypatch.setattr(os, "write", write_journal)

    return fill


@pytest.mark.parametrize(
    ("pattern", "named"),
    [
        ("not-shrunk", "not-shrunk/no-exceptions-seed-0.json"),
        ("test_", "test_no_exceptions_"),
        ("journal", "journal.jsonl"),
        (".", "not-shrunk/no-exceptions-seed-0.json"),
    ],
)
def test_the_violation_is_printed_and_the_file_is_named(fill_disk, pattern, named):
    fill_disk(pattern)

    code, printed, complaint = in_process(*FUZZ)

    assert code == 2
    assert "ZeroDivisionError" in printed
    assert named in complaint.splitlines()[-1]
    commands = re.findall(r"^(?:replay|unshrunk) +paxos-des (.*)$", printed, re.MULTILINE)
    assert {in_process(*shlex.split(command))[0] for command in commands} == {1}

    fill_disk("^$")

    assert in_process(*FUZZ)[0] == 1
    assert len(list(Path("found").glob("test_*.py"))) == 1


def test_json_has_the_failure_that_has_no_file(fill_disk):
    fill_disk(".")

    (found,) = json.loads(in_process(*FUZZ, "--json")[1])["failures"]

    assert found["file"] is None
    assert found["failure"]["violation"]["check"] == "no-exceptions"


def test_the_error_in_python_shows_the_violation(fill_disk):
    fill_disk(".")

    with pytest.raises(InputError, match="No space left") as raised:
        fuzz(protocol=Picky, seeds=3, jobs=1, folder="found", **KEYS)

    assert "ZeroDivisionError" in raised.value.__notes__[0]


def test_a_missing_report_comes_with_the_command_that_writes_it(fill_disk):
    fill_disk("html")

    code, printed, _ = in_process(*FUZZ)

    assert code == 1
    assert "No space left" in printed
    fill_disk("^$")
    (command,) = re.findall(r"paxos-des (show .* --html .*)", printed)
    in_process(*shlex.split(command))
    assert len(list(Path("found").glob("*.html"))) == 1
