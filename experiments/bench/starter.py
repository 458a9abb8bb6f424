"""The default search of the starter, beside the same protocol on stock SimPy.

python -m experiments.bench.starter [--seconds S] [--first-seed N]

README.md describes what is measured.
"""

import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from statistics import geometric_mean
from tempfile import TemporaryDirectory

from experiments.arguments import parser_of, run_until_interrupted
from experiments.bench import baseline
from experiments.bench.baseline import Tally
from experiments.bench.starter_bugs import BUGS, starter
from experiments.bench.table import machine, two_digits
from experiments.detection.search import Job, search

NO_FAILURE = 0.5
"""What a search without a failure counts as in a ratio."""


def compare(source: str, seconds: float, first_seed: int) -> tuple[Tally, Tally]:
    """Search a protocol with paxos_des and then with the baseline, each for so many CPU seconds."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "multi.py")
        path.write_text(source, encoding="utf-8")
        result, _ = search(
            Job({"protocol": str(path)}, seconds, first_seed, max_failures=sys.maxsize)
        )
    ours = Tally(result.failures, result.messages, result.cpu_s)
    return ours, baseline.search(source, seconds, first_seed)


def cost_line(ours: Tally, theirs: Tally) -> str:
    assert ours.failures == theirs.failures == 0, "the correct starter has failed"
    our_us, their_us = (1e6 * tally.cpu_s / tally.messages for tally in (ours, theirs))
    return _line("µs per message, without a bug", our_us, their_us, our_us / their_us)


def failure_lines(results: Iterable[tuple[str, Tally, Tally]]) -> Iterator[str]:
    """Yield a line for each bug as soon as it is measured, and then the mean of the ratios."""
    ratios = []
    for bug, ours, theirs in results:
        our_rate, their_rate = ((one.failures or NO_FAILURE) / one.cpu_s for one in (ours, theirs))
        ratios.append(our_rate / their_rate)
        yield _line(bug, ours.failures / ours.cpu_s, theirs.failures / theirs.cpu_s, ratios[-1])
    yield f"| geometric mean | | | {two_digits(geometric_mean(ratios))} |"


def _line(name: str, *figures: float) -> str:
    return f"| {name} | {' | '.join(two_digits(one) if one else '0' for one in figures)} |"


def _lines(seconds: float, first_seed: int) -> Iterator[str]:
    columns = "| paxos_des | stock SimPy | ratio |\n|---|--:|--:|--:|"
    yield machine()
    yield f"\n| cost {columns}"
    yield cost_line(*compare(starter(), seconds, first_seed))
    yield f"\n| failures per CPU-second {columns}"
    yield from failure_lines((bug, *compare(starter(bug), seconds, first_seed)) for bug in BUGS)


def main(arguments: list[str] | None = None) -> int:
    parser = parser_of(__doc__)
    parser.add_argument("--seconds", type=float, default=8, help="CPU time of each search")
    parser.add_argument("--first-seed", type=int, default=0, metavar="N")
    parsed = parser.parse_args(arguments)
    if not parsed.seconds > 0:
        parser.error(f"--seconds: expected a time above 0, got {parsed.seconds}")
    for line in _lines(parsed.seconds, parsed.first_seed):
        sys.stdout.write(f"{line}\n")
        sys.stdout.flush()
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
