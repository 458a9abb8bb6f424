"""Measure the table in this study's README, and print it as Markdown. Use an idle machine."""

import os
import platform
import sys
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from statistics import mean, median
from tempfile import TemporaryDirectory
from time import monotonic

from experiments.arguments import parser_of, positive
from experiments.real.command import OK, UNKNOWN, VIOLATED, complain, exit_code_of
from experiments.real.comparison import OPEN_STALL, Comparison, Result, compare
from experiments.real.points import read_points
from paxos_des import Scenario
from paxos_des.sweep.plan import Settings

HERE = Path(__file__).parent
STARTER = HERE.parents[1] / "paxos_des/cli/starter/multi.py.template"
WITH_ACCEPTORS = ("built-in Paxos", "starter")
SEEDS = 5
HEADINGS = ("protocol", "fault", "seeds", "availability", "median latency, ms", "failover, ms")


@dataclass
class Case:
    """A row of the table, with the comparisons in which the parent did not lag."""

    protocol: str
    fault: str
    scenario: Scenario
    settings: Settings
    comparisons: list[Comparison] = field(default_factory=list)

    def cells(self) -> list[str]:
        failover = self._cell("no_answer_us", _median_ms) if self.scenario.faults else ""
        if failover and any(OPEN_STALL in one.notes for one in self.comparisons):
            failover = f"at least {failover}"
        return [
            self.protocol,
            self.fault,
            str(len(self.comparisons)),
            self._cell("availability", lambda shares: f"{mean(shares):.1%}"),
            self._cell("median_us", _median_ms),
            failover,
        ]

    def _cell(self, measurement: str, summarize: Callable[[list[float]], str]) -> str:
        def of(results: Iterable[Result]) -> str:
            values = [getattr(result, measurement) for result in results]
            return summarize(values) if values and None not in values else "none"

        simulated = of(one.simulated for one in self.comparisons)
        return f"{simulated} / {of(one.real for one in self.comparisons)}"


def _median_ms(times_us: list[float]) -> str:
    return f"{median(times_us) / 1e3:,.0f}"


def make_cases(directory: Path) -> list[Case]:
    """Return the rows of the table. The starter is written into the directory."""
    starter = STARTER.copy(directory / "multi.py")
    protocols = {
        "built-in Paxos": None,
        "starter": str(starter),
        "Raft": str(HERE.parent / "raft/raft.py"),
        "Viewstamped Replication": f"{HERE.parent}/viewstamped/vr.py:Replica",
    }
    rows = [(name, "primary killed", "failover.toml") for name in protocols]
    rows += [(name, "2 of 5 acceptors down", "failed-acceptors.toml") for name in WITH_ACCEPTORS]
    cases = []
    for name, fault, plan in rows:
        (point,), settings = read_points(HERE / plan, protocol=protocols[name])
        cases.append(Case(name, fault, point.scenario, settings))
    return cases


def markdown_of(cases: list[Case]) -> str:
    rows = [HEADINGS, ("---", "---", *["--:"] * 4), *(case.cells() for case in cases)]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    lag_us = max((one.real.lag_us for case in cases for one in case.comparisons), default=0)
    machine = f"{os.process_cpu_count()} {platform.machine()} cores"
    _, load, _ = os.getloadavg()
    return (
        f"{table}\nMeasured on {machine} with Python {platform.python_version()}, at a load "
        f"average of {load:.1f}. The parent lagged by at most {lag_us / 1e3:.0f} ms.\n"
    )


def measure(cases: list[Case], end_s: float) -> bool:
    """Let the cases take turns until each has its seeds, or time is up. A seed is repeated if its
    real run was disturbed. Return False after a violation.
    """
    waiting = deque(cases)
    while waiting and monotonic() < end_s:
        case = waiting.popleft()
        comparison = compare(case.scenario, len(case.comparisons), case.settings)
        for result in (comparison.simulated, comparison.real):
            if result.why is not None:
                complain(f"{case.protocol}, {case.fault}, seed {result.seed}: {result.why}")
            if result.verdict == "violated":
                return False
        if not comparison.is_disturbed:
            case.comparisons.append(comparison)
        if len(case.comparisons) < SEEDS:
            waiting.append(case)
    return True


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument(
        "--max-seconds", type=positive, default=230, help="start no run after this time (230)"
    )
    end_s = monotonic() + parser.parse_args().max_seconds
    with TemporaryDirectory() as directory:
        cases = make_cases(Path(directory))
        if not measure(cases, end_s):
            return VIOLATED
    sys.stdout.write(markdown_of(cases))
    return OK if all(case.comparisons for case in cases) else UNKNOWN


if __name__ == "__main__":
    sys.exit(exit_code_of(main))
