"""A bounded nemesis leaves a majority up, also if its faults are aimed at the primary."""

import json
from typing import NamedTuple

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.sim.choices import Choice, ChoiceKey

ENDS = {"restart": "crash", "resume": "pause", "heal": "fail"}
KINDS = ["crash", "crash-loop", "pause", "fail", "fsync-fails", "wipe", "power-loss", "corrupt"]


class Hello(NamedTuple):
    pass


class Leaderless(Node):
    def on_start(self):
        self.set_timer("tick", 0.01, 0.03)

    def on_timer(self, _name):
        self.storage["tick"] = self.now
        for peer in self.peers[:2]:
            self.send(peer, Hello())
        self.on_start()

    def on_message(self, sender, message):
        pass


class Rotating(Leaderless):
    """Each node takes itself for the primary now and then."""

    def on_timer(self, name):
        self.believes(None)
        self.believes(self.name)
        super().on_timer(name)


def scenario_of(protocol, nodes, kinds):
    nemesis = {"kinds": kinds, "every": "10ms", "lasts": ["5ms", "60ms"], "until": "300ms"}
    keys = {"requests": 0, "horizon": "320ms", "fsync": "1ms", "nemesis": nemesis}
    return Scenario(protocol=protocol, nodes=nodes, **keys)


def most_down(run):
    """Count from the trace, at the end of each instant. A pause of everyone does not count."""
    faults = [json.loads(one.answer) for one in run.schedule if one.key.kind == "nemesis"]
    stopped, counts = set(), {}
    for one in run.trace:
        node, event = one["node"], one["event"]
        if event == "crash":
            stopped.discard((node, "pause"))
        if event in ENDS.values() or one.get("refused"):
            stopped.add((node, event if event in ENDS.values() else "crash"))
        stopped.discard((node, ENDS.get(event)))
        if any(fault.get("pause") == "*" for fault in faults):
            stopped = {pair for pair in stopped if pair[1] != "pause"}
        counts[one["time_us"]] = len({name for name, _ in stopped if name.startswith("node")})
    return max(counts.values())


@pytest.mark.parametrize(
    ("protocol", "nodes", "kinds"),
    [(Leaderless, 3, KINDS), (Rotating, 3, ["crash"]), (Rotating, 5, KINDS)],
)
def test_at_most_a_minority_is_down_and_the_schedule_replays(protocol, nodes, kinds):
    scenario, seen = scenario_of(protocol, nodes, kinds), set()
    for seed in range(sized(ci=15, full=200)):
        run = simulate(scenario, seed=seed, record="trace")
        seen.add(most_down(run))

        assert run.nemesis.bounded
        assert run.verdict == "ok"
        again = simulate(scenario, schedule=run.schedule)
        assert (again.digest, again.nemesis) == (run.digest, run.nemesis)
    assert max(seen) == nodes // 2


def test_the_primary_is_still_hit():
    run = simulate(scenario_of(Leaderless, 3, ["crash"]), seed=0)

    assert any('"primary"' in str(one.answer) for one in run.schedule)
    assert [
        one for one in run.decisions if one.key.kind == "nemesis" and one.answer != "nothing"
    ] == [one for one in run.schedule if one.key.kind == "nemesis"]


@pytest.mark.parametrize("seed", [None, 0])
def test_a_schedule_that_exceeds_the_bound_by_the_primary_is_still_followed(seed):
    """Saved failures have such schedules."""
    faults = [f'{{"at":"1ms","fail":"{name}","duration":"50ms"}}' for name in ("node-0", "primary")]
    schedule = [
        Choice(ChoiceKey("nemesis", ("nemesis",), f'{{"step":{step}}}', 1), fault)
        for step, fault in enumerate(faults)
    ]
    run = simulate(scenario_of(Leaderless, 3, ["cut"]), seed=seed, schedule=schedule)

    assert most_down(run) == 2
