"""Says what a finished sweep has measured, where that is probably not what was asked."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from math import ceil, exp
from typing import Any

import numpy as np
import pandas as pd

from paxos_des.cluster.cluster import Cluster
from paxos_des.sim.delays import quantile_function
from paxos_des.sweep.advice import (
    likewise,
    open_arrivals,
    rounded_time,
    set_keys,
    time_to_set,
    where,
)
from paxos_des.sweep.late_requests import (
    BEFORE_TIMEOUT,
    LatePoint,
    causes_of_late_requests,
    share_before_timeout,
)
from paxos_des.sweep.measured_time import window_of
from paxos_des.sweep.outages import NO_ANSWER
from paxos_des.sweep.plan import Point, Settings
from paxos_des.sweep.provenance import is_measured
from paxos_des.sweep.service import BIASES
from paxos_des.sweep.sweep_hooks import Keys
from paxos_des.sweep.trials import LATE_BY_TIMEOUT, TIMEOUT_WAIT, Trial

MISSED_MAX = 0.2
"""The share of their time down that nodes may miss because they all start up."""
START_UP_MAX = 0.025
"""The share by which the start-up, or a burst, may change a throughput without a remark."""
KEEPS_UP = 0.9
"""Above this availability, the median latency is that of an answer."""
WARM_UP_MAX = 0.75
"""An advised warm-up that takes more than this share of the time needs a later horizon."""
MEASURED_US = 1_000_000
"""An advised horizon leaves this time for requests that count, after a fault or a warm-up."""
_COLUMNS = [
    "availability", "deadline_us", "simulated_us", "measured_from_us", "measured_until_us",
    "late_fault_us", "start_up_bias", "quorum_up", "messages", "measured_requests", "throughput",
    LATE_BY_TIMEOUT, TIMEOUT_WAIT, NO_ANSWER,
]  # fmt: skip
Means = dict[str, Any]
"""Of the runs of one point, by column. `late_fault_us` is the latest."""


def cautions(
    points: Sequence[Point],
    table: pd.DataFrame,
    settings: Settings,
    extend: Callable[[Cluster], object] | None,
) -> Iterator[str]:
    """For each kind of warning, yield the sentence for the point where it matters most. The table
    has the runs of one point after another.
    """
    if not is_measured(table, *(one for one in _COLUMNS if one != "throughput")):
        return
    measured = table if is_measured(table, "throughput") else table.assign(throughput=None)
    numbers = measured[_COLUMNS].astype(float).assign(seed=table["seed"], verdict=table["verdict"])
    numbers["latency_us"] = table["latency_us"].map(_median)
    places = np.arange(len(table)) // settings.replications
    runs = numbers.groupby(places)
    means, counts = runs.mean(numeric_only=True), runs.count()
    # By chance, the first random failure of some runs is late.
    is_always_late = counts["late_fault_us"] == counts["simulated_us"]
    means["late_fault_us"] = runs["late_fault_us"].max().where(is_always_late)
    live = numbers.where(numbers["availability"] > 0, axis=0)  # dead runs have no start-up
    for its_means, column, find in (
        (means, "late_fault_us", _late_fault),
        (means, "simulated_us", _short_run),
        (live.groupby(places).mean(numeric_only=True), "latency_us", _start_up),
    ):
        records = its_means.to_dict("records")
        worst_first = its_means[column].sort_values(ascending=False, kind="stable").index
        if found := list(filter(None, (find(points[at], records[at]) for at in worst_first))):
            yield found[0] + likewise(len(found) - 1)
    late_points = []
    for at in means.index[means["availability"] < 1]:
        scenario = points[at].scenario
        trial = Trial(scenario, window_of(scenario, settings), extend)
        rows = numbers.loc[runs.groups[at]].dropna(subset="availability").to_dict("index")
        for number, row in rows.items():
            latencies_us, unanswered = table["latency_us"][number], int(table["unanswered"][number])
            row[BEFORE_TIMEOUT] = share_before_timeout(latencies_us, unanswered, trial)
        late_points.append(LatePoint(points[at], trial, list(rows.values())))
    yield from causes_of_late_requests(late_points)


def remark_on_throughput(means: Mapping[Any, Any]) -> str:
    """Return why the throughput of a point is not that of a long run; or nothing."""
    for column, remark in BIASES.items():
        bias = means.get(column)
        if isinstance(bias, float) and abs(bias) > START_UP_MAX:
            return remark
    return ""


def has_clients_share(table: pd.DataFrame) -> bool:
    """Whether some late requests are in time with a short timeout."""
    return is_measured(table, LATE_BY_TIMEOUT) and bool((table[LATE_BY_TIMEOUT] > 0).any())


def lacks_requests(table: pd.DataFrame) -> pd.Series:
    """Return for each run whether it has no availability because no request counts."""
    found = table.reindex(columns=["measured_requests", "availability"])
    return (found["measured_requests"] == 0) & found["availability"].isna()


def spares_primary(table: pd.DataFrame) -> bool:
    """Whether nodes that can lead have failed, but in no run the primary."""
    return is_measured(table, "primary_failed") and set(table["primary_failed"].dropna()) == {0}


def primary_fault(trial: Trial, row: dict[str, Any]) -> str | None:
    """Return a fault, as TOML, that fails the primary in the measured time of a row's run. Return
    None if it does not, for example because no node leads then.
    """
    if pd.isna(row["measured_requests"]):
        return None
    at = time_to_set((row["measured_from_us"] + row["measured_until_us"]) / 2, digits=2)
    faults = [*trial.scenario.to_dict()["faults"], {"at": at, "fail": "primary"}]
    again = trial.repeat(row, {"faults": faults}).row
    return f'{{at="{at}",fail="primary"}}' if again and again["primary_failed"] else None


def _late_fault(point: Point, means: Means) -> str | None:
    if not means["late_fault_us"] > 0:
        return None
    at_us, scenario = means["late_fault_us"], point.scenario
    until_us = at_us + MEASURED_US
    keys: Keys = {}
    if scenario.horizon_us < until_us + means["deadline_us"]:
        keys["horizon"] = time_to_set(until_us + means["deadline_us"])
    per_second = means["throughput"]
    is_finished = means["measured_until_us"] == means["simulated_us"]
    is_waiting = means["availability"] < 1 or at_us < means["measured_until_us"]
    is_stopped = is_waiting and not is_finished
    asks_all_at_once = scenario.max_in_flight == "all"  # further requests would arrive no later
    if scenario.arrivals == "closed" and (is_stopped or asks_all_at_once):
        keys |= open_arrivals(scenario)
    if scenario.arrivals == "open" or "arrivals" in keys:
        mean_gap_us = (scenario.interarrival_min_us + scenario.interarrival_max_us) / 2
        per_second = scenario.clients * 1e6 / max(mean_gap_us, 1)
    elif scenario.arrivals == "poisson":
        per_second = scenario.clients * scenario.arrival_rate
    if (requests := per_second * until_us / 1e6) > scenario.requests:
        keys["requests"] = ceil(float(f"{2 * requests:.2g}"))  # twice, as the rate is an estimate
    if scenario.stop_when == "learned":
        keys["stop_when"] = "horizon"
    advice = f" ({set_keys(keys, point).removesuffix(',')})" if keys else ""
    return (
        f"{where(point)}a fault at {rounded_time(at_us)} comes after the last request that counts, "
        f"so availability and latency do not show it{advice}"
    )


def _short_run(point: Point, means: Means) -> str | None:
    """Estimate how much time down is missed, as if all times were exponential."""
    from_us, until_us = means["measured_from_us"], means["measured_until_us"]
    rules = point.scenario.random_failures if until_us > from_us else ()
    for number, rule in enumerate(rules):
        up_us, down_us = (
            float(quantile_function(one).mean_us)
            for one in (rule.time_to_failure, rule.time_to_repair)
        )
        time_us = up_us * down_us / (up_us + down_us)
        missed = (exp(-from_us / time_us) - exp(-until_us / time_us)) * time_us
        if rule.start is None and missed > MISSED_MAX * (until_us - from_us):
            key = f"random_failures.{number}.start" if len(rules) > 1 else "random_failures.start"
            return (
                f"{where(point)}all nodes start up, and a run of "
                f"{rounded_time(means['simulated_us'])} is too short for outages after "
                f"{rounded_time(up_us)} and repairs after {rounded_time(down_us)} "
                f"(set {key}=stationary)"
            )
    return None


def _median(latencies: object) -> float:
    if isinstance(latencies, np.ndarray) and len(latencies):
        return float(np.median(latencies))
    return np.nan


def _start_up(point: Point, means: Means) -> str | None:
    """Say if a cluster that keeps up with a lasting, open load seems not to."""
    latency_us = means["latency_us"]
    is_lasting = means["measured_until_us"] < means["simulated_us"]
    is_long = means["start_up_bias"] < -START_UP_MAX
    if not (is_lasting and is_long and means["availability"] > KEEPS_UP):
        return None
    warm_up_us = 1.5 * latency_us
    advice = f"set a warm-up of {time_to_set(warm_up_us, digits=2)}"
    if warm_up_us > WARM_UP_MAX * means["measured_until_us"]:
        horizon_us = warm_up_us + MEASURED_US + means["deadline_us"]
        advice += f" and horizon={time_to_set(max(horizon_us, point.scenario.horizon_us))}"
    return (
        f"{where(point)}throughput includes the start-up, and an answer takes "
        f"{rounded_time(latency_us)} ({advice})"
    )
