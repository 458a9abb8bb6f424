"""`-` as an output file means standard output, or is refused. No file of that name is made."""

import subprocess
import sys
from pathlib import Path

import click
import pytest
from shell import assert_refuses, in_process

from paxos_des.cli.commands import PROGRAM

BUG = "accept-below-promise"
HISTORY = """\
{"process": 0, "type": "invoke", "f": "read"}
{"process": 0, "type": "ok", "f": "read", "value": 7}
"""
STARTS = {
    "run": ("duel", "--protocol", BUG),
    "fuzz": ("duel", "--seeds", "1", "--jobs", "1"),
    "explore": ("duel", "--set", "requests=1"),
    "replay": (BUG,),
    "shrink": (BUG, "--max-seconds", "0.01"),
    "show": (BUG,),
    "check": ("history.jsonl",),
    "sweep": ("--vary", "drop=0", "--quick", "--jobs", "1", "--set", "requests=5"),
}
"""For each command, arguments with which it works."""
NAMES_NO_PATH = {"N", "A", "A:B", "S", "K", "MIB", "NAME", "NODES", "MODULE", "ADDRESS", "TIME"}
NAMES_NO_PATH |= {"KIND", "FILE:NAME", "VALUE", "KEY=VALUE", "KEY=VALUES"}
PRINTED = {"--trace", "--html", "--svg", "--csv"}


def output_options():
    """Yield each option with a value, unless its help says that the value is no path."""
    for name, command in PROGRAM.commands.items():
        for option in command.params:
            if not isinstance(option, click.Option) or option.is_flag:
                continue
            if option.metavar not in NAMES_NO_PATH and not isinstance(option.type, click.Choice):
                yield name, option.opts[0]
    yield "sweep", "--plot"  # a flag that a file may follow


OPTIONS = list(output_options())


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("history.jsonl").write_text(HISTORY, encoding="utf-8")
    yield
    assert list(tmp_path.rglob("-")) == []


@pytest.mark.parametrize(("command", "option"), [one for one in OPTIONS if one[1] not in PRINTED])
def test_an_output_that_cannot_be_printed_is_refused(command, option):
    said = in_process(command, *STARTS[command], option, "-")

    assert_refuses("cannot go to standard output", said)


@pytest.mark.parametrize(("command", "option"), [one for one in OPTIONS if one[1] in PRINTED])
def test_standard_output_gets_the_file_and_nothing_else(command, option):
    code, _, _ = in_process(command, *STARTS[command], option, "file")
    printing_code, printed, said = in_process(command, *STARTS[command], option, "-")

    assert (printing_code, printed.encode()) == (code, Path("file").read_bytes())
    assert "Saved" not in said


@pytest.mark.parametrize(("command", "option"), [one for one in OPTIONS if one[1] != "--plot"])
@pytest.mark.parametrize("path", ["./-", "-/file"])
def test_no_other_spelling_makes_such_a_file(command, option, path):
    assert_refuses("named '-'", in_process(command, *STARTS[command], option, path))


@pytest.mark.parametrize("other", [("--json",), ("--svg", "-")])
def test_two_outputs_are_not_mixed(other):
    assert_refuses("cannot both write", in_process("run", "duel", "--trace", "-", *other))


def test_what_a_protocol_prints_stays_out_of_the_trace():
    Path("loud.py").write_text(
        "from paxos_des import Node\n"
        "class Loud(Node):\n"
        "    def on_start(self):\n"
        "        print('hello')\n",
        encoding="utf-8",
    )
    command = sys.executable, "-m", "paxos_des", "run", "--protocol", "loud.py:Loud", "--trace"
    subprocess.run([*command, "file"], capture_output=True, check=False)
    done = subprocess.run([*command, "-"], capture_output=True, check=False)

    assert done.stdout == Path("file").read_bytes()
    assert b"hello" in done.stderr
