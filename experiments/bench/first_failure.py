"""The CPU time to the first failure, for `paxos-des fuzz` and for a harness on stock SimPy.

python -m experiments.bench.first_failure [--searches N] [--cap S] [--first-seed N] [BUG ...]

README.md describes what is measured.
"""

import os
import re
import resource
import signal
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from statistics import geometric_mean
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psutil

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.bench.commands import ROOT
from experiments.bench.starter_bugs import BUGS, starter
from experiments.bench.table import machine, two_digits
from experiments.detection.search import SEEDS_APART

PMMC_BUGS = ("FLOOR", "PENDING", "REFUSAL", "EAGER")
STALLS = ("EAGER",)
"""The harnesses check only agreement, so they are not given these."""
NO_FAILURE = 0.5
"""What searches without any failure count as in a ratio."""
_VIOLATION = re.compile(r"seed \d+: .* is violated")


class Searches(NamedTuple):
    """Searches for one bug, each of which has ended at its first failure or at the cap."""

    tried: int = 0
    found: int = 0
    cpu_s: float = 0

    @property
    def mean_s(self) -> float:
        """The estimated time to a failure. Searches that reached the cap add only their time."""
        return self.cpu_s / (self.found or NO_FAILURE)

    def __str__(self) -> str:
        if not self.tried:
            return "|"
        time = two_digits(self.mean_s) if self.found else f"over {two_digits(self.cpu_s)}"
        return f"{time} | {self.found} of {self.tried}"


def search_again(earlier: Searches, arguments: Sequence[str], cap_s: int, folder: str) -> Searches:
    """Run a module in a new process until it reports a violation, and add the outcome."""
    with subprocess.Popen(  # noqa: S603 - this Python
        [sys.executable, "-u", "-m", *arguments],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(ROOT), "PYTHONHASHSEED": "0"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        preexec_fn=partial(resource.setrlimit, resource.RLIMIT_CPU, (cap_s, cap_s)),  # noqa: PLW1509 - there is one thread
    ) as search:
        output = []
        for line in search.stdout or ():
            if _VIOLATION.match(line):
                cpu_s = _cpu_s_with_children(psutil.Process(search.pid))
                search.kill()
                return Searches(earlier.tried + 1, earlier.found + 1, earlier.cpu_s + cpu_s)
            output.append(line)
    assert search.returncode == -signal.SIGKILL, (arguments, "".join(output))
    return Searches(earlier.tried + 1, earlier.found, earlier.cpu_s + cap_s)


def _cpu_s_with_children(process: psutil.Process) -> float:
    times = [one.cpu_times() for one in (process, *process.children())]
    return sum(one.user + one.system + one.children_user + one.children_system for one in times)


def compare(bug: str, first_seeds: Iterable[int], cap_s: int) -> tuple[Searches, Searches]:
    """Let our search and the harness take turns, so that a busy machine slows both alike."""
    ours = theirs = Searches()
    with TemporaryDirectory() as folder:
        if bug in PMMC_BUGS:
            protocol = f"experiments.bench.pmmc_bugs:{bug}"
            harness = ["experiments.bench.pmmc_baseline", bug]
        else:
            protocol = "multi.py"
            harness = ["experiments.bench.baseline", protocol]
            Path(folder, protocol).write_text(starter(bug), encoding="utf-8")
        fuzz = ["paxos_des", "fuzz", "--protocol", protocol, "-x", "--no-shrink", "--jobs", "1"]
        for seed in first_seeds:
            seeds = f"{seed}:{seed + SEEDS_APART}"
            ours = search_again(ours, [*fuzz, "--seeds", seeds], cap_s, folder)
            if bug not in STALLS:
                theirs = search_again(theirs, [*harness, str(seed)], cap_s, folder)
    return ours, theirs


def table_lines(results: Iterable[tuple[str, Searches, Searches]]) -> Iterator[str]:
    """Yield a line for each bug as soon as it is measured, and then the mean of the ratios."""
    yield "| CPU seconds to the first failure | paxos_des | found | stock SimPy | found | ratio |"
    yield "|---|--:|--:|--:|--:|--:|"
    ratios = []
    for bug, ours, theirs in results:
        ratio = ""
        if theirs.tried and (ours.found or theirs.found):
            ratios.append(ours.mean_s / theirs.mean_s)
            ratio = two_digits(ratios[-1])
        yield f"| {bug} | {ours} | {theirs} | {ratio} |"
    if ratios:
        yield f"| geometric mean | | | | | {two_digits(geometric_mean(ratios))} |"


def main(arguments: list[str] | None = None) -> int:
    parser = parser_of(__doc__)
    parser.add_argument("bugs", nargs="*", metavar="BUG", help="a bug, `starter` or `pmmc`")
    parser.add_argument("--searches", type=positive, default=5, help="for each bug and tool")
    parser.add_argument("--cap", type=positive, default=90, help="CPU seconds of each search")
    parser.add_argument("--first-seed", type=int, default=0, metavar="N")
    parsed = parser.parse_args(arguments)
    groups = {"starter": tuple(BUGS), "pmmc": PMMC_BUGS}
    bugs = [bug for name in parsed.bugs or groups for bug in groups.get(name, (name,))]
    for bug in bugs:
        if bug not in BUGS and bug not in PMMC_BUGS:
            parser.error(f"unknown bug {bug!r}: see starter_bugs.py and pmmc_bugs.py")
    first_seeds = [parsed.first_seed + number * SEEDS_APART for number in range(parsed.searches)]
    sys.stdout.write(f"{machine()}\n\n")
    for line in table_lines((bug, *compare(bug, first_seeds, parsed.cap)) for bug in bugs):
        sys.stdout.write(f"{line}\n")
        sys.stdout.flush()
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
