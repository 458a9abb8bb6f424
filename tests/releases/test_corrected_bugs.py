"""Real bugs that the releases saved reproduce, even after a comment, and pass after their fix."""

import pytest

from paxos_des import Scenario
from paxos_des.search import fuzz
from paxos_des.search.failures.tokens import token_of

pytestmark = [pytest.mark.compare, pytest.mark.filterwarnings("ignore")]

HEADER = """
import random
from dataclasses import dataclass
import numpy as np
from paxos_des import Node
from paxos_des.paxos import Acceptor
"""
TIES = """
class P(Node):
    def on_start(self):
        self.order = []
        for delay in (0.1 + 0.2, 0.3):
            self.env.process(self.wait(delay))
    def wait(self, delay):
        yield self.env.timeout(delay)
        self.emit(delay)
        self.order.append(delay)
        READ
        yield self.env.timeout(1 + 1e-8 if delay > 0.3 else 1)
        self.emit(delay)
        yield self.env.timeout(1)
        self.learned(0, self.order[BUG])
"""
STAMPS = """
@dataclass
class Entry:
    value: object
    def __post_init__(self):
        self.seen_by, self._hash = None, None
def model(state, operation):
    return state, Entry(0)
class P(Node):
    model = model
    def on_request(self, request):
        self.storage["entry"] = Entry(1)
        self.reply(request, Entry(0))
        self.send(self.peers, Entry(request.number))
    def on_message(self, sender, entry):
        BUG
        self.learned(entry.value, Entry(value))
"""
CHAIN = """
@dataclass(eq=False)
class Block:
    parent: object
    certificate: list
class P(Node):
    def on_start(self):
        self.env.process(self.grow())
    def grow(self):
        tip = None
        for height in range(10):
            tip = self.storage["tip"] = Block(tip, [tip])
            self.send(self.nodes, tip)
            _, copy = yield self.receive()
            self.emit((copy == tip, copy.parent is copy.certificate[0]))
            self.learned(height, tip)
        self.learned(10, BUG)
"""
STARTS_RUN = """
class P(Node):
    def on_start(self):
        self.emit("started")
        self.start_process(self.run())
    def run(self):
        np.random.seed(1)
        yield self.sleep(np.random.rand())
        self.learned(0, BUG)
"""
UNSERVED = """
class P(Node):
    def run(self):
        yield self.receive(int, timeout=1)
        self.learned(0, BUG)
"""
STICKY = """
class P(Node):
    def on_request(self, request):
        if self.now > 0.5:
            self.reply(request, BUG)
"""
VARIANT = """
class P(Acceptor):
    def on_restart(self):
        BUG
        super().on_restart()
"""
PROTOCOLS = {
    "ties": (TIES.replace("READ", "pass"), "2", "random.choice([0])"),
    "reads": (TIES.replace("READ", "self.emit(self.env.now)"), "2", "0"),
    "stamps": (STAMPS, "value = self.name", "value, entry._hash = 0, self.name"),
    "cache": (
        STAMPS.replace("Entry(value)", "entry"),
        "entry.value = [][0]",
        "entry._hash = self.name",
    ),
    "chain": (CHAIN, "self.name", "'same'"),
    "starts_run": (STARTS_RUN, "1 / 0", "1"),
    "unserved": (UNSERVED, "self.name", "1"),
    "sticky": (STICKY, "1 / 0", "1"),
    "variant": (VARIANT, "self.storage.clear()", "random.random()"),
}
"""The source of each protocol, with the code of its bug and of its fix."""


def save_bug(name):
    """Run in any release: see `checkouts.call_in`."""
    keys = {"scenario": "own", "nemesis": "none", "drop": 0, "disks": "on"}
    given = {"variant": {}, "starts_run": keys | {"requests": 0}}.get(name, keys)
    if name == "sticky":
        given |= {"client_routing": "sticky", "request_timeout": "2s"}
    report = fuzz(**given, protocol="p.py:P", seeds=300, max_failures=1, jobs=1)
    failure = report.bugs[0].failure
    failure.save("failure.json")
    failure.replay().trace.save("trace.jsonl")
    return token_of(failure, 10_000)


@pytest.mark.unbudgeted("release")
@pytest.mark.usefixtures("few_similar_runs", "no_fresh_process", "restored_import_path")
@pytest.mark.parametrize("name", PROTOCOLS)
@pytest.mark.parametrize("release", ["a1c57829", "9f4b1259", "19f6274b", "92f9d0a2", None])
def test_a_saved_bug_reproduces_until_it_is_fixed(release, name, tmp_path, monkeypatch):
    from checkouts import call_in  # noqa: PLC0415 - a release runs this file, too
    from shell import in_process  # noqa: PLC0415
    from sizes import sized  # noqa: PLC0415

    if (release, name) == ("a1c57829", "sticky"):
        pytest.skip("0.9 has no client_routing")  # so it cannot run this case
    source, bug, fix = PROTOCOLS[name]
    if (release, name) == ("a1c57829", "chain"):  # as in 0.10, each block doubles the time
        source = source.replace("range(10)", f"range({sized(ci=5, full=10)})")

    def write(code, comment=""):
        (tmp_path / "p.py").write_text(comment + HEADER + source.replace("BUG", code))
        Scenario(protocol="p.py:P")  # naming the file imports it again

    monkeypatch.chdir(tmp_path)
    write(bug)
    forms = "failure.json", call_in(release, __file__, "save_bug", name, cwd=tmp_path)

    for comment in ("", "# A comment\n"):
        write(bug, comment)
        for form in forms:
            code, printed, _ = in_process("replay", form)
            assert (code, "is again violated" in printed) == (1, True), printed
            assert comment or ", the same as when the failure was saved" in printed
        assert in_process("show", "trace.jsonl", "--step", "1")[::2] == (0, "")
        assert in_process("check", "trace.jsonl")[0] == 1
    write(fix)
    for form in forms:
        code, printed, _ = in_process("replay", form)
        assert code == 0, printed
