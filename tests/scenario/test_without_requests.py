"""A protocol that takes no requests gets no clients by default, but keeps the keys that are set."""

from typing import NamedTuple

import pytest
from hypothesis import Phase, given, settings

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.testing import scenarios
from paxos_des.testing.examples import example_of


class Announce(NamedTuple):
    pass


class Member(Node):
    """Unsafe: a node that hears no announcement elects itself."""

    def on_start(self):
        self.leader = self.name
        self.env.process(self.elect())

    def elect(self):
        self.send(self.peers, Announce())
        yield self.env.timeout(0.1)
        self.learned(0, self.leader)

    def on_message(self, sender, _):
        self.leader = max(self.leader, sender)


class Listens(Node):
    def run(self):
        yield self.receive()


class Edited(Member):
    pass


@pytest.mark.parametrize("keys", [{}, {"clients": 3}, {"stop_when": "learned"}], ids=str)
def test_replacing_a_key_changes_no_other(keys):
    scenario = Scenario(protocol=Member, **keys)

    for key, value in scenario.to_dict().items():
        assert scenario.replace(**{key: value}) == scenario, key
    assert scenario.replace(drop=0.1) == Scenario(protocol=Member, drop=0.1, **keys)
    assert scenario.replace(protocol=Edited) == Scenario(protocol=Edited, **keys)


def test_the_workload_of_a_preset_is_not_inherited():
    scenario = Scenario.named("own").replace(protocol=Member)

    assert (scenario.clients, scenario.requests, scenario.stop_when) == (0, 0, "horizon")


def test_the_users_requests_are_refused_unless_they_were_set_for_another_protocol(tmp_path):
    file = tmp_path / "mine.toml"
    file.write_text("requests = 5\nclients = 2")

    with pytest.raises(InputError, match="requests: expected 0"):
        Scenario(requests=5, protocol=Member)
    with pytest.warns(UserWarning, match="requests and clients have no effect"):
        assert Scenario.load(file, protocol=Member) == Scenario(name="mine", protocol=Member)
    with pytest.warns(UserWarning, match="requests and clients have no effect"):
        assert Scenario.load(file, protocol=Listens).clients == 0


def test_an_example_keeps_the_clients_that_its_schedule_may_name():
    scenario = Scenario.named("own").replace(protocol=Member, clients=3, drop=0.5)

    found, seed, schedule = example_of(scenario, 0)

    assert found.clients == 3
    assert simulate(found, seed=seed, schedule=schedule).verdict == "violated"


@settings(max_examples=10, derandomize=True, phases=[Phase.generate])
@given(scenarios(protocol=Member))
def test_generated_scenarios_waste_no_faults_on_idle_clients(scenario):
    assert scenario.clients == 0
