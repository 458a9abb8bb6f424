"""A few runs are long: some nodes miss hundreds of requests, and one of them must then lead."""

import pytest
from search.fuzzing.strategies import small_bugs
from search.fuzzing.strategies.starter_features import starter_and

from experiments.raft.raft import Raft
from paxos_des import Node, simulate
from paxos_des.cluster.faults.steps import watch_steps
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.strategies.lasting_share import lasting_scenario
from paxos_des.search.fuzzing.strategies.long_lags import with_long_lag
from paxos_des.search.fuzzing.strategies.mix import Mix

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.filterwarnings("ignore:the preset is changed"),
]
LONG_SEED = range(255, 256)


class Echo(Node):
    """Each node that hears of a request replies to it."""

    def on_request(self, request):
        self.send(self.nodes, request)
        self.reply(request)

    def on_message(self, _sender, request):
        self.reply(request)


def test_a_node_that_has_lagged_sends_the_last_reply():
    scenario, steps = with_long_lag(lasting_scenario(Unnamed(Raft, {}).scenario()), seed=0), []

    def watch(cluster):
        watch_steps(map(cluster.machines.get, scenario.roles.servers), steps.append)

    run = simulate(scenario, seed=0, extend=watch)

    (laggard,) = scenario.faults[0].groups[0]
    repliers = [step.node for step in steps if type(step.message).__name__ == "Reply"]
    assert run.verdicts["liveness"] == "ok"
    assert repliers.index(laggard) > 256
    assert repliers[-1] == laggard


@pytest.mark.unbudgeted("fixed bug")
def test_a_limit_of_a_hundred_slots_stalls_and_the_starter_is_not_even_late(tmp_path):
    buggy, twin = starter_and("last_hundred", tmp_path)

    broken = fuzz(seeds=LONG_SEED, shrink=False, **buggy)
    correct = fuzz(seeds=LONG_SEED, **twin)

    assert (broken.stuck, broken.kinds) == (1, {"long lags": 1})
    assert (correct.verdict, correct.late) == ("ok", 0)
    assert correct.answered_max > 300


@pytest.mark.quality
def test_long_runs_get_at_most_a_tenth_of_the_events(monkeypatch):
    events, charge = {True: 0, False: 0}, Mix.charge

    def counted(mix, part, attempt):
        if part in ("", "long lags", "liveness"):
            events[part == "long lags"] += attempt.steps
        return charge(mix, part, attempt)

    monkeypatch.setattr(Mix, "charge", counted)

    fuzz(protocol=small_bugs.Counter, seeds=256)

    assert 0 < events[True] < events[False] / 9


@pytest.mark.parametrize(
    "keys",
    [{}, {"requests": 30}, {"horizon": "30s"}, {"nemesis.lasts": ["1ms", "600ms"]}],
    ids=str,
)
def test_a_length_that_the_user_has_set_is_kept(keys):
    assert ("long lags" in planned_kinds(Unnamed(Echo, keys).scenario())) == (not keys)
