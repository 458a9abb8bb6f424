"""Race `fuzz` against plain SimPy harnesses, on two protocols with known mistakes.

python -m experiments.race.run edits --beside c9de5c49
"""

import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.detection.report import heading
from experiments.detection.versions import (
    ROOT,
    checkout_of,
    hashed_name,
    package_files,
    save_last_line,
)
from experiments.race.mistakes import HERE, TWINS, Mistake, mistakes_named
from experiments.race.report import Results, Variant, false_alarms, report
from experiments.race.search import HARNESS, SIDES, Job, Result
from paxos_des import InputError

SCRIPT = HERE / "search.py"
MISTAKES_APART = 100_000
"""The distance between the first seeds of two mistakes."""
ROUNDS_APART = 10_000_000
"""The distance between the first seeds of two searches for one mistake."""


def make_parser() -> ArgumentParser:
    parser = parser_of(__doc__)
    add = parser.add_argument
    add(
        "mistakes",
        nargs="*",
        default=["all"],
        metavar="NAME",
        help="a mistake; edits or subclasses; service or caspaxos; or all",
    )
    add("--beside", metavar="COMMIT", help="the baseline: a commit or a checkout's directory")
    add("--commit", help="measure this instead of the working tree")
    add("--skip", action="append", default=[], choices=SIDES, help="leave out this side")
    add("--searches", "--rounds", type=positive, default=1, help="searches per mistake")
    add("--seed", type=int, default=0, metavar="N", help="add N x 10,000,000 to the seeds")
    add("--seconds", type=positive, default=15, help="CPU time limit per search")
    add("--seeds", type=positive, default=MISTAKES_APART - 1, help="seed limit per search")
    add("--max-failures", type=positive, default=5, help="failure limit per search")
    add("--set", action="append", default=[], metavar="KEY=VALUE", help="set a key for fuzz")
    add("--twins", action="store_true", help="search the correct protocols for false alarms")
    add("--jobs", type=positive, default=1, help="number of processes")
    add("--out", type=Path, metavar="DIR", help="save results here, and reuse those still valid")
    return parser


def variants_of(asked: Namespace) -> list[Variant]:
    """Return the searches to compare. A harness uses no version of the package."""
    versions = [asked.beside, asked.commit or ""] if asked.beside else [asked.commit or ""]
    variants = []
    for side in SIDES:
        if side in asked.skip:
            continue
        if side == HARNESS:
            variants.append(Variant(side))
        else:
            variants += [Variant(side, version) for version in dict.fromkeys(versions)]
    if not variants:
        message = "--skip: expected at least one side to remain"
        raise InputError(message)
    return variants


def job_of(mistake: Mistake, side: str, asked: Namespace, repetition: int = 0) -> Job:
    return Job(
        protocol=mistake.protocol,
        side=side,
        first_seed=mistake.number * MISTAKES_APART + (asked.seed + repetition) * ROUNDS_APART,
        seeds=asked.seeds,
        seconds=asked.seconds,
        max_failures=asked.max_failures,
        subclass=mistake.name if mistake.replaces else None,
        replaces=mistake.replaces,
        settings=[] if side == HARNESS else asked.set,
    )


def tasks_of(asked: Namespace, variants: list[Variant]) -> Iterator[tuple[Mistake, Variant, Job]]:
    """Yield each search. The variants take turns to go first, so that all meet the same load."""
    if asked.seed < 0:
        message = f"--seed: expected an integer from 0, got {asked.seed}"
        raise InputError(message)
    mistakes: dict[str, Mistake] = {}
    for name in asked.mistakes:
        for named in mistakes_named(name):
            mistake = TWINS[named.protocol] if asked.twins else named
            mistakes[mistake.name] = mistake
    for mistake in mistakes.values():
        for repetition in range(asked.searches):
            first = (mistake.number + repetition) % len(variants)
            for variant in variants[first:] + variants[:first]:
                yield mistake, variant, job_of(mistake, variant.side, asked, repetition)


def _files_of(mistake: Mistake, job: Job) -> dict[str, str]:
    """Return the contents of a search's working directory, by relative path."""
    sources = mistake.sources()
    if job.side == HARNESS:
        harness = HERE / "harnesses" / f"{job.protocol}.py"
        sources["harness.py"] = harness.read_text(encoding="utf-8")
    return sources


def result_name(mistake: Mistake, job: Job, checkout: Path) -> str:
    """Return a file name that changes with the job and with the code that it runs."""
    script = SCRIPT.read_text(encoding="utf-8")
    package = [] if job.side == HARNESS else package_files(checkout)
    return hashed_name(f"{job} {script} {_files_of(mistake, job)}", package)


def search(mistake: Mistake, job: Job, checkout: Path, directory: Path) -> Result:
    """Run a job in a new process, unless a directory holds its result for the same code."""
    file = directory / result_name(mistake, job, checkout)
    if not file.exists():
        with TemporaryDirectory() as folder:
            for path, source in _files_of(mistake, job).items():
                Path(folder, path).parent.mkdir(exist_ok=True)
                Path(folder, path).write_text(source, encoding="utf-8")
            save_last_line(
                ["-P", str(SCRIPT), folder, msgspec.json.encode(job).decode()],
                file,
                PYTHONPATH=str(checkout),  # also for the processes that `fuzz` starts
                PYTHONHASHSEED="0",  # as on the command line
                PAXOS_DES_FAILURES=str(Path(folder, "failures")),
            )
    return msgspec.json.decode(file.read_bytes(), type=Result)


def _measure(asked: Namespace, variants: list[Variant], directory: Path) -> Results:
    tasks, results = list(tasks_of(asked, variants)), Results()
    checkouts = {version: checkout_of(version) if version else ROOT for _, version in variants}
    calls = []
    for mistake, variant, job in tasks:
        calls.append((mistake, job, checkouts[variant.version], directory))
    directory.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(asked.jobs) as pool:
        searches = pool.map(lambda call: search(*call), calls)
        for (mistake, variant, _), result in zip(tasks, searches, strict=True):
            results.setdefault(mistake.name, {}).setdefault(variant, []).append(result)
            outcome = f"{len(result.failures)} in {result.search_s:.1f} s"
            sys.stderr.write(f"{mistake.name}, {variant}: {outcome}\n")
    return results


def main(arguments: list[str] | None = None) -> int:
    """Measure and print the report. Return 1 if a correct protocol fails, and 2 for bad input."""
    asked = make_parser().parse_args(arguments)
    try:
        variants = variants_of(asked)
        with TemporaryDirectory() as temporary:
            results = _measure(asked, variants, (asked.out or Path(temporary)) / "searches")
    except (InputError, OSError) as error:
        sys.stderr.write(f"error: {error}\n")
        return 2
    text = "\n\n".join([heading(asked.seconds), *report(results, variants)]) + "\n"
    sys.stdout.write(text)
    if asked.out:
        (asked.out / "results.md").write_text(text, encoding="utf-8")
    return 1 if any(false_alarms(results)) else 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
