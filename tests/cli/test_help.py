"""`--help`, `--version` and completion: what they say, and that they answer at once."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from pages import DOCS, ROOT
from shell import in_process

from paxos_des import __version__
from paxos_des.cli.commands import PROGRAM
from paxos_des.scenario.scenario import Scenario

HEAVY = {"numpy", "simpy", "msgspec", "rich", "paxos_des.cluster", "paxos_des.cli.run"}


def completed(words: str) -> list[str]:
    """Return what bash would offer for the last word."""
    environment = {
        **os.environ, "_PAXOS_DES_COMPLETE": "bash_complete", "COMP_WORDS": words,
        "COMP_CWORD": str(len(words.split(" ")) - 1),
    }  # fmt: skip
    done = subprocess.run(
        [sys.executable, "-m", "paxos_des"],
        env=environment, capture_output=True, text=True, check=True,
    )  # fmt: skip
    return [line.partition(",")[2] for line in done.stdout.splitlines()]


def test_every_command_has_help_with_an_example() -> None:
    listed = in_process("--help")[1]
    for name in PROGRAM.commands:
        code, printed, complaint = in_process(name, "--help")
        assert (code, complaint) == (0, ""), name
        assert f"\n  {name} " in listed
        assert f"Example:\n  paxos-des {name}" in printed


def test_the_examples_have_valid_arguments() -> None:
    for name, command in PROGRAM.commands.items():
        program, first, *arguments = shlex.split(command.example)  # type: ignore[attr-defined]
        assert (program, first) == ("paxos-des", name)
        command.make_context(name, arguments)


def test_the_examples_work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    names = ("run", "check", "scenarios", "mutants", "replay", "show", "shrink")
    for name in names:  # `check` needs the trace of `run`
        example = in_process(name, "--help")[1].partition("Example:\n  paxos-des ")[2]
        code, printed, complaint = in_process(*shlex.split(example))
        assert (code, complaint) == (int(name == "replay"), ""), name
        assert printed


@pytest.mark.parametrize("arguments", [("--help",), ("run", "--help"), ("--version",)])
def test_help_and_version_import_nothing_heavy(arguments: tuple[str, ...]) -> None:
    script = (
        "import json, sys; from paxos_des.__main__ import main; "
        "code = main(); print(json.dumps([code, *sys.modules]), file=sys.stderr)"
    )
    done = subprocess.run(
        [sys.executable, "-c", script, *arguments], capture_output=True, text=True, check=True
    )

    code, *modules = json.loads(done.stderr)
    assert code == 0
    assert done.stdout
    assert HEAVY.isdisjoint(modules)


def test_the_version_is_printed() -> None:
    assert in_process("--version") == (0, f"paxos-des {__version__}\n", "")


def test_a_shell_completes_commands_options_and_names() -> None:
    assert completed("paxos-des re") == ["replay"]
    assert completed("paxos-des fuzz --max-f") == ["--max-failures"]
    assert completed("paxos-des mutants ignores-acc") == ["ignores-accepted-values"]
    assert set(completed("paxos-des run ")) >= {*Scenario.names(), "ignores-accepted-values"}


def test_the_help_names_the_command_that_turns_completion_on() -> None:
    assert 'eval "$(_PAXOS_DES_COMPLETE=bash_source paxos-des)"' in in_process("--help")[1]
    environment = {**os.environ, "_PAXOS_DES_COMPLETE": "bash_source"}
    done = subprocess.run(
        [sys.executable, "-m", "paxos_des"],
        env=environment, capture_output=True, text=True, check=True,
    )  # fmt: skip
    assert "complete -o" in done.stdout


@pytest.mark.parametrize("name", Scenario.names())
def test_a_printed_scenario_can_be_saved_and_loaded(name: str, tmp_path: Path) -> None:
    path = tmp_path / f"{name}.toml"
    path.write_text(in_process("scenarios", name)[1], encoding="utf-8")
    keys = json.loads(in_process("scenarios", name, "--json")[1])["scenario"]

    assert Scenario.load(path) == Scenario(**keys) == Scenario.named(name)


def test_the_listed_keys_are_those_of_the_reference() -> None:
    page = DOCS["reference/scenario-keys.md"]
    documented = re.findall(r"(?m)^\| `(\w+)`(†?) \| `?(.*?)`? \|", page)

    printed = in_process("scenarios", "--keys")[1].replace("Paxos only; ", "†")

    assert re.findall(r"(?m)^  (\w+) .*\[(†?)default: (.*)]$", printed) == documented
    assert "](" not in printed
    assert {(ROOT / path).is_file() for path in re.findall(r"docs/\S+\.md", printed)} == {True}


def test_the_listed_defaults_give_the_default_scenario() -> None:
    keys = json.loads(in_process("scenarios", "--keys", "--json")[1])

    assert Scenario(**{name: key["default"] for name, key in keys.items()}) == Scenario()


def test_a_scenario_name_and_keys_exclude_each_other() -> None:
    assert in_process("scenarios", "duel", "--keys")[:2] == (2, "")
