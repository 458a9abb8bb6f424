"""`wan`: the replies in each city take what the published round trips add up to."""

import csv
from pathlib import Path

from paxos_des import Scenario, simulate
from paxos_des.scenario import latency_matrix

MATRIX = Path(latency_matrix.__file__).parent / "matrices" / "ibm-cloud-2024-08-25.csv"
CITIES = ("Dallas", "Washington DC", "Frankfurt", "Tokyo", "Sao Paulo")
LEADER = "Washington DC"
SAME_CITY_US = 1_000


def one_way_us() -> dict[tuple[str, str], int]:
    """Return half of each published round trip, read without the help of the simulator."""
    with MATRIX.open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(line for line in file if not line.startswith("#")))
    found = {
        (row["from"], city): int(row[city]) * 1_000 // 2
        for row in rows for city in CITIES if row[city]
    }  # fmt: skip
    return found | {(city, city): SAME_CITY_US for city in CITIES}


def test_a_client_waits_for_its_way_to_the_leader_and_for_the_third_acceptor() -> None:
    way = one_way_us()
    votes_us = sorted(way[LEADER, city] + way[city, LEADER] for city in CITIES)[2]
    expected = [way[city, LEADER] + votes_us + way[LEADER, city] for city in CITIES]
    run = simulate(Scenario.named("wan"), seed=7, record="trace")
    trace = list(run.trace)
    stable_us = next(one["time_us"] for one in trace if one["event"] == "phase1-complete")
    asked: dict[tuple[str, int], int] = {}
    waits: dict[str, list[int]] = {}
    for entry in trace:
        if entry["event"] == "invoke":
            asked[tuple(entry["command"][:2])] = entry["time_us"]
        elif entry["event"] == "complete":
            client, sequence, _ = entry["command"]
            if asked[client, sequence] >= stable_us:
                waits.setdefault(client, []).append(entry["time_us"] - asked[client, sequence])

    assert run.verdict == "ok"
    assert expected == [122_000, 93_000, 182_000, 256_000, 209_500]
    # All but the first request, which is sent before anybody leads.
    assert waits == {f"client-{place}": [us] * 19 for place, us in enumerate(expected)}
    assert {one["node"] for one in trace if one["event"] == "phase1-complete"} == {"leader-1"}


def test_a_delay_is_half_of_the_round_trip_from_the_sender_to_the_receiver() -> None:
    scenario = Scenario.named("wan")

    for sender, receiver, delay_us in (
        ("leader-1", "acceptor-3", 82_000), ("acceptor-3", "leader-1", 83_000),
        ("leader-1", "acceptor-1", SAME_CITY_US),
    ):  # fmt: skip
        delay = scenario.link_model(sender, receiver).delay
        assert repr(delay) == f"Constant(delay_us={delay_us})", (sender, receiver)
