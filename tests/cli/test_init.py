"""`paxos-des init` writes a project that works, and never overwrites a file."""

import json
import shlex
import tomllib
from pathlib import Path

import pytest
from pages import CONFTEST, ROOT, assert_current, type_all
from shell import assert_refuses, in_process

from paxos_des.cli.init import FILES, STARTER


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("directory", [".", "new", "two words/below", "./-dash"])
def test_it_writes_the_files_where_its_commands_look_for_them(directory):
    code, printed, _ = in_process("init", directory, "--json")

    first, *words = shlex.split(json.loads(printed)["commands"][0])
    place = words[0] if first == "cd" else "."
    assert code == 0
    assert not place.startswith("-")
    assert sorted(file.name for file in Path(place).iterdir()) == sorted(FILES)


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("is_broken_link", [False, True])
def test_it_writes_nothing_if_one_file_exists(name, is_broken_link):
    if is_broken_link:
        Path(name).symlink_to("missing")
    else:
        Path(name).write_text("mine")

    assert_refuses(name, in_process("init", "."))
    assert list(Path().iterdir()) == [Path(name)]
    assert is_broken_link or Path(name).read_text() == "mine"


@pytest.mark.parametrize("directory", ["file", "file/below", ""])
def test_it_rejects_what_cannot_be_a_directory(directory):
    Path("file").touch()

    assert_refuses("directory", in_process("init", directory))


def test_the_wheel_includes_each_template():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    patterns = project["tool"]["setuptools"]["package-data"]["paxos_des"]
    shipped = {file for pattern in patterns for file in STARTER.parents[1].glob(pattern)}

    assert {STARTER / f"{name}.template" for name in FILES} <= shipped


@pytest.mark.snapshot
def test_the_example_in_experiments_is_a_copy_of_the_template(pytestconfig):
    template = (STARTER / "multi.py.template").read_text(encoding="utf-8")

    assert_current(ROOT / "experiments/simpy_paxos.py", template, pytestconfig)


@pytest.mark.quality
def test_each_printed_command_works(tmp_path):
    commands = json.loads(in_process("init", "new", "--json")[1])["commands"]
    Path("new/conftest.py").write_text(CONFTEST, encoding="utf-8")
    typed = "".join(f"$ {command}\n" for command in commands)

    _, *done = type_all(f"```console\n{typed}```\n", tmp_path)

    assert [(one.command, one.code) for one in done] == [(command, 0) for command in commands]
