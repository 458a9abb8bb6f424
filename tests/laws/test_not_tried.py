"""A search says that it has not tried something exactly if none of its runs had it. Its advice
brings what it names.
"""

from collections import Counter
from dataclasses import replace

import pytest
from drawn_commands import draw_scenario, draws
from shell import in_process

from experiments.raft.raft import Raft
from paxos_des import Node, Scenario, simulate
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.untried import LEADER

pytestmark = pytest.mark.usefixtures("no_fresh_process")

SEEDS = 3


def situations_in(run):
    """Read the trace of a run, without the code that a search uses."""
    servers, found, leaders = run.scenario.roles.servers, set(), set()
    for entry in run.trace:
        event, is_server = entry["event"], entry["node"] in servers
        if event in ("restart", "pause") and is_server:
            found.add(f"{event}s")
        elif entry.get("action") in ("cut", "hold") and is_server and entry["peer"] in servers:
            found.add("partitions")
        elif event == "phase1-complete":
            found.add("per-slot phase 1" if "slot" in entry else "stable phase 1")
        elif event == "primary" and entry["primary"]:
            if leaders and entry["primary"] not in leaders and entry["time_us"]:
                found.add("changes of leader")
            leaders.add(entry["primary"])
    return found


def named_in(report):
    lists = (one.partition(":")[0].replace(" and ", ", ") for one in report.not_tried)
    return {name for one in lists for name in one.split(", ")}


def situation_rows(report):
    """Leave out the settings that no search varies."""
    settings = "clock drift", "overlapping requests", "other values"
    return [one for one in report.not_tried if not one.startswith(settings)]


@draws()
def test_what_is_named_is_what_no_trace_has(number):
    scenario = draw_scenario(number)
    wanted = {"restarts", "pauses", "partitions"}
    if not scenario.definition.kinds:
        wanted |= {"changes of leader", "stable phase 1", "per-slot phase 1"}

    report = fuzz(scenario, SEEDS, strategy="random-delays", shrink=False)

    runs = (simulate(scenario, seed=seed, record="trace") for seed in range(SEEDS))
    assert named_in(report) & wanted == wanted.difference(*map(situations_in, runs))


@pytest.mark.parametrize(
    "keys",
    [
        {"failed_acceptors": 1},
        {"faults": [{"at": "1ms", "latency": ["leader-1", "acceptor-0"], "amount": "1ms"}]},
    ],
)
def test_one_fault_does_not_hide_that_no_node_has_restarted(keys):
    report = fuzz(Scenario(requests=2, **keys), 2, strategy="random-delays")

    assert {"restarts", "per-slot phase 1"} <= named_in(report)


def test_more_seeds_are_the_advice_if_a_short_search_keeps_its_first_leader():
    report = fuzz(Scenario(protocol=Raft, requests=1, drop=0.01), 1, strategy="random-delays")
    report = replace(report, situations=Counter([LEADER]))

    (sentence,) = (one for one in report.not_tried if "changes of leader" in one)
    assert "More seeds" in sentence


class Chatter(Node):
    def run(self):
        for _ in range(20):
            self.send(self.peers, "hello")
            yield self.sleep(0.1)

    def on_message(self, *_):
        pass


def test_more_seeds_are_no_advice_for_a_deadline_that_no_client_waits_for():
    report = fuzz(seeds=24, protocol=Chatter, ignore="all")

    assert "seeds" not in " ".join(report.not_tried)
    assert report.skipped["liveness"] == report.schedules


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("protocol", ["multi-paxos", Raft])
def test_the_default_search_has_what_the_advice_promises(protocol):
    calm = fuzz(Scenario(protocol=protocol, requests=2), 2, strategy="random-delays")
    promised = [one for one in calm.not_tried if "without naming a scenario" in one]

    assert promised[0].startswith("restarts, pauses, partitions, lasting faults under a deadline")
    assert situation_rows(fuzz(protocol=protocol, seeds=40)) == []


def test_a_preset_is_named_only_if_it_has_all_that_is_missing():
    [sentence] = situation_rows(fuzz("own", 20, protocol=Raft, strategy="random-delays"))

    assert sentence.startswith("lasting faults under a deadline: ")
    assert sentence.endswith("or fuzz the preset lasting")
    assert "lasting faults" not in " ".join(fuzz("lasting", 4, protocol=Raft).not_tried)


def test_the_advice_keeps_the_settings_that_a_protocol_may_rely_on():
    scenario = Scenario(protocol=Raft, requests=1, client_retries="off", horizon="1s")

    assert "keep any setting" in fuzz(scenario, 1, strategy="random-delays").not_tried[0]


def test_more_seeds_are_advised_only_if_the_scenario_rules_nothing_out():
    options = "--seeds", "10", "--jobs", "1"

    assert "Try more seeds" in in_process("fuzz", *options)[1]
    assert "Try more seeds" not in in_process("fuzz", "duel", *options)[1]
    assert "Try more seeds" not in in_process("fuzz", "--set", "phase1=stable", *options)[1]
    assert "Try more seeds" not in in_process("fuzz", "--set", "leaders=1", *options)[1]


def test_no_deadline_is_missing_if_the_user_selects_other_checks():
    assert "lasting" in " ".join(fuzz(seeds=1).not_tried)
    assert "lasting" not in " ".join(fuzz(seeds=1, checks=["agreement"]).not_tried)
