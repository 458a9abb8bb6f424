"""Some members of each group fall behind, and then one that is ahead fails permanently."""

import pytest

from experiments.bench import pmmc_bugs
from paxos_des import simulate
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.laggards import may_lag, with_laggards
from paxos_des.search.fuzzing.strategies.lasting_share import LastingShare, with_lasting_faults

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")


def lasting(**keys):
    return with_lasting_faults(Unnamed(pmmc_bugs.TWIN, keys).scenario())


@pytest.mark.quality
def test_a_log_that_only_one_replica_has_saved_stalls_the_others():
    eager = with_lasting_faults(Unnamed(pmmc_bugs.EAGER, {}).scenario())
    runs = (simulate(with_laggards(eager, seed), seed=seed) for seed in range(5))

    assert any(run.verdicts["liveness"] == "violated" for run in runs)


def test_the_liveness_runs_of_a_search_include_laggards():
    scenario = Unnamed(pmmc_bugs.TWIN, {"requests": 3}).scenario()
    share = LastingShare(scenario, with_lasting_faults(scenario), ("liveness",))
    share.skip(64)
    scripts = (share.attempt(seed).scenario.faults for seed in range(4))

    assert ["partition", "leave", "leave", "leave"] in (
        [fault.kind for fault in script] for script in scripts
    )


def test_a_correct_protocol_goes_on_without_the_nodes_that_were_ahead():
    for seed in range(3):
        scenario = with_laggards(lasting(), seed)
        lag, *losses = scenario.faults
        lost = {fault.nodes[0] for fault in losses}

        assert len(lost) == len(scenario.groups)
        assert lost.isdisjoint(lag.groups[0])
        assert {fault.at_us for fault in losses} == {lag.at_us + lag.duration_us - 1}
        assert simulate(scenario, seed=seed).verdicts["liveness"] == "ok"


def test_the_keys_of_the_user_stay():
    times = {"nemesis.lasts": ["1ms", "300ms"], "nemesis.from": "1s", "nemesis.until": "1500ms"}
    given = lasting(think_max="7ms", request_timeout="1s", **times)
    for seed in range(10):
        scenario = with_laggards(given, seed)
        lag = scenario.faults[0]

        assert (scenario.think_max_us, scenario.request_timeout_us) == (7_000, 1_000_000)
        assert lag.duration_us <= 300_000
        assert 1_000_000 <= lag.at_us < lag.at_us + lag.duration_us <= 1_500_000


@pytest.mark.parametrize(
    "keys", [{}, {"nemesis.kinds": ["crash"]}, {"nemesis.without": ["partition"]}], ids=str
)
def test_the_runs_need_partitions(keys):
    assert may_lag(lasting(**keys)) == (not keys)
