"""Searches try the values that a class lists in `param_choices`."""

from typing import ClassVar

import pytest
from hypothesis import given, settings

from paxos_des import Node, Scenario, ScenarioError
from paxos_des.search import Failure, fuzz
from paxos_des.search.fixes.original_search import searched_scenario
from paxos_des.search.fuzzing.default_search import default_strategy
from paxos_des.testing import runs, scenarios

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process", "restored_import_path"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.filterwarnings("ignore::paxos_des.support.diagnostic_kinds.InputWarning"),
]
FIND = {"max_failures": 1, "shrink": False, "requests": 0, "horizon": "300ms"}
started = set()


class Pinger(Node):
    params: ClassVar = {"window": 3, "size": 3, "period": 0.05}
    param_choices: ClassVar = {"window": [1, 2], "size": range(2, 5)}

    @staticmethod
    def cluster_sizes(params):
        return (params["size"],)

    def on_start(self):
        started.add((self.params["window"], self.params["size"], len(self.nodes)))
        self.env.process(self.ping())

    def ping(self):
        while True:
            yield self.env.timeout(self.params["period"])
            self.send(self.peers, "ping")

    def on_message(self, _sender, message):
        self.learned(0, message)


class NeedsWindow(Pinger):
    def on_message(self, sender, message):
        self.learned(0, message if self.params["window"] > 1 else sender)


class SlowOrQuick(Pinger):
    param_choices: ClassVar = {"period": [5.0]}


@pytest.fixture(autouse=True)
def _no_starts():
    started.clear()


def test_fuzz_tries_each_value_with_the_cluster_size_that_it_needs():
    report = fuzz(protocol=Pinger, seeds=90, **FIND)

    assert not report.bugs
    assert {window for window, _, _ in started} == {1, 2, 3}
    assert {(size, nodes) for _, size, nodes in started} == {(2, 2), (3, 3), (4, 4)}


def test_fuzz_keeps_a_param_that_the_user_has_set():
    report = fuzz(protocol=NeedsWindow, seeds=90, params={"window": 2}, **FIND)

    assert not report.bugs
    assert {(window, size) for window, size, _ in started} == {(2, 2), (2, 3), (2, 4)}


@pytest.mark.parametrize("params", [{}, {"size": 4}], ids=str)
def test_a_failure_holds_its_values_and_the_search_that_found_it(params, tmp_path):
    keys = {"params": params} if params else {}
    (bug,) = fuzz(protocol=NeedsWindow, seeds=90, **keys, **FIND).bugs
    bug.failure.save(tmp_path / "failure.json")
    failure = Failure.load(tmp_path / "failure.json")

    assert failure.scenario.params["window"] == 1
    assert failure.replay().verdict == "violated"
    searched = searched_scenario(failure)
    assert (searched.params, len(searched.roles.servers)) == (params, params.get("size", 3))


def test_each_value_gets_its_own_time_scale():
    strategy = default_strategy(Scenario.named("own").replace(protocol=SlowOrQuick, requests=0), ())
    strategy.skip(100)
    quick, slow = (strategy.attempt(seed).scenario for seed in (0, 11))

    assert (quick.params, slow.params) == ({}, {"period": 5.0})
    assert slow.fsync != quick.fsync
    assert slow.horizon_us >= 10 * quick.horizon_us


@pytest.mark.parametrize("is_drawn", [pytest.param(True, marks=pytest.mark.quality), False])
def test_hypothesis_tries_the_values_that_the_user_has_not_set(is_drawn):
    keys = {"protocol": Pinger, "params": {"size": 4}, "requests": 0, "horizon": "200ms"}

    @settings(max_examples=25, database=None, derandomize=True)
    @given(runs(scenarios(**keys) if is_drawn else Scenario(**keys)))
    def search(run):
        assert run.verdict != "violated"

    search()

    assert started == {(1, 4, 4), (2, 4, 4), (3, 4, 4)}


@pytest.mark.parametrize(
    "choices", [[1, 2], {"window": 2}, {"window": []}, {"windows": [1]}, {"window": ["1"]}], ids=str
)
def test_wrong_choices_are_refused(choices):
    wrong = type("Wrong", (Pinger,), {"param_choices": choices})

    with pytest.raises(ScenarioError, match=r"Wrong\.param_choices"):
        fuzz(protocol=wrong, seeds=1, **FIND)


def test_a_failure_with_other_params_is_not_blamed_on_its_cluster_size():
    class NeedsBoth(Pinger):
        def on_message(self, sender, message):
            is_wrong = self.params["window"] == 1 and len(self.nodes) != 3
            self.learned(0, sender if is_wrong else message)

    report = fuzz(protocol=NeedsBoth, seeds=200, **FIND)

    assert (report.verdict, report.size_advice) == ("violated", None)
