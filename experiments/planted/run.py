"""Plant mechanical mistakes in correct protocols, and measure what `fuzz` finds.

python -m experiments.planted.run --seed 1 --list not-found
python -m experiments.planted.run raft.on_message.12 --seconds 60

The seed selects both the sample and its search seeds.
"""

import argparse
import platform
import sys
import warnings
from difflib import get_close_matches
from enum import Enum
from functools import partial
from pathlib import Path
from statistics import median

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import in_a_child
from experiments.detection.bugs import Bug
from experiments.detection.report import Row, table
from experiments.detection.search import SEEDS_APART, Job, Result, interrupted_after, search
from experiments.planted.mistakes import PROTOCOLS, Mistake, mistakes_of, sample_of
from paxos_des import Scenario, simulate

SIZE, SEARCH_S, SHRINK_S = 16, 5, 5
KEYS = {"handler_cpu_limit": "500ms"}
"""This ends an endless loop sooner, and changes no schedule."""


class Outcome(Enum):
    """What a mistake does. The first that applies counts."""

    WITHOUT_FAULTS = "shows without faults"
    UNSAFE = "breaks safety"
    STUCK = "stops the cluster"
    TOO_SLOW = "runs too long"
    NOT_FOUND = "not found"


Results = dict[Mistake, tuple[Outcome, Result]]


def try_mistake(job: Job) -> tuple[Outcome, Result]:
    """Run a mistake without faults. If it passes, search it, and shrink the first failure."""
    calm = Scenario.named("own").replace(**job.keys, nemesis="none", drop=0, duplicate=0)
    # Many mistakes leave a setting without effect, which is a warning.
    with warnings.catch_warnings(action="ignore"):
        with interrupted_after(job.seconds) as interrupts:
            run = simulate(calm, seed=job.first_seed // SEEDS_APART)
            if run.first_violation is not None:
                return Outcome.WITHOUT_FAULTS, Result(check=run.first_violation.check)
        if interrupts or run.stats.unanswered:
            return Outcome.WITHOUT_FAULTS, Result()
        result, failure = search(job)
    if failure is None:
        return Outcome.TOO_SLOW if result.has_overrun else Outcome.NOT_FOUND, result
    return Outcome.UNSAFE if result.failures else Outcome.STUCK, result


def line_of(mistake: Mistake, outcome: Outcome, result: Result) -> str:
    """Describe a mistake and its result as an item of a list."""
    parts = [outcome.value + (f" ({result.check})" if result.check else "")]
    if result.first_seeds:
        parts.append(f"{result.first_s:.1f} s, {result.first_seeds:,} seeds")
        parts.append(f"{result.overrides:,} overrides after {result.shrink_s:.1f} s")
    elif result.samples:
        parts.append(f"{result.cpu_s:.1f} s, {len(result.samples):,} seeds")
    return f"- {mistake}: {'; '.join(parts)}"


def table_of_outcomes(results: Results) -> str:
    """Return the count of each outcome, and the cost and size of what the search has found."""
    rows: list[Row] = []
    for protocol in (*dict.fromkeys(mistake.protocol for mistake in results), "total"):
        tried = [results[one] for one in results if protocol in (one.protocol, "total")]
        found = [result for _, result in tried if result.first_seeds]
        row: Row = {"protocol": protocol, "mistakes": len(tried)}
        for outcome in Outcome:
            row[outcome.value] = sum(one is outcome for one, _ in tried)
        row["CPU seconds"] = _median_and_largest([result.first_s for result in found], digits=1)
        row["seeds"] = _median_and_largest([result.first_seeds for result in found])
        row["overrides"] = _median_and_largest([result.overrides for result in found])
        rows.append(row)
    return table(rows)


def _median_and_largest(values: list[float], digits: int = 0) -> str:
    return f"{median(values):,.{digits}f} ({max(values):,.{digits}f})" if values else "-"


def make_parser() -> argparse.ArgumentParser:
    parser = parser_of(__doc__)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help=f"a mistake, or one of {', '.join(PROTOCOLS)}")
    add("--seed", type=positive, default=1, help="of the sample and of its searches")
    add("--size", type=positive, default=SIZE, help="mistakes for each protocol")
    add("--seconds", type=positive, default=SEARCH_S, help="of CPU time, to find a failure")
    add("--shrink-seconds", type=positive, default=SHRINK_S, help="of CPU time, to shrink it")
    add("--list", choices=("not-found", "all"), help="print a line for each such mistake")
    add("--write", type=Path, metavar="FOLDER", help="only save the protocols with the mistakes")
    return parser


def choose(parser: argparse.ArgumentParser, asked: argparse.Namespace) -> list[Mistake]:
    """Return the mistakes that are named, and a sample for each protocol that is named."""
    known: dict[str, Mistake] = {}
    for protocol in PROTOCOLS:
        known |= {mistake.name: mistake for mistake in mistakes_of(protocol)}
    chosen = []
    for name in asked.names or PROTOCOLS:
        if name in PROTOCOLS:
            chosen += sample_of(name, asked.seed, asked.size)
        elif name in known:
            chosen.append(known[name])
        else:
            close = get_close_matches(name, [*PROTOCOLS, *known], n=1)
            hint = f" (did you mean {close[0]!r}?)" if close else ""
            parser.error(f"unknown protocol or mistake {name!r}{hint}")
    return list(dict.fromkeys(chosen))


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser()
    asked = parser.parse_args(arguments)
    mistakes, show = choose(parser, asked), partial(print, flush=True)
    if asked.write is not None:
        try:
            asked.write.mkdir(parents=True, exist_ok=True)
            for mistake in mistakes:
                show(f"- {mistake}: {mistake.write(asked.write)}")
        except OSError as error:
            parser.error(f"cannot write to {asked.write}: {error.strerror}")
        return 0
    jobs, first_seed, shrink_s = {}, asked.seed * SEEDS_APART, asked.shrink_seconds
    for mistake in mistakes:
        keys = KEYS | Bug(mistake.name).buggy_keys()
        jobs[mistake] = Job(keys, asked.seconds, first_seed, shrink_s=shrink_s)
    show(f"Seed {asked.seed}; up to {asked.seconds} s to search, {shrink_s} s to shrink.")
    show(f"Python {platform.python_version()}, {platform.system()}, {platform.machine()}.\n")
    results: Results = {}
    for mistake in mistakes:
        # In a process of its own, no search gains from what an earlier one has prepared.
        outcome, result = results[mistake] = in_a_child(partial(try_mistake, jobs[mistake]))
        is_missed = asked.list == "not-found" and outcome is Outcome.NOT_FOUND
        if is_missed or asked.list == "all" or mistake.name in asked.names:
            show(line_of(mistake, outcome, result))
    if not asked.names or any(name in PROTOCOLS for name in asked.names):
        show("", table_of_outcomes(results), sep="\n")
        show("\nA cell with two numbers has the median and the largest.")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
