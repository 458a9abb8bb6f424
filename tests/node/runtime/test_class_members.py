"""Ordinary class members are accepted, and a handler that `run` disables is named."""

import warnings

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Acceptor, Leader


class Starts(Node):
    def on_start(self):
        super().on_start()


class Restarts(Starts):
    def on_restart(self):
        self.on_start()


def sleeps(self):
    yield self.sleep(1)


def recovers(self):
    self.on_restart()
    yield self.sleep(1)


def dispatches(self):
    while True:
        self.on_message(*(yield self.receive()))


@pytest.mark.parametrize(
    ("base", "run", "disabled"),
    [
        (Starts, sleeps, ["Starts.on_start"]),
        (Restarts, sleeps, ["Starts.on_start", "Restarts.on_restart"]),
        (Starts, recovers, []),
        (Restarts, recovers, []),
        (Acceptor, sleeps, ["Acceptor.on_restart", "Acceptor.on_message"]),
        (Acceptor, dispatches, ["Acceptor.on_restart"]),
        (Leader, dispatches, ["Leader.on_start", "Leader.on_restart"]),
    ],
)
def test_an_inherited_handler_that_run_disables_is_named(base, run, disabled):
    kind = type("WithRun", (base,), {"run": run})

    with warnings.catch_warnings(record=True, action="always") as caught:
        simulate(Scenario(protocol=kind, horizon="10ms"))

    about_run = [str(one.message) for one in caught if "WithRun has `run`" in str(one.message)]
    assert [sentence.split()[0] for sentence in about_run] == disabled


@pytest.mark.parametrize(
    ("table", "verdict"),
    [
        ({int: sleeps, "ping": staticmethod(sleeps)}, "ok"),
        ({int: "on_start"}, "ok"),
        ({}, "violated"),
        ({"leader": "node-0"}, "violated"),
        ({int: sleeps, "votes": []}, "violated"),
    ],
)
def test_only_a_dispatch_table_may_be_shared(table, verdict):
    kind = type("Shares", (Starts,), {"TABLE": table})

    assert simulate(Scenario(protocol=kind, nodes=1)).verdict == verdict


@pytest.mark.parametrize("attribute", ["invariants", "eventually"])
@pytest.mark.parametrize("holds", [True, False])
def test_a_static_method_can_be_a_check(attribute, holds):
    @staticmethod
    def condition(nodes):
        assert nodes
        assert holds

    members = {"condition": condition, attribute: [condition]}
    mixin = type("Checks", (), members)
    for kind in (type("Own", (Starts,), members), type("Mixed", (Starts, mixin), {})):
        run = simulate(Scenario(protocol=kind, nodes=1, liveness_deadline="1s", horizon="5s"))

        assert run.verdicts["condition"] == ("ok" if holds else "violated")
