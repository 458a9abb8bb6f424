"""The README is short, and all that it shows works as printed."""

import re
import shutil
from pathlib import Path

import pytest
from pages import README, ROOT, assert_current, blocks, type_all, with_outputs

from paxos_des.paxos.mutants.mutant import SCHEDULES

pytest_plugins = ["pytester"]
WORDS_MAX = 900


def test_it_is_short_and_has_one_picture() -> None:
    assert len(README.split()) <= WORDS_MAX
    assert README.count("![") == 1


def test_its_make_targets_exist() -> None:
    named = set(re.findall(r"(?:`|\$ )make (\w+)", README))
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")

    assert named >= {"demo", "test"}
    assert named <= set(re.findall(r"^(\w+):", makefile, re.MULTILINE))


def test_it_names_functions_of_the_files_that_it_links() -> None:
    rows = re.findall(r"^\| \[\w+\]\((paxos_des/\S+)\) (.*)", README, re.MULTILINE)

    assert [Path(path).stem for path, _ in rows] == ["leader", "acceptor", "heartbeats"]
    for path, row in rows:
        source = (ROOT / path).read_text(encoding="utf-8")
        assert all(f"def {name}(" in source for name in re.findall(r"`(\w+)`", row))


def test_it_counts_the_built_in_bugs() -> None:
    assert f"the {len(list(SCHEDULES.glob('*.json')))} built-in bugs" in README


@pytest.mark.lengthy
def test_its_hypothesis_test_fails_with_the_bug_that_it_names(pytester: pytest.Pytester) -> None:
    (snippet,) = blocks("python", README)
    (bug,) = re.findall(r'With `protocol="(.*?)"`', README)
    pytester.makepyfile(snippet.replace("multi-paxos", bug))

    done = pytester.runpytest_subprocess("--hypothesis-seed=0")

    done.assert_outcomes(failed=1)
    assert "paxos-des replay" in done.stdout.str()
    shown = done.stdout.str().partition("= FAILURES =")[2].partition("= short test summary")[0]
    assert shown.count("\n") <= 75


@pytest.mark.lengthy
@pytest.mark.snapshot
def test_its_commands_run_and_print_what_it_shows(tmp_path, pytestconfig):
    (tmp_path / "test_agreement.py").write_text(blocks("python", README)[0], encoding="utf-8")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --hypothesis-seed=0\n")
    for name in ("raft", "pysyncobj"):  # copied, as `replay` imports no code outside the project
        shutil.copytree(ROOT / "experiments" / name, tmp_path / "experiments" / name)

    done = type_all(README, tmp_path)
    printed = "\n".join(one.output for one in done)

    assert [one.code for one in done[1:]] == [1, 1, 1, 0, 0, 0, 1], printed
    shown = [one.lines for one in done[1:] if not re.search(r"found/|raft\.py", one.command)]
    assert_current(ROOT / "README.md", with_outputs(README, "text", shown), pytestconfig)
