"""An ok does not hide a failure that a search has seen."""

import json
import shlex
from pathlib import Path

import pytest
from shell import in_process

pytestmark = pytest.mark.usefixtures("no_fresh_process")

LATE = """
from paxos_des import Node

def all_ready(nodes):
    assert all(node.is_ready for node in nodes)

class Late(Node):
    eventually = [all_ready]
    params = {"seconds": 0}

    def on_start(self):
        self.on_timer("tick")

    def on_timer(self, name):
        self.is_ready = self.now > self.params["seconds"]
        self.set_timer("tick", 1)
"""
FRAGILE = """
from paxos_des.paxos import Acceptor

class Fragile(Acceptor):
    def on_restart(self):
        raise KeyError
"""


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("late.py").write_text(LATE)
    Path("fragile.py").write_text(FRAGILE)


@pytest.mark.parametrize(("seconds", "late", "stuck"), [(2, 0, 0), (25, 1, 0), (10**9, 0, 1)])
def test_a_missed_deadline_is_late_or_stuck(seconds, late, stuck):
    search = f"fuzz late.py --seeds 9 --no-shrink --out out --set params.seconds={seconds}".split()
    search += "--jobs", "1", "--set", "time_scale=1"  # the tick would lengthen the deadline

    code, printed, _ = in_process(*search)
    report = json.loads(in_process(*search, "--json")[1])  # from the journal

    assert (code, report["late"], report["stuck"]) == (stuck, late, stuck)
    assert ("\nlate " in printed) == bool(late)
    if late:
        assert report["first_late"]["seed"] == 8
        assert in_process(*shlex.split(report["first_late"]["command"])[1:], "--no-shrink")[0] == 1


@pytest.mark.usefixtures("few_watched_steps")
def test_the_seed_of_a_search_leads_to_its_run():
    protocol = "fragile.py", "--set", "requests=5"
    search = "--max-failures", "1", "--no-shrink", "--jobs", "1", "--json"
    seed = json.loads(in_process("fuzz", *protocol, *search)[1])["failures"][0]["first_seed"]

    advice = set()
    for command in ("run", "replay", "show"):
        code, printed, _ = in_process(command, *protocol, "--seed", str(seed))
        advice.add(printed.splitlines()[-1].strip())
        assert code == 0, command

    assert {in_process(*shlex.split(line)[1:])[0] for line in advice} == {1}


@pytest.mark.parametrize("words", ["fragile.py", "duel --protocol fragile.py --seed 1", "--seed 1"])
def test_other_runs_do_not_speak_of_a_search(words):
    code, printed, _ = in_process("run", *words.split(), "--set", "requests=1")

    assert (code, "fuzz" in printed) == (0, False)
