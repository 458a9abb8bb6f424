"""Measure how long a user waits for a shrunk failure, and how fast their protocol is searched.

python -m experiments.own_protocols.run [--beside CHECKOUT]
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import geometric_mean, median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from experiments.arguments import parser_of, positive, run_until_interrupted

HERE = Path(__file__).resolve().parent
PROTOCOLS = {
    "caspaxos": ("Replica", "NoNextPromise"),
    "fast_paxos": ("Member", "FastMajority"),
    "mencius": ("Site", "RevokesWithoutVote"),
    "raft": ("Server", "CommitsOldTerm"),
}
"""By file, the correct class and the one with a bug."""


class Result(NamedTuple):
    """What one version of the package needs for one protocol."""

    failure_s: float  # of CPU time, from the command to the end of its page
    overrides: float
    events_per_s: float
    messages_per_s: float


def python_in(checkout: Path, folder: str, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    """Run Python in a folder, with the package of a checkout."""
    command, settings = [sys.executable, *arguments], {**os.environ, "PYTHONPATH": str(checkout)}
    return subprocess.run(command, cwd=folder, env=settings, capture_output=True, check=False)  # noqa: S603 - this Python


def measure(checkout: Path, name: str, seeds: int) -> Result:
    correct, buggy = (f"{HERE / name}.py:{kind}" for kind in PROTOCOLS[name])
    options = "--seeds", "400", "--max-failures", "1", "--jobs", "1", "--out", "found"
    with TemporaryDirectory() as folder:
        before = os.times()
        done = python_in(checkout, folder, "-m", "paxos_des", "fuzz", "--protocol", buggy, *options)
        failure_s = sum(os.times()[2:4]) - sum(before[2:4])
        assert done.returncode == 1, done.stderr
        (file,) = Path(folder, "found").glob("*.json")
        overrides = len(json.loads(file.read_bytes())["schedule"])
        done = python_in(checkout, folder, str(HERE / "search_rate.py"), correct, str(seeds))
    assert done.returncode == 0, done.stderr
    rate = json.loads(done.stdout)
    return Result(
        failure_s, overrides, rate["events"] / rate["cpu_s"], rate["messages"] / rate["cpu_s"]
    )


def medians(checkouts: Sequence[Path], name: str, seeds: int, rounds: int) -> list[Result]:
    """Let the checkouts take turns, so that all meet the same machine."""
    results: list[list[Result]] = [[] for _ in checkouts]
    for _ in range(rounds):
        for checkout, of_checkout in zip(checkouts, results, strict=True):
            of_checkout.append(measure(checkout, name, seeds))
    return [Result(*map(median, zip(*some, strict=True))) for some in results]


def lines(names: Sequence[str], beside: Path | None, seeds: int, rounds: int) -> Iterator[str]:
    titles = ["protocol", "CPU seconds to a shrunk failure", "overrides", "events/s", "messages/s"]
    if beside is not None:
        titles += ["time, to the other", "its overrides", "events/s, to the other"]
    yield f"| {' | '.join(titles)} |\n|---|{'--:|' * (len(titles) - 1)}"
    checkouts = [HERE.parents[1]] if beside is None else [HERE.parents[1], beside.resolve()]
    times, rates = [], []
    for name in names:
        ours, *others = medians(checkouts, name, seeds, rounds)
        cells = [name, f"{ours.failure_s:.1f}", f"{ours.overrides:.0f}"]
        cells += [f"{round(rate, -3):,.0f}" for rate in (ours.events_per_s, ours.messages_per_s)]
        for other in others:
            times.append(ours.failure_s / other.failure_s)
            rates.append(ours.events_per_s / other.events_per_s)
            cells += [f"{times[-1]:.2f}", f"{other.overrides:.0f}", f"{rates[-1]:.2f}"]
        yield f"| {' | '.join(cells)} |"
    if beside is not None:
        time, rate = geometric_mean(times), geometric_mean(rates)
        yield f"\nGeometric means: time {time:.2f}, events/s {rate:.2f}"


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(PROTOCOLS)}")
    parser.add_argument("--beside", type=Path, metavar="CHECKOUT", help="another version")
    parser.add_argument("--seeds", type=positive, default=100, help="of the correct protocol")
    parser.add_argument("--rounds", type=positive, default=3, help="to take the median of")
    asked = parser.parse_args()
    if unknown := set(asked.names) - set(PROTOCOLS):
        parser.error(f"unknown protocol {min(unknown)!r}")
    if asked.beside is not None and not (asked.beside / "paxos_des").is_dir():
        parser.error(f"--beside: expected a folder with paxos_des in it, got {asked.beside}")
    for line in lines(asked.names or list(PROTOCOLS), asked.beside, asked.seeds, asked.rounds):
        print(line, flush=True)  # noqa: T201 - the result
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
