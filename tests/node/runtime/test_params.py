"""A class declares settings, and a scenario changes them."""

# ruff: noqa: RUF012 - each node gets a copy of params

import re

import numpy as np
import pytest
from pages import ROOT

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sweep import sweep


class Base(Node):
    params = {"timeout": 0.15, "range": (1, 2), "names": []}

    def __init__(self):
        self.params["names"].append(self.name)

    def on_start(self):
        self.emit(repr(self.params))
        assert self.params["timeout"] < 5


class Tuned(Base):
    params = {"weights": None}


def seen(scenario):
    return [one["what"]["value"] for one in simulate(scenario).trace if one["event"] == "emit"]


def test_each_node_and_life_gets_its_own_params_with_those_of_base_classes():
    crash = {"at": "1s", "crash": "node-0", "duration": "1ms"}
    scenario = Scenario(protocol=Tuned, nodes=2, faults=[crash], params={"range": [3, 4]})
    expected = "{'timeout': 1.0, 'range': (3, 4), 'names': ['node-%s'], 'weights': None}"
    assert seen(scenario.with_settings(["params.timeout=1"])) == [expected % one for one in "010"]
    assert Tuned.__new__(Tuned).params["timeout"] == 0.15


def test_the_order_of_keys_means_nothing():
    one = Scenario(protocol=Tuned, params={"timeout": np.float64(0.5), "weights": {"a": 1, "b": 2}})
    other = Scenario(protocol=Tuned, params={"weights": {"b": 2, "a": 1}, "timeout": 0.5})
    assert len({one, other, Scenario.from_dict(one.to_dict(), where="")}) == 1
    assert seen(one) == seen(other)


@pytest.mark.parametrize(
    ("params", "message"),
    [
        ({"timeuot": 1}, "did you mean 'timeout'"),
        ({"timeout": "300ms"}, "params, timeout: expected a number"),
        ({"timeout": True}, "expected a number"),
        ({"timeout": float("nan")}, "expected finite numbers"),
        ({"weights": object()}, "expected finite numbers"),
        (3, "expected a table"),
    ],
)
def test_wrong_params_are_refused(params, message):
    with pytest.raises(ScenarioError, match=re.escape(message)):
        Scenario(protocol=Tuned, params=params)


def test_a_class_may_use_the_name_for_something_else():
    class Older(Node):
        params = property(lambda self: self.name)

        def on_start(self):
            self.emit(self.params)

    assert seen(Scenario(protocol=Older, nodes=1)) == ["node-0"]


def test_a_role_of_paxos_sees_params_while_it_is_made():
    limits = []

    class Limited(Acceptor):
        params = {"limit": 1}

        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            limits.append(self.params["limit"])

    simulate(Scenario(protocol=Limited, acceptors=3, requests=1, params={"limit": 2}))
    assert limits == [2] * 3


def test_a_shrunk_and_saved_failure_keeps_its_params(tmp_path):
    scenario = Scenario(protocol=Tuned, params={"timeout": 7, "range": [0, 0]})
    shrink(Failure.of(scenario, (), "no-exceptions")).failure.save(tmp_path / "failure.json")
    failure = Failure.load(tmp_path / "failure.json")
    assert failure.scenario.params == {"timeout": 7, "range": [0, 0]}
    assert failure.replay().verdict == "violated"


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_raft_is_swept_over_its_election_timeout():
    raft = f"{ROOT}/experiments/raft/raft.py:Raft"
    scenario = Scenario(protocol=raft, requests=1, request_timeout="20ms")
    table = sweep(scenario=scenario, vary={"params.election_timeout": [0.2, 1.0]}, replications=2)
    assert (table["simulated_us"] / 1e6 / table["params.election_timeout"]).between(1, 2.5).all()
