"""Measures how much faster a sweep is with two processes, and how much memory it needs.

python -m experiments.bench.sweeping [--quick]

Scaling: runs per second with two processes, divided by those with one. Bare SimPy shows what the
machine allows: two loops side by side, compared with one. Both alternate, and the table has medians
of ratios.

Memory: the peak of the process that distributes the runs and makes the table, by number of runs.
"""

import subprocess
import sys
import time
from collections.abc import Iterator
from tempfile import TemporaryDirectory

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.bench.fuzzing import bare_per_s, scaling
from experiments.bench.measure import Spread
from experiments.bench.table import machine
from experiments.children import peak_mib, process_pool
from paxos_des import Scenario
from paxos_des.sweep import sweep

SCALING_MIN = 0.9
DROPS = [place / 100 for place in range(20)]
SCENARIO = Scenario(requests=10, acceptors=3, leaders=1)
SIZES, QUICK_SIZES = (1_000, 10_000, 40_000), (400, 1_200)


def sweep_per_s(runs: int, jobs: int) -> float:
    """Return the number of runs per second, from the first result to the finished table."""
    seen: list[tuple[float, int]] = []

    def note(done: int, _runs: int, _violated: int) -> None:
        seen.append((time.perf_counter(), done))

    with TemporaryDirectory() as folder:
        table = sweep(
            {"drop": DROPS}, SCENARIO, replications=runs // len(DROPS), out=folder, jobs=jobs,
            on_progress=note,
        )  # fmt: skip
        end_s = time.perf_counter()
    assert list(table["verdict"]) == ["ok"] * runs
    first_s, first = seen[jobs - 1]  # each process has done what is done once
    return (runs - first) / (end_s - first_s)


def scalings(runs: int, repeats: int) -> Iterator[tuple[float, float]]:
    """Yield the scaling of a sweep and of bare SimPy, `repeats` times."""
    sweep_per_s(len(DROPS) * 25, 1)  # imports and caches
    with process_pool(2) as pool:
        for _ in range(repeats):
            seconds = runs / sweep_per_s(runs, 1) / 2
            bare = scaling(lambda jobs: bare_per_s(seconds, jobs, pool))  # noqa: B023 - called at once
            yield scaling(lambda jobs: sweep_per_s(runs, jobs)), bare


def peak_of(runs: int) -> float:
    """Return the peak memory of a sweep in MiB, measured in a new process."""
    command = [sys.executable, "-m", "experiments.bench.sweeping", "--memory", str(runs)]
    done = subprocess.run(command, check=True, capture_output=True, text=True)  # noqa: S603 - our own
    return float(done.stdout)


def print_peak(runs: int) -> None:
    with TemporaryDirectory() as folder:
        sweep({"drop": DROPS}, SCENARIO, replications=runs // len(DROPS), out=folder, jobs=2)
    sys.stdout.write(f"{peak_mib()}\n")


def main() -> int:
    """Measure, and print two tables."""
    parser = parser_of(__doc__)
    parser.add_argument("--quick", action="store_true", help="small and rough, in seconds")
    parser.add_argument("--memory", type=positive, metavar="RUNS", help="only print a peak")
    parsed = parser.parse_args()
    if parsed.memory is not None:
        print_peak(parsed.memory)
        return 0
    runs, repeats, sizes = (1_200, 1, QUICK_SIZES) if parsed.quick else (10_000, 5, SIZES)
    rows = list(scalings(runs, repeats))
    sys.stdout.write(f"{machine()}\n\n| two processes to one | median | min | max | aim |\n")
    sys.stdout.write("|---|--:|--:|--:|--:|\n")
    for words, figures, aim in (
        (f"a sweep of {runs:,} runs", [row[0] for row in rows], ""),
        ("bare SimPy", [row[1] for row in rows], ""),
        ("the sweep, divided by bare SimPy", [row[0] / row[1] for row in rows], f"≥ {SCALING_MIN}"),
    ):
        found = Spread.of(figures)
        sys.stdout.write(
            f"| {words} | {found.median:.2f} | {found.least:.2f} | {found.most:.2f} | {aim} |\n"
        )
    sys.stdout.write("\n| runs | peak memory, MiB |\n|--:|--:|\n")
    for size in sizes:
        sys.stdout.write(f"| {size:,} | {peak_of(size):.0f} |\n")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
