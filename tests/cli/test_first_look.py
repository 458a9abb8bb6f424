"""At a terminal, a safety failure is explained before it is shrunk."""

import json
import re
from pathlib import Path

import pytest
from shell import at_a_terminal, in_process, python_at_a_terminal

from paxos_des import simulate
from paxos_des.report.first_look import AFTER, BEFORE, first_look
from paxos_des.search.failures import Failure
from paxos_des.support.time_limit import time_limit

PROTOCOL = """
from paxos_des import Node

class Counter(Node):
    def on_start(self):
        self.count = 0

    def on_request(self, request):
        self.count += 1
        assert self.count < 3
        self.reply(request)

class Silent(Node):
    def on_request(self, request):
        pass
"""
TESTS = """
import pytest
from hypothesis import given, settings
from counter import Counter
from paxos_des import Scenario, simulate
from paxos_des.testing import SafetyViolation, assert_safe, runs

SCENARIO = Scenario(protocol=Counter, nodes=1, requests=5)

def test_caught():
    with pytest.raises(SafetyViolation, match="count"):
        assert_safe(simulate(SCENARIO, seed=1))

@pytest.mark.xfail  # a user expects this failure, so it needs no explanation
def test_expected():
    assert_safe(simulate(SCENARIO, seed=1))

def test_seeded():
    assert_safe(simulate(SCENARIO, seed=1))

@settings(database=None)
@given(runs(SCENARIO))
def test_drawn(run):
    assert_safe(run)
"""
SEARCH = ("fuzz", "counter.py:Counter", "--set", "nodes=1", "-x", "--jobs", "1", "--out", "found")
STEP = re.compile(r"#\d+ .* ← client")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("counter.py").write_text(PROTOCOL)


def around_first_look(printed):
    """Return the first summary, and what follows it."""
    assert printed.count(BEFORE) == printed.count(AFTER) == 1
    first, _, rest = printed.partition(BEFORE)[2].partition(AFTER)
    return first, rest


def counter_run():
    return simulate("own", protocol="counter.py:Counter", nodes=1, requests=5, seed=1)


def test_fuzz_explains_a_failure_before_and_after_shrinking():
    first, rest = around_first_look(at_a_terminal(200, *SEARCH, NO_COLOR="1"))

    assert STEP.search(first)
    assert "--all" not in first
    assert STEP.search(rest.partition("shrunk to")[2])


@pytest.mark.unbudgeted("main use")
def test_shrink_explains_only_a_failure_that_is_not_shrunk_yet():
    run = counter_run()
    Failure.of(run.scenario, run.schedule, "no-exceptions").save("bug.json")

    once, twice = (at_a_terminal(200, "shrink", "bug.json", NO_COLOR="1") for _ in range(2))

    assert all(map(STEP.search, around_first_look(once)))
    assert STEP.search(twice)
    assert BEFORE not in twice


def test_a_pipe_and_json_get_no_first_look():
    assert BEFORE not in "".join(in_process(*SEARCH)[1:])
    printed = at_a_terminal(200, *SEARCH[:-1], "other", "--json", NO_COLOR="1")

    assert BEFORE not in printed
    assert json.loads(printed[printed.index("{") :])["verdict"] == "violated"


@pytest.mark.parametrize("name", ["seeded", "drawn"])
@pytest.mark.unbudgeted("main use")
def test_pytest_explains_the_first_test_that_really_fails(name):
    Path("test_it.py").write_text(TESTS)

    printed = python_at_a_terminal(200, "-m", "pytest", "-k", f"caught or expected or {name}")

    assert f"test_it.py::test_{name}: {BEFORE}" in printed
    assert all(map(STEP.search, around_first_look(printed)))


def test_a_stall_and_a_search_without_time_get_no_first_look():
    run = counter_run()
    stall = simulate("own", protocol="counter.py:Silent", nodes=1, liveness_deadline="1s")

    assert stall.first_violation.check == "liveness"
    assert first_look(lambda: stall, "liveness") == ""
    assert first_look(lambda: run, "no-exceptions")
    with time_limit(0):
        assert first_look(counter_run, "no-exceptions") == ""
