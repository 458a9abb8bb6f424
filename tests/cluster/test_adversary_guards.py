"""An adversary has the guards of a node: in its constructor, its calls and its conditions."""

# ruff: noqa: ARG001, S311 - an adversary need not use its arguments, and may be careless

import json
import random as global_random
import sys
import time
from pathlib import Path
from time import monotonic

import numpy as np
import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Hold, InputError, Node, Scenario, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.search import fuzz
from paxos_des.support.time_limit import TimeIsUp
from paxos_des.testing import runs

pytestmark = [
    pytest.mark.usefixtures("restored_import_path"),
    pytest.mark.filterwarnings("ignore"),
]


class Hello(Node):
    """It is wrong if a greeting is late."""

    def on_start(self):
        self.send(self.peers, "hello")

    def on_message(self, *_):
        assert self.now < 0.6


HELLO = {"nodes": 2, "clients": 0, "nemesis": "none", "horizon": "2s", "stop_when": "horizon"}
HELLO |= {"delay": "uniform 1ms 1s", "drop": 0, "duplicate": 0}
LIMIT = {"handler_cpu_limit": "50ms"}
CUSTOM = Scenario(protocol=Hello, **HELLO, **LIMIT)
BUILT_IN = Scenario(requests=1, delay="uniform 1ms 300ms", **LIMIT)


def exits():
    sys.exit(0)


def loops():
    while True:
        try:  # noqa: SIM105 - it even swallows the guard's exception
            sum(range(100))
        except BaseException:  # noqa: BLE001, S110
            pass


def reads_clock():
    time.time_ns()


def reads_imported_clock():
    monotonic()


def in_call(mistake):
    return lambda *_: mistake()


def in_condition(mistake):
    return lambda *_: Hold(until=mistake)


def in_constructor(mistake):
    class Careless:
        def __init__(self):
            mistake()

    return Careless


@pytest.mark.parametrize("scenario", [CUSTOM, BUILT_IN], ids=["custom", "built-in"])
@pytest.mark.parametrize("place", [in_call, in_condition, in_constructor])
@pytest.mark.parametrize("mistake", [exits, loops, reads_clock, reads_imported_clock])
def test_a_mistake_is_an_error_with_its_line(scenario, place, mistake):
    with pytest.raises(InputError, match=rf"^adversary .*line \d+, in {mistake.__name__}\)$"):
        simulate(scenario, adversary=place(mistake))


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.parametrize(
    "mistake", [exits, pytest.param(loops, marks=pytest.mark.quality), reads_clock]
)
def test_searches_report_it_too(mistake):
    @settings(max_examples=2, database=None)
    @given(runs(CUSTOM, adversary=in_call(mistake)))
    def passes(run):
        assert run.verdict

    with pytest.raises(InputError, match=mistake.__name__):
        fuzz(CUSTOM, seeds=3, jobs=1, adversary=in_call(mistake))
    with pytest.raises(InputError, match=mistake.__name__):
        passes()


def test_a_time_limit_that_ends_meanwhile_does_not_hide_the_mistake(monkeypatch):
    def time_is_up(_):
        raise TimeIsUp

    monkeypatch.setattr(Simulation, "finish", time_is_up)

    with pytest.raises(InputError, match="exits"):
        simulate(CUSTOM, adversary=in_call(exits))


@pytest.mark.parametrize("scenario", [CUSTOM, BUILT_IN], ids=["custom", "built-in"])
@pytest.mark.parametrize(
    "draw",
    [
        lambda: global_random.uniform(0, 1),
        lambda: global_random.Random().random(),
        lambda: np.random.random(),  # noqa: NPY002, PLW0108
    ],
    ids=["random", "Random", "numpy"],
)
def test_the_global_generators_follow_the_seed(scenario, draw):
    def numbers_of(seed):
        numbers = []

        class Drawing:
            def __init__(self):
                numbers.append(draw())

            def __call__(self, *_):
                numbers.append(draw())
                return Hold(until=lambda: numbers.append(draw()) or True)

        simulate(scenario, seed=seed, adversary=Drawing, horizon="1s")
        return numbers

    first, state = numbers_of(1), global_random.getstate()

    assert first == numbers_of(1)
    assert set(first).isdisjoint(numbers_of(2))
    assert global_random.getstate() == state


def test_it_sees_the_messages_of_starting_nodes_and_may_print_them(capsys):
    simulate(CUSTOM, adversary=lambda message, *_: print(message.content))  # noqa: T201

    assert capsys.readouterr().out == "hello\n" * 2


MINE = """
from paxos_des import Delay, Node

CALLS = []

class Hello(Node):
    def on_start(self):
        self.send(self.peers, "hello")

    def on_message(self, *_):
        assert self.now < 1

def counts(message, nodes, random):
    CALLS.append(message)
    return Delay(1) if len(CALLS) > 2 else None

def delays(message, nodes, random):
    return Delay(1)
"""
OPTIONS = [f"--set={key}={value}" for key, value in HELLO.items()]


@pytest.fixture
def mine(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(MINE, encoding="utf-8")
    return tmp_path / "mine.py"


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("name", ["counts", "delays"])
def test_a_search_tells_if_its_bug_needs_state_from_earlier_runs(mine, name):
    keys = {"protocol": "mine.py:Hello", "max_failures": 1, "shrink": False, **HELLO}

    report = fuzz(seeds=4, jobs=1, adversary=f"{mine}:{name}", folder="found", **keys)

    assert report.verdict == "violated"
    assert (report.difference is not None) == (name == "counts")
    assert ("--adversary" in report.command(report.bugs[0])) == (name != "counts")
    header = Path("found/journal.jsonl").read_text(encoding="utf-8").splitlines()[0]
    assert json.loads(header)["adversary"] == f"mine.py:{name}"


@pytest.mark.unbudgeted("fixed bug")
def test_the_commands_of_a_bug_do_not_rely_on_an_adversary_that_keeps_state(mine):
    command = "fuzz", "mine.py", "--adversary", f"{mine}:counts", "--seeds=4", "-x", "--jobs=1"

    _, printed, _ = in_process(*command, "--out=found", *OPTIONS)

    [words] = (line.split()[2:] for line in printed.splitlines() if line.startswith("unshrunk"))
    assert "--adversary" not in words
    assert in_process(*words)[0] == 1


@pytest.mark.unbudgeted("fixed bug")
def test_twice_asks_the_adversary_again(mine):
    code, printed, _ = in_process(
        "run", "mine.py", "--adversary", f"{mine}:counts", "--twice", "--json", *OPTIONS
    )

    assert code == 3
    assert json.loads(printed)["difference"]


@pytest.mark.usefixtures("no_fresh_process")
def test_a_journal_with_an_absolute_path_resumes(mine):
    keys = {"protocol": "mine.py:Hello", "adversary": f"{mine}:delays", "shrink": False, **HELLO}
    fuzz(seeds=2, jobs=1, folder="found", **keys)
    journal = Path("found/journal.jsonl")
    text = journal.read_text(encoding="utf-8")
    journal.write_text(text.replace('"mine.py:delays"', json.dumps(f"{mine}:delays")), "utf-8")

    assert fuzz(seeds=2, jobs=1, folder="found", **keys).violated == 2
