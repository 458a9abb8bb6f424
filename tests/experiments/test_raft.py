"""Raft is correct under faults, and each of the five mistakes is shrunk."""

import shutil

import pytest
from fixes import Bug, saved
from pages import ROOT, type_all
from sizes import one_per, sized

from paxos_des import Scenario, simulate
from paxos_des.sweep import read_plan, sweep
from paxos_des.sweep.intervals import summarize

FOLDER = ROOT / "experiments" / "raft"
FAULTS = Scenario.load(FOLDER / "faults.toml")
OVERRIDES_MAX = 12


@pytest.mark.parametrize("scenario", [Scenario.named("own"), FAULTS], ids=lambda one: one.name)
def test_raft_is_correct_under_faults(scenario: Scenario) -> None:
    raft = scenario.replace(protocol=f"{FOLDER}/raft.py:Raft")

    runs = [simulate(raft, seed=seed) for seed in range(8)]

    assert {run.verdict for run in runs} == {"ok"}


@pytest.mark.quality
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_random_timeouts_prevent_split_votes() -> None:
    plan = read_plan(ROOT / "experiments" / "raft-elections" / "randomness.toml")
    ranges = plan["vary"]["election_timeout"]
    plan["vary"] = {"range": {name: ranges[f"150-{name} ms"] for name in ("150", "155", "300")}}

    table = sweep(
        **{**plan, "replications": 60, "scenario": plan["scenario"].replace(horizon="3s")}
    )

    times = summarize(table, "leaderless_us", by="range", statistic="p50").set_index("range")
    assert set(table[table["range"] == 150]["leader_changes"]) == {0}
    assert 250_000 < times["estimate"][155] < 450_000
    assert 140_000 < times["estimate"][300] < 200_000


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    ("protocol", "check", "seed"),
    one_per(
        lambda case: case[1],
        [
            ("mistakes.py:ForgottenVote", "election-safety", 30022),
            ("mistakes.py:StaleTruncation", "leader-completeness", 30014),
            ("mistakes.py:OldTermCommitted", "leader-completeness", 30023),
            ("mistakes.py:LastRequestOnly", "linearizability", 30002),
            ("mistakes.py:LocalRead", "linearizability", 30134),
            ("exercise.py:Revised", "election-safety", 4),
        ],
    ),
)
def test_a_mistake_is_shrunk(protocol: str, check: str, seed: int) -> None:
    scenario = FAULTS.replace(protocol=f"{FOLDER}/{protocol}")

    failure = saved(Bug(scenario, twin=None), first_seed=seed)

    assert failure.check == check
    assert len(failure.schedule) <= OVERRIDES_MAX


@pytest.mark.quality
def test_the_commands_of_its_page_pass_raft_and_find_the_mistakes(tmp_path):
    shutil.copytree(FOLDER, tmp_path / "experiments" / "raft")
    page = (FOLDER / "README.md").read_text(encoding="utf-8").replace("```text\n$", "```console\n$")

    _, *done = type_all(page.replace("0:200\n", sized(ci="0:20\n", full="0:200\n")), tmp_path)

    assert [one.code for one in done] == [0, 0, 1, 0, 0, 1, 0], done
    assert all("election-safety" in one.output for one in done if one.code)


def test_a_deposed_leader_says_that_it_knows_no_leader() -> None:
    """It is cut off, and after that hears of the new term only from a follower."""
    faults = [
        {"at": "1s", "partition": "primary-alone", "duration": "1s"},
        {"at": "1500ms", "cut": ["primary", "node-*"], "ways": "both", "duration": "1s"},
    ]
    raft = f"{FOLDER}/raft.py:Raft"
    scenario = Scenario(protocol=raft, requests=1, horizon="2200ms", faults=faults)
    trace = simulate(scenario.replace(delay="5ms", stop_when="horizon"), seed=1).trace
    beliefs = [one for one in trace if one["event"] == "primary"]
    first = beliefs[0]["node"]

    assert [one["primary"] for one in beliefs if one["node"] == first][:2] == [first, None]
