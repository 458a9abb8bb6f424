"""Run the detection benchmark with each strategy, on each built-in bug in its own scenario."""

import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain

from experiments.arguments import run_until_interrupted
from experiments.detection.proofs import Proof
from experiments.detection.report import Results, Row, table
from experiments.detection.run import make_parser, run
from paxos_des import Cluster
from paxos_des.checks.suite import CHECKS, PAXOS_CHECKS, Suite
from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.paxos import MUTANTS
from paxos_des.search.fuzzing.strategies import STRATEGIES


def violated_checks(mutant: str, proof: Proof) -> list[str]:
    """Replay a failure to its end, and return all the checks that it violates, in order."""
    suites: list[Suite] = []

    def watch(cluster: Cluster) -> None:
        suites.append(make_check_suite(cluster.scenario, CHECKS, cluster.trace))

    with suppress(AssertionError):  # the bug broke an assertion in the protocol
        replayed = proof.replay({"protocol": mutant}, checks=(), extend=watch)
        suites[0].finish(replayed.stats.simulated_us)
    return [violation.check for violation in suites[0].violations]


def check_table(results: Results) -> Iterator[str]:
    violated, first = defaultdict[str, set[str]](set), Counter[str]()
    for mutant in MUTANTS:
        for search in chain(*results.get(mutant, {}).values()):
            checks = violated_checks(mutant, search.proof) if search.proof else []
            violated[mutant].update(checks)
            first.update(checks[:1])
    rows: list[Row] = []
    for check in sorted(set(PAXOS_CHECKS).union(*violated.values())):
        bugs = [mutant for mutant in violated if check in violated[mutant]]
        alone = ", ".join(mutant for mutant in bugs if violated[mutant] == {check})
        rows.append({"check": check, "bugs": len(bugs), "first": first[check], "alone in": alone})
    yield from ("## Checks that the failing runs violate", table(rows))


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser(__doc__, bugs=list(MUTANTS), strategies=",".join(STRATEGIES))
    parser.set_defaults(scenario="own", seed=0, seconds=1, max_failures=1)
    return run(parser.parse_args(arguments), check_table)


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
