"""Count the failures per CPU-second of each part of the default strategy, without shrinking.

python -m experiments.time_to_failure.parts ForgottenVote mine.py:MyBug --seconds 5
"""

import sys
import time
from collections import Counter, defaultdict
from functools import partial
from itertools import count

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.time_to_failure.run import BUGS, scenario_of
from paxos_des import Scenario
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.errors import InputError
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker

PARTS = ("random", "faults at steps", "late messages", "rare marks", "new states")
GROUPS = {bug: group for group, bugs in BUGS.items() for bug in bugs}


def measure(scenario: Scenario, first_seed: int, limit_s: int) -> list[str]:
    """Try the schedules of `fuzz`. Return the time of the first failure, and a cell per part."""
    strategy, first = CoverageGuided(scenario, CHECKS), ""
    worker = Worker(FuzzConfig(scenario=scenario, strategy="coverage-guided", checks=CHECKS))
    failures, seconds = Counter[str](), defaultdict[str, float](float)
    for number in count():
        if worker.place_in_round(number) == 0:
            strategy.start_round()
        began_s = time.process_time()
        attempt = strategy.attempt(first_seed + number)
        seconds[strategy.part] += time.process_time() - began_s
        total_s = sum(seconds.values())
        if attempt.violation is not None:
            failures[strategy.part] += 1
            first = first or f"{total_s:.1f} s"
        if total_s > limit_s:
            break
    cells = (f"{failures[one]} in {seconds[one]:.1f} s" if one in seconds else "-" for one in PARTS)
    return [first or "not found", *cells]


def scenario_named(bug: str) -> Scenario:
    if bug in GROUPS:
        return scenario_of(GROUPS[bug], bug)
    return Scenario.named("own").replace(protocol=bug)


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("bugs", nargs="*", metavar="BUG", help="default: all but the mutants")
    parser.add_argument("--seconds", type=positive, default=10, help="for each bug")
    parser.add_argument("--first-seed", type=int, default=0, help="of each search")
    parser.add_argument("--set", action="append", default=[], help="KEY=VALUE, for each scenario")
    asked = parser.parse_args()
    bugs = asked.bugs or [bug for bug, group in GROUPS.items() if group != "mutants"]
    try:
        scenarios = {bug: scenario_named(bug).with_settings(asked.set) for bug in bugs}
    except InputError as error:
        parser.error(str(error))
    show = partial(print, flush=True)
    show(f"| bug | first failure | {' | '.join(PARTS)} |\n|---|--:|{'--:|' * len(PARTS)}")
    for bug, scenario in scenarios.items():
        with quiet_nodes():
            cells = measure(scenario, asked.first_seed, asked.seconds)
        show(f"| {bug} | {' | '.join(cells)} |")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
