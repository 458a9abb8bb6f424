"""Measure how many failures per CPU-second the search finds in protocols with known bugs.

python -m experiments.detection.run hard --beside 19f6274b
"""

import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import chain, product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from msgspec.structs import replace

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.detection.bugs import BUGS, Bug, bugs_named
from experiments.detection.kinds import parts
from experiments.detection.report import Results, heading, report
from experiments.detection.search import SEEDS_APART, Job, config_of
from experiments.detection.versions import ROOT, checkout_of, result_name, search_with
from paxos_des import InputError
from paxos_des.paxos import MUTANTS
from paxos_des.scenario.keys import parse_setting
from paxos_des.search.fuzzing.strategies import DEFAULT, make_strategy


class Variant(NamedTuple):
    """One of the searches that are compared."""

    name: str
    checkout: Path
    strategy: str
    without: str | None


def make_parser(doc: str | None, **defaults: object) -> ArgumentParser:
    parser = parser_of(doc)
    add = parser.add_argument
    add("bugs", nargs="*", metavar="BUG", help="a bug, group or protocol; tuning, held-out or all")
    add("--beside", metavar="COMMIT", help="the baseline: a commit or a checkout's directory")
    add("--commit", help="measure this instead of the working tree")
    add("--strategies", default=DEFAULT, metavar="A,B,…", help="the strategies to compare")
    add("--without", action="append", choices=parts(), help="also search without this part")
    add("--searches", "--rounds", type=positive, default=1, help="searches per bug")
    add("--seed", type=int, default=1, metavar="N", help="start at seed N x 1,000,000")
    add("--first-seed", type=int, help="start at this seed instead")
    add("--seconds", type=positive, default=30, help="CPU time limit per search")
    add("--seeds", type=positive, default=SEEDS_APART, help="seed limit per search")
    add("--events", type=positive, help="event limit per search")
    add("--max-failures", type=positive, default=30, help="failure limit per search")
    add("--shrink-seconds", type=positive, default=0, help="shrink each search's first failure")
    add("--scenario", help="search this preset; with 'own', a built-in bug gets its own scenario")
    add("--set", action="append", default=[], metavar="KEY=VALUE", help="set a scenario key")
    add("--twins", action="store_true", help="search the correct twins instead of the bugs")
    add("--prove", action="store_true", help="store each bug's first failure as its proof")
    add("--jobs", type=positive, default=1, help="number of processes")
    add("--out", type=Path, metavar="DIR", help="save results here, and reuse those still valid")
    parser.set_defaults(**defaults)
    return parser


def _variants(asked: Namespace) -> Iterator[Variant]:
    versions = [asked.beside, asked.commit] if asked.beside else [asked.commit]
    strategies, parts = asked.strategies.split(","), [None, *(asked.without or ())]
    for version, strategy, part in dict.fromkeys(product(versions, strategies, parts)):
        words = version, strategies != [DEFAULT] and strategy, part and f"without {part}"
        name = " ".join(filter(None, words)) or "working tree"
        yield Variant(name, checkout_of(version) if version else ROOT, strategy, part)


def job_of(bug: Bug, asked: Namespace) -> Job:
    """Return the first search for a bug, or for its twin."""
    if asked.twins and not bug.classes:
        message = f"--twins: {bug.name!r} is not a bug of the benchmark, so it has no twin"
        raise InputError(message)
    protocol = bug.twin_keys() if asked.twins else bug.buggy_keys()
    mutant = MUTANTS.get(bug.name) if asked.scenario == "own" else None
    return Job(
        keys=bug.keys | protocol | dict(map(parse_setting, asked.set)),
        seconds=asked.seconds,
        first_seed=asked.seed * SEEDS_APART if asked.first_seed is None else asked.first_seed,
        seeds=asked.seeds,
        events=asked.events,
        max_failures=asked.max_failures,
        counts_stuck=bug.group in ("liveness", None),
        scenario=mutant.name if mutant else asked.scenario,
        checks=(mutant.check,) if mutant else (),
        shrink_s=asked.shrink_seconds,
        twin=bug.twin_keys(),
    )


def _tasks(asked: Namespace, variants: list[Variant]) -> Iterator[tuple[str, Variant, Job]]:
    """Yield each distinct search. The variants alternate, so that all meet the same load."""
    jobs: dict[str, Job] = {}
    for name in asked.bugs:
        for bug in bugs_named(name):
            if (job := job_of(bug, asked)) not in jobs.values():
                jobs[f"twin of {bug.name}" if asked.twins else bug.name] = job
    for (name, job), number, variant in product(jobs.items(), range(asked.searches), variants):
        seed = job.first_seed + number * SEEDS_APART
        varied = replace(job, first_seed=seed, strategy=variant.strategy, without=variant.without)
        if not (variant.strategy == "pct" and name in MUTANTS and MUTANTS[name].random_delays_only):
            config = config_of(varied)
            make_strategy(config.strategy, config.scenario, config.checks)  # rejects bad input
            yield name, variant, varied


def _measure(asked: Namespace, variants: list[Variant], directory: Path) -> Results:
    tasks, results = list(_tasks(asked, variants)), Results()
    calls = []
    for _, variant, job in tasks:
        calls.append((variant.checkout, job, directory / result_name(variant.checkout, job)))
    directory.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(asked.jobs) as pool:
        searches = pool.map(lambda call: search_with(*call), calls)
        for (name, variant, _), result in zip(tasks, searches, strict=True):
            results.setdefault(name, {}).setdefault(variant.name, []).append(result)
            sys.stderr.write(f"{name}, {variant.name}: {result.failures} in {result.cpu_s:.1f} s\n")
            if asked.prove and name in BUGS and result.failures and result.proof:
                result.proof.save(BUGS[name])
    return results


def run(asked: Namespace, appendix: Callable[[Results], Iterable[str]] = lambda _: ()) -> int:
    """Measure and print the report. Return 1 if a correct twin has failed, and 2 for bad input."""
    try:
        variants = list(_variants(asked))
        with TemporaryDirectory() as temporary:
            results = _measure(asked, variants, (asked.out or Path(temporary)) / "searches")
    except (InputError, OSError) as error:
        sys.stderr.write(f"error: {error}\n")
        return 2
    alarms = []
    for name, searches in results.items():
        if any(one.fails_twin for one in chain(*searches.values())):
            alarms.append(f"**The correct twin fails: {name}.**")
    tables = report(results, [variant.name for variant in variants])
    text = "\n\n".join([heading(asked.seconds), *tables, *appendix(results), *alarms]) + "\n"
    sys.stdout.write(text)
    if asked.out:
        (asked.out / "results.md").write_text(text, encoding="utf-8")
    return 1 if alarms else 0


def main(arguments: list[str] | None = None) -> int:
    return run(make_parser(__doc__, bugs=["tuning"]).parse_args(arguments))


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
