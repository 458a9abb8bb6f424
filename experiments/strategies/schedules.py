"""Make the failing schedules in `paxos_des/paxos/mutants/schedules/`.

It shrinks several failures of each mutant and keeps the smallest. An existing file is replaced only
by a smaller failure, unless it no longer replays.

python -m experiments.strategies.schedules --jobs 2
python -m experiments.strategies.schedules ignores-accepted-values majority-of-even-is-half
"""

import argparse
import dataclasses
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import as_completed

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import process_pool
from experiments.detection.search import SEEDS_APART, Job, search
from paxos_des import InputError, simulate
from paxos_des.paxos import MUTANTS, mutant_named, schedule_path
from paxos_des.search import Failure, shrink

SEARCHES = range(20, 25)
"""Their seeds differ from those that the benchmark uses."""
SEARCH_S = 60.0
"""CPU time after which a search is given up."""
ENOUGH_S = 20.0
"""CPU time after which no other search begins."""
SHRINK_RUNS = 2_000
ADVERSARIAL, PUMP_SEEDS = "paxos-2009-adversarial", 400


def smallest_failure(name: str) -> Failure | None:
    """Return the smallest failure of some searches; None if they find nothing."""
    if name == ADVERSARIAL:
        return _failure_by_the_pump()
    shrunk = []
    began_s = time.process_time()
    for failure in _failures(name):
        shrunk.append(shrink(failure, runs_max=SHRINK_RUNS).failure)
        if time.process_time() - began_s > ENOUGH_S:
            break
    return min(shrunk, key=size_of, default=None)


def _failure_by_the_pump() -> Failure | None:
    """Return a small failure in which the pumps' choices alone violate agreement.

    `shrink` would switch the pumps off, because the program also fails without them. Here the
    second request comes so late that the default schedule passes.
    """
    scenario = MUTANTS[ADVERSARIAL].scenario.replace(
        acceptors=3, failed_acceptors=0, requests=2, heartbeats="off", delay="1ms", horizon="1s",
        links=[{"from": "client-0", "to": "leader-1", "delay": "4ms"}],
    )  # fmt: skip
    found = []
    for seed in range(PUMP_SEEDS):
        run = simulate(scenario, seed=seed, record="nothing", checks=("agreement",))
        if run.first_violation is None:
            continue
        failure = Failure.of(scenario, run.schedule, "agreement", {"seed": seed})
        failure = failure and _with_fewest_overrides(failure)
        if failure is not None:
            found.append(failure)
    return min(found, key=size_of, default=None)


def _with_fewest_overrides(failure: Failure) -> Failure:
    for override in reversed(failure.schedule):
        rest = tuple(one for one in failure.schedule if one != override)
        smaller = Failure.of(failure.scenario, rest, failure.check, dict(failure.found))
        if smaller is not None:
            return _with_fewest_overrides(smaller)
    return failure


def _failures(name: str) -> Iterator[Failure]:
    for number in SEARCHES:
        job = Job({}, SEARCH_S, number * SEEDS_APART, scenario=name, checks=(MUTANTS[name].check,))
        _, failure = search(job)
        if failure is None:
            return
        yield failure


def size_of(failure: Failure) -> int:
    """Return the number of overrides and faults."""
    return len(failure.schedule) + len(failure.scenario.faults)


def make_schedule(name: str, *, replace: bool = False) -> str:
    """Write the file of a mutant, and return a line that describes the result."""
    found, path = smallest_failure(name), schedule_path(name)
    if found is None:
        return f"{name}: no failure found"
    if path.exists() and not replace:
        old = Failure.load(path)
        is_valid = old.scenario.protocol == name and old.replay().digest == old.digest
        if is_valid and size_of(old) <= size_of(found):
            return f"{name}: kept the old file, {size_of(old)} overrides"
    path.parent.mkdir(exist_ok=True)
    dataclasses.replace(found, original=None).save(path)
    return f"{name}: {size_of(found)} overrides"


def arguments(given: Sequence[str] | None) -> argparse.Namespace:
    parser = parser_of(__doc__)
    parser.add_argument("mutants", nargs="*", metavar="MUTANT", help="default: all")
    parser.add_argument("--jobs", type=positive, default=2, help="number of processes; default: 2")
    parser.add_argument("--replace", action="store_true", help="also replace smaller failures")
    parsed = parser.parse_args(given)
    try:
        for name in parsed.mutants:
            mutant_named(name)
    except InputError as error:
        parser.error(str(error))
    return parsed


def main(given: Sequence[str] | None = None) -> int:
    asked = arguments(given)
    with process_pool(asked.jobs) as pool:
        names = asked.mutants or list(MUTANTS)
        futures = [pool.submit(make_schedule, name, replace=asked.replace) for name in names]
        for future in as_completed(futures):
            sys.stdout.write(f"{future.result()}\n")
            sys.stdout.flush()
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
