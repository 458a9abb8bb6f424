"""Run the detection benchmark on these four bugs up to a shrunk failure, then on their twins."""

import sys
from argparse import Namespace

from experiments.arguments import run_until_interrupted
from experiments.detection.bugs import BUGS
from experiments.detection.run import make_parser, run

FILES = ("caspaxos", "fast_paxos", "mencius", "raft")
BY_FILE = {bug.file: bug.name for bug in BUGS.values()}


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser(__doc__, seed=0, searches=3, seeds=100, max_failures=1, shrink_seconds=90)
    asked = parser.parse_args(arguments)
    asked.bugs = [BY_FILE.get(f"own_protocols/{name}.py", name) for name in asked.bugs or FILES]
    of_bugs, of_twins = vars(asked) | {"seeds": 400}, vars(asked) | {"twins": True}
    return run(Namespace(**of_bugs)) or run(Namespace(**of_twins))


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
