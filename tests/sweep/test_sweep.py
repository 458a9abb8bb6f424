"""Sweeps: the table depends on the arguments alone, not on processes or interruptions."""

import os
import signal
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path

import pandas as pd
import pytest
from pandas.testing import assert_frame_equal
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.search.failures import Failure
from paxos_des.sweep import sweep
from paxos_des.sweep.runner import Task, run_task
from paxos_des.sweep.store import POINTS, TABLE

pytestmark = pytest.mark.spawn
SMALL = Scenario(requests=5, acceptors=3, leaders=1)
"""A run takes a millisecond."""
VARY = {"drop": [0, 0.05, 0.1]}
SCRIPT = """
import itertools, os, signal, sys
from paxos_des import Scenario
from paxos_des.sweep import sweep

def kill_before_rename(event, arguments, numbers=itertools.count(1)):
    is_result = event == "os.rename" and arguments[1].endswith(".parquet")
    if is_result and next(numbers) == int(sys.argv[4]):
        os.killpg(0, signal.SIGKILL)

sys.addaudithook(kill_before_rename)
scenario = Scenario(requests=5, acceptors=3, leaders=1)
vary = {"drop": [place / 100 for place in range(int(sys.argv[2]))]}
sweep(vary, scenario, replications=int(sys.argv[3]), out=sys.argv[1], jobs=2)
"""


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_table_has_a_row_for_each_run() -> None:
    table = sweep(VARY, SMALL, replications=3, seed=7)

    assert list(table["drop"]) == [0.0] * 3 + [0.05] * 3 + [0.1] * 3
    assert list(table["seed"]) == [7, 8, 9] * 3
    for row in table.to_dict("records"):
        run = simulate(SMALL.replace(drop=row["drop"]), seed=row["seed"])
        assert row["verdict"] == run.verdict == "ok"
        assert row["simulated_us"] == run.stats.simulated_us
        assert list(row["latency_us"]) == list(run.stats.reply_us)


@pytest.mark.unbudgeted("main use")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_processes_and_executors_make_the_same_table(tmp_path: Path) -> None:
    whole = sweep(VARY, SMALL, replications=30)
    with ThreadPoolExecutor(2) as threads:
        for found in (
            sweep(VARY, SMALL, replications=30, jobs=2),
            sweep(VARY, SMALL, replications=30, executor=threads),
            sweep(VARY, SMALL, replications=30, out=tmp_path),
            pd.read_parquet(tmp_path / TABLE),
        ):
            assert_frame_equal(found, whole)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_finished_points_are_not_run_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Not even by a sweep with other values, and not those whose file is damaged."""
    seeds: list[tuple[object, int]] = []

    def counted(task: Task, *_: object) -> list[dict[str, object]]:
        seeds.extend((task.cells["drop"], seed) for seed in task.seeds)
        return run_task(task)

    monkeypatch.setattr("paxos_des.sweep.runner.run_task", counted)
    first = sweep(VARY, SMALL, replications=2, out=tmp_path)
    assert len(seeds) == 6
    assert_frame_equal(sweep(VARY, SMALL, replications=2, out=tmp_path), first)
    assert len(seeds) == 6
    sweep({"drop": [0, 0.05, 0.1, 0.2]}, SMALL, replications=2, out=tmp_path)
    assert seeds[6:] == [(0.2, 0), (0.2, 1)]
    sweep(VARY, SMALL.replace(requests=6), replications=2, out=tmp_path)
    assert len(seeds) == 14

    files = sorted((tmp_path / POINTS).iterdir())
    for file in files:
        content = file.read_bytes()
        file.write_bytes(content[: len(content) // 2])
    assert_frame_equal(sweep(VARY, SMALL, replications=2, out=tmp_path), first)
    assert len(seeds) == 20


@pytest.mark.unbudgeted("main use")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_killed_sweep_continues_with_the_same_rows(tmp_path: Path) -> None:
    """Kill it several times, while it is saving a point."""
    points, replications, kills = sized(ci=(8, 50, 3), full=(100, 100, 10))
    drops = [place / 100 for place in range(points)]
    whole = sweep({"drop": drops}, SMALL, replications=replications)
    command = [sys.executable, "-c", SCRIPT, str(tmp_path / "out"), str(points), str(replications)]
    for number in range(kills):
        killed = subprocess.run(
            [*command, str(2 + number % 3)], start_new_session=True, check=False
        )
        assert killed.returncode == -signal.SIGKILL
    subprocess.run([*command, "0"], check=True)

    assert_frame_equal(pd.read_parquet(tmp_path / "out" / TABLE), whole)


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_dead_worker_ends_the_sweep_in_one_sentence(tmp_path: Path) -> None:
    with ProcessPoolExecutor(1) as pool:
        pool.submit(os.getpid).result()
        for process in pool._processes.values():
            process.kill()
        with pytest.raises(InputError, match=r"lost a worker process.* again to resume"):
            sweep(VARY, SMALL, replications=2, out=tmp_path, executor=pool)

    assert len(sweep(VARY, SMALL, replications=2, out=tmp_path)) == 6


def test_a_metric_finds_the_digest_of_every_run():
    metrics = {"has_digest": lambda run: run.digest is not None}
    table = sweep({"acceptors": [3]}, horizon="1500ms", replications=2, metrics=metrics)

    assert list(table["has_digest"]) == [1, 1]


def test_a_violated_run_is_saved_as_a_failure_and_not_measured(tmp_path: Path) -> None:
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise")

    table = sweep({"drop": [0.1, 0.2]}, scenario, replications=60, deadline="1ms", out=tmp_path)

    violated = table[table["verdict"] == "violated"]
    assert 0 < len(violated) < len(table)
    assert violated["availability"].isna().all()
    assert table["availability"].notna().sum() == len(table) - len(violated)
    for row in violated.head(3).to_dict("records"):
        failure = Failure.load(tmp_path / "failures" / row["failure"])
        assert failure.check == row["violation"]
        assert failure.replay().verdict == "violated"


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_progress_is_reported_after_each_task() -> None:
    told: list[tuple[int, int, int]] = []

    sweep(VARY, SMALL, replications=30, on_progress=lambda *now: told.append(now))

    assert told == [(25, 90, 0), (30, 90, 0), (55, 90, 0), (60, 90, 0), (85, 90, 0), (90, 90, 0)]


def test_left_out_combinations_are_listed_in_a_warning() -> None:
    with pytest.warns(UserWarning, match="left out 1 impossible combination: acceptors=1, failed_"):
        sweep({"acceptors": [1, 3], "failed_acceptors": [1, 2]}, SMALL, replications=1)


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        ({"replications": 0}, "sweep, replications: expected"),
        ({"replication": 3}, "sweep: .*replication"),
        ({"deadline": 3}, "sweep, deadline: expected a duration"),
        ({"warm_up": "1d"}, "warm_up|expected"),
        ({"out": __file__}, "cannot use folder"),
    ],
)
def test_a_wrong_argument_is_refused(arguments: dict[str, object], says: str) -> None:
    with pytest.raises(InputError, match=says):
        sweep(VARY, SMALL, **arguments)  # type: ignore[arg-type]
