"""`check_quorum`: a primary without a quorum steps down, and another leader takes over."""

import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError

OFF = Scenario(
    leaders=2, acceptors=3, heartbeat_interval="50ms", heartbeat_timeout="120ms", delay="1ms",
    retransmit_timeout="50ms", gap_timeout="100ms", catch_up_interval="100ms", requests=8,
    max_in_flight=1, think_min="40ms", think_max="40ms", request_timeout="50ms",
    liveness_deadline="1s", horizon="1700ms",
)  # fmt: skip
ON = OFF.replace(check_quorum="on")
LEASES = {
    "state_machine": "register", "operations": {"write": 1, "read": 1}, "reads": "lease",
    "lease_duration": "100ms",
}  # fmt: skip


def cut(source, target, at="100ms", **options):
    return {"at": at, "cut": [source, target], **options}


LOSSES = {
    "hears nobody": [cut("*", "leader-1")],
    "hears no acceptor": [cut("acceptor-*", "leader-1", at="0s")],
    "reaches no acceptor": [cut("leader-1", "acceptor-*")],
    "one link and one acceptor": [
        cut("leader-1", "acceptor-0", ways="both"), {"at": "100ms", "crash": "acceptor-1"},
    ],
}  # fmt: skip


def beliefs(run):
    """Return who has taken whom for the primary, after the start."""
    events = (one for one in run.trace if one["event"] == "primary" and one["time_us"])
    return [(one["node"], one.get("primary")) for one in events]


def assert_only_the_key_helps(**keys):
    assert simulate(OFF.replace(**keys), seed=1).first_violation.check == "liveness"
    run = simulate(ON.replace(**keys), seed=1)
    assert run.verdict == "ok"
    assert sum(one.type == "ok" for one in run.client_history) == run.scenario.total_requests
    return run


@pytest.mark.parametrize("loss", LOSSES)
def test_a_primary_without_a_quorum_steps_down_once(loss):
    run = assert_only_the_key_helps(faults=LOSSES[loss], stop_when="horizon")

    follows = [] if loss == "hears nobody" else [("leader-1", "leader-0")]
    assert beliefs(run) == [("leader-1", None), ("leader-0", "leader-0"), *follows]


@pytest.mark.parametrize(
    "keys",
    [
        {"phase1": "per-slot"},
        {"elections": "highest-ballot"},
        {"batch_size": 3, "batch_wait": "30ms"},
        {"fsync": "2ms", "transport": "ordered"},
        {"acceptors": 4, "quorums": "grid 2 2"},
        {"heartbeat_interval": "110ms"},
        LEASES,
        {"state_machine": "kv", "snapshot_interval": 1},
        {
            "standby_acceptors": 1,
            "reconfiguration_lag": 2,
            "reconfigurations": [{"at": "10ms", "replace": ["acceptor-0", "acceptor-3"]}],
        },
    ],
    ids="-".join,
)
def test_another_leader_takes_over_with_other_settings(keys):
    assert_only_the_key_helps(faults=LOSSES["hears nobody"], **keys)


@pytest.mark.parametrize("elections", ["highest-index", "highest-ballot"])
def test_a_leader_that_hears_nobody_does_not_take_over(elections):
    faults = [cut("*", "leader-1", at="0s")]
    keys = {"initial_primaries": ["leader-0"], "elections": elections, "faults": faults}

    assert beliefs(assert_only_the_key_helps(**keys)) == [("leader-1", None)]


def test_a_leader_that_hears_no_server_stops_redirecting_clients():
    faults = [cut("leader-*", "leader-0"), cut("acceptor-*", "leader-0")]
    faults.append({"at": "500ms", "request": "client-0"})
    scenario = ON.replace(faults=faults, requests=0, first_contact="leader-0", stop_when="horizon")
    stats = simulate(scenario, seed=1).stats

    assert (stats.answered, stats.messages["Redirect"]) == (1, 0)


def test_a_primary_waits_longer_if_answers_take_longer_than_the_timeout():
    keys = {"delay": "70ms", "heartbeat_interval": "300ms", "failed_leaders": 1, "horizon": "3s"}
    run = simulate(ON.replace(requests=0, stop_when="horizon", **keys), seed=1)

    assert beliefs(run) == [("leader-1", None), ("leader-1", "leader-1")]


def test_a_leader_follows_a_later_primary_that_has_a_lower_ballot():
    # leader-0 knows nothing of the ballots of leader-1, which takes over twice.
    faults = [
        {"at": "0s", "fail": "leader-0", "duration": "600ms"},
        cut("acceptor-*", "leader-1", at="10ms", duration="200ms"),
        cut("acceptor-*", "leader-1", at="400ms"),
    ]
    keys = {"elections": "highest-ballot", "phase1": "per-slot", "requests": 0}
    run = simulate(ON.replace(faults=faults, stop_when="horizon", **keys), seed=1)

    assert beliefs(run)[-2:] == [("leader-0", "leader-0"), ("leader-1", "leader-0")]


@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"delay": "50ms", "heartbeat_interval": "10ms"},
        {"links": [{"from": "*", "to": "acceptor-*", "drop": 0.3}], "failed_acceptors": 1},
        {"heartbeat_interval": "200ms", "failed_leaders": 1},
    ],
)
def test_an_idle_primary_stays(keys):
    run = simulate(ON.replace(requests=1, stop_when="horizon", **keys), seed=1)

    assert run.stats.messages["QuorumAck"] >= 20
    assert run.stats.elections == 1
    assert beliefs(run) == []


def test_a_primary_needs_the_quorum_of_phase_1_only_while_it_prepares():
    faults = [cut("leader-1", f"acceptor-{index}") for index in range(2)]
    keys = {"quorums": "flexible 3 1", "faults": faults}

    assert beliefs(simulate(ON.replace(**keys), seed=1)) == []
    assert_only_the_key_helps(phase1="per-slot", **keys)


def test_a_leader_takes_over_again_when_its_quorum_is_back():
    faults = [cut("acceptor-*", "leader-*", duration="500ms")]
    run = simulate(ON.replace(faults=faults, failed_leaders=1), seed=1)

    assert run.stats.answered == ON.requests
    assert beliefs(run) == [("leader-1", None), ("leader-1", "leader-1")]


@pytest.mark.parametrize(
    "keys", [LEASES, {"state_machine": "kv", "snapshot_interval": 1, "peer_timeout": "20ms"}]
)
def test_a_leader_that_cannot_prepare_catches_up_through_an_acceptor(keys):
    faults = [
        cut("acceptor-*", "leader-0", at="0s", duration="400ms"),
        cut("leader-0", "leader-1", at="0s", ways="both"),
    ]
    run = assert_only_the_key_helps(faults=faults, stop_when="horizon", catch_up_batch=1, **keys)

    assert run.stats.messages["Relayed"]


def test_no_leader_takes_over_from_one_that_renews_its_lease():
    faults = [cut("leader-0", "leader-1", ways="both")]
    run = simulate(ON.replace(faults=faults, stop_when="horizon", **LEASES), seed=1)

    assert beliefs(run) == [("leader-0", None)]


def test_without_the_key_nothing_new_is_written():
    assert "check_quorum" not in OFF.to_dict()
    assert "QuorumCheck" not in simulate(OFF, seed=1).stats.messages
    assert Scenario.from_dict(ON.to_dict(), where="saved") == ON != OFF


@pytest.mark.parametrize(
    ("keys", "why"),
    [
        ({"heartbeats": "off"}, 'it needs heartbeats = "on"'),
        ({"leaders": 1}, "it needs two leaders"),
        ({"protocol": "paxos-2009"}, "the leaders of this protocol are not subclasses of Leader"),
    ],
)
def test_the_key_is_not_silently_ignored(keys, why):
    scenario = Scenario(check_quorum="on", requests=1, horizon="1s", **keys)

    with pytest.warns(UserWarning, match=f"check_quorum has no effect: {why}"):
        assert "QuorumCheck" not in simulate(scenario, seed=1).stats.messages


def test_a_wrong_value_is_refused():
    with pytest.raises(ScenarioError, match="check_quorum: expected one of off, on"):
        OFF.replace(check_quorum="yes")


STATES = ["crash", "isolated", "mute", "deaf", "one-link"]


def lasting(leaves, seed):
    """Return a scenario with lasting faults. The seed selects its sizes and its elections."""
    nemesis = {"kinds": ["crash", "cut"], "every": "50ms", "until": "400ms", "leaves": leaves}
    return Scenario.named("crashes").replace(
        check_quorum="on",
        requests=6,
        nemesis=nemesis,
        leaders=(2, 3, 5)[seed % 3],
        acceptors=(3, 5)[seed % 2],
        elections=("highest-index", "highest-ballot")[seed // 6 % 2],
        phase1=("stable", "per-slot")[seed // 12 % 2],
    )


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("leaves", [["deaf"], ["one-link", "crash"], STATES], ids="-".join)
def test_only_with_the_key_does_paxos_survive_all_lasting_faults(leaves):
    def verdicts(**keys):
        for seed in range(sized(ci=24, full=48)):
            scenario = lasting(leaves, seed).replace(horizon="12s", **keys)
            yield simulate(scenario, seed=seed, record="nothing").verdict

    assert set(verdicts()) == {"ok"}
    assert "violated" in verdicts(check_quorum="off")
