"""A change of timing is no fix, even without a search, or if the bug is now only a doubt."""

import json
import shutil
from pathlib import Path

import pytest
from projects import project  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.search import replay_failure
from paxos_des.search.fixes import search_again, verdict
from paxos_des.search.fuzzing.worker import Worker
from paxos_des.support.diagnostic_kinds import ABORT_MODEL
from paxos_des.testing import assert_fixed

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
SAVED_BY_0_17 = Path(__file__).with_name("lost_write_of_0_17.json")
LOG = '''\
"""A primary stores each request on a backup, and replies with its position in the log."""

from collections import namedtuple

from paxos_des import Node

Append = namedtuple("Append", "index request")
Stored = namedtuple("Stored", "index request")
TIMEOUT = 0.1


class Log(Node):
    cluster_sizes = (3,)
    nodes_needed = 3

    def on_start(self):
        self.log, self.pending = self.storage.log("log"), None
        for index, request in enumerate(self.log):
            self.learned(index, request)

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
        elif request in self.log:
            self.reply(request, list(self.log).index(request))
        elif self.pending is None:
            self.pending = Append(len(self.log), request)
            self.send(self.peers, self.pending)
            self.set_timer("give up", TIMEOUT)

    def on_message(self, sender, message):
        if isinstance(message, Append):
            self.storage[str(message.index)] = message.request
            self.send(sender, Stored(*message))
        elif self.pending is not None and tuple(message) == tuple(self.pending):
            self.pending = None
            self.cancel_timer("give up")
            self.log.append(message.request)
            self.learned(message.index, message.request)
            self.reply(message.request, message.index)

    def on_timer(self, timer):
        pending, self.pending = self.pending, None
        self.reply(pending.request, pending.index)  # the bug: it was never logged
'''
BUG = "self.reply(pending.request, pending.index)"
LONGER = {"TIMEOUT = 0.1": "TIMEOUT = 0.25"}
RENAMED = LONGER | {'"give up"': '"quit"'}
REFUSES = {BUG: "self.refuse(pending.request)"}
RESENDS = {
    BUG: 'self.pending = pending; self.send(self.peers, pending); self.set_timer("give up", 0.1)'
}
REGISTER = """
    def model(state, operation, result):
        yield operation
"""
"""Each put replaces the state of this model, so the second put hides the first."""
WATCHER = """
from paxos_des import Node

class Member(Node):
    cluster_sizes = (2,)

    def on_start(self):
        self.learned(0, "first")
        self.set_timer("beat", 0.05)

    def on_timer(self, timer):
        if timer == "silence":
            self.learned(0, {value!r})
        elif self.name == "node-0":
            self.send("node-1", "beat")
            self.set_timer("beat", 0.05)

    def on_message(self, sender, message):
        self.set_timer("silence", {timeout})
"""
LEASES = '''
from paxos_des import Node

LEASE = 0.2
MARGIN = 0.1  # node-1 waits this much longer

def one_worker(nodes):
    assert not (nodes[1].took_over and nodes[0].worked_at > nodes[1].took_over), "both work"

class TrustsTimer(Node):
    """It works until a timer says that the lease is over, so it needs pauses to be short."""

    cluster_sizes = (2,)
    nodes_needed = "all"
    invariants = [one_worker]

    def on_start(self):
        self.until = self.worked_at = self.took_over = 0
        if self.name == "node-0":
            self.set_timer("work", 0.05)

    def holds(self):
        return self.until > 0

    def on_timer(self, timer):
        if timer == "work":
            if self.holds():
                self.worked_at = self.now
                self.learned(0, "started")
            self.send("node-1", self.now)
            self.set_timer("work", 0.05)
        elif timer == "expire":
            self.until = 0
        else:
            self.took_over = self.now

    def on_message(self, sender, asked_at):
        if self.name == "node-1" and not self.took_over:
            self.learned(0, "started")
            self.send(sender, asked_at)
            self.set_timer("take over", LEASE + MARGIN)
        elif self.name == "node-0" and asked_at + LEASE > max(self.now, self.until):
            self.until = asked_at + LEASE
            self.set_timer("expire", self.until - self.now)
'''


@pytest.fixture(autouse=True)
def _few_runs(monkeypatch):
    monkeypatch.setattr(search_again, "SEEDS_MIN", 4)
    monkeypatch.setattr(search_again, "SEEDS_MAX", 4)
    for share in ("SEEDS_SHARE", "SIMILAR_SHARE", "PROGRESS_SHARE", "ORDER_SHARE"):
        monkeypatch.setattr(verdict, share, 0)


def old_loss(edits, model=""):
    code = LOG + model
    for old, new in edits.items():
        code = code.replace(old, new)
    Path("log.py").write_text(code)
    return shutil.copy(SAVED_BY_0_17, "failure.json")


@pytest.mark.parametrize("edits", [LONGER, RENAMED], ids=["longer", "renamed"])
def test_an_old_lost_write_is_unknown_while_any_run_has_an_unchecked_reply(edits):
    assert replay_failure(old_loss(edits)).verdict == "unknown"


@pytest.mark.parametrize("edits", [LONGER, RENAMED], ids=["longer", "renamed"])
def test_an_old_lost_write_also_fails_a_test_that_skips_the_search(edits):
    with pytest.raises(AssertionError):
        assert_fixed(old_loss(edits), search=False)


@pytest.mark.parametrize("fix", [REFUSES, RESENDS], ids=["refuses", "resends"])
def test_an_old_lost_write_passes_after_its_fix(fix):
    assert replay_failure(old_loss(fix)).verdict == "ok"


@pytest.mark.parametrize("edits", [{}, LONGER], ids=["same", "longer"])
def test_the_suggested_model_proves_a_lost_first_write(edits):
    assert replay_failure(old_loss(edits, ABORT_MODEL)).verdict == "violated"


@pytest.mark.parametrize("waiver", [(), ("--ignore", "unchecked-write")], ids=["plain", "waived"])
def test_a_model_that_hides_an_old_lost_first_write_is_no_fix(waiver, monkeypatch):
    monkeypatch.setattr(verdict, "STRETCHED_SHARE", 0)

    assert in_process("replay", old_loss(LONGER, REGISTER), "--jobs", "1", *waiver)[0] == 3


def failure_after_pause(*, has_order):
    Path("member.py").write_text(WATCHER.format(timeout=0.2, value="second"))
    pause = {"at": "200ms", "pause": "node-0", "duration": "300ms"}
    run = simulate(Scenario(protocol="member.py", faults=[pause], horizon="1s", clients=0))
    run.save(file := Path("bug.json"))
    document = json.loads(file.read_text())
    if not has_order:  # as in the failure of a sweep, or of a long run
        del document["order"]
    file.write_text(json.dumps(document))
    return file


def test_a_longer_timeout_fails_a_test_that_skips_the_search_without_an_order():
    file = failure_after_pause(has_order=False)
    Path("member.py").write_text(WATCHER.format(timeout=0.65, value="second"))

    with pytest.raises(AssertionError):
        assert_fixed(file, search=False)


@pytest.mark.parametrize(("has_order", "seeds"), [(True, 0), (False, 4)])
def test_only_an_order_of_steps_lets_a_fix_skip_the_search(has_order, seeds, monkeypatch):
    file = failure_after_pause(has_order=has_order)
    Path("member.py").write_text(WATCHER.format(timeout=0.2, value="first"))
    tried, real = [], Worker._flags
    monkeypatch.setattr(Worker, "_flags", lambda *given: tried.append(given[1]) or real(*given))

    assert_fixed(file, search=False)

    assert len(tried) == seeds


def lease_after(old, new):
    Path("leases.py").write_text(LEASES)
    pause = {"at": "520ms", "pause": "node-0", "duration": "400ms"}
    simulate(Scenario(protocol="leases.py", faults=[pause], horizon="1s", clients=0)).save("b.json")
    Path("leases.py").write_text(LEASES.replace(old, new))
    return "b.json"


def test_a_test_searches_after_all_if_only_timing_prevents_the_bug(monkeypatch):
    monkeypatch.setattr(verdict, "STRETCHED_SHARE", 0)
    file = lease_after("MARGIN = 0.1", "MARGIN = 0.4")

    with pytest.raises(AssertionError):
        assert_fixed(file, search=False)


def test_a_lease_that_reads_the_clock_survives_longer_pauses():
    assert replay_failure(lease_after("self.until > 0", "self.until > self.now")).verdict == "ok"
