"""Measure how much CPU time each strategy needs to find each mutant.

python -m experiments.strategies.run ignores-accepted-values --searches 3
python -m experiments.strategies.run --out experiments/strategies --jobs 2
"""

import argparse
import csv
import sys
from collections.abc import Sequence
from concurrent.futures import as_completed
from dataclasses import astuple, fields
from math import inf
from pathlib import Path

import msgspec

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import process_pool
from experiments.strategies.report import tables
from experiments.strategies.search import Result, search
from paxos_des import InputError
from paxos_des.paxos import MUTANTS, mutant_named
from paxos_des.search.fuzzing.strategies import DEFAULT, STRATEGIES, make_strategy
from paxos_des.support.text import csv_cell, text_of_cell


def can_find(mutant: str, strategy: str) -> bool:
    """Return whether a strategy supports the scenario of a mutant."""
    found = mutant_named(mutant)
    if found.random_delays_only is not None and strategy not in ("random-delays", DEFAULT):
        return False
    try:
        make_strategy(strategy, found.scenario, (found.check,))
    except InputError:
        return False
    return True


def search_repeatedly(
    mutant: str, strategy: str, searches: int, seconds_max: float
) -> list[Result]:
    """Run all searches of one strategy for one mutant."""
    return [
        search(mutant, strategy, number, schedules_max=inf, seconds_max=seconds_max)
        for number in range(searches)
    ]


def read(path: Path) -> list[Result]:
    """Return the results in a file, if it exists."""
    if not path.exists():
        return []
    with path.open(encoding="utf-8", newline="") as file:
        rows = [
            {key: text_of_cell(value) for key, value in row.items() if value}
            for row in csv.DictReader(file)
        ]
    return msgspec.convert(rows, list[Result], strict=False)


def write(path: Path, results: Sequence[Result]) -> None:
    """Replace a file at once, so that an interrupt leaves the old one or the new one."""
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_suffix(".partial")
    with partial.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow([field.name for field in fields(Result)])
        writer.writerows(map(csv_cell, astuple(result)) for result in sorted(results))
    partial.replace(path)


def arguments(given: Sequence[str] | None) -> argparse.Namespace:
    parser = parser_of(__doc__)
    parser.add_argument("mutants", nargs="*", metavar="MUTANT", help="default: all")
    parser.add_argument("--strategies", metavar="A,B,…", help="default: all")
    parser.add_argument(
        "--searches", type=positive, default=1, help="of each strategy for each mutant"
    )
    parser.add_argument("--seconds", type=positive, default=1, help="most CPU time in a search")
    parser.add_argument("--jobs", type=positive, default=1, help="number of processes")
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help="folder for searches.csv and results.md; pairs of mutant and strategy "
        "that searches.csv already has are not searched again",
    )
    parsed = parser.parse_args(given)
    parsed.mutants = parsed.mutants or list(MUTANTS)
    parsed.strategies = parsed.strategies.split(",") if parsed.strategies else list(STRATEGIES)
    try:
        for name in parsed.mutants:
            mutant_named(name)
    except InputError as error:
        parser.error(str(error))
    for name in set(parsed.strategies) - set(STRATEGIES):
        parser.error(f"unknown strategy {name!r}; expected any of {', '.join(STRATEGIES)}")
    return parsed


def main(given: Sequence[str] | None = None) -> int:
    asked = arguments(given)
    results = read(asked.out / "searches.csv") if asked.out else []
    known = {(result.mutant, result.strategy) for result in results}
    missing = [
        (mutant, strategy)
        for mutant in asked.mutants
        for strategy in asked.strategies
        if (mutant, strategy) not in known and can_find(mutant, strategy)
    ]
    with process_pool(asked.jobs) as pool:
        futures = [
            pool.submit(search_repeatedly, *pair, asked.searches, asked.seconds) for pair in missing
        ]
        for done, future in enumerate(as_completed(futures), start=1):
            results += future.result()
            sys.stderr.write(f"searched {done} of {len(futures)} pairs of mutant and strategy\n")
            if asked.out:
                write(asked.out / "searches.csv", results)
    sys.stdout.writelines(f"{line}\n" for line in tables(results))
    if asked.out:
        lines = [f"{line}\n" for line in tables(results, each_mutant=False)]
        (asked.out / "results.md").write_text("".join(["# Results\n\n", *lines]), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
