"""Warnings and words say what a fault did in the run, and a crash keeps its window."""

import cProfile
import re
import warnings
from random import Random
from typing import NamedTuple

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.sim.describe import format_duration

LINK = ["node-0", "node-1"]
DONE = []


class Note(NamedTuple):
    pass


class Writer(Node):
    """Writes and sends every 10 ms after its start."""

    def on_start(self):
        self.did("start", self.storage.get("at"))
        self.set_timer("write", 0.01)

    def on_timer(self, name):
        self.did("timer")
        self.storage["at"] = self.now
        self.send(self.peers, Note(), waits=self.name != "node-1")
        self.set_timer(name, 0.01)

    def on_message(self, sender, _message):
        self.did(sender)

    def on_connection_reset(self, peer):
        self.did("reset", peer)

    def did(self, *what):
        DONE.append(repr((self.name, self.now, what)))


def run_of(*faults, **keys):
    """Return a run, its warnings, and what its nodes did."""
    keys = {"fsync": "1ms", "delay": "1ms", "horizon": "45ms", "disks": "on", **keys}
    DONE.clear()
    with warnings.catch_warnings(record=True, action="always") as caught:
        run = simulate(Scenario(protocol=Writer, faults=list(faults), **keys), seed=0)
    said = [str(one.message) for one in caught if "the fault" in str(one.message)]
    return run, said, sorted(DONE)


def at(time_ms, duration_ms=0, **table):
    return {"at": f"{time_ms}ms", **table} | (
        {"duration": f"{duration_ms}ms"} if duration_ms else {}
    )


def crash(time_ms, duration_ms, when="now", node="node-0"):
    return at(time_ms, duration_ms, crash=node, when=when)


def kinds(node, link, duration):
    """Return a table of nearly each kind of fault, without a time."""
    amount, loop = {"amount": "2ms", **duration}, {"count": 2, "interval": "4ms"}
    whens = ("now", "before-durable", "after-durable", "after-send")
    return [
        *({"crash": node, "when": when, **duration} for when in whens),
        *({kind: node, **duration} for kind in ("fsync-fails", "wipe", "corrupt")),
        {"crash-loop": node, **loop},
        {"restart": node},
        *({kind: node, **duration} for kind in ("misdirected-write", "pause", "fail")),
        *({kind: node} for kind in ("resume", "heal", "timeout")),
        *({kind: node, **amount} for kind in ("slow", "disk-latency")),
        *({"clock-rate": node, "to": to, **duration} for to in (1, 2)),
        {"hold-timers": node, **duration},
        {"heal": "all"},
        *({kind: link, **duration} for kind in ("cut", "hold")),
        *({kind: link, **amount} for kind in ("latency", "bandwidth")),
        *({kind: link} for kind in ("heal", "release")),
        {"filter": link, "types": ["Note"], **duration},
        {"flap": link, **loop},
        {"partition": [link[:1], link[1:]], **duration},
    ]


def random_faults(dice, among):
    node = dice.choice(LINK)
    return [
        at(time_ms, **dice.choice(kinds(node, LINK, duration)[among]))
        for time_ms in dice.sample(range(1, 30), dice.randrange(2, 5))
        for duration in [dice.choice([{}, *({"duration": f"{ms}ms"} for ms in (1, 3, 8, 20))])]
    ]


SEEDS = [
    range(30),
    range(30, sized(ci=50, full=1100)),
]


@pytest.mark.parametrize("seeds", SEEDS)
def test_nodes_do_the_same_without_a_fault_that_is_said_to_have_no_effect(seeds):
    removed = 0
    for seed in seeds:
        dice = Random(seed)  # noqa: S311
        faults = random_faults(
            dice, dice.choice([slice(10), slice(9, 21), slice(20, None), slice(None)])
        )
        keys = {"transport": dice.choice(("datagram", "ordered"))}
        _, said, done = run_of(*faults, **keys)
        idle = " ".join(one for one in said if "no effect:" in one)
        for time in re.findall(r"(?<!of )the fault at (\w+)", idle):
            removed += 1
            others = (one for one in faults if one["at"] != time)
            assert run_of(*others, **keys)[2] == done, (seed, time, faults, said)
    assert removed > len(seeds) / 2


@pytest.mark.parametrize("seeds", SEEDS)
def test_the_words_name_each_crash_and_each_lost_write(seeds):
    for seed in seeds:
        faults = random_faults(Random(seed), slice(6))  # noqa: S311
        run = run_of(*faults)[0]
        words = " ".join(run.words.faults)
        for time_ms in times_ms(run, "crash"):
            time = format_duration(round(time_ms * 1_000))
            assert re.search(f"(at|from) {time}", words), (seed, time, faults, words)
        assert words.count("loses its write") >= str(list(run.trace)).count("LostWrite"), seed


def times_ms(run, event):
    return [one["time_us"] / 1_000 for one in run.trace if one["event"] == event]


@pytest.mark.parametrize(
    ("before", "fault", "why"),
    [
        ([], {"cut": LINK}, "no message was sent there while it lasted"),
        ([], {"hold": LINK}, "no message was sent there while it lasted"),
        ([at(1, 12, filter=LINK, types=["Note"])], {"filter": LINK, "types": ["Note"]}, "no Note"),
        ([], {"slow": "node-0", "amount": "1ms"}, "got no message"),
        ([], {"disk-latency": "node-0", "amount": "1ms"}, "nothing was written while"),
        ([], {"fsync-fails": "node-0"}, "nothing was written while"),
        (
            [crash(1, 11, "after-durable")],
            {"crash": "node-0", "when": "after-durable"},
            "nothing was written while",
        ),
        ([crash(1, 20)], {"crash": "node-0"}, "is down"),
        ([at(1, 20, fail="node-0")], {"fail": "node-0"}, "has failed already"),
    ],
)
def test_a_fault_is_judged_by_what_happens_while_it_lasts(before, fault, why):
    (said,) = run_of(*before, at(15, 2, **fault))[1]

    assert said.startswith("the fault at 15ms")
    assert why in said
    assert run_of(*before, at(15, 12, **fault))[1] == []


def test_the_nemesis_does_not_cut_short_what_was_healed_before():
    nemesis = {"kinds": ["pause"], "from": "25ms", "until": "30ms"}
    cut = at(1, cut=LINK)

    assert "no effect after 30ms" in run_of(cut, nemesis=nemesis)[1][0]
    assert run_of(cut, at(20, heal="all"), nemesis=nemesis)[1] == []


@pytest.mark.parametrize(("duration_ms", "is_idle"), [(10, True), (11, False)])
def test_a_step_at_the_end_of_the_duration_is_too_late_for_until(duration_ms, is_idle):
    fault = at(0, duration_ms, fail="node-0", until={"node": "node-1", "sends": "Note"})

    assert any("until of" in one for one in run_of(fault)[1]) == is_idle


@pytest.mark.parametrize(
    ("second", "crashes", "restarts"),
    [
        (crash(15, 1, "after-send"), [11, 16], [12, 16]),
        (crash(15, 1, "before-durable"), [11], [12]),
        (crash(2, 1, "before-durable"), [11], [12]),
        (crash(15, 10, "before-durable"), [11, 22], [12, 25]),
        (crash(12, 5), [11], [17]),
        (crash(2, 3), [2], [5]),
        (crash(12, 20, "before-durable"), [11, 22], [12, 32]),
        (crash(15, 1), [11, 15], [12, 16]),
        (at(15, 1, **{"fsync-fails": "node-0"}), [11], [12]),
    ],
)
def test_a_crash_keeps_its_window_within_that_of_another(second, crashes, restarts):
    run = run_of(crash(0, 40, "after-send"), second)[0]

    assert (times_ms(run, "crash"), times_ms(run, "restart")) == (crashes, restarts)


@pytest.mark.parametrize(
    "fault",
    [
        at(1, count=2, interval="22ms", **{"crash-loop": "node-1"}),
        at(15, 6, corrupt="node-1"),
        at(11, leave="node-1", state="crash"),
        at(11, crash="node-1", until={"sends": "Note"}),
        at(0, 1, crash="it", after={"node": "node-1", "sends": "Note", "nth": "every"}),
    ],
)
def test_any_fault_that_crashes_a_node_names_the_lost_write(fault):
    assert "node-1 loses its write of at" in run_of(fault, fsync="4ms")[0].words.faults[0]


def test_ten_times_the_faults_take_at_most_twelve_times_the_calls():
    tables = kinds("node-0", LINK, {"duration": "1ms"})
    tables.append({"on": {"sends": "Note", "nth": 10**4}, "cut": LINK})

    def calls(count):
        faults = [at(2 * number, **one) for number, one in enumerate(tables * count)]
        with cProfile.Profile() as profile:
            assert run_of(*faults, horizon=f"{2 * len(faults)}ms")[0].words.faults
        return sum(one.callcount for one in profile.getstats())

    calls(1)  # for the imports
    assert calls(30) <= 12 * calls(3)
