"""Run the detection benchmark in the scenario `own`, up to a shrunk failure of each bug."""

import sys

from experiments.arguments import positive, run_until_interrupted
from experiments.detection.run import make_parser, run
from paxos_des.paxos import MUTANTS


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser(__doc__, scenario="own", seed=0, searches=3, seconds=60)
    parser.set_defaults(max_failures=1, shrink_seconds=90)
    parser.add_argument("--every", type=positive, default=1, metavar="N", help="N-th built-in bug")
    asked = parser.parse_args(arguments)
    asked.bugs = asked.bugs or [*list(MUTANTS)[:: asked.every], "easy", "hard"]
    return run(asked)


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
