"""A property of the user does not hide an exception in a node."""

import pytest
from hypothesis import Phase, given, settings

from paxos_des import Node, Scenario
from paxos_des.testing import SafetyViolation, runs


def never(nodes):
    assert not nodes


class Late(Node):
    invariants = (never,)

    def on_start(self):
        self.learned(0, "a")

    def on_request(self, _):
        raise ValueError


def check(test, **options):
    @settings(max_examples=3, phases=[Phase.generate])
    @given(runs(Scenario(protocol=Late, requests=1), **options))
    def inner(run):
        test(run)

    inner()


def test_an_exception_after_another_violation_fails_the_test():
    with pytest.raises(SafetyViolation) as found:
        check(lambda run: run.leader_histories)

    assert found.value.failure.replay().first_violation.check == "no-exceptions"


def test_allowing_another_violation_does_not_hide_the_exception():
    with pytest.raises(SafetyViolation, match=r"no-exceptions is violated.*ValueError"):
        check(lambda run: run.verdict, may_violate=["never"])
