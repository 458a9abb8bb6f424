"""Hypothesis prints a long schedule as code that loads it from a file."""

import json
from pathlib import Path

import pytest
from failures import duel_failure
from hypothesis import given, settings
from hypothesis.vendor.pretty import pretty

from paxos_des import Node, Scenario, simulate
from paxos_des.search import Failure
from paxos_des.testing import assert_safe, runs
from paxos_des.testing.drawn_run import DrawnRun


def run_of(code):
    names = {one.__name__: one for one in (json, Path, Scenario, simulate, Failure, Hasty)}
    return eval(code, names)  # noqa: S307


@pytest.mark.parametrize("is_shrunk", [False, True])
def test_the_code_of_a_long_schedule_is_one_line_that_reproduces_the_run(is_shrunk):
    failure = duel_failure()
    run = DrawnRun(failure.scenario, None, failure.schedule, "digest", (failure.check,), None)
    run._failure = failure if is_shrunk else None

    code = pretty(run)

    assert code.count("\n") == 1
    assert "copy the file" in code
    assert run_of(code).digest == run.digest


class Hasty(Node):
    def run(self):
        assert not self.chance("haste", 0.5)
        yield self.receive()


def test_a_failing_test_names_its_failure_file(monkeypatch):
    monkeypatch.setattr("paxos_des.testing.drawn_run._INLINE_OVERRIDES_MAX", 0)

    @settings(database=None)
    @given(runs(Scenario(protocol=Hasty, nodes=1, requests=0)))
    def check(run):
        assert_safe(run)

    with pytest.raises(AssertionError) as caught:
        check()
    lines = "\n".join(caught.value.__notes__).partition("run=")[2].splitlines()
    code = "\n".join(lines[:2]).rstrip(",")

    assert Path(code.partition("Failure.load('")[2].partition("'")[0]).name in str(caught.value)
    assert run_of(code).digest == caught.value.run.digest
