"""Routine details need `--verbose`. The same details are printed if they could be a surprise."""

import json
from pathlib import Path

import pytest
from shell import in_process

pytestmark = pytest.mark.usefixtures("restored_import_path")

ROLES = """
from paxos_des import Node
class Acceptor(Node):
    def on_message(self, *_): ...
class Leader(Node):
    def on_request(self, request):
        self.learned(0, {value})
        self.reply(request)
"""
SEARCH = ("--seeds=1", "--jobs=1", "--set=requests=1")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(ROLES.format(value="1"))


def output(*words):
    return "".join(in_process(*words)[1:])


def assert_needs_verbose(text, *words):
    assert text not in output(*words)
    assert text in output(*words, "--verbose")


def save_failure():
    Path("mine.py").write_text(ROLES.format(value="self.name"))
    in_process("run", "mine.py", "--save=bug.json")


def test_the_groups_of_a_file_need_verbose():
    assert_needs_verbose("groups: acceptor=mine.py:Acceptor,leader=", "run", "mine.py")


@pytest.mark.parametrize(
    ("command", "place"), [("show", ""), ("replay", ""), ("shrink", ""), ("show", "unpacked/")]
)
def test_an_import_is_named_unless_it_is_from_the_current_directory(command, place):
    Path("unpacked").mkdir()
    save_failure()

    def is_named(file, *options):
        Path(file).write_text(Path("mine.py").read_text())  # this process has not imported it
        Path("copy.json").write_text(Path("bug.json").read_text().replace("mine.py", file))
        return f"importing {file}" in output(command, "copy.json", *options)

    assert is_named(f"{place}one.py") == bool(place)
    assert is_named(f"{place}two.py", "--verbose")


def test_varied_keys_are_named_for_a_named_scenario_of_paxos():
    assert_needs_verbose("\nvaried ", "fuzz", "mine.py", *SEARCH)
    assert "\nvaried " in output("fuzz", "own", *SEARCH)
    assert json.loads(in_process("fuzz", "mine.py", *SEARCH, "--json")[1])["varied"]


def test_a_replay_that_reproduces_omits_what_shrinking_changed():
    save_failure()
    in_process("shrink", "bug.json")

    assert_needs_verbose("shrunk to", "replay", "bug.json")


def test_a_single_value_is_omitted_if_it_would_be_cut():
    Path("mine.py").write_text(ROLES.format(value="'tea' * 40"))

    assert_needs_verbose("teatea", "run", "mine.py")
