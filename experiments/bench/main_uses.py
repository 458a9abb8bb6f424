"""Time the main uses through each interface, with one job and with the default.

python -m experiments.bench.main_uses CORRECT BUGGY --beside 1768ca70
"""

import os
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from experiments.arguments import run_until_interrupted
from experiments.detection.versions import ROOT, checkout_of

_HISTORIES = """
from hypothesis import given, settings
from paxos_des.testing import assert_histories_agree, runs, scenarios

@settings(max_examples=25, database=None, derandomize=True)
@given(runs(scenarios(protocol={correct!r})))
def test_it(run):
    assert_histories_agree(run)
"""
_SWEEP = """
from paxos_des.sweep import sweep

def test_it():
    sweep({{"failed_nodes": [0, 1]}}, protocol={correct!r}, replications=4, jobs={jobs})
"""
_REPLAY = """
from paxos_des.search import Failure, replay_failure

def test_it():
    assert replay_failure(Failure.load({failure!r}, trust=True)).verdict == "violated"
"""


class Use(NamedTuple):
    """A row of the table. `code` is a command line, or a file with the function `test_it`."""

    name: str
    interface: str
    code: str
    has_jobs: bool = False
    exit_code: int = 0


class Times(NamedTuple):
    """The seconds of a process and its children."""

    cpu_s: float
    wall_s: float


_SWEEP_COMMAND = "sweep --protocol {correct} --vary failed_nodes=0,1 --replications "
USES = (
    Use("one run", "command", "run --protocol {correct}"),
    Use(
        "find a bug",
        "command",
        "fuzz --protocol {buggy} -x --no-shrink",
        has_jobs=True,
        exit_code=1,
    ),
    Use("replay", "command", "replay {failure} --trust", exit_code=1),
    Use("replay", "pytest", _REPLAY),
    Use("replay", "Python", _REPLAY),
    Use("replay after the fix", "command", "replay {failure} --trust --protocol {correct}"),
    Use("histories agree", "pytest", _HISTORIES),
    Use("histories agree", "Python", _HISTORIES),
    Use("small sweep", "command", _SWEEP_COMMAND + "4", has_jobs=True),
    Use("small sweep", "pytest", _SWEEP, has_jobs=True),
    Use("small sweep", "Python", _SWEEP, has_jobs=True),
    Use("long sweep", "command", _SWEEP_COMMAND + "100", has_jobs=True),
)


def timed(use: Use, checkout: Path, names: dict[str, str], jobs: int | None) -> Times:
    """Run a use in a new process and an empty directory, with the package of a checkout."""
    code = use.code.format(**names, jobs=jobs)
    with TemporaryDirectory() as folder:
        if use.interface == "command":
            arguments = ["-m", "paxos_des", *code.split(), *(["--jobs", str(jobs)] if jobs else [])]
        else:
            Path(folder, "test_it.py").write_text(f"{code}\nif __name__ == '__main__': test_it()")
            arguments = ["-m", "pytest", "-q"] if use.interface == "pytest" else ["test_it.py"]
        path = os.pathsep.join((str(checkout), str(ROOT)))
        settings = os.environ | {"PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": ""}
        before, began_s = os.times(), time.perf_counter()
        done = subprocess.run(  # noqa: S603 - this Python
            [sys.executable, *arguments], cwd=folder, env=settings, capture_output=True, check=False
        )
        times = Times(sum(os.times()[2:4]) - sum(before[2:4]), time.perf_counter() - began_s)
    assert done.returncode == use.exit_code, (code, done.stdout.decode(), done.stderr.decode())
    return times


def row_of(use: Use, names: dict[str, str], beside: Path | None, repeats: int) -> Iterator[str]:
    """Yield the cells of a use. Its variants take turns, so that a slow moment affects all."""
    variants: dict[str, tuple[Path, int | None]] = {"default": (ROOT, None)}
    if use.has_jobs:
        variants["one job"] = (ROOT, 1)
    if beside:
        variants["beside"] = (beside, None)
    samples: dict[str, list[Times]] = {name: [] for name in variants}
    for _ in range(repeats):
        for name, (checkout, jobs) in variants.items():
            samples[name].append(timed(use, checkout, names, jobs))
    cpu_s = {name: median(one.cpu_s for one in found) for name, found in samples.items()}
    wall_s = {name: median(one.wall_s for one in found) for name, found in samples.items()}
    yield from (use.name, use.interface, f"{cpu_s['default']:.2f}")
    for seconds, other in ((cpu_s, "one job"), (wall_s, "one job"), (cpu_s, "beside")):
        yield f"{seconds['default'] / seconds[other]:.2f}" if other in seconds else ""


def main(arguments: list[str] | None = None) -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("correct", help="a protocol, as FILE.py:Class")
    parser.add_argument("buggy", help="the same protocol with a bug")
    parser.add_argument("--beside", metavar="COMMIT", help="a commit or a checkout's directory")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="the uses with this in their name"
    )
    parser.add_argument("--repeats", type=int, default=3)
    asked = parser.parse_args(arguments)
    beside = checkout_of(asked.beside) if asked.beside else None
    names = {name: str(Path(vars(asked)[name]).resolve()) for name in ("correct", "buggy")}
    uses = [use for use in USES if asked.only in use.name]
    with TemporaryDirectory() as folder:
        if any("{failure" in use.code for use in uses):
            find = f"fuzz --protocol {{buggy}} -x --out {folder}"
            timed(Use("save", "command", find, exit_code=1), beside or ROOT, names, 1)
            names["failure"] = str(next(Path(folder).glob("*.json")))
        for checkout in filter(None, (ROOT, beside)):  # writes the bytecode
            timed(USES[0], checkout, names, None)
        sys.stdout.write(
            "| use | interface | CPU-s | CPU / one job | wall / one job | CPU / beside |\n"
            "|---|---|--:|--:|--:|--:|\n"
        )
        for use in uses:
            sys.stdout.write(f"| {' | '.join(row_of(use, names, beside, asked.repeats))} |\n")
            sys.stdout.flush()
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
