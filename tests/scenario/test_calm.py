"""What a calm scenario keeps, and what its runs cost."""

from fnmatch import fnmatchcase

from paxos_des import Node, Scenario
from paxos_des.scenario import scenario as scenario_module
from paxos_des.scenario.calm import calm_scenario, fault_free
from paxos_des.search import profile
from paxos_des.search.profile import decides_without_faults, profile_of


class Beating(Node):
    def on_start(self):
        self.set_timer("beat", 0.05)

    def on_timer(self, _):
        self.send(self.peers[0], "beat")
        self.set_timer("beat", 0.05)

    def on_message(self, *_):
        self.learned(0, "alive")

    def on_request(self, request):
        self.reply(request)


OF_PROTOCOL = {"protocol": Beating, "nodes": 4, "transport": "ordered", "event_limit": 10**6}
TROUBLE = {"drop": 0.2, "failed_nodes": 1, "failed_at": "1s", "nemesis": {"until": "2s"}}


def test_a_calm_scenario_keeps_the_keys_of_the_protocol_and_no_others():
    scenario = Scenario(delay="9ms", requests=7, horizon="5s", **OF_PROTOCOL, **TROUBLE)

    assert calm_scenario(scenario) == Scenario(disks="on", **OF_PROTOCOL)
    assert calm_scenario(Scenario(acceptors=7, failed_acceptors=1)) == Scenario(
        acceptors=7, disks="on"
    )


def test_the_variants_of_a_search_share_one_calm_scenario():
    scenario = Scenario(protocol=Beating, event_limit=10**6)
    variant = scenario.derive(nodes=5, transport="ordered")

    assert calm_scenario(variant, only_given=True) == calm_scenario(scenario)


def test_a_scenario_without_faults_keeps_its_load_and_its_delays():
    slow = {"from": "node-0", "to": "node-1", "delay": "30ms"}
    links = [slow | {"drop": 0.5}, {"from": "node-1", "to": "*", "duplicate": 0.5}]
    kept = {"delay": "9ms", "requests": 7, "disks": "on", **OF_PROTOCOL}

    found = fault_free(Scenario(links=links, **kept, **TROUBLE))

    assert found == Scenario(links=[slow], **kept)


def test_measuring_twice_the_nodes_matches_about_four_times_the_link_rules(monkeypatch):
    matches = []

    def counting(name, pattern):
        matches[-1] += 1
        return fnmatchcase(name, pattern)

    monkeypatch.setattr(scenario_module, "fnmatchcase", counting)
    for nodes in (6, 12):
        matches.append(0)
        assert profile_of(Scenario(protocol=Beating, nodes=nodes)).period_us == 50_000

    assert 0 < matches[1] < 5 * matches[0]


def test_whether_a_protocol_decides_is_read_from_its_profile(monkeypatch):
    scenario = Scenario(protocol=Beating, requests=0)
    profile_of(scenario)
    monkeypatch.delattr(profile, "simulate")

    assert decides_without_faults(scenario)
