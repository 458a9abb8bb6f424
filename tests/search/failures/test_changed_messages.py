"""After a change, a replay passes if the bug is fixed, and not if it is only out of sight."""

from pathlib import Path

import pytest
from shell import in_process

from paxos_des.search.fixes.ordered_runs import InOrder

pytestmark = pytest.mark.usefixtures("no_fresh_process")

PROTOCOL = """
from collections import namedtuple

from paxos_des import Node

Copy, Hurry = namedtuple("Copy", "value"), namedtuple("Hurry", "value")


def register(state, operation):
    return (1, None) if operation == ("write",) else (state, state)


def one_holder(nodes):
    assert sum(node.holds for node in nodes) <= 1


class Store(Node):
    operations = (("write",), ("read",))
    model = register

    def on_start(self):
        self.value = None

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
        elif request.operation == ("write",):
            self.value = 1
            self.reply(request)
        else:
            self.reply(request, self.value)


class Lease(Node):
    invariants = (one_holder,)

    def on_start(self):
        self.holds = self.name == "node-0"
        self.set_timer("turn", *((0.10, 0.20) if self.holds else (0.19, 0.30)))

    def on_timer(self, _):
        self.holds = not self.holds


class Handover(Node):
    invariants = (one_holder,)

    def on_start(self):
        self.holds = self.name == "node-0"
        if self.name == "node-1":
            self.send("node-0", Hurry(1))
            self.set_timer("take", 0.5)

    def on_message(self, sender, message):
        self.holds = False

    def on_timer(self, _):
        self.holds = True
"""
STALE_READS = {
    'self.name != "node-0":': 'self.name != "node-0" and request.operation != ("read",):'
}
QUIET = ("--set", "nemesis=none", "--set", "nodes=2")
PATIENT = ("--set", "horizon=200s", "--set", "liveness_deadline=100s", "--check", "linearizability")
IDLE = (*QUIET, "--set", "requests=0", "--set", "stop_when=horizon", "--set", "horizon=1s")


def changed(changes):
    text = PROTOCOL
    for old, new in changes.items():
        assert old in text, old
        text = text.replace(old, new)
    return text


@pytest.fixture
def replay_after(tmp_path, monkeypatch):
    """Return a function that finds a bug, and one with which it replays it in other code."""

    def enter(changes):
        folder = tmp_path / str(len(list(tmp_path.iterdir())))  # a file is imported only once
        folder.mkdir()
        monkeypatch.chdir(folder)
        Path("mine.py").write_text(changed(changes))

    def find(kind, bug, *settings):
        enter(bug)
        search = ("--seeds", "0:500", "--max-failures", "1", "--jobs", "1", "--out", "found")
        assert in_process("fuzz", "--protocol", f"mine.py:{kind}", *settings, *search)[0] == 1
        content = next(Path("found").glob("*.json")).read_text()

        def replay(changes, *commands):
            enter(changes)
            Path("failure.json").write_text(content)
            return [in_process(one, "failure.json")[:2] for one in (*commands, "replay")][-1]

        return replay

    return find


@pytest.mark.usefixtures("few_watched_steps", "few_similar_runs")
def test_a_fix_that_only_stops_answering_does_not_pass(replay_after, monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.SEARCH_EVENTS", 1_000)
    replay = replay_after("Store", STALE_READS, *QUIET, "--set", "requests=9")
    no_reads = {**STALE_READS, "self.reply(request, self.value)": "pass"}

    assert replay({})[0] == 0
    assert replay(no_reads)[0] == 3
    assert replay({**no_reads, "self.reply(request)": "pass"}, "shrink")[0] == 3


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_watched_steps", "few_similar_runs")
def test_a_fix_that_stops_answering_later_does_not_pass(replay_after):
    crashes = ("--set", "nodes=1", "--set", "requests=30", "--set", "nemesis.kinds=['crash']")
    replay = replay_after("Store", {}, *crashes, *PATIENT)
    stored = {
        "self.value = None": 'self.value = self.storage.get("value")',
        "self.value = 1": 'self.value = self.storage["value"] = 1',
    }
    restarts = "    def on_restart(self):\n        self.on_request = lambda _: None\n\n"
    mute = {"    model = register\n\n": f"    model = register\n\n{restarts}"}
    early = {
        'if self.name != "node-0":': "if request.number > 1:\n            pass\n        elif False:"
    }

    waits = {
        **stored,
        "    model = register\n": "    model = register\n    up = 0\n    def on_restart(self):\n"
        "        self.on_start()\n        self.up = self.now + 30\n",
        'if self.name != "node-0":': "if self.now < self.up: pass\n        elif False:",
    }

    assert replay(stored)[0] == replay(waits)[0] == 0
    assert replay(mute)[0] == 3  # it misses the deadline
    replay = replay_after("Store", {}, *crashes)
    assert replay(mute)[0] == replay(stored | early)[0] == 3


@pytest.mark.usefixtures("few_similar_runs", "few_watched_steps")
def test_an_override_does_not_undo_a_fix_of_a_timeout(replay_after):
    replay = replay_after("Lease", {}, *IDLE)

    assert replay({"(0.19, 0.30)": "(0.21, 0.30)", "(0.10, 0.20)": "(0.10, 0.15)"})[0] == 0


def test_a_longer_timeout_is_no_fix(replay_after):
    replay = replay_after("Handover", {}, *IDLE, "--set", "delay=1ms", "--set", "horizon=5s")

    assert replay({'"take", 0.5': '"take", 3'})[0] == 1


def test_a_renamed_message_is_no_fix_but_one_that_is_not_needed_any_more_is(
    replay_after, monkeypatch
):
    replay = replay_after("Handover", {}, *IDLE, "--set", "delay=1ms")
    renamed = {"Hurry(1)": "Copy(1)"}
    monkeypatch.setattr(
        "paxos_des.search.fixes.verdict.SIMILAR_EVENTS", 0
    )  # they would find it, too

    assert replay(renamed)[0] == 1
    monkeypatch.setattr("paxos_des.search.fixes.verdict.find_in_order", lambda *_: InOrder())
    code, said = replay(renamed)  # as for a file without an order
    assert code == 1
    assert "messages of other types" in " ".join(said.split())
    assert replay({'if self.name == "node-1":': "if False:"})[0] == 0

    monkeypatch.setattr("paxos_des.search.fixes.verdict.RENAMINGS_MAX", 0)
    code, said = replay(renamed)
    assert code == 3
    assert "paxos-des shrink failure.json" in said
