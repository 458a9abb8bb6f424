"""Search each built-in bug without a scenario, and print which ones are found.

python -m experiments.planted.built_in
python -m experiments.planted.built_in ballot-reuse --seed 2
"""

import sys
import time
import warnings
from functools import partial

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import in_a_child
from experiments.planted.trial import SEEDS_APART, interrupted_after
from paxos_des.paxos import MUTANTS
from paxos_des.search import fuzz

SEARCH_S = 15
QUICK_S = 3


def seconds_to_find(bug: str, seed: int, limit_s: float) -> float | None:
    """Return the CPU seconds up to the first failure; None if the limit comes first."""
    seeds = range(seed * SEEDS_APART, (seed + 1) * SEEDS_APART)
    began_s = time.process_time()
    with interrupted_after(limit_s), warnings.catch_warnings(action="ignore"):
        if fuzz(protocol=bug, seeds=seeds, max_failures=1, shrink=False).bugs:
            return time.process_time() - began_s
    return None


def main(arguments: list[str] | None = None) -> int:
    parser = parser_of(__doc__)
    parser.add_argument("bugs", nargs="*", metavar="BUG", help="default: all")
    parser.add_argument("--seed", type=positive, default=1, help="of the searches")
    parser.add_argument("--seconds", type=positive, default=SEARCH_S, help="of CPU time, for each")
    asked = parser.parse_args(arguments)
    for bug in asked.bugs:
        if bug not in MUTANTS:
            parser.error(f"unknown bug {bug!r}: see `paxos-des mutants`")
    bugs, times_s = asked.bugs or list(MUTANTS), []
    show = partial(print, flush=True)
    for bug in bugs:
        time_s = in_a_child(partial(seconds_to_find, bug, asked.seed, asked.seconds))
        show(f"- {bug}: {'not found' if time_s is None else f'{time_s:.1f} s'}")
        if time_s is not None:
            times_s.append(time_s)
    quick = sum(time_s <= QUICK_S for time_s in times_s)
    show(f"\nFound {len(times_s)} of {len(bugs)}, {quick} of them within {QUICK_S} s.")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
