"""`liveness` demands progress exactly where a run has left a quorum."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from experiments.raft.raft import Raft
from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError

LOAD = {
    "arrivals": "open", "interarrival_min": "400ms", "interarrival_max": "400ms", "requests": 5,
    "request_timeout": "300ms", "liveness_deadline": "6s", "horizon": "9s",
}  # fmt: skip
PAXOS = Scenario(
    acceptors=3, leaders=2, initial_primaries=["leader-0"], check_quorum="on",
    heartbeat_interval="200ms", heartbeat_timeout="500ms", retransmit_timeout="200ms", **LOAD,
)  # fmt: skip
RAFT = Scenario(protocol=Raft, nodes=3, **LOAD)
CRASH = {"at": "1s", "crash": "primary"}


def cut(one, other):
    return {"at": "0s", "cut": [one, other], "ways": "both"}


@pytest.mark.parametrize(
    ("scenario", "faults", "missing"),
    [
        (PAXOS, [cut("leader-1", "acceptor-*"), CRASH],
         "no quorum is left: leader-0 crashed; acceptor-0 cannot reach leader-1"),
        (PAXOS, [{"at": "0s", "hold": ["leader-1", "acceptor-*"]}, CRASH], "leader-1 cannot reach"),
        (RAFT, [cut("node-2", "node-*"), CRASH], "cannot reach node-2"),
        (RAFT, [CRASH, CRASH | {"at": "1500ms"}], "no quorum is left: node-"),
        (PAXOS, [cut("client-0", "leader-1"), CRASH], "a client reaches no node with a quorum"),
    ],
)  # fmt: skip
def test_without_a_quorum_it_is_unknown_and_says_what_is_missing(scenario, faults, missing):
    run = simulate(scenario.replace(faults=faults), seed=0)

    assert run.verdicts["liveness"] == "unknown"
    assert missing in run.no_quorum


@pytest.mark.parametrize(
    "faults",
    [
        [
            {"at": "1s", "pause": "acceptor-*"},
            {"at": "2s", "crash": "acceptor-*", "duration": "1s"},
        ],
        [{"at": "1s", "crash": "acceptor-*", "when": "after-send"}],
    ],
)
def test_a_fault_without_a_duration_may_end_all_the_same(faults):
    assert simulate(PAXOS.replace(faults=faults, fsync="1ms")).verdicts["liveness"] == "ok"


def test_a_scenario_that_may_keep_its_quorum_runs():
    run = simulate(PAXOS.replace(faults=[cut("leader-0", "acceptor-*") | {"at": "900ms"}, CRASH]))

    assert (run.verdicts["liveness"], run.no_quorum) == ("ok", None)


@pytest.mark.parametrize(
    "faults",
    [
        [cut("leader-1", "acceptor-*") | {"duration": "100ms"}],
        [cut("leader-1", "acceptor-*"), {"at": "100ms", "heal": "all"}],
    ],
)
def test_a_link_that_is_healed_excuses_nothing(faults):
    scenario = PAXOS.replace(faults=[*faults, CRASH], heartbeat_timeout="20s")

    assert simulate(scenario, seed=0).verdicts["liveness"] == "violated"


def endless_faults(servers):
    names = st.sampled_from(["primary", *servers])
    ends = st.lists(names, min_size=2, max_size=2, unique=True)
    kinds = st.one_of(
        st.fixed_dictionaries({"crash": names}),
        st.fixed_dictionaries({"fail": names}),
        st.fixed_dictionaries({"cut": ends, "ways": st.sampled_from(["one", "both"])}),
        st.fixed_dictionaries({"hold": ends}),
        st.fixed_dictionaries({"cut": st.tuples(names, st.just("*")).map(list)}),
    )
    times = st.sampled_from(["0s", "700ms", "1500ms"])
    return st.lists(st.builds(lambda at, one: {"at": at, **one}, times, kinds), max_size=4)


def has_quorum_at_the_end(scenario, seed):
    """Ask the machines and links of a run without a deadline, and no check."""
    found = []
    simulate(scenario, seed=seed, extend=(
        lambda cluster: cluster.env.call_at(2_000_000, lambda _: found.append(look(cluster)), None)
    ))  # fmt: skip
    return found[-1]


def look(cluster):
    def works(one, other):
        ways = (cluster.network.links.get(way) for way in ((one, other), (other, one)))
        faults = [link.faults for link in ways if link is not None and link.faults]
        is_up = not cluster.machines[one].is_idle and not cluster.machines[other].is_idle
        return is_up and not any(fault.is_cut or fault.is_held for fault in faults)

    roles = cluster.scenario.roles
    return any(sum(works(one, voter) for voter in roles.voters) >= 2 for one in roles.leaders)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("base", [PAXOS, RAFT], ids=["paxos", "raft"])
@settings(max_examples=60)
@given(data=st.data(), seed=st.integers(0, 99))
def test_no_run_without_a_quorum_is_violated_and_none_with_one_is_refused(base, data, seed):
    faults = data.draw(endless_faults(base.roles.servers))
    try:
        free = base.replace(
            faults=faults, liveness_deadline=None, stop_when="horizon", horizon="3s"
        )
    except ScenarioError:  # acceptors have no links to each other
        return
    has_quorum = has_quorum_at_the_end(free, seed)

    try:
        run = simulate(base.replace(faults=faults), seed=seed)
    except ScenarioError:
        assert not has_quorum
        return
    assert has_quorum or run.verdict != "violated"
    assert not has_quorum or "no quorum" not in (run.no_quorum or "")
