"""In drawn scenarios, no drawn fault undoes a key that the user has set.

Each case has some keys, and a rule that the trace of each run has to keep.
"""

from functools import partial
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from shell import in_process
from sizes import sized

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.cluster.check_selection import checks_of
from paxos_des.scenario.keys import FIELDS
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker
from paxos_des.sim.fault_kinds import RULES
from paxos_des.testing import runs, scenarios

pytestmark = [
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.usefixtures("no_fresh_process"),
]
START_US, HOUR_US = 20_000, 3_600_000_000


class Gossip(Node):
    def on_start(self):
        self.on_timer("tell")

    def on_timer(self, _):
        self.storage["told"] = self.storage.get("told", 0) + 1
        self.send(self.peers, Tell())
        self.set_timer("tell", 0.5)

    def on_message(self, sender, message):
        pass

    def on_request(self, request):
        self.reply(request)


class Tell(NamedTuple):
    pass


def stays_silent(node, trace):
    """A node that fails still sends what was waiting for its disk. A repair takes an hour."""
    sends = (one for one in trace if one["event"] == "send" and one["node"] == node)
    sends = (one for one in sends if one["time_us"] < HOUR_US)
    assert max((one["time_us"] for one in sends), default=0) <= 5 * START_US


def stays_failed(_, trace):
    """Nodes that fail at the start are not healed within an hour."""
    failed = {one["node"] for one in trace if one["event"] == "fail" and not one["time_us"]}
    healed = {one["node"] for one in trace if one["event"] == "heal" and one["time_us"] < HOUR_US}
    assert failed.isdisjoint(healed)


def is_never_ended(node, trace, action):
    """The last fault of this kind at the node still has an amount, and nothing has healed all."""
    faults = [one for one in trace if one["event"] == "nemesis"]
    assert "healed" not in {one["action"] for one in faults}
    assert all(one["detail"] for one in faults if (one["node"], one["action"]) == (node, action))


def reaches_nobody(node, trace):
    for one in trace:
        if one["event"] == "send" and one["node"] == node and one["time_us"] > START_US:
            assert set(one["delays_us"]) <= {None}


def keeps_its_rate(node, trace):
    rates = (one for one in trace if one.get("action") == "clock-rate" and one["node"] == node)
    assert {one["detail"] for one in rates} <= {1_005_000}


def cases(node):
    """Return keys and their rule, by a name: that of a key, or of a kind of fault."""

    def fault(**said):
        return {"faults": [{"at": f"{START_US}us", **said}]}

    def lasting(kind, target, **said):
        return fault(**{kind: target}, **said), partial(is_never_ended, action=kind)

    links = [node, "*"]
    others = ["client-*", "leader-*" if node.startswith("acceptor") else "node-[!0]"]
    outage = {"node": node, "time_to_failure": f"{START_US}us", "time_to_repair": "1h"}
    return {
        "failed_nodes": ({"failed_nodes": 1}, stays_silent),
        "failed_at": ({"failed_nodes": 1, "failed_at": f"{START_US}us"}, stays_silent),
        "failed_for": ({"failed_nodes": 1, "failed_for": "1h"}, stays_failed),
        "failed_order": ({"failed_nodes": 1, "failed_order": "random"}, stays_failed),
        "failure_probability": ({"failure_probability": 0.4}, stays_failed),
        "random_failures": ({"random_failures": [outage]}, stays_silent),
        "clocks": ({"clocks": [{"node": node, "rate": 1.005}]}, keeps_its_rate),
        "fail": (fault(fail=node), stays_silent),
        "crash": (fault(crash=node), stays_silent),
        "pause": (fault(pause=node), stays_silent),
        "leave": (fault(leave=node, state="crash"), stays_silent),
        "cut": (fault(cut=links), reaches_nobody),
        "hold": (fault(hold=links), reaches_nobody),
        "partition": (fault(partition=[[node], others]), reaches_nobody),
        "clock-rate": (fault(**{"clock-rate": node, "to": 1.005}), keeps_its_rate),
        "lose": lasting("lose", links, share=0.1),
        "filter": lasting("filter", links, types=["Reply"]),
        "slow": lasting("slow", node, amount="10us"),
        "latency": lasting("latency", links, amount="10us"),
        "bandwidth": lasting("bandwidth", links, amount="10us"),
        "disk-latency": lasting("disk-latency", node, amount="10us"),
    }


def test_each_key_of_faults_and_each_lasting_fault_has_a_case():
    keys = {name.removesuffix("_us") for name in FIELDS if "fail" in name}
    kinds = {kind for kind, rule in RULES.items() if rule.lasts and rule.needs != "script"}

    assert keys | kinds <= cases("node-0").keys()


def traces_of_search(keys, seeds):
    scenario = Unnamed(None, keys).scenario()
    config = FuzzConfig(
        scenario=scenario, strategy="coverage-guided", checks=checks_of(scenario), is_default=True
    )
    strategy = Worker(config)._strategy
    for seed in range(seeds):
        attempt = strategy.attempt(seed)
        assert attempt.violation is None, attempt.violation
        yield list(simulate(attempt.scenario, schedule=attempt.schedule(), record="trace").trace)


@pytest.mark.sampled(every=35)
@pytest.mark.parametrize("name", cases(""))
@pytest.mark.parametrize(("protocol", "node"), [("multi-paxos", "acceptor-0"), (Gossip, "node-0")])
def test_no_run_of_the_default_search_undoes_a_key(protocol, node, name):
    keys, rule = cases(node)[name]

    seeds = sized(ci=10, full=16)  # scripts and lasting faults begin after 8
    for trace in traces_of_search({"protocol": protocol, "requests": 3, **keys}, seeds):
        rule(node, trace)


@pytest.mark.parametrize("key", ["failed_acceptors", "failed_nodes"])
def test_nothing_is_learned_in_any_example_without_a_majority(key):
    @settings(max_examples=sized(ci=6, full=15))
    @given(runs(scenarios(acceptors=5, requests=3, **{key: 3})))
    def check(run):
        assert not any(run.leader_histories.values())

    check()


def test_a_search_without_any_acceptor_decides_nothing():
    seeds = sized(ci=3, full=8)
    words = "--set acceptors=5 --set failed_acceptors=5 --set requests=2 --jobs 1"

    code, printed, _ = in_process("fuzz", *words.split(), f"--seeds={seeds}")

    assert code == 3
    assert f"{seeds}: 0 ok, 0 violated, {seeds} unknown" in printed


@pytest.mark.parametrize(("ends", "answered"), [(None, 2), ("all", 2), ("own", 0)])
def test_a_nemesis_that_the_user_sets_ends_all_faults_unless_it_is_told_otherwise(ends, answered):
    nemesis = {"kinds": ["crash"], "until": "1s", "ends": ends}
    scenario = Scenario(acceptors=3, failed_acceptors=2, requests=2, horizon="9s", nemesis=nemesis)

    assert simulate(scenario).stats.answered == answered


def test_progress_is_judged_after_a_nemesis_has_ended_only_its_own_faults():
    nemesis = {"until": "1s", "ends": "own", "every": "50ms"}
    keys = {"acceptors": 5, "failed_acceptors": 1, "requests": 5, "liveness_deadline": "20s"}

    verdicts = {
        simulate(Scenario(nemesis=nemesis, **keys), seed=seed).verdicts["liveness"]
        for seed in range(5)
    }

    assert verdicts == {"ok"}


class AllButOne(Node):
    def on_start(self):
        self.acks = {}

    def on_request(self, request):
        self.acks[request] = set()
        self.send(self.nodes, Asked(request, is_answer=False))

    def on_message(self, sender, message):
        if not message.is_answer:
            self.send(sender, message._replace(is_answer=True))
        elif message.request in self.acks:
            self.acks[message.request].add(sender)
            if len(self.acks[message.request]) == len(self.nodes) - 1:
                self.reply(message.request)


class Asked(NamedTuple):
    request: Request
    is_answer: bool


@pytest.mark.parametrize("down", ["failed_nodes=1", 'faults=[{at="0s",fail="node-0"}]'])
def test_the_default_search_leaves_no_further_node_down_beside_the_users(down):
    search = f"--protocol={__name__}:AllButOne", "--set=nodes=5", "--seeds=30", "--jobs=1"

    assert in_process("fuzz", *search, "--set", down)[1].splitlines()[0].endswith("· ok")
