"""Presets, mutants, the starter and a hosted program give the runs of the latest release."""

import json
from pathlib import Path

import pytest
from stored_projects import in_projects, saved_failures, scenario_of_row

from paxos_des import Scenario, simulate
from paxos_des.search.failures.lookup import as_failure

pytestmark = [
    pytest.mark.unbudgeted("release"),
    pytest.mark.usefixtures("project"),
    in_projects("f52e58ec"),
]
CORRECTED = []
"""The digests of runs that were wrong. The changelog must name each correction."""
OVERLAPPING = "4b85772bb1a29379"
"""In 0.17, the run of two entries of `random_failures` that both name acceptor-0. The later entry
spared that node from the earlier one, whereas each is now a cause of its own."""


def run_of(row):
    return simulate(scenario_of_row(row), seed=row["seed"])


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_scenario_and_a_seed_keep_their_digest():
    rows = [json.loads(line) for line in Path("digests.jsonl").read_bytes().splitlines()]

    changed = [row for row in rows if not run_of(row).digest.startswith(row["digest"])]

    assert len(rows) == 107
    assert [row["digest"] for row in changed] == CORRECTED


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(("pattern", "is_same"), [("acceptor-*", False), ("acceptor-[!0]*", True)])
def test_overlapping_random_failures_keep_their_digest_only_after_the_upgrade(pattern, is_same):
    repair = {"time_to_repair": "exponential 20ms"}
    entries = [
        {"node": pattern, "time_to_failure": "exponential 50ms", **repair},
        {"node": "acceptor-0", "time_to_failure": "exponential 500s", **repair},
    ]

    run = simulate(Scenario.named("steady").replace(requests=20, random_failures=entries), seed=0)

    assert run.digest.startswith(OVERLAPPING) == is_same


def test_failures_and_their_originals_keep_their_digest():
    failures = [as_failure(saved) for _, saved in saved_failures()]
    failures += [one.original for one in failures if one.original]

    assert len(failures) == 12
    assert [one.replay().digest for one in failures] == [one.digest for one in failures]
