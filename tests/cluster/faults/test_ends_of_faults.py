"""When all faults have ended, every node is up and every link works, however they overlapped."""

import json
from itertools import product
from random import Random
from typing import NamedTuple

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection

NAMES = ("node-0", "node-1")
QUIET_MS = 40
"""All faults have ended by then. Times are whole milliseconds, so many of them are equal."""


class Ping(NamedTuple):
    is_last: bool


class Chatter(Node):
    """Writes and sends in each handler. Long after the faults, it sends a last message."""

    def on_start(self):
        self.storage["starts"] = self.storage.get("starts", 0) + 1
        self.set_timer("tick", 0.002)

    def on_timer(self, _name):
        is_last = self.now > QUIET_MS / 1000
        self.storage["tick"] = self.now
        self.send(self.peers, Ping(is_last))
        if not is_last:
            self.set_timer("tick", 0.002)

    def on_message(self, _sender, message):
        self.storage["ping"] = self.now
        if message.is_last:
            self.emit("heard")


def assert_all_works(seed=0, **keys):
    keys = {"delay": "1ms", "fsync": "1ms", "requests": 0, "horizon": "80ms", **keys}
    scenario = Scenario(protocol=Chatter, nodes=2, stop_when="horizon", **keys)
    states = []

    def look(cluster):
        yield cluster.env.timeout(QUIET_MS * 1000)
        states.extend(cluster.machines[name].state for name in NAMES)

    run = simulate(scenario, seed=seed, extend=lambda it: it.env.process(look(it)), record="trace")

    assert states == ["up", "up"], keys
    assert {one["node"] for one in run.trace if one["event"] == "emit"} == set(NAMES), keys


def random_fault(dice):
    node, other = dice.sample(NAMES, 2)
    node = dice.choice((node, "node-0", "node-*", "primary"))
    at, duration = f"{dice.randrange(0, 10, 2)}ms", {"duration": f"{dice.randrange(2, 12, 2)}ms"}
    link = {"ways": dice.choice(("one", "both")), **duration}
    ends, repeated = [NAMES[other == "node-0"], other], {"count": 2, "interval": "4ms"}
    kinds = [
        *({kind: node, **duration} for kind in ("pause", "pause", "fail", "fsync-fails")),
        *({kind: node, **dice.choice(({}, duration))} for kind in ("wipe", "power-loss")),
        *(
            {"crash": node, "when": when, **duration}
            for when in ("now", "before-durable", "after-durable", "after-send")
        ),
        {"crash": node, "when": "after-send"},
        {"crash-loop": node, **repeated},
        {dice.choice(("slow", "disk-latency")): node, "amount": "1ms", **duration},
        {dice.choice(("cut", "hold")): ends, **link},
        {dice.choice(("latency", "bandwidth")): ends, "amount": "1ms", **link},
        dice.choice(({"flap": ends, **repeated}, {"partition": "isolate", **duration})),
        {dice.choice(("restart", "resume", "heal")): node},
    ]
    return {"at": at, **dice.choice(kinds)}


def random_keys(seed):
    dice = Random(seed)  # noqa: S311
    keys = {
        "faults": [random_fault(dice) for _ in range(dice.randrange(2, 7))],
        "transport": dice.choice(("datagram", "ordered")),
        "fsync": dice.choice(("0ms", "1ms", "2ms")),
        "receive_cost": dice.choice(("0ms", "0ms", "500us")),
        "disks": "on",
    }
    if dice.random() < 0.3:
        until = f"{dice.randrange(4, 16, 2)}ms"
        kinds = ["crash", "pause", "fail", "wipe", "power-loss", "fsync-fails", "partition"]
        keys["nemesis"] = {"kinds": kinds, "every": "1ms", "lasts": ["2ms", "20ms"], "until": until}
    if dice.random() < 0.3:
        times = {"time_to_failure": "2ms", "time_to_repair": "4ms", "until": "15ms"}
        fault = dice.choice(("crash", "pause", "fail"))
        keys["random_failures"] = [{"node": "node-*", "fault": fault, **times}]
    return keys


def test_all_works_after_any_faults_that_end():
    for seed in range(sized(ci=100, full=1500)):
        assert_all_works(seed, **random_keys(seed))


def test_a_node_that_writes_as_its_crash_ends_is_restarted():
    whens, ends = ("before-durable", "after-durable", "after-send"), ("duration", "heal", "name")
    for stop, when, end in product(("pause", "fail"), whens, ends):
        faults = [{"at": "0ms", stop: "node-0"}, {"at": "0ms", "crash": "node-0", "when": when}]
        if end == "duration":
            faults = [{**one, "duration": "10ms"} for one in faults]
        elif end == "heal":
            faults.append({"at": "10ms", "heal": "all"})
        else:
            undo = "resume" if stop == "pause" else "heal"
            faults += [{"at": "10ms", undo: "node-0"}, {"at": "10ms", "restart": "node-0"}]
        assert_all_works(faults=faults, fsync="0ms", disks="on")


class Mute(Node):
    def on_request(self, request):
        pass


@pytest.mark.parametrize(
    ("lasting", "brief"),
    [("crash", "fail"), ("fail", "crash"), ("fail", "pause"), ("pause", "fail")],
)
def test_liveness_knows_that_a_node_is_down_until_its_last_fault_ends(lasting, brief):
    scenario = Scenario(protocol=Mute, requests=1, liveness_deadline="1s", horizon="2s", disks="on")

    def verdict(*faults):
        schedule = [injection(number, json.dumps(one)) for number, one in enumerate(faults)]
        return simulate(scenario, schedule=schedule).verdicts["liveness"]

    ends = {"at": "2ms", brief: "node-[01]", "duration": "1ms"}

    assert verdict(ends) == "violated"
    assert verdict({"at": "1ms", lasting: "node-[01]"}, ends) == "unknown"
