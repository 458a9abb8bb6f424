"""Only a change by the user is a fix, and a fix has to meet only what the search has checked."""

import json
from pathlib import Path

import numpy as np
import pytest
from projects import project, write  # noqa: F401 - a fixture

from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.search import Failure, fuzz, replay_failure
from paxos_des.search.fixes import verdict

pytestmark = pytest.mark.usefixtures("no_fresh_process", "few_similar_runs")

DRAWS = """
import numpy as np
from paxos_des import Node

class Member(Node):
    params = {"rejected": 1}

    def on_start(self):
        assert int(np.sign(5)) != self.params["rejected"]
        self.learned(0, "started")
"""


@pytest.fixture
def drawn():
    write("draws.py", DRAWS)
    simulate(Scenario(protocol="draws.py:Member", clients=0, requests=0), seed=0).save("bug.json")
    return json.loads(Path("bug.json").read_text())


@pytest.mark.usefixtures("drawn")
@pytest.mark.parametrize("version", ["99.0", np.__version__])
def test_a_changed_library_is_no_fix(monkeypatch, version):
    is_upgraded = version != np.__version__
    monkeypatch.setattr(np, "sign", lambda _: 0)
    monkeypatch.setattr(np, "__version__", version)

    replayed = replay_failure("bug.json")

    assert (replayed.verdict, "numpy" in replayed.reason) == ("unknown", is_upgraded)


@pytest.mark.parametrize("change", ["source", "params", "note"])
def test_the_users_own_change_is_a_fix(drawn, monkeypatch, change):
    if change == "source":
        write("draws.py", DRAWS.replace("sign(5)", "sign(-5)"))
    elif change == "params":
        drawn["scenario"]["params"] = {"rejected": 2}
    else:
        monkeypatch.setattr(np, "sign", lambda _: 0)
        drawn["found"]["fixed"] = True
    Path("bug.json").write_text(json.dumps(drawn))

    assert replay_failure("bug.json").verdict == "ok"


# Only node-0 serves, so the cluster is stuck without it.
LONELY = """
from paxos_des import Node

def nothing_served(nodes):
    assert not any(node.has_served for node in nodes)

class Member(Node):
    invariants = [nothing_served]
    has_served = False

    def on_request(self, request):
        if self.name == "node-0":
            self.has_served = True
            self.reply(request)
"""


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("checks", "expected"), [(["safety"], "ok"), (["safety", "liveness"], "unknown")]
)
def test_a_fix_needs_liveness_only_if_the_search_has_checked_it(checks, expected):
    write("lonely.py", LONELY)
    report = fuzz(protocol="lonely.py:Member", seeds=1, clients=1, checks=checks, shrink=False)
    report.bugs[0].failure.save("bug.json")
    write("lonely.py", LONELY.replace("self.has_served = True", "pass"))

    replayed = replay_failure("bug.json")

    assert (replayed.verdict, replayed.stuck is None) == (expected, expected == "ok"), replayed


def test_an_old_failure_of_safety_needs_liveness_as_in_its_release():
    write("lonely.py", LONELY)
    report = fuzz(protocol="lonely.py:Member", seeds=1, clients=1, checks=["safety"], shrink=False)
    report.bugs[0].failure.save("bug.json")
    old = json.loads(Path("bug.json").read_text()) | {"version": 7}
    del old["checksum"]
    write("bug.json", json.dumps(old))
    write("lonely.py", LONELY.replace("self.has_served = True", "pass"))

    replayed = replay_failure("bug.json")

    assert (replayed.verdict, replayed.stuck is None) == ("unknown", False), replayed


GOSSIP = """
from paxos_des import Node

def converged(nodes):
    assert all(node.items == nodes[0].items for node in nodes)

class Member(Node):
    eventually = [converged]

    def on_start(self):
        self.items = {self.name}
        self.set_timer("tell", 0.1)

    def on_timer(self, timer):
        self.send(self.peers, sorted(self.items))

    def on_message(self, sender, message):
        self.items |= set(message)
"""


def test_the_run_of_a_fixed_eventually_failure_ends_long_before_its_deadline(monkeypatch):
    write("gossip.py", GOSSIP)
    scenario = Scenario(
        protocol="gossip.py:Member", clients=0, requests=0, stop_when="horizon", horizon="1001s",
        liveness_deadline="1000s", faults=[{"at": "0s", "cut": ["*", "*"], "duration": "150ms"}],
    )  # fmt: skip
    Failure.of(scenario, (), "converged").save("bug.json")
    write(
        "gossip.py", GOSSIP.replace("items))\n", "items))\n        self.set_timer('tell', 0.1)\n")
    )

    repeated = []
    monkeypatch.setattr(verdict, "why_not_reproducible", lambda it, _: repeated.append(it))

    replayed = replay_failure("bug.json")

    assert (replayed.verdict, replayed.run.stats.events < 200) == ("ok", True)
    assert Scenario.from_dict(repeated[0].scenario, where="").horizon_us == replayed.run.ended_us
    apart = replayed.failure.scenario.derive(faults=())
    cut = injection(1, json.dumps({"at": "0s", "cut": ["*", "*"]}))
    assert replayed.failure.simulate(apart, (cut,)).ended_us < 100_000_000


def test_different_failures_of_one_check_get_different_file_names():
    for folder, delay in (("first", 0.01), ("second", 0.02)):
        source = (
            f"self.set_timer('t', {delay})\n    def on_timer(self, _): self.learned(0, self.name)"
        )
        write(
            "split.py",
            f"from paxos_des import Node\nclass Member(Node):\n    def on_start(self): {source}",
        )
        fuzz(protocol="split.py:Member", seeds=1, folder=folder, shrink=False)

    names = [file.name for file in Path().glob("*/agreement-*.json")]

    assert len(set(names)) == len(names) == 2
