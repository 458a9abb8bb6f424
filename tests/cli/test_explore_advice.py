"""What `explore` says about a large search, and how it shares a directory with `fuzz`."""

import re
from pathlib import Path

import pytest
from shell import in_process

from paxos_des.cli import explore as command
from paxos_des.search.exploring import exploration

SOURCE = """\
from paxos_des import Node
class Leader(Node):
    def on_start(self):
        self.send([name for name in self.nodes if name.startswith("acceptor")], "ask")
    def on_message(self, sender, message):
        self.learned(0, {value})
class Acceptor(Node):
    def on_message(self, sender, message):
        self.send(sender, "answer")
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "options",
    [
        "mine.py --crashes 1 --duplicates 1 --timeouts 3",
        "mine.py --set acceptors=5 --set leaders=4",
        "mine.py --set nodes.acceptor=5",
        "duel --set acceptors=5",
    ],
)
def test_the_scope_that_a_limit_suggests_is_accepted_and_finishes(options, monkeypatch):
    Path("mine.py").write_text(SOURCE.format(value=1))
    with monkeypatch.context() as patch:
        patch.setattr(exploration, "TICKS_PER_LOOK", 1)
        patch.setattr(exploration, "BYTES_PER_STATE", 2**40)
        code, printed, _ = in_process("explore", *options.split())
    advice = re.search("start with `(.*)`", printed)[1]
    smaller = in_process("explore", *options.split(), *advice.split())

    assert (code, smaller[0]) == (3, 0)
    assert "2 acceptors" in smaller[1]


def test_a_group_with_failed_nodes_keeps_its_size_and_so_its_quorum(monkeypatch):
    Path("mine.py").write_text(SOURCE.format(value=1))
    monkeypatch.setattr(exploration, "TICKS_PER_LOOK", 1)
    monkeypatch.setattr(exploration, "BYTES_PER_STATE", 2**40)

    printed = in_process("explore", "mine.py", "--set", "failed_acceptors=1")[1]

    assert re.findall(r"--set ([\w.]+=\d+)", printed) == ["nodes.leader=2"]


def test_a_count_that_restarts_is_explained(capsys, monkeypatch):
    monkeypatch.setattr(command, "TELL_EVERY_S", 0)
    progress = command._StateCount()
    for states in (5, 9, 2, 12):
        progress.show(states)

    lines = capsys.readouterr().err.splitlines()
    assert ["starts over" in line for line in lines] == [False, False, True, True]


def test_explore_never_replaces_the_file_of_another_failure():
    Path("mine.py").write_text(SOURCE.format(value="self.name"))

    def files_after(words):
        assert in_process(*words.split(), "mine.py", "--out", "found")[0] == 1
        return {file: file.read_text() for file in Path("found").glob("*.json")}.items()

    first = files_after("explore")

    assert first == files_after("explore")
    assert first < files_after("explore --set acceptors=1")
