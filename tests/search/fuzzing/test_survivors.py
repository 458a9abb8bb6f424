"""A search varies how many nodes survive the permanent faults."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.cluster.faults.lasting_faults import draw_lasting_faults
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.lasting_share import LivenessRuns, with_lasting_faults
from paxos_des.search.fuzzing.variation import Variation
from paxos_des.sim.choices import Random


class Server(Node):
    def on_request(self, request):
        self.reply(request)


class Loner(Server):
    nodes_needed = 1


class Tied(Loner):
    """Works alone and with both peers, but not with exactly one."""

    def on_start(self):
        self.heard = {}
        self.on_timer("beat")

    def on_timer(self, name):
        self.send(self.peers, "beat")
        self.set_timer(name, 0.1)

    def on_message(self, sender, _):
        self.heard[sender] = self.now

    def on_request(self, request):
        self.env.process(self.respond(request))

    def respond(self, request):
        asked_at = self.now
        yield self.env.timeout(0.25)
        if sum(time > asked_at + 0.05 for time in self.heard.values()) != 1:
            self.reply(request)


def survivor_counts(scenario):
    variation, random = Variation(scenario, seeds_each=1), Random(0, "survivors")
    counts = set()
    for seed in range(60):
        variant = variation.scenario_of(seed, earlier_runs=seed)
        faults = draw_lasting_faults(variant, (), lambda _, __, size: random.randrange(size))
        counts.add(len(scenario.roles.servers) - len(faults))
    return counts


@pytest.mark.parametrize("nodes", [3, 4, 5, 7])
@pytest.mark.parametrize("protocol", [Server, Loner])
def test_every_sufficient_number_of_nodes_survives_in_some_run(protocol, nodes):
    needed = 1 if protocol is Loner else nodes // 2 + 1
    scenario = Scenario.named("lasting").replace(protocol=protocol, nodes=nodes)

    assert survivor_counts(scenario) == set(range(needed, nodes))


@pytest.mark.parametrize(("survivors", "counts"), [("fewest", {1}), ("any", {1, 2})])
def test_the_users_choice_is_kept(survivors, counts):
    keys = {"protocol": Loner, "nemesis.survivors": survivors}

    assert survivor_counts(Scenario.named("lasting").replace(**keys)) == counts


@pytest.mark.parametrize(("protocol", "spared", "runs"), [(Server, 2, 3), (Loner, 4, 2)])
def test_the_first_liveness_runs_lose_every_node_and_leave_a_bare_core(protocol, spared, runs):
    scenario = Unnamed(protocol, {"nodes": 5}).scenario()
    share = LivenessRuns(scenario, with_lasting_faults(scenario), ("liveness",))
    scripts = [share.attempt(seed).scenario.faults for seed in range(runs)]

    assert [[fault.kind for fault in script] for script in scripts] == [["leave"] * spared] * runs
    assert len({fault.nodes for script in scripts for fault in script}) == 5


@pytest.mark.quality
@pytest.mark.parametrize("first", [0, 1_000, 2_000])
def test_a_stall_that_needs_two_survivors_is_found(first):
    seeds = range(first, first + 30)
    options = {"protocol": Tied, "delay": "1ms", "drop": 0, "max_failures": 1, "shrink": False}

    [bug] = fuzz("lasting", seeds, **options).bugs

    assert bug.failure.check == "liveness"
    assert bug.failure.scenario.nemesis.survivors == "any"
