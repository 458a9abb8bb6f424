"""A violation of `liveness` names the messages and timers that repeat, as the trace has them."""

import json
import re
from collections import Counter
from typing import NamedTuple

import pytest
from shell import in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.checks.livelock import LivelockDetector
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import TimerEvent

ABOUT_SETTINGS = " Even correct code may miss this deadline with request_timeout = 2 s."


class Campaign(NamedTuple):
    term: int


class Hello(NamedTuple):
    pass


class SplitVote(Node):
    """Campaigns for ever, and never answers."""

    def on_start(self):
        self.term = 0
        self.send(self.peers, Hello())
        self.set_timer("election", self.params["every"])

    params = {"every": 0.15, "terms": 10**9, "answers": False}  # noqa: RUF012 - it is copied

    def on_timer(self, _name):
        self.term += 1
        self.storage["term"] = Campaign(self.term)  # this is no message
        self.send(self.peers, Campaign(self.term))
        if self.term < self.params["terms"]:
            self.set_timer("election", self.params["every"])
        elif self.params["answers"] and hasattr(self, "request"):
            self.reply(self.request)

    def on_message(self, sender, message):
        pass

    def on_request(self, request):
        self.request = request


class Retries(SplitVote):
    def on_timer(self, _name):
        self.term += 1
        self.set_timer(("retry", self.term), 0.1)


class Beacon(Program):
    packages = ()

    def main(self):
        import socket  # noqa: PLC0415 - here, it is simulated

        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((self.address_of(self.name), 9))

    def tick(self):
        self.socket.sendto(b'{"type": "Beat"}', (self.address_of(self.peers[0]), 9))

    def on_request(self, request):
        pass


def run_of(protocol, record="digest", **params):
    keys = {"requests": 1, "delay": "1ms", "liveness_deadline": "1s", "horizon": "2s"}
    return simulate(Scenario(protocol=protocol, params=params, **keys), seed=0, record=record)


def test_it_names_what_repeats_and_nothing_else():
    assert run_of(SplitVote).first_violation.message.endswith(
        "In a sample from 0 µs to 900 ms, these messages repeat: Campaign (36 times from node-0, "
        "node-1, node-2); and these timers repeat: election (18 times at node-0, node-1, node-2)."
        + ABOUT_SETTINGS
    )


def test_of_a_long_run_it_counts_the_end():
    run = run_of(SplitVote, every=0.004)
    message = run.first_violation.message
    found = re.search(r"In a sample from (.*) to .* election \(([\d,]+) times", message)
    times = Counter(one["time_us"] for one in run.trace if one["event"] == "timer")
    (start_us,) = (one for one in times if format_duration(one) == found[1])

    assert start_us > 500_000
    later = sum(count for at_us, count in times.items() if at_us > start_us)
    assert later <= int(found[2].replace(",", "")) <= later + times[start_us]


def test_it_says_when_the_repetition_has_stopped():
    message = run_of(SplitVote, terms=3).first_violation.message

    assert "Campaign (18 times" in message
    assert message.endswith(
        f"Between 450 ms and 1 s, no message is sent and no timer fires.{ABOUT_SETTINGS}"
    )


class Burst(SplitVote):
    def on_timer(self, name):
        super().on_timer(name)
        if self.term in self.params["hellos"]:
            self.send(self.peers, Hello())

    def on_start(self):
        self.term = 0
        self.set_timer("election", 0.15)

    params = SplitVote.params | {"hellos": []}


def test_a_message_is_said_to_repeat_only_while_it_does():
    assert "Hello" not in run_of(Burst, hellos=[1, 2]).first_violation.message
    assert "node-2 since 750 ms)" in run_of(Burst, hellos=[5, 6]).first_violation.message


def test_of_a_late_answer_it_describes_the_time_before():
    message = run_of(SplitVote, terms=8, answers=True).first_violation.message

    assert "sample from 0 µs to 900 ms, these messages repeat: Campaign (" in message


def test_timers_that_differ_in_a_number_count_as_one():
    assert 'timers repeat: ["retry",#] (' in run_of(Retries).first_violation.message


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("protocol", "named"), [(SplitVote, "Campaign ("), (Beacon, "Beat (")])
def test_a_saved_trace_gives_the_same_message(protocol, named, tmp_path):
    run = run_of(protocol, "trace")
    run.trace.save(tmp_path / "run.jsonl")

    _, printed, _ = in_process("check", str(tmp_path / "run.jsonl"), "--json")

    assert named in run.first_violation.message
    assert run.first_violation.message in [
        one["message"] for one in json.loads(printed)["violations"]
    ]


def test_states_from_before_a_restart_are_no_cycle():
    detector = LivelockDetector()
    for time_us in range(10):
        detector.add("same", time_us)
    assert "The state repeats" in detector.describe(0, 10, 10)

    detector.restart()

    assert "The state repeats" not in detector.describe(0, 10, 10)


def test_a_cycle_needs_three_rounds():
    for states, is_cycle in (("abcc", False), ("accc", True)):
        detector = LivelockDetector()
        for time_us, state in enumerate(states):
            detector.add(state, time_us)
        assert ("The state repeats" in detector.describe(0, 3, 3)) == is_cycle


def test_clients_are_not_counted_as_nodes():
    detector = LivelockDetector()
    for time_us in range(3):
        for name in ("node-0", "node-1", "node-2", "client-0", "client-1"):
            detector.on_event(TimerEvent(0, time_us, name, "retry"))

    assert "15 times at 3 nodes and 2 clients" in detector.describe(0, 3, 3)
