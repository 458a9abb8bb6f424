"""Run the detection benchmark on every built-in bug, up to its first failure."""

import sys

from experiments.arguments import run_until_interrupted
from experiments.detection.run import make_parser, run
from paxos_des.paxos import MUTANTS


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser(__doc__, bugs=list(MUTANTS), seconds=15, max_failures=1)
    return run(parser.parse_args(arguments))


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
