"""Scenarios in which machines fail once a year, and a protocol that needs only a majority."""

from math import comb

import pytest

from paxos_des import Node, Scenario
from paxos_des.sweep import summarize, sweep
from paxos_des.sweep.long_run import loaded_trial

YEAR_S = 365 * 86_400
DOWN = 48 / (8760 + 48)
"""The share of time for which a machine is down."""


@pytest.fixture(autouse=True)
def short_loaded_trials(monkeypatch):
    """In a file that imports this fixture, each sweep saves a second or two for each group."""
    monkeypatch.setattr(loaded_trial, "LOADED_EVENTS", 2_000)


def entry(node="node-*", up="exponential 8760h", down="exponential 48h", **others):
    return {"node": node, "time_to_failure": up, "time_to_repair": down, **others}


def together(*names, **others):
    rule = entry(together=list(names), **others)
    del rule["node"]
    return rule


def yearly(protocol, *entries, **keys):
    keys = {"arrivals": "poisson", "arrival_rate": 2, "request_timeout": "1s"} | keys
    return Scenario.named("steady").replace(
        protocol=protocol, random_failures=list(entries or [entry()]), **keys
    )


def swept(scenario, replications=2, **options):
    return sweep({}, scenario, replications=replications, diagnose=False, **options)


def seconds(table):
    (point,) = summarize(table).to_dict("records")
    return {name.removesuffix("_us"): point[name] / 1e6 for name in point if name.endswith("_us")}


def at_least_down(count, size):
    return sum(comb(size, k) * DOWN**k * (1 - DOWN) ** (size - k) for k in range(count, size + 1))


class Majority(Node):
    """Any node serves a request once a majority has confirmed it, so there is no failover."""

    def on_start(self):
        self.waiting = {}

    @property
    def members(self):
        return self.nodes

    @property
    def needed(self):
        return len(self.members) // 2 + 1

    def is_quorum(self, nodes, _request):
        return len(nodes) >= self.needed

    def on_request(self, request):
        self.waiting[request] = set()
        self.send(self.members, ("ask", request))

    def on_message(self, sender, message):
        kind, request = message
        if kind == "ask":
            self.send(sender, ("confirm", request))
        elif request in self.waiting:
            self.waiting[request].add(sender)
            if self.is_quorum(self.waiting[request], request):
                del self.waiting[request]
                self.reply(request)
