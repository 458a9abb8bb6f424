"""A check that a node appends to the list of its class is evaluated or refused."""

import pytest

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.search import explore


def holds(nodes):
    assert nodes


def fails(nodes):
    assert not nodes


class Appends(Node):
    invariants = [holds]  # noqa: RUF012 - as users write it
    when = ""

    def __init__(self):
        self.append("__init__")

    def on_start(self):
        self.append("on_start")
        self.send(self.peers, "hello")

    def on_message(self, _sender, _message):
        self.append("on_message")

    def append(self, now):
        if now == self.when:
            self.invariants.append(fails)


@pytest.mark.parametrize("when", ["__init__", "on_start", "on_message"])
def test_explore_refuses_it(when, monkeypatch):
    monkeypatch.setattr(Appends, "when", when)
    monkeypatch.setattr(Appends, "invariants", [holds])

    with pytest.raises(InputError, match="invariants"):
        explore(Scenario(protocol=Appends, horizon="1s"))


@pytest.mark.parametrize("when", ["__init__", "on_start"])
def test_a_run_evaluates_it_and_leaves_the_class_as_it_was(when, monkeypatch):
    monkeypatch.setattr(Appends, "when", when)

    run = simulate(Scenario(protocol=Appends, horizon="1s"))

    assert (run.first_violation.check, Appends.invariants) == ("invariants", [holds])


def test_a_late_one_is_refused(monkeypatch):
    monkeypatch.setattr(Appends, "when", "on_message")

    with pytest.raises(InputError, match="too late"):
        simulate(Scenario(protocol=Appends, horizon="1s"))

    assert Appends.invariants == [holds]
