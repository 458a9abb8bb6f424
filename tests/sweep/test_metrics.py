"""Metrics of runs whose faults are placed by hand, so that the right values are known."""

from functools import cache
from statistics import mean
from typing import Any

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos import PARTS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.sweep.metrics import COLUMNS, Meter, Window

EVERY_20_MS = Scenario(
    acceptors=3, leaders=2, heartbeat_interval="100ms", heartbeat_timeout="250ms", clients=4,
    requests=2000, max_in_flight=1, request_timeout="100ms", delay="constant 5ms", disks="on",
    retransmit_timeout="50ms", backoff_min="10ms", backoff_max="10ms", stop_when="horizon",
    horizon="3s",
)  # fmt: skip
"""Each of four clients sends a request and is answered, every 20 ms."""


def measure(scenario: Scenario, seed: int = 0, **window: int) -> dict[str, Any]:
    """Return what one run measures."""
    meters: list[Meter] = []
    run = simulate(
        scenario,
        seed=seed,
        record="nothing",
        observe=lambda cluster, _: meters.append(Meter(cluster, Window(**window))),
    )
    assert not run.violations, run.violations
    return meters[0].row(run)


def with_faults(*faults: dict[str, object], **keys: object) -> dict[str, Any]:
    return measure(EVERY_20_MS.replace(faults=faults, **keys))


def test_a_run_without_faults_has_constant_latencies_and_no_elections() -> None:
    row = with_faults()

    assert row["availability"] == 1
    assert set(row["latency_us"][4:]) == {20_000}  # the first four wait for phase 1
    assert (set(row["phase_2_us"]), set(row["network_us"])) == ({10_000}, {10_000})
    assert list(row["phase_1_us"][:4]) == [5_000] * 4
    assert (row["leader_changes"], row["false_elections"], list(row["leaderless_us"])) == (0, 0, [])
    assert (row["quorum_up"], row["simulated_us"]) == (1, 3_000_000)
    assert row.keys() <= COLUMNS.keys()


@cache
def lossy_trace() -> list[dict[str, Any]]:
    return list(simulate(Scenario.named("lossy"), seed=1, record="trace").trace)


def test_requests_are_counted_and_timed_from_the_warm_up_on() -> None:
    asked, answered = (
        {tuple(e["command"][:2]): e["time_us"] for e in lossy_trace() if e["event"] == event}
        for event in ("invoke", "complete")
    )
    waits = [at - asked[one] for one, at in answered.items() if asked[one] >= 170_000]
    row = measure(Scenario.named("lossy"), 1, warm_up_us=170_000, deadline_us=60_000)

    assert 0 < len(waits) < len(asked)
    assert sorted(row["latency_us"]) == sorted(waits)
    assert row["measured_requests"] == len(waits)
    assert row["availability"] == mean(wait < 60_000 for wait in waits) < 1


def test_all_messages_of_paxos_are_counted() -> None:
    kinds = {"Prepare", "Promise", "Accept", "Accepted", "Nack"}
    sent = [one for one in lossy_trace() if one["event"] == "send"]
    row = measure(Scenario.named("lossy"), 1)

    assert row["messages"] == sum(len(one["to"]) for one in sent if one["message"]["type"] in kinds)
    assert row["chosen"] == Scenario.named("lossy").requests


@pytest.mark.parametrize("name", ["lossy", "crashes", "everything", "reconfigure", "steady"])
def test_the_parts_of_a_latency_add_up_to_it(name: str) -> None:
    for seed in range(3):
        row = measure(Scenario.named(name), seed, deadline_us=1_000)
        parts = [row[part] for part in PARTS]

        assert (sum(parts) == row["latency_us"]).all()
        assert min(map(min, parts)) >= 0


def test_the_cause_of_a_long_latency_is_its_longest_part() -> None:
    for fault, keys, part, least_us in (
        # Clients are sent to the leader that has crashed, until the other one knows.
        ({"at": "1s", "crash": "leader-1"}, {}, "client_retry_us", 100_000),
        ({"at": "1s", "crash": "acceptor-*", "duration": "500ms"}, {}, "resend_us", 400_000),
        ({"at": "1s", "fail": "leader-*", "duration": "500ms"}, {}, "election_us", 490_000),
        (None, {"initial_primaries": "none"}, "election_us", 240_000),
        (None, {"max_in_flight": "all", "window": 1, "requests": 50}, "queueing_us", 400_000),
        (None, {"delay": "150ms", "horizon": "9s"}, "network_us", 300_000),
    ):  # fmt: skip
        row = with_faults(*([fault] if fault else ()), **keys)
        parts = {name: int(max(row[name])) for name in PARTS}
        assert parts[part] >= least_us, (part, parts)
        assert parts[part] == max(parts.values()), (part, parts)


def test_time_without_a_leader_lasts_until_one_takes_over() -> None:
    """The last heartbeat arrived at 905 ms, and the other leader waits for 250 ms."""
    row = with_faults({"at": "1s", "crash": "leader-1", "duration": "1s"})

    assert list(row["leaderless_us"]) == [905_000 + 250_000 - 1_000_000]
    assert (row["leader_changes"], row["false_elections"]) == (1, 0)


def test_only_the_loss_of_the_leader_leaves_the_cluster_without_one() -> None:
    row = with_faults(
        {"at": "1s", "crash": "leader-0", "duration": "100ms"}, {"at": "2s", "crash": "leader-*"}
    )

    assert list(row["leaderless_us"]) == [1_000_000]  # up to the end of the run


@pytest.mark.parametrize(
    ("at", "warm_up_us", "lengths_us"),
    [
        ("0s", 0, [3_000_000]),
        ("1us", 0, [2_999_999]),
        ("1s", 1_000_000, [2_000_000]),
        ("1s", 1_500_000, [1_500_000]),
        ("2999999us", 0, [1]),
    ],
)
def test_an_outage_counts_between_the_warm_up_and_the_end(at, warm_up_us, lengths_us):
    scenario = EVERY_20_MS.replace(requests=0, faults=[{"at": at, "crash": "leader-*"}])

    assert list(measure(scenario, warm_up_us=warm_up_us)["leaderless_us"]) == lengths_us


@pytest.mark.parametrize(
    ("warm_up_us", "lengths_us", "changes"),
    [(0, [250_000], 1), (200_000, [50_000], 1), (250_000, [], 1), (250_001, [], 0)],
)
def test_the_first_election_counts_unless_it_is_in_the_warm_up(warm_up_us, lengths_us, changes):
    scenario = EVERY_20_MS.replace(requests=0, initial_primaries="none", failed_leaders=1)

    row = measure(scenario, warm_up_us=warm_up_us)

    assert (list(row["leaderless_us"]), row["leader_changes"]) == (lengths_us, changes)


def test_paxos_whose_leaders_never_lead_has_no_leader_for_the_whole_run():
    row = with_faults(initial_primaries="none", failed_leaders=2)

    assert (list(row["leaderless_us"]), row["leader_changes"]) == ([3_000_000], 0)


class Silent(Node):
    def on_request(self, request):
        pass


class Elected(Silent):
    def on_start(self):
        self.set_timer("election", 1)

    def on_timer(self, _):
        self.believes("node-0")


class NeedsNoLeader(Elected):
    def on_request(self, request):
        self.reply(request)


def take_over(node):
    node.believes(node.name)


class ElectedByFunction(Silent):
    def on_start(self):
        self.set_timer("election", 1)

    def on_timer(self, _):
        take_over(self)


@pytest.mark.parametrize(
    ("protocol", "failed", "lengths_us"),
    [
        (Elected, 0, [1_000_000]),
        (Elected, 1, [3_000_000]),
        (ElectedByFunction, 3, [3_000_000]),
        (Silent, 1, []),
        (NeedsNoLeader, 0, []),
    ],
)
def test_only_a_protocol_with_leaders_is_without_one(protocol, failed, lengths_us):
    scenario = Scenario(protocol=protocol, requests=3, failed_nodes=failed, horizon="3s")

    row = measure(scenario)

    assert list(row.get("leaderless_us", [])) == lengths_us
    assert ("leader_changes" in row) == bool(lengths_us)


def test_replacing_a_leader_that_is_only_cut_off_is_a_false_election() -> None:
    row = with_faults({"at": "1s", "cut": ["leader-1", "leader-0"], "duration": "300ms"})

    assert (row["leader_changes"], row["false_elections"]) == (1, 1)
    assert not list(row["leaderless_us"])


def test_a_quorum_is_up_while_enough_acceptors_are() -> None:
    """Acceptor 0 is failed from 1 s to 3 s, acceptor 1 crashed from 2 s to 4 s, of 10 s."""
    faults: list[dict[str, object]] = [
        {"at": "1s", "fail": "acceptor-0", "duration": "2s"},
        {"at": "2s", "crash": "acceptor-1", "duration": "2s"},
    ]
    for quorums, acceptors, share in (
        ("majority", 3, 0.9), ("flexible 3 1", 3, 0.7), ("grid 2 2", 4, 0.9),
    ):  # fmt: skip
        keys = {"quorums": quorums, "acceptors": acceptors, "requests": 20, "horizon": "10s"}
        keys["phase1"] = "per-slot"  # each request needs both quorums
        assert with_faults(*faults, **keys)["quorum_up"] == pytest.approx(share), quorums


def test_an_acceptor_is_up_when_no_fault_of_it_is_left() -> None:
    """A restart ends a pause too. Resuming does not heal a failure."""
    row = with_faults(
        {"at": "1s", "pause": "acceptor-0", "duration": "1500ms"},
        {"at": "2s", "crash": "acceptor-0", "duration": "1s"},  # up at 3 s
        {"at": "5s", "fail": "acceptor-0", "duration": "3s"},  # up at 8 s
        {"at": "6s", "pause": "acceptor-0", "duration": "1s"},
        acceptors=1, requests=20, horizon="10s",
    )  # fmt: skip

    assert row["quorum_up"] == pytest.approx(0.5)


def test_without_a_quorum_nothing_is_answered_in_time() -> None:
    row = with_faults(failed_acceptors=2)

    assert (row["measured_requests"], row["availability"], row["quorum_up"]) == (4, 0, 0)
    assert set(row["latency_us"]) == {3_000_000}


def test_idle_time_is_no_downtime() -> None:
    """Three requests are answered at once; then nobody asks for two minutes."""
    row = with_faults(requests=3, horizon="120s")

    assert (row["measured_requests"], row["availability"]) == (3, 1)


def test_requests_that_cannot_be_judged_do_not_count() -> None:
    """Everything stops at 2.5 s of 3 s. What was asked after 2 s may or may not be late."""
    row = with_faults({"at": "2500ms", "crash": "leader-*"})

    assert (row["measured_requests"], row["availability"]) == (pytest.approx(400, abs=8), 1)


def test_a_run_with_nothing_to_measure_is_refused() -> None:
    for window in ({"warm_up_us": 5_000_000}, {"deadline_us": 3_000_001}):
        with pytest.raises(
            InputError, match=r"nothing to measure: the run with seed 0 ended at 3 s"
        ):
            measure(EVERY_20_MS, **window)


def test_measuring_does_not_change_a_run() -> None:
    scenario = Scenario.named("everything")

    run = simulate(scenario, seed=5, observe=lambda cluster, _: Meter(cluster, Window()))

    assert run.digest == simulate(scenario, seed=5).digest


def test_every_mutant_can_be_measured() -> None:
    for mutant in MUTANTS.values():
        for seed in range(sized(ci=1, full=5)):
            meters: list[Meter] = []
            observe = lambda cluster, _: meters.append(Meter(cluster, Window(0, 1)))  # noqa: B023, E731
            run = simulate(mutant.scenario, seed=seed, observe=observe)
            assert "(metrics.py" not in str(run.violations)
            if not run.violations:
                meters[0].row(run)


def test_utilisation_is_measured_if_clients_are_still_busy_at_the_end():
    scenario = EVERY_20_MS.replace(clients=1, horizon="210ms", receive_cost={"acceptor-*": "1ms"})

    row = measure(scenario, deadline_us=50_000)

    assert row["utilisation"] == pytest.approx(1 / 21, rel=0.15)  # one Accept per round trip
