"""Which changes to the data files beside a protocol make a search start over."""

import os
from pathlib import Path

import pytest
from projects import separate_project
from shell import in_process

pytestmark = pytest.mark.usefixtures("no_fresh_process")
PROTOCOL = """
from pathlib import Path

from paxos_des import Node

class Reader(Node):
    def on_request(self, request):
        files = Path("result.txt"), Path("optional.txt"), Path(f"{self.name}.ini")
        self.reply(request, [file.read_text() for file in files if file.exists()])
"""
UNRELATED = "notes_yml".replace("_", ".")  # this file is a part of the user's code too


def write(name, text):
    Path(name).write_text(text, encoding="utf-8")
    os.utime(name, (1, 1))  # a file that is younger than this process has no hash


def starts_over():
    options = "--seeds=2 --jobs=1 --set=requests=1 --check=no-exceptions --out=found"
    return "starting again" in "".join(in_process("fuzz", "reader.py", *options.split())[1:])


@pytest.mark.parametrize(
    ("name", "matters"),
    [(UNRELATED, False), ("result.txt", True), ("optional.txt", True), ("node-0.ini", True)],
)
def test_only_a_file_that_the_protocol_may_read_counts(name, matters, tmp_path, monkeypatch):
    with separate_project(tmp_path, monkeypatch):
        write("reader.py", PROTOCOL)
        write("result.txt", "old")
        assert not starts_over()

        write(name, "new")

        assert starts_over() == matters
