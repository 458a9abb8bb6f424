"""What a Hypothesis test shows while it runs, at a terminal and in a pipe."""

import re
from unittest.mock import Mock

import pytest
from shell import python_at_a_terminal

from paxos_des import simulate
from paxos_des.testing import SafetyViolation, assert_safe, progress_line

pytest_plugins = ["pytester"]

CLOCK = """
    from itertools import count
    from paxos_des.testing import progress_line

    progress_line.monotonic = count(step=10).__next__  # each reading takes ten seconds
"""
TESTS = """
    from hypothesis import given, settings
    from paxos_des import Scenario
    from paxos_des.testing import examples, runs, strategies

    examples.SEARCH_EVENTS, strategies.SHRINK_SECONDS = 1, 0

    @settings(max_examples=8, database=None)
    @given(runs(Scenario(requests=1)))
    def test_passes(run):
        assert run.verdict != "violated"

    @settings(database=None)
    @given(runs(Scenario(requests=1)))
    def test_fails(run):
        assert run.stats.events == 0
"""
OPTIONS = ("--hypothesis-seed=0", "--tb=no", "-rN", "--no-header", "--color=no")


@pytest.fixture(autouse=True)
def project(pytester):
    pytester.makeconftest(CLOCK)
    pytester.makepyfile(test_it=TESTS)
    return pytester


def screen_of(printed):
    """Return the lines that a terminal shows in the end."""
    lines = []
    for text in printed.split("\n"):
        cells, column = [], 0
        for part in re.findall(r"\x1b\[K|.", text):
            if part == "\x1b[K":
                del cells[column:]
            elif part in "\b\r":
                column = max(0, column - 1) if part == "\b" else 0
            else:
                cells[column : column + 1] = part
                column += 1
        lines.append("".join(cells).rstrip())
    return lines


def test_a_terminal_shows_examples_and_shrinking_and_keeps_neither():
    printed = python_at_a_terminal(34, "-m", "pytest", *OPTIONS)

    assert {*re.findall(r" (\d) of 8 examples", printed)} >= {*"01234567"}
    assert " shrinking, attempt 1\x1b[K" in printed
    assert " shrinking, attempt 10" not in printed  # the line has no room for it
    assert re.fullmatch(r"test_it\.py \.F +\[100%\]", screen_of(printed)[3])


def test_an_interrupted_test_leaves_nothing_at_the_terminal(project):
    project.makepyfile(test_it=TESTS.replace("assert run.verdict", "raise KeyboardInterrupt #"))

    printed = python_at_a_terminal(80, "-m", "pytest", *OPTIONS)

    assert "0 of 8 examples" in printed
    assert "test_it.py" in screen_of(printed)


def test_a_test_that_may_print_gets_whole_lines():
    printed = python_at_a_terminal(80, "-m", "pytest", *OPTIONS, "-s", "-k", "passes")

    assert "\b" not in printed
    assert re.search(r"(?m)^test_it\.py::test_passes: \d of 8 examples$", printed)


def test_a_pipe_gets_only_shrinking_and_only_every_half_minute(project):
    printed = project.runpytest_subprocess(*OPTIONS).stdout.str()

    attempts = re.findall(r"(?m)^test_it\.py::test_fails: shrinking, attempt (\d+)$", printed)
    assert attempts[:3] == ["3", "6", "9"]
    assert not re.search(r"examples|\x08|\x1b", printed)


def test_the_shrinker_of_a_violation_reports_its_runs(monkeypatch, tmp_path):
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))
    monkeypatch.setattr(progress_line, "_LINES", [line := Mock()])
    with pytest.raises(SafetyViolation) as raised:
        assert_safe(simulate("duel", protocol="accept-below-promise", seed=0))

    assert raised.value.failure is not None
    assert line.show_shrinking.call_count > 10


def test_xdist_shows_no_progress():
    printed = python_at_a_terminal(80, "-m", "pytest", *OPTIONS, "-n", "1", "-k", "passes")

    assert "1 passed" in printed
    assert "examples" not in printed
