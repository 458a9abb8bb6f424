"""Patterns, quotes and encodings, as cmd.exe and PowerShell need them. See also `make windows`."""

import io
import json
import shutil
import sys
from contextlib import redirect_stdout
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des import Scenario
from paxos_des.cli.console import print_listing, print_text
from paxos_des.cli.main import main
from paxos_des.cli.options import wrap_command
from paxos_des.paxos.mutants.mutant import SCHEDULES
from paxos_des.scenario.protocol_name import protocol_name
from paxos_des.search.failures.shell_commands import file_command, shell_command
from paxos_des.search.fuzzing.untried import Untried

FAILURE = SCHEDULES / "accept-below-promise.json"


@pytest.fixture
def found(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("found [1]").mkdir()
    return Path(shutil.copy(FAILURE, "found [1]/a.json")).parent


@pytest.fixture
def windows(monkeypatch):
    in_process("run", "duel")  # the modules that it imports must not take Linux for Windows
    monkeypatch.setattr(sys, "platform", "win32")


@pytest.mark.parametrize("command", ["replay", "show"])
def test_a_pattern_stands_for_its_one_file(command, found):
    assert in_process(command, f"{found}/*.js?n") == in_process(command, f"{found}/a.json")


def test_a_pattern_may_name_a_scenario(found):
    (found / "mine.toml").write_text('from = "duel"')
    assert in_process("run", f"{found}/*.toml")[0] == 0


def test_a_pattern_needs_as_many_files_as_the_command_takes(found):
    shutil.copy(FAILURE, found / "b.json")
    assert_refuses("got 2: choose from found", in_process("show", f"{found}/*.json"))
    assert_refuses(
        "matches 'found [1]/*.json', got 2: found", in_process("fuzz", f"{found}/*.json")
    )
    assert_refuses("matches '*.json', got none", in_process("replay", "*.json"))


@pytest.mark.skipif(sys.platform == "win32", reason="no file has such a name")
def test_a_file_may_have_the_name_of_a_pattern(found):
    shutil.copy(FAILURE, found / "*.json")
    assert in_process("replay", f"{found}/*.json")[0] == 1


@pytest.mark.parametrize("name", ["*", "~", "%PATH%", "$PATH"])
def test_the_value_of_an_option_is_not_expanded(name, found):
    (found.parent / "name=other").touch()
    assert in_process("run", "duel", "--set", f"name={name}")[1].startswith(f"scenario {name} ")


@pytest.mark.parametrize(
    ("word", "quoted"),
    [
        ("a/b.py:C", "a/b.py:C"),
        ("", '""'),
        ("it's & (more)", '"it\'s & (more)"'),
        ("a=1,2", '"a=1,2"'),
        ('say "a&b"', '"say ""a&b"""'),
        ('a\\b\\"c\\', '"a\\b\\\\""c\\\\"'),
        ("5%", '"5%"'),
        ("a %PATH%", '"a "%"PATH"%'),
        ("a\nb", '"a\\nb"'),
    ],
)
@pytest.mark.usefixtures("windows")
def test_words_are_quoted_for_windows(word, quoted):
    assert shell_command(word) == f"paxos-des {quoted}"


@pytest.mark.parametrize(
    ("setting", "quoted"),
    [('a=["b"]', "\"a=['b']\""), ('a="it\'s"', '"a=""it\'s"""'), ('a="\\t"', '"a=""\\t"""')],
)
@pytest.mark.usefixtures("windows")
def test_settings_do_without_inner_double_quotes_if_they_can(setting, quoted):
    assert shell_command("--set", setting) == f"paxos-des --set {quoted}"


@pytest.mark.usefixtures("windows")
def test_advice_is_quoted_too():
    untried = Untried(Scenario.named("everything"), "random-delays", (), is_default=False)
    advice = next(untried.sentences(1))
    assert "--set \"nemesis.leaves=['crash'," in advice


@pytest.mark.usefixtures("windows")
def test_paths_get_slashes():
    assert file_command("show", "found\\a.json", "multi-paxos") == "paxos-des show found/a.json"
    assert protocol_name("raft\\raft.py:Raft", "") == "raft/raft.py:Raft"


@pytest.mark.usefixtures("windows")
def test_a_command_stays_in_one_line():
    assert wrap_command("paxos-des run duel --seed 1", 20).count("\n") == 1


def printed_in_code_page(monkeypatch, command):
    monkeypatch.setattr("paxos_des.cli.main._dispatch", lambda _: command())
    with redirect_stdout(io.TextIOWrapper(io.BytesIO(), "cp1252", newline="\n")) as output:
        main([])
    return output.buffer.getvalue()


@pytest.mark.usefixtures("windows")
def test_a_pipe_gets_utf_8(monkeypatch):
    monkeypatch.delenv("PYTHONIOENCODING", raising=False)
    assert printed_in_code_page(monkeypatch, lambda: print_text("5 → 3")) == "5 → 3\n".encode()


@pytest.mark.usefixtures("windows")
def test_a_chosen_code_page_gets_arrows_of_ascii(monkeypatch):
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    assert printed_in_code_page(monkeypatch, lambda: print_text("é → 秒")) == b"\xe9 -> \\u79d2\n"


def test_json_is_exact_in_any_code_page(monkeypatch):
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    text = "é → \N{GRINNING FACE}"
    assert json.loads(printed_in_code_page(monkeypatch, lambda: print_listing(text))) == text
