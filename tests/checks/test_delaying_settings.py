"""A violation of `liveness` lists the settings with which correct code can miss the deadline."""

import re

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Leader

pytestmark = pytest.mark.smoke
PAXOS = Scenario(
    leaders=2, acceptors=3, heartbeat_interval="50ms", heartbeat_timeout="120ms", delay="1ms",
    retransmit_timeout="50ms", gap_timeout="100ms", catch_up_interval="100ms", requests=4,
    max_in_flight=1, think_min="60ms", think_max="60ms", request_timeout="50ms",
    liveness_deadline="1s", horizon="4s", stop_when="learned",
)  # fmt: skip


def at(time="100ms", **fault):
    return {"at": time, **fault}


def named(scenario):
    """Return the settings that the violation of a scenario names."""
    violation = simulate(scenario, seed=1, record="nothing").first_violation
    assert violation.check == "liveness"
    return re.findall(r"(\w+) = ", violation.message)


CRASH, NO_QUORUM = [at(crash="leader-1")], [at(cut=["leader-1", "acceptor-*"])]
MISSES_VOTES = [at("0s", cut=["acceptor-*", "leader-0"], duration="300ms")]
LEASES = {"state_machine": "register", "operations": {"write": 1, "read": 1}, "reads": "lease"}
CASES = {  # what is wrong, and a change that the message suggests
    "heartbeats, crash": ({"heartbeats": "off", "faults": CRASH}, {"heartbeats": "on"}),
    "heartbeats, no quorum": (
        {"heartbeats": "off", "faults": NO_QUORUM}, {"heartbeats": "on", "check_quorum": "on"},
    ),
    "check_quorum": ({"faults": NO_QUORUM}, {"check_quorum": "on"}),
    "check_quorum, deaf rival": (
        {"initial_primaries": ["leader-0"], "faults": [at("0s", cut=["*", "leader-1"])]},
        {"check_quorum": "on"},
    ),
    "heartbeat_timeout": (
        {"heartbeat_timeout": "2s", "faults": CRASH}, {"heartbeat_timeout": "200ms"},
    ),
    "heartbeat_timeout, twice": (
        {"heartbeat_timeout": "600ms", "check_quorum": "on", "faults": NO_QUORUM},
        {"heartbeat_timeout": "200ms"},
    ),
    "heartbeat_interval": (
        {"heartbeat_interval": "800ms", "heartbeat_timeout": "2s", "faults": MISSES_VOTES},
        {"heartbeat_interval": "100ms"},
    ),
    "lease_duration": (
        {**LEASES, "lease_duration": "2s", "faults": [at("600ms", crash="leader-1")],
         "requests": 12},
        {"lease_duration": "100ms"},
    ),
    "lease_duration, checked": (
        {**LEASES, "lease_duration": "2s", "faults": [at("600ms", crash="leader-1")],
         "requests": 12, "check_quorum": "on"},
        {"lease_duration": "100ms"},
    ),
    "max_slots": (  # a no-op takes the slot of the first request
        {"max_slots": 4, "stop_when": "answered", "max_in_flight": "all", "arrivals": "open",
         "think_min": "0us", "think_max": "0us", "faults": [
            at("5ms", cut=["leader-1", "acceptor-*"], duration="10ms"),
            at("25ms", crash="leader-1"),
        ]},
        {"max_slots": "unbounded"},
    ),
    "batch_wait": ({"batch_size": 2, "batch_wait": "1500ms"}, {"batch_wait": "1ms"}),
    "retransmit_timeout": (
        {"retransmit_timeout": "1s", "faults": [NO_QUORUM[0] | {"duration": "50ms"}]},
        {"retransmit_timeout": "100ms"},
    ),
    "catch_up_interval": (
        {"catch_up_interval": "2s", "stop_when": "horizon", "faults": [
            at("0s", crash="leader-0", duration="300ms"),
            at("250ms", cut=["leader-0", "leader-1"], duration="100ms"),
        ]},
        {"catch_up_interval": "100ms"},
    ),
    "backoff_max": (
        {"initial_primaries": "all", "heartbeats": "off", "first_contact": "leader-0",
         "backoff_min": "2s", "backoff_max": "2s", "request_timeout": "3s",
         "faults": [at("10ms", crash="leader-1")]},
        {"backoff_min": "20ms", "backoff_max": "20ms"},
    ),
    "request_timeout": ({"request_timeout": "2s", "faults": CRASH}, {"request_timeout": "50ms"}),
    "request_timeout_max": (
        {"request_timeout_max": "4s", "horizon": "6s",
         "faults": [at(cut=["client-0", "leader-*"], duration="1800ms")]},
        {"request_timeout_max": "100ms"},
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", CASES)
def test_the_setting_is_named_and_the_advice_helps(case):
    wrong, advice = CASES[case]
    scenario = PAXOS.replace(**wrong)

    assert case.partition(",")[0] in named(scenario)
    assert simulate(scenario.replace(**advice), seed=1, record="nothing").verdict == "ok"


def test_each_of_two_settings_is_named():
    scenario = PAXOS.replace(heartbeat_timeout="2s", request_timeout="2s", faults=CRASH)

    assert named(scenario) == ["request_timeout", "heartbeat_timeout"]


class NeverAnswers(Leader):
    def answer(self, name):
        pass

    def _reply(self, name):
        pass


class StaysBack(Leader):
    def follow(self, primary):
        if self.name == "leader-1" or primary != self.name:
            super().follow(primary)


@pytest.mark.parametrize(
    "keys",
    [
        {"heartbeats": "off"},
        {"check_quorum": "on", "faults": CRASH},
        {"lease_duration": "2s", "batch_wait": "2s", "peer_timeout": "2s"},
    ],
    ids="-".join,
)
def test_a_setting_that_plays_no_part_is_not_listed(keys):
    assert named(PAXOS.replace(protocol=NeverAnswers, horizon="2500ms", **keys)) == []


def test_no_setting_is_blamed_for_a_leader_that_does_not_take_over():
    assert named(PAXOS.replace(protocol=StaysBack, faults=CRASH, horizon="1200ms")) == []


class Answers(Node):
    def on_request(self, request):
        self.reply(request, None)


OWN = Scenario(
    protocol=Answers, requests=30, max_in_flight=1, request_timeout="50ms", delay="1ms",
    liveness_deadline="1s", horizon="3s", faults=[at("0s", crash="node-0")],
)  # fmt: skip


@pytest.mark.parametrize(
    ("wrong", "advice"),
    [
        ({"request_timeout": "2s"}, {"request_timeout": "50ms"}),
        ({"request_timeout": "4s", "client_retries": "off"}, {"request_timeout": "50ms"}),
        ({"client_retries": "off", "first_contact": "node-0"}, {"client_retries": "on"}),
    ],
)
def test_settings_of_clients_are_named_with_any_protocol(wrong, advice):
    assert named(OWN.replace(**wrong)) == [key for key in wrong if key != "first_contact"]
    assert simulate(OWN.replace(**wrong | advice), seed=1).verdict == "ok"
