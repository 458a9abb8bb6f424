"""`bandwidth`: messages queue for a link, and occupy it for a time that grows with their size."""

import socket
from collections import Counter
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

import pytest
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from programs import scenario_of
from sim import large_messages as large

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.cluster.scheduled_run import schedulable
from paxos_des.errors import ScenarioError
from paxos_des.node.values.sizes import wire_size_of
from paxos_des.report.timeline import timeline, with_deliveries
from paxos_des.report.wording import Wording
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process")

LINK = ["node-0", "node-1"]


class Block(NamedTuple):
    wire_size: object


class Sender(Node):
    """node-0 sends blocks to all others: each at a time in ms, and with a size."""

    params = {"blocks": [[0, 100_000], [0, 1_000]]}  # noqa: RUF012 - copied

    def on_start(self):
        for number, (at_ms, _) in enumerate(self.params["blocks"] * (self.name == "node-0")):
            if at_ms / 1_000 >= self.now:
                self.set_timer(number, at_ms / 1_000 - self.now)

    def on_timer(self, number):
        self.send(self.peers, Block(self.params["blocks"][number][1]))

    def on_message(self, sender, message):
        pass


def run_of(*blocks, seed=None, **keys):
    usual = {"nodes": 2, "requests": 0, "delay": "5ms", "bandwidth": "1MB/s", "horizon": "1s"}
    usual |= {"params": {"blocks": blocks}} if blocks else {}
    return simulate(Scenario(protocol=Sender, **usual | keys), seed=seed, record="trace")


def arrivals_ms(run, node="node-1"):
    return [
        one["time_us"] / 1_000
        for one in with_deliveries(run.trace)
        if (one["event"], one["node"]) == ("deliver", node) and one["message"]["type"] == "Block"
    ]


@pytest.mark.parametrize("transport", ["datagram", "ordered", "first-come", "shuffled"])
def test_a_small_message_waits_behind_a_large_one(transport):
    run = run_of([0, 100_000], [10, 1_000], [200, 1_000], transport=transport)

    assert arrivals_ms(run) == [105, 106, 206]


def test_each_link_has_its_own_queue_and_may_have_its_own_rate():
    rules = [
        {"from": "*", "to": "node-2", "bandwidth": "80Mbit/s"},
        {"from": "*", "to": "node-3", "bandwidth": "unlimited"},
    ]
    run = run_of(nodes=4, links=rules)

    assert [arrivals_ms(run, f"node-{at}") for at in (1, 2, 3)] == [[105, 106], [15, 15.1], [5, 5]]


def test_rounding_does_not_add_up():
    assert arrivals_ms(run_of(*[[0, 100]] * 100, bandwidth="1GB/s"))[-1] == 5.01


def test_a_bandwidth_changes_no_random_choice():
    def delays_us(**keys):
        run = run_of(*[[at, 500] for at in range(30)], seed=3, drop=0.2, **keys)
        sent = [one for one in run.trace if one["event"] == "send"]
        return [one["delays_us"][0] and one["delays_us"][0] - 500 * ("size" in one) for one in sent]

    keys = {"delay": "exponential 5ms"}
    assert delays_us(**keys) == delays_us(**keys, bandwidth="unlimited")


def test_a_lost_message_occupies_the_link_and_a_duplicate_does_not():
    lost = [one["wire_us"] for one in run_of(seed=1, drop=1).trace if one["event"] == "send"]

    assert lost == [{"node-1": 100_000}, {"node-1": 101_000}]
    assert arrivals_ms(run_of(seed=1, duplicate=1)) == [105, 105, 106, 106]


def test_a_cut_link_builds_no_queue_and_a_held_one_does():
    def arrivals(kind):
        fault = {"at": "0ms", kind: LINK, "duration": "20ms"}
        return arrivals_ms(run_of([10, 100_000], [30, 1_000], faults=[fault]))

    assert (arrivals("cut"), arrivals("hold")) == ([36], [125, 126])


@pytest.mark.parametrize("fault", [{"reset": LINK}, {"crash": "node-0"}, {"crash": "node-1"}])
def test_the_end_of_a_connection_empties_its_queue(fault):
    fault = {"at": "20ms", **fault, **({"duration": "1ms"} if "crash" in fault else {})}

    run = run_of([0, 1_000], [1, 500_000], [50, 1_000], transport="ordered", faults=[fault])

    assert arrivals_ms(run) == [6, 56]


class Colour(Enum):
    RED = "red"


@dataclass(frozen=True)
class Compressed:
    data: bytes

    def wire_size(self):
        return len(self.data) // 2


@pytest.mark.parametrize(
    ("value", "size"),
    [
        (None, 1), (True, 1), (Colour.RED, 1), (7, 8), (0.5, 8), (2**100, 13), ("né", 3),
        (bytes(1_000), 1_000), ((1, "a"), 13), ({1, 2}, 20), (Counter(ab=1), 14),
        (large.Installed(1), 12), (large.Snapshot(1), 1_000_000), (Block(1e3), 1_000),
        ([Compressed(bytes(100))], 54),
    ],
)  # fmt: skip
def test_the_size_of_a_value(value, size):
    assert wire_size_of(value) == size


@pytest.mark.parametrize("size", [-1, 0.5, "1MB", True])
def test_a_wrong_size_is_refused_only_if_it_is_needed(size):
    with pytest.raises(ScenarioError, match=r"Block.wire_size: expected a number of bytes"):
        run_of([0, size])
    assert arrivals_ms(run_of([0, size], bandwidth="unlimited")) == [5]


def test_a_hosted_library_sends_its_real_bytes():
    class Sending(Program):
        packages = ()

        def main(self):
            with socket.socket(type=socket.SOCK_DGRAM) as one:
                one.sendto(b'{"parts": [[1], [2]]}'.ljust(1_000), (self.peers[0], 9))

    run = simulate(scenario_of(Sending, nodes=2, bandwidth="1kB/s", delay="1ms"), record="trace")

    sent = [one for one in run.trace if one["event"] == "send"]
    assert [(one["size"], one["delays_us"]) for one in sent] == [(1_000, [1_001_000])] * 2


@pytest.mark.parametrize(
    ("text", "bits_per_s"),
    [
        ("1.5 kB/s", 12_000),
        ("2MiB/s", 2**24),
        ("100Mbit/s", 10**8),
        ("1Gbps", 10**9),
        ("none", None),
    ],
)
def test_a_rate_is_read_and_written(text, bits_per_s):
    scenario = Scenario(bandwidth=text)

    assert scenario.link_model("leader-0", "acceptor-0").bits_per_s == bits_per_s
    assert Scenario.from_dict(scenario.to_dict(), where="") == scenario
    assert ("bandwidth" in scenario.to_dict()) == (bits_per_s is not None)


@pytest.mark.parametrize("text", [1_000, "10MB", "10Mb/s", "0kB/s", "-1MB/s", "1ms"])
def test_a_wrong_rate_is_refused(text):
    with pytest.raises(ScenarioError, match="bandwidth: expected a rate"):
        Scenario(bandwidth=text)


def test_controlled_scheduling_leaves_it_out():
    ends = {"from": "leader-*", "to": "*"}
    rules = [ends | {"bandwidth": "1kB/s"}, ends | {"bandwidth": "2kB/s", "drop": 0.1}]

    scheduled = schedulable(Scenario(bandwidth="1MB/s", links=rules))

    assert scheduled == schedulable(Scenario(links=[ends | {"drop": 0.1}]))


def test_a_diagram_shows_the_size_and_the_time_for_it():
    rows = [one.text for one in timeline(run_of().trace, Wording()) if one.peer]

    assert rows[1].endswith("after 106 ms; 1 kB, 101 ms for the bandwidth")


LIMITED = Scenario.named("own").replace(bandwidth="1MB/s", liveness_deadline="8s")
QUIET = Scenario(requests=0, delay="uniform 1ms 20ms", bandwidth="1MB/s", horizon="3s")
BUGS = [
    Bug(QUIET.replace(protocol=large.TimedSwitch), large.ConfirmedSwitch),
    Bug(LIMITED.replace(protocol=large.RestartedTransfer), large.PatientTransfer),
    Bug(LIMITED.replace(protocol=large.WholeSnapshot), large.ChunkedSnapshot),
]


@pytest.mark.sampled(every=3)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("bug", BUGS, ids=["overtaken", "restarted", "elections"])
@saved_and_searched
def test_fuzz_finds_a_bug_that_needs_the_bandwidth(find, bug, tmp_path):
    find(bug, seeds=20).save(tmp_path / "failure.json")
    failure = Failure.load(tmp_path / "failure.json")

    assert failure.check != "liveness" or "; Snapshot takes most of it" in failure.message
    assert_needs_its_bug(failure, bug.twin)
    for other in ({"protocol": bug.twin}, {"bandwidth": "unlimited"}):
        assert not fuzz(bug.scenario.replace(**other), range(6), shrink=False).bugs
