"""`transport = "ordered"`: a node handles a prefix of what was sent on each connection."""

import json
from collections import Counter
from typing import NamedTuple

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.scheduled_run import schedulable
from paxos_des.errors import ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink


class Count(NamedTuple):
    number: int


class Counting(Node):
    """Relies on order: it numbers its messages, and expects no gap."""

    def on_start(self):
        self.sent, self.received = Counter(), Counter()
        self.set_timer("tick", 0.01)

    def on_timer(self, _):
        for peer in self.nodes:
            self.storage["last"] = self.sent[peer]
            self.send(peer, Count(self.sent[peer]))
            self.sent[peer] += 1
        if self.now < 0.3:
            self.set_timer("tick", 0.01)

    def on_message(self, sender, message):
        assert message.number == self.received[sender]
        self.received[sender] += 1
        self.emit(Got(sender, message.number))


class Reconnecting(Counting):
    def on_connection_reset(self, peer):
        self.sent[peer] = self.received[peer] = 0
        self.emit(Got(peer, "reset"))


class Got(NamedTuple):
    sender: str
    number: object


def scenario(protocol=Reconnecting, **keys):
    usual = {"nodes": 2, "delay": "5ms", "transport": "ordered", "horizon": "2s"}
    return Scenario(protocol=protocol, clients=0, requests=0, stop_when="horizon", **usual | keys)


def stormy(protocol, kinds, **keys):
    nemesis = {"kinds": kinds, "every": "15ms", "lasts": ["1ms", "60ms"], "until": "300ms"}
    return scenario(
        protocol, nodes=3, delay="exponential 8ms", drop=0.1, duplicate=0.1,
        transport_retry="20ms", nemesis=nemesis | {"bounded": "no", "by": ["1ms", "200ms"]}, **keys,
    )  # fmt: skip


def received(it, node="node-1", sender="node-0", **options):
    """Return when a node got what from another one, in ms."""
    events = []
    run = simulate(it, extend=lambda cluster: cluster.trace.observe(Got, events.append), **options)
    assert not run.violations
    return [
        (one.time_us / 1000, one.what.number)
        for one in events
        if (one.node, one.what.sender) == (node, sender)
    ]


def losing(number):
    what = {"type": "Count", "number": number}
    return [{"key": {"kind": "drop", "place": ["node-0", "node-1"], "what": what}, "answer": True}]


def test_a_lost_message_is_late_and_later_ones_wait():
    found = received(scenario(transport_retry="25ms"), schedule=losing(1))
    assert found[:5] == [(15, 0), (50, 1), (50, 2), (50, 3), (55, 4)]


def test_a_resent_message_can_be_lost_again():
    lossy = scenario(drop=0.5, transport_retry="1us", delay="0us")
    losses = [at * 1000 % 10_000 for seed in range(20) for at, _ in received(lossy, seed=seed)]
    assert sum(losses) / len(losses) == pytest.approx(1, abs=0.15)
    assert received(scenario(drop=1), seed=0) == []


@pytest.mark.parametrize("kind", ["cut", "hold", "filter"])
def test_a_blocked_link_stalls(kind):
    fault = {"at": "12ms", kind: ["node-0", "node-1"], "duration": "25ms"}
    fault |= {"types": ["Count"]} if kind == "filter" else {}
    assert received(scenario(faults=[fault]))[:4] == [(15, 0), (42, 1), (42, 2), (45, 3)]


def test_a_lost_message_is_not_resent_through_a_partition():
    cut = scenario(faults=[{"at": "35ms", "cut": ["node-0", "node-1"]}])
    assert received(cut, schedule=losing(1)) == [(15, 0)]


@pytest.mark.parametrize("ends", [("node-0", "node-1"), ("node-1", "node-0")])
def test_a_reset_loses_a_suffix_and_both_ends_learn_of_it(ends):
    reset = scenario(faults=[{"at": "22ms", "reset": ["node-0", "node-1"]}])
    assert received(reset, *ends)[:3] == [(15, 0), (27, "reset"), (35, 0)]


def test_a_crash_loses_only_what_the_node_would_have_to_resend():
    crash = scenario(faults=[{"at": "31ms", "crash": "node-0"}])
    assert received(crash) == [(15, 0), (25, 1), (35, 2), (36, "reset")]
    assert received(crash, schedule=losing(1)) == [(15, 0), (36, "reset")]


def test_a_protocol_that_relies_on_order_needs_ordered_links():
    ordered = stormy(Counting, ["partition"])
    assert simulate(ordered.replace(transport="datagram"), seed=0).verdict == "violated"
    for seed in range(sized(ci=4, full=1000)):
        assert [number for _, number in received(ordered, seed=seed)] == list(range(30))


@pytest.mark.parametrize("cost", ["0us", "exponential 500us"])
def test_no_fault_leaves_a_gap_without_a_reset_and_runs_replay(cost):
    kinds = [
        "crash",
        "wipe",
        "reset",
        "fail",
        "pause",
        "slow",
        "cut",
        "hold",
        "latency",
        "bandwidth",
    ]
    storm = stormy(Reconnecting, kinds, fsync="uniform 0ms 4ms", receive_cost=cost, send_cost=cost)
    for seed in range(sized(ci=4, full=300)):
        run = simulate(storm, seed=seed)
        assert not run.violations, seed
        assert simulate(storm, schedule=run.schedule).digest == run.digest


def test_controlled_scheduling_refuses_ordered_links():
    with pytest.raises(ScenarioError, match="transport = 'ordered'"):
        schedulable(Scenario(transport="ordered"))


def test_ignoring_resets_is_a_failure_that_shrinks_to_one_reset():
    storm = stormy(Counting, ["reset"])
    small = shrink(
        Failure.of(storm, simulate(storm, seed=1).schedule, "no-exceptions", {}), runs_max=100
    ).failure
    assert small.scenario.transport == "ordered"
    assert ["reset" in json.loads(one.answer) for one in small.schedule] == [True]


@pytest.mark.parametrize(
    ("keys", "sentence"),
    [
        ({"transport": "tcp"}, "transport: expected one of datagram, first-come, ordered"),
        ({"transport": "ordered", "pump": "adversarial"}, "pump: expected plain"),
        ({"faults": [{"at": "1s", "reset": ["*", "*"]}]}, "transport: expected ordered"),
        ({"nemesis": {"kinds": ["reset"]}}, "transport: expected ordered"),
    ],
)
def test_wrong_values_get_one_sentence(keys, sentence):
    with pytest.raises(ScenarioError, match=f"^{sentence}.*$"):
        Scenario(**keys)
