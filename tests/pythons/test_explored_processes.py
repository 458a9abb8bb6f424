"""On generated SimPy programs, `explore` agrees with an unreduced search and with the simulator."""

from random import Random
from textwrap import indent

import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.search import explore
from paxos_des.search.exploring.probe import Probe

HEAD = """
from collections import namedtuple
import simpy
from paxos_des import Node
A, B = namedtuple("A", "n"), namedtuple("B", "n")
class Program(Node):
    params = {"forbidden": ""}
    def on_start(self):
        if self.name != "node-0":
            for message in (A(1), A(2), B(3)):
                self.send("node-0", message)
            return
        for slot, value in enumerate(self.storage.get("said", ())):
            self.learned(slot, value)
        self.store, self.flag = simpy.Store(self.env), 0
        self.other = self.env.process(self.second())
        START(self.first())
    def say(self, value):
        said = self.storage["said"] = (*self.storage.get("said", ()), value)
        self.learned(len(said) - 1, value)
        assert str(said) != self.params["forbidden"]
    def one(self, kind):
        return (yield self.receive(kind))[1].n
"""
PROCESS = """
    def NAME(self):
        x = 0
        try:
BODY
        except simpy.Interrupt:
            x += 100
        self.say(int(x))
        yield from ()
"""
PIECES = (
    "x = yield from self.one(KIND)",
    "x = (yield from self.one(A)) * 10 + (yield from self.one(KIND))",
    "x = yield self.env.process(self.one(KIND))",
    "for _ in range(2):\n    yield self.receive()",
    "for _ in (0, 0):\n    yield self.receive()",
    "for y in [x, 7]:\n    x = y + (yield from self.one(A))",
    "for y in {x: 1, 9: 2}.items():\n    yield self.receive()\n    x += y[0]",
    "r = self.receive(KIND)\nx = r.value[1].n if r in (yield r | self.env.timeout(TIME)) else -1",
    "x = (yield self.receive(KIND, timeout=TIME))[1] is None",
    "x += 5 * ((yield self.receive(KIND, timeout=0))[1] is None)",
    "x = sum(m.n for _, m in (yield self.receive(A) & self.receive(B)).values())",
    "yield self.env.timeout(TIME)\nself.flag += 1",
    "yield self.env.timeout(TIME)\nyield self.env.timeout(0)\nx += self.flag\nself.flag += 2",
    "x += len((yield self.env.timeout(TIME) | self.env.timeout(TIME)).events)",
    (
        "t = self.env.timeout(0.002)\nyield self.env.timeout(0.001)\n"
        "x += len((yield t | self.env.timeout(0.001)).events)"
    ),
    "t = self.env.timeout(TIME)\nyield self.receive(KIND)\nx += t.processed",
    "yield self.sleep(self.random.uniform(0, TIME))",
    "f = lambda z=x: z\nx = yield from self.one(KIND)\nx += 10 * f()",
    "self.store.put(x)",
    "with self.store.get() as g:\n    x = g in (yield g | self.receive(B))",
    "if 'NAME' == 'first' and self.other.is_alive:\n    self.other.interrupt()",
    "self.say(int(x))",
)
SEEDS = range(sized(ci=24, full=400))  # with `make quality`, each piece occurs in a program


def program(seed, directory):
    random = Random(seed)  # noqa: S311
    text = HEAD.replace("START", random.choice(["self.env.process"] * 3 + ["self.start_process"]))
    for name, last in (("first", PIECES[seed % len(PIECES)]), ("second", "")):
        body = indent(f"{random.choice(PIECES)}\n{last}", " " * 12)
        text += PROCESS.replace("BODY", body).replace("NAME", name)
    for word, choices in (("KIND", "AAB"), ("TIME", ("0.001", "0.002"))):
        while word in text:
            text = text.replace(word, random.choice(choices), 1)
    (file := directory / f"program{seed}.py").write_text(text)
    keys = {"nodes": 2, "drop": 0.1, "horizon": "1s", "stop_when": "horizon"}
    return Scenario(protocol=f"{file}:Program", **keys)


@pytest.fixture(autouse=True)
def _no_larger_scope(monkeypatch):
    """These tests compare outcomes, so skip the search that asks whether the scope is too small."""
    monkeypatch.setattr("paxos_des.search.exploring.exhaustive_search.TRIAL_TICKS", -1)


def outcomes(found):
    assert found.complete, found.reason
    return {tuple(one.get("node-0", {}).items()) for one in found.histories}


def assert_merging_loses_nothing(scenario, monkeypatch, **scope):
    merged, key = explore(scenario, **scope), Probe.key
    monkeypatch.setattr(Probe, "key", lambda *given: (key(*given), object()))

    assert outcomes(merged) == outcomes(explore(scenario, **scope, full=True))


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("seed", "timeouts"),
    [
        *((seed, 1) for seed in SEEDS),
        *(pytest.param(seed, 2, marks=pytest.mark.quality) for seed in SEEDS if seed % 3),
    ],
)
def test_merging_states_loses_no_outcome(seed, timeouts, tmp_path, monkeypatch):
    assert_merging_loses_nothing(program(seed, tmp_path), monkeypatch, timeouts=timeouts)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("seed", SEEDS[::3])
def test_merging_states_loses_no_outcome_of_a_crash(seed, tmp_path, monkeypatch):
    scope = {"timeouts": 1, "crashes": 1, "crashing": "node-0"}
    assert_merging_loses_nothing(program(seed, tmp_path), monkeypatch, **scope)


def assert_outcomes_are_found(scenario, crashes, replays):
    met = set()
    scope = {"timeouts": 12, "crashes": crashes, "crashing": "node-0"}
    for run in range(10):
        crash = {"crash": "node-0", "at": f"{run * 400 + 1}us", "duration": "100us"}
        timed = scenario.replace(faults=[crash] * crashes, fsync="1us")
        met.add(tuple(simulate(timed, seed=run).leader_histories["node-0"]))

    assert {tuple(enumerate(one)) for one in met} <= outcomes(explore(scenario, **scope))
    for said in sorted(met - {()})[:replays]:
        found = explore(scenario, **scope, params={"forbidden": str(said)})
        assert found.failure, (found.reason, found.steps)
        assert found.failure.replay().verdict == "violated"


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("replays", [1, pytest.param(2, marks=pytest.mark.quality)])
@pytest.mark.parametrize("seed", SEEDS)
def test_each_outcome_of_the_simulator_is_found_and_replays(seed, replays, tmp_path):
    assert_outcomes_are_found(program(seed, tmp_path), crashes=0, replays=replays)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("seed", SEEDS[::3])
def test_each_outcome_of_a_crash_is_found_and_replays(seed, tmp_path):
    assert_outcomes_are_found(program(seed, tmp_path), crashes=1, replays=2)
