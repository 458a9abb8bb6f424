"""Checks a sweep's downtime per year against a closed form, plain sampling and itself."""

# ruff: noqa: T201 - it prints its results

import sys
import warnings
from math import inf
from pathlib import Path
from typing import Any

import pandas as pd
from scipy.stats import binom

from experiments.arguments import parser_of, positive, run_until_interrupted
from paxos_des import Scenario
from paxos_des.sweep import summarize, sweep

EXPERIMENTS = Path(__file__).parents[1]
YEAR_S, HOUR_S = 365 * 86_400, 3_600
UP_S, DOWN_S = 600, 60
"""The most frequent failures that get an estimate."""
PLAIN_HORIZON = "1200s"
"""With runs this long, the sweep stages nothing, and their start hardly counts."""
REPETITIONS, REPLICATIONS = 40, 5
REGIONS = {
    "latency_matrix": "ibm-cloud-2024-08-25",
    "regions": {"*": "Dallas", "*-1": "Washington DC", "*-[24]": "Frankfurt"},
}
PROTOCOLS: dict[str, dict[str, Any]] = {
    "multi-paxos": {"acceptors": 5, "leaders": 3},
    "ring": {"protocol": f"{EXPERIMENTS}/long-run/ring.py:Ring", "nodes": 5},
    "leases": {"protocol": f"{EXPERIMENTS}/detection/protocols/lease.py:Replica", "nodes": 5},
    "raft": {"protocol": f"{EXPERIMENTS}/raft/raft.py:Raft", "nodes": 5},
}


def scenario_with(keys: dict[str, Any], up_s: int, down_s: int, *regions: str) -> Scenario:
    """Return a scenario in which all servers and some regions fail."""
    scenario = Scenario.named("steady").replace(arrivals="poisson", arrival_rate=2, **keys)
    targets = [*(f"{group}-*" for group in scenario.groups), *regions]
    times = {"time_to_failure": f"exponential {up_s}s", "time_to_repair": f"exponential {down_s}s"}
    entries = [{"node": name, "start": "stationary", **times} for name in targets]
    return scenario.replace(random_failures=entries)


def swept(scenario: Scenario, replications: int, seed: int = 0) -> pd.DataFrame:
    return sweep({}, scenario, replications=replications, seed=seed, diagnose=False)


def closed_form() -> None:
    share = 48 / (8760 + 48)
    for size in (3, 5, 7):
        scenario = scenario_with({"acceptors": size, "leaders": 3}, YEAR_S, 48 * HOUR_S)
        found_s = summarize(swept(scenario, 5))["no_quorum_us"][0] / 1e6
        exact_s = YEAR_S * (1 - binom.cdf(size // 2, size, share) * (1 - share**3))
        print(f"{size} acceptors: {found_s:.2f} s without a quorum; closed form {exact_s:.2f} s")


def sampling(protocol: str, runs: int) -> None:
    """Print the percentages of late requests. The plain runs' time without a quorum varies widely,
    but its mean is known, so it serves as a control variate.
    """
    scenario = scenario_with(PROTOCOLS[protocol] | REGIONS, UP_S, DOWN_S, "Frankfurt")
    table = swept(scenario, runs)
    staged = summarize(table).iloc[0]
    found, low, high = staged[["downtime_us", "downtime_low_us", "downtime_high_us"]] / YEAR_S / 1e4
    print(f"estimate {found:.2f} ({low:.2f} to {high:.2f})", flush=True)
    plain = swept(scenario.replace(horizon=PLAIN_HORIZON), runs, seed=runs)
    exact = share_without_quorum(scenario)
    late = 100 * (plain["quorum_up"] - plain["availability"] + exact)
    print(
        f"plain runs {late.mean():.2f} ± {2 * late.sem():.2f}; without a quorum {100 * exact:.2f}"
    )
    print_coverage(table, late.mean() * YEAR_S * 1e4)


def share_without_quorum(scenario: Scenario) -> float:
    """Return the mean of 1 - `quorum_up`. Two of the five voters are in the failing region."""
    down, needed = DOWN_S / (UP_S + DOWN_S), 1 if scenario.protocol.endswith("Ring") else 3
    with_region, without_region = (binom.cdf(needed - 1, size, 1 - down) for size in (5, 3))
    return float((1 - down) * with_region + down * without_region)


def coverage(protocol: str) -> None:
    """Repair within an hour, so that failovers and not the exact part dominate the estimate."""
    table = swept(scenario_with(PROTOCOLS[protocol], YEAR_S, HOUR_S), REPETITIONS * REPLICATIONS)
    print_coverage(table, table["downtime_us"].mean())


def print_coverage(table: pd.DataFrame, true_us: float) -> None:
    """Split a sweep into small ones, and count the closed intervals that contain a value."""
    groups = summarize(table.assign(group=table["seed"] // REPLICATIONS), "downtime_us", by="group")
    is_hit = (groups["low"] <= true_us) & (true_us <= groups["high"]) & (groups["high"] < inf)
    low, high = groups[["low", "high"]].median() / true_us
    print(f"{is_hit.sum()} of {len(groups)} intervals contain {true_us / 1e6:,.2f} s")
    print(f"the median interval goes from {low:.2f} to {high:.2f} times that")


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("check", choices=["closed-form", "sampling", "coverage"])
    parser.add_argument("protocol", nargs="?", choices=PROTOCOLS, default="multi-paxos")
    parser.add_argument("--runs", type=positive, default=12, help="for sampling, of each kind")
    arguments = parser.parse_args()
    warnings.simplefilter("ignore", UserWarning)  # advice on the plain runs
    if arguments.check == "closed-form":
        closed_form()
    elif arguments.check == "sampling":
        sampling(arguments.protocol, arguments.runs)
    else:
        coverage(arguments.protocol)
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
