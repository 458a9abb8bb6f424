"""A preset gives way to the user's keys, and a key in the wrong place is reported."""

import warnings

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError

pytestmark = pytest.mark.smoke


@pytest.mark.parametrize(
    ("preset", "setting", "said", "key", "left"),
    [
        ("2009", "acceptors=1", "key failed_acceptors is omitted", "failed_acceptors", 0),
        ("2009", "leaders=1", "key first_contact is omitted", "first_contact", "highest"),
        ("reconfigure", "acceptors=7", "key reconfigurations", "reconfigurations", []),
        ("crashes", "horizon=2s", "liveness_deadline is omitted", "liveness_deadline", "none"),
        ("skewed-clocks", "acceptors=3", "clocks for acceptor-3 are omitted", "acceptors", 3),
        ("wan", "clients=1", "regions for client-1, client-2", "clients", 1),
        ("own", "horizon=2s", "nemesis ends at 1s", "horizon", "2s"),
        ("own", "liveness_deadline=30s", "horizon is 50s", "horizon", "50s"),
    ],
)
def test_a_preset_gives_way_and_says_so_once(preset, setting, said, key, left):
    with pytest.warns(UserWarning, match=said) as caught:
        scenario = Scenario.named(preset).with_settings([setting])

    assert (len(caught), scenario.to_dict()[key]) == (1, left)
    assert scenario.given_keys == {setting.partition("=")[0]}


def test_only_what_names_a_missing_node_is_left_out():
    lossy = Scenario.named("lossy")
    with pytest.warns(UserWarning, match="faults for acceptor-3, acceptor-4"):
        faults = lossy.with_settings(["acceptors=3"]).faults

    assert faults == tuple(one for one in lossy.faults if one.nodes[0] < "acceptor-3")


def test_the_users_own_keys_do_not_give_way(tmp_path):
    (tmp_path / "my.toml").write_text('from = "2009"\nfailed_acceptors = 2')

    with pytest.raises(ScenarioError, match="failed_acceptors: expected 0 to 1"):
        Scenario.load(tmp_path / "my.toml", settings=["acceptors=1"])


def test_a_key_of_paxos_gives_way_only_to_other_nodes():
    with pytest.raises(ScenarioError, match="the preset sets snapshot_interval"):
        Scenario.named("small-log").with_settings(["state_machine=none", "operations=puts"])


def test_a_run_without_a_result_counts_its_failed_nodes():
    code, printed, _ = in_process("run", "--set=acceptors=3", "--set=requests=1")

    assert (code, "2 of 3 acceptors, from 0 µs on" in printed) == (3, True)


def test_a_key_that_is_an_unused_attribute_of_a_class_gets_a_warning():
    class Echo(Node):
        nodes, liveness_deadline, drop = 5, "1s", 0

        def on_request(self, request):
            self.reply(request, (self.drop, len(self.nodes)))

    with warnings.catch_warnings(record=True, action="always") as caught:
        simulate(Scenario(protocol=Echo, requests=1), seed=0)

    subjects = [str(one.message).partition(" has no effect")[0] for one in caught]
    assert subjects == ["Echo.liveness_deadline", "Echo.nodes"]
