"""Whether a protocol learns, leads, recovers or replies does not depend on its helpers' names,
and one that never gets to do so does not pass.
"""

from itertools import product

import pytest

from paxos_des import Scenario, simulate

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

SOURCE = """
from dataclasses import dataclass
from paxos_des import Node

{definition}

def anything(nodes):
    pass

def report(node):
    {report}

class Member(Node):
    invariants = [anything]

    def on_start(self):
        {use}
        self.send(self.peers, "hello")

    def on_message(self, sender, message):
        if message == "never":
            report(self)

class Server(Node):
    def run(self):
        {use}
        while True:
            _, message = yield self.receive()
            self.reply(message)
"""
NAMESAKES = {
    "method": ("class Helper:\n def NAME(self, a, b): pass", "Helper().NAME(1, 2)"),
    "function": ("def NAME(a, b): pass", "NAME(1, 2)"),
    "field": ("@dataclass\nclass Helper:\n NAME: int", "Helper(1).NAME"),
    "attribute": ("class Helper:\n def __init__(self): self.NAME = []", "Helper().NAME.append(1)"),
}
PAUSE = [{"at": "1ms", "pause": "primary", "duration": "1ms"}]


@pytest.fixture
def scenario_of(tmp_path):
    def write(kind, namesake, name, report="pass", **keys):
        definition, use = (text.replace("NAME", name) for text in NAMESAKES.get(namesake, namesake))
        path = tmp_path / f"with_{name}.py"
        path.write_text(SOURCE.format(definition=definition, use=use, report=report))
        return Scenario.named("own").replace(protocol=f"node={path}:{kind}", **keys)

    return write


@pytest.mark.parametrize(
    ("namesake", "name"), [*product(NAMESAKES, ["learned", "believes", "begins_recovery", "reply"])]
)
def test_a_namesake_changes_no_run(namesake, name, scenario_of):
    kind = "Server" if name == "reply" else "Member"
    keys = {"faults": PAUSE} if name == "believes" else {}

    plain, renamed = (
        simulate(scenario_of(kind, namesake, one, **keys), seed=1) for one in ("plain", name)
    )

    assert (renamed.verdicts, renamed.digest) == (plain.verdicts, plain.digest)
    assert renamed.verdict == ("unknown" if keys else "ok")


@pytest.mark.parametrize(
    "namesake",
    [
        ("", "pass"),
        *NAMESAKES.values(),
        ("class Log:\n def NAME(self, slot): pass", "Log().NAME(1)"),
    ],
)
def test_a_protocol_that_never_gets_to_learn_does_not_pass(namesake, scenario_of):
    run = simulate(scenario_of("Member", namesake, "learned", "node.learned(0, 1)"), seed=1)

    assert run.verdicts["something-chosen"] == "unknown"


@pytest.mark.parametrize("name", ["plain", "learned"])
def test_a_helper_that_calls_both_itself_and_its_node_may_learn(name, scenario_of):
    log = "class Log:\n def NAME(self, slot, value): pass\n"
    log += " def add(self, node): self.NAME(0, 1); node.learned(0, 1)"

    run = simulate(scenario_of("Member", (log, "pass"), name, "Log().add(node)"), seed=1)

    assert run.verdicts["something-chosen"] == "unknown"
