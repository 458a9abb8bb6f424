"""A longer timeout is no fix for a failure of a sweep or `run` with timed faults or a nemesis."""

from pathlib import Path

import pytest
from projects import project  # noqa: F401 - a fixture

from paxos_des import Scenario, simulate
from paxos_des.search import replay_failure
from paxos_des.search.fixes import search_again, verdict
from paxos_des.search.fixes.ordered_runs import InOrder
from paxos_des.search.fuzzing.worker import Worker
from paxos_des.sweep import sweep

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
CODE = '''
from paxos_des import Node

class Member(Node):
    """node-1 takes over after a silence, and forgets what was decided."""

    cluster_sizes = (2,)

    def on_start(self):
        self.learned(0, "first")
        self.set_timer("beat", 0.05)

    def on_timer(self, timer):
        if timer == "silence":
            self.learned(0, "second")
        elif self.name == "node-0":
            self.send("node-1", "beat")
            self.set_timer("beat", 0.05)

    def on_message(self, sender, message):
        self.set_timer("silence", {timeout})
'''
CUT = {"at": "200ms", "cut": ["node-0", "node-1"]}
PAUSE = {"at": "200ms", "pause": "node-0"}
HOLD = {"at": "200ms", "hold-timers": "node-0"}
FOR_A_TIME = {"duration": "300ms"}
NEMESIS = {"kinds": ["slow"], "from": "1ms", "until": "2ms", "ends": "own"}
SHORT = {"lasts": ["1ms", "300ms"]}
PAUSES = {"kinds": ["pause"], "until": "800ms", "every": "400ms"}


@pytest.fixture(autouse=True)
def _only_the_search(monkeypatch):
    monkeypatch.setattr(search_again, "SEEDS_MIN", 4)
    monkeypatch.setattr(verdict, "find_in_order", lambda *_: InOrder())
    for share in ("SEEDS_SHARE", "SIMILAR_SHARE", "STRETCHED_SHARE", "PROGRESS_SHARE"):
        monkeypatch.setattr(verdict, share, 0)


def write(timeout):
    Path("member.py").write_text(CODE.format(timeout=timeout))


def scenario(**keys):
    write(0.2)
    return Scenario(protocol="member.py", horizon="1s", stop_when="horizon", **keys)


@pytest.mark.parametrize(
    ("keys", "timeout", "expected"),
    [
        ({"faults": [CUT | FOR_A_TIME]}, 2.0, "violated"),
        ({"faults": [CUT | FOR_A_TIME]}, 2.6, "ok"),
        ({"faults": [CUT, {"at": "500ms", "heal": "all"}]}, 2.0, "violated"),
        ({"faults": [CUT | FOR_A_TIME], "nemesis": NEMESIS}, 2.0, "violated"),
        ({"faults": [CUT | FOR_A_TIME], "nemesis": NEMESIS | {"lasts": ["1ms", "1s"]}}, 1.2, "ok"),
        ({"failed_nodes": 1, "failed_at": "200ms", "failed_for": "300ms"}, 2.0, "violated"),
    ],
)
def test_the_faults_of_a_run_are_played_more_slowly(keys, timeout, expected):
    simulate(scenario(**keys)).save("bug.json")
    write(timeout)

    assert replay_failure("bug.json").verdict == expected


@pytest.mark.parametrize(
    ("keys", "timeout", "expected"),
    [
        ({"faults": [PAUSE | FOR_A_TIME]}, 0.5, "violated"),
        ({"faults": [PAUSE | FOR_A_TIME]}, 2.6, "ok"),
        ({"faults": [PAUSE, {"at": "500ms", "resume": "node-0"}]}, 0.5, "violated"),
        ({"faults": [PAUSE | FOR_A_TIME], "nemesis": NEMESIS | SHORT}, 0.5, "ok"),
        ({"faults": [HOLD | FOR_A_TIME]}, 0.5, "ok"),
    ],
)
def test_pauses_grow_but_held_timers_do_not(keys, timeout, expected):
    simulate(scenario(**keys)).save("bug.json")
    write(timeout)

    assert replay_failure("bug.json").verdict == expected


@pytest.mark.parametrize("fault", [CUT, PAUSE])
def test_the_faults_of_a_sweep_are_played_more_slowly(fault):
    keys = {"nemesis": NEMESIS, "warm_start": "off", "fault_jitter": "0s"}
    faulty = scenario(faults=[fault | FOR_A_TIME], **keys)
    sweep({"drop": [0]}, faulty, replications=1, diagnose=False, out="out", ignore="all")
    write(2.0)

    assert replay_failure(next(Path("out/failures").iterdir())).verdict == "violated"


def first_failure(faulty):
    runs = (simulate(faulty, seed=seed, ignore="all") for seed in range(100))
    return next(run for run in runs if run.verdict == "violated")


@pytest.mark.parametrize(("lasts", "expected"), [({}, "violated"), (SHORT, "ok")])
def test_the_faults_of_a_nemesis_grow_unless_their_length_is_set(lasts, expected, monkeypatch):
    monkeypatch.setattr(search_again, "SEEDS_MIN", 24)
    first_failure(scenario(nemesis=PAUSES | lasts)).save("bug.json")
    write(1.0)

    assert replay_failure("bug.json").verdict == expected


def test_a_slower_nemesis_takes_no_seed_from_the_plain_search(monkeypatch):
    faulty = scenario(nemesis=PAUSES | {"kinds": ["pause", "clock-rate"]})
    first_failure(faulty).save("bug.json")
    write(60.0)
    tried, real = [], Worker._flags
    monkeypatch.setattr(Worker, "_flags", lambda *given: tried.append(given[1]) or real(*given))

    assert replay_failure("bug.json").verdict == "ok"
    nemeses = [attempt.scenario.nemesis for attempt in tried]
    assert nemeses[:5] == 5 * [faulty.nemesis]
    slower = [(one.without, one.lasts_us[1] // faulty.nemesis.lasts_us[1]) for one in nemeses[5:]]
    assert slower == [((), 1), (("clock-rate",), 2), ((), 1)]  # drift stays, but never grows
