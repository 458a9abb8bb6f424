"""A token agrees with its failure file, and only the saved violation occurs "again"."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from shell import in_process

from paxos_des import Scenario
from paxos_des.search import Failure, replay_failure, shrink
from paxos_des.search.failures.lookup import as_failure
from paxos_des.search.failures.tokens import token_of

pytestmark = pytest.mark.usefixtures("few_similar_runs", "no_fresh_process", "restored_import_path")

SOURCE = """
import random
from paxos_des import Node

class P(Node):
    def on_start(self):
        self.env.process(self.decide())

    def decide(self):
        first, second = self.env.timeout(0.1 + 0.2), self.env.timeout(0.3)
        yield first | second
        {}
        self.learned(0, "same")
"""
BUG = "{}['term']"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(statement):
    Path("p.py").write_text(SOURCE.format(statement), encoding="utf-8")
    Scenario(protocol="p.py:P")  # naming the file imports it again


def saved(statement=BUG, check="no-exceptions"):
    """Save a failure, and return the arguments for its file and its token."""
    write(statement)
    scenario = Scenario(protocol="p.py:P", requests=0, horizon="1s")
    failure = Failure.of(scenario, (), check)
    failure.save("failure.json")
    return "failure.json", token_of(failure)


def without_violation(token):
    return token_of(replace(as_failure(token), message="", time_us=0, _details=None))


def replayed(*arguments):
    code, printed, _ = in_process("replay", *arguments)
    return code, re.search("result +(.*)", printed)[1]


@pytest.mark.parametrize(
    ("edit", "code", "is_same"),
    [
        (f"\n        {BUG}", 1, True),
        ("{}['slot']", 1, False),
        ("self.missing", 3, False),
        ("random.random()", 0, False),
    ],
)
def test_a_token_gets_the_result_of_its_file(edit, code, is_same):
    file, token = saved()
    write(edit)

    result = replayed(file)

    # A token has no order of steps, so other runs confirm its fix.
    assert replayed(token) == result if code else replayed(token)[0] == 0
    assert (result[0], "again" in result[1]) == (code, is_same)


def test_a_failure_with_a_very_long_message_can_be_read():
    file, _ = saved("self.learned(1, self.name * 5_000)", "agreement")

    assert replayed(file)[1].startswith("violated: agreement is again")


def test_another_disagreement_is_not_the_same_violation():
    file, _ = saved("self.learned(1, self.name)", "agreement")
    write("self.learned(2, self.name)")

    code, reason = replayed(file)

    assert (code, "again" in reason) == (1, False)
    assert "slot 2" in reason
    assert "slot 1" in reason


@pytest.mark.parametrize(
    ("edit", "is_same"), [(BUG, True), (f"\n        {BUG}", False), ("self.missing", False)]
)
def test_a_token_without_its_violation_is_judged_by_its_digest(edit, is_same):
    token = without_violation(saved()[1])
    write(edit)

    code, reason = replayed(token)

    assert (code, "again" in reason) == (1, is_same)


def test_a_limit_from_shrinking_does_not_make_correct_code_look_stuck():
    crash = {"at": "20ms", "crash": "acceptor-2", "duration": "1ms"}
    scenario = Scenario(
        protocol="volatile-vote", acceptors=3, leaders=1, requests=1, max_slots=1, faults=[crash],
        stop_when="horizon", horizon="50ms",
    )  # fmt: skip
    failure = Failure.of(scenario, (), "durability")
    fixed = as_failure(token_of(failure, 10_000), code={"protocol": "multi-paxos"})

    assert fixed.scenario.max_slots == 1
    assert replay_failure(fixed).verdict == "ok"


def test_a_token_tests_a_fix_in_the_scenario_from_before_shrinking():
    write(BUG)
    found = Failure.of(Scenario(protocol="p.py:P", requests=0, horizon="5s"), (), "no-exceptions")
    small = shrink(found).failure
    write(f"yield self.env.timeout(4); {BUG}")

    assert small.scenario.horizon_us < 4_000_000
    assert replayed(token_of(small))[0] == 1
    assert (
        "only its small scenario"
        in in_process("replay", token_of(replace(small, original=None)))[1]
    )
