"""Measure the CPU time from the start of `fuzz` to a shrunk failure, for each known bug.

python -m experiments.time_to_failure.run > experiments/time_to_failure/results.md
"""

import os
import platform
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import in_a_child
from paxos_des import Scenario
from paxos_des.paxos import MUTANTS
from paxos_des.search import FuzzProgress, fuzz

EXPERIMENTS = Path(__file__).parent.parent
SEEDS_APART = 1_000_000
LIMIT_S, QUICK_S, OVERRIDES_MAX = 60, 10, 12
FILES = {
    "Raft": "raft/mistakes.py",
    "CASPaxos": "time_to_failure/caspaxos.py",
    "chain (held out)": "time_to_failure/chain.py",
}
PAPERS: dict[str, tuple[str, dict[str, Any]]] = {
    "one-ballot": ("epaxos/epaxos.py:EPaxos", {"params": {"bug": "one-ballot"}}),
    "small-fast-quorum": (
        "epaxos/epaxos.py:EPaxos", {"params": {"bug": "small-fast-quorum"}, "nodes": 5},
    ),
    "EarlyChange": ("raft/membership.py:EarlyChange", {"nodes": 5}),
}  # fmt: skip
IN_SYNC = "in-sync replicas"
BUGS = {
    "mutants": tuple(MUTANTS),
    "Raft": (
        "ForgottenVote", "OldTermCommitted", "StaleTruncation", "LastRequestOnly", "LocalRead",
    ),
    "CASPaxos": (
        "ReadSkipsAccept", "VoteKeepsPromise", "RetryAppliesTwice", "VolatilePromise", "TwoWrites",
    ),
    "EPaxos and change of members": tuple(PAPERS),
    "chain (held out)": (
        "ReadsCommittedPrefix", "CleanAfterRestart", "ShortMemory", "LateForwardTruncates",
        "AckCommitsAll",
    ),
    IN_SYNC: (
        "TruncatesToWatermark", "TrustsEpochEnd", "JoinsAtWatermark", "UnfencedFetch",
        "EarlyLatestOffset",
    ),
}  # fmt: skip

Result = tuple[float, int | None]
"""CPU seconds, and the overrides of the failure if one was found."""


def scenario_of(group: str, bug: str) -> Scenario:
    if group == "mutants":
        return MUTANTS[bug].scenario
    if group == IN_SYNC:
        file = EXPERIMENTS / "time_to_failure/in_sync.py"
        classes = {"controller": f"{file}:Controller", "broker": f"{file}:{bug}"}
        return Scenario.named("own").replace(protocol=classes, nodes={"controller": 1, "broker": 3})
    protocol, keys = PAPERS.get(bug) or (f"{FILES[group]}:{bug}", {})
    scenario = Scenario.named("own").replace(protocol=f"{EXPERIMENTS}/{protocol}", **keys)
    # This mistake is about clients that have several requests in flight.
    return scenario.replace(max_in_flight=3) if bug == "LastRequestOnly" else scenario


def cpu_s() -> float:
    """Return the CPU time of this process and of its children that have ended."""
    return sum(os.times()[:4])


def measure(group: str, bug: str, first_seed: int, limit_s: int) -> Result:
    began_s = cpu_s()

    def give_up(progress: FuzzProgress) -> None:
        if not progress.failures and cpu_s() - began_s > limit_s:
            raise TimeoutError

    seeds = range(first_seed, first_seed + 10**9)
    try:
        report = fuzz(scenario_of(group, bug), seeds, max_failures=1, on_progress=give_up)
    except TimeoutError:
        return limit_s, None
    return cpu_s() - began_s, len(report.bugs[0].failure.schedule)


def table(group: str, bugs: list[str], first_seeds: range, limit_s: int) -> Iterator[str]:
    yield f"\n## {group}\n"
    yield f"| bug | {' | '.join(f'from seed {seed:,}' for seed in first_seeds)} |"
    yield "|---|" + "--:|" * len(first_seeds)
    small: list[float] = []
    for bug in bugs:
        found = [in_a_child(partial(measure, group, bug, seed, limit_s)) for seed in first_seeds]
        small += [took for took, size in found if size is not None and size <= OVERRIDES_MAX]
        cells = ("not found" if size is None else f"{took:.1f} s, {size}" for took, size in found)
        yield f"| {bug} | {' | '.join(cells)} |"
    quick = sum(took <= QUICK_S for took in small)
    yield (
        f"\nOf {len(bugs) * len(first_seeds)} searches, {len(small)} ended with at most "
        f"{OVERRIDES_MAX} overrides, {quick} of them within {QUICK_S} s."
    )


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("bugs", nargs="*", metavar="BUG", help="default: all")
    parser.add_argument("--searches", type=positive, default=3, help="for each bug")
    parser.add_argument("--seconds", type=positive, default=LIMIT_S, help="to find a failure")
    parser.add_argument("--every", type=positive, default=1, metavar="N", help="N-th mutant")
    asked = parser.parse_args()
    wanted, first_seeds = asked.bugs, range(0, asked.searches * SEEDS_APART, SEEDS_APART)
    for name in set(wanted).difference(*BUGS.values()):
        parser.error(f"unknown bug {name!r}")
    show = partial(print, flush=True)
    show("# Results\n\nCPU time until the failure is shrunk, and its overrides.")
    show(f"Python {platform.python_version()}, {platform.system()}, {platform.machine()}.")
    show(f"A search is given up after {asked.seconds} s without a failure.")
    for group, bugs in BUGS.items():
        chosen = [bug for bug in bugs if bug in wanted or not wanted]
        chosen = chosen[:: asked.every] if group == "mutants" else chosen
        for line in table(group, chosen, first_seeds, asked.seconds) if chosen else ():
            show(line)
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
