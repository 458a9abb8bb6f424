"""The latency that published round trips predict if some acceptors have failed.

It uses nothing of paxos_des but the file with the round trips.
"""

import csv
from collections.abc import Sequence
from itertools import combinations
from math import inf
from pathlib import Path

MATRIX = Path(__file__).parents[1] / "paxos_des/scenario/matrices/ibm-cloud-2024-08-25.csv"
SAME_CITY_US = 2_000
LEADER = "Washington DC"
ACCEPTORS = ("Dallas", "Washington DC", "Frankfurt", "Tokyo", "Sao Paulo", "London", "Sydney")
"""The cities of `acceptor-failures/in-regions.toml`. Its client is beside the leader."""


def round_trip_us(one: str, other: str) -> int:
    """Return the mean of the two published round trips: each direction takes half of its own."""
    if one == other:
        return SAME_CITY_US
    lines = (line for line in MATRIX.read_text("utf-8").splitlines() if not line.startswith("#"))
    rows = {row["from"]: row for row in csv.DictReader(lines)}
    return 500 * (int(rows[one][other]) + int(rows[other][one]))


def latency_us(left_us: Sequence[int], acceptors: int) -> float:
    """Return the way to the leader and back, and an order statistic of the round trips to the
    acceptors that are left: the last one that a majority needs.
    """
    majority = acceptors // 2 + 1
    return SAME_CITY_US + sorted(left_us)[majority - 1] if len(left_us) >= majority else inf


def latencies_us(acceptors: int, failed: int, order: str) -> list[float]:
    """Return the latency for each set of acceptors that may fail. All are equally likely."""
    trips_us = sorted(round_trip_us(LEADER, city) for city in ACCEPTORS[:acceptors])
    left = {
        "nearest": [trips_us[failed:]],
        "farthest": [trips_us[: acceptors - failed]],
        "random": list(map(list, combinations(trips_us, acceptors - failed))),
    }
    return [latency_us(one, acceptors) for one in left[order]]
