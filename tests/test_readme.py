"""All that the README shows works as printed."""

import re

import pytest
from pages import (
    CONFTEST,
    README,
    ROOT,
    assert_current,
    blocks,
    commands,
    copy_readme_files,
    follow,
    type_all,
)

from paxos_des.paxos.mutants.mutant import SCHEDULES

pytestmark = [pytest.mark.unbudgeted("manual"), pytest.mark.usefixtures("stalls_confirmed")]

pytest_plugins = ["pytester"]


def test_its_make_targets_exist() -> None:
    named = set(re.findall(r"(?:`|\$ )make (\w+)", README))
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")

    assert named >= {"demo", "test"}
    assert named <= set(re.findall(r"^(\w+):", makefile, re.MULTILINE))


def test_make_demo_suggests_its_first_commands() -> None:
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    suggested = re.findall(r'echo "  (paxos-des .*)"', makefile)

    assert suggested == [one for one in commands(README) if one.startswith("paxos-des")][:2]


def test_it_counts_the_built_in_bugs() -> None:
    assert f"the {len(list(SCHEDULES.glob('*.json')))} built-in bugs" in README


def test_its_hypothesis_test_fails_with_the_bug_that_it_names(pytester: pytest.Pytester) -> None:
    (snippet,) = blocks("python", README)
    (bug,) = re.findall(r'use `protocol="(.*?)"`', README)
    pytester.makepyfile(snippet.replace("multi-paxos", bug))

    done = pytester.runpytest_subprocess("--hypothesis-seed=0")

    done.assert_outcomes(failed=1)
    assert "paxos-des replay" in done.stdout.str()
    shown = done.stdout.str().partition("= FAILURES =")[2].partition("= short test summary")[0]
    assert shown.count("\n") <= 90  # with the 15 steps of a summary


@pytest.mark.snapshot
def test_a_reader_who_follows_it_sees_what_it_shows_and_says(tmp_path, pytestconfig):
    (tmp_path / "conftest.py").write_text(CONFTEST, encoding="utf-8")
    copy_readme_files(tmp_path)
    assert_current(ROOT / "README.md", follow(README, tmp_path), pytestconfig)

    assert (tmp_path / "failed-acceptors.png").is_file()
    assert list(tmp_path.glob("found/promises-*.html"))
    after_the_fix = type_all("```console\n$ pytest -q found\n```\n", tmp_path)
    assert [one.code for one in after_the_fix] == [0, 0]
