"""Print the rows of the table of verdicts that differ from another commit.

PYTHONPATH=tests python -m verdicts.compare --beside COMMIT
"""

import json
import subprocess
import sys
from pathlib import Path

from verdicts.table import ROWS

from experiments.arguments import parser_of, run_until_interrupted
from experiments.detection.versions import ROOT, checkout_of
from paxos_des import InputError

_CHILD = """
import gc, json, sys
gc.set_threshold(50_000)  # as on the command line
sys.path.insert(0, sys.argv[1])
import paxos_des
sys.path[0] = sys.argv[2]  # only the package comes from the other checkout
from verdicts.table import ROWS
from verdicts.tools import outcome_of
outcomes = []
for place, tool in json.load(sys.stdin):
    try:
        outcomes.append(str(outcome_of(ROWS[place], tool)))
    except Exception as error:
        outcomes.append(type(error).__name__)
print("\\n" + json.dumps(outcomes))
"""


def outcomes_with(checkout, cells):
    """Return the outcome of each pair of a row's index and a tool, with the package there."""
    command = [sys.executable, "-c", _CHILD, str(checkout), str(Path(__file__).parents[1])]
    done = subprocess.run(
        command, input=json.dumps(cells), stdout=subprocess.PIPE, text=True, check=True
    )
    return json.loads(done.stdout.splitlines()[-1])


def main(arguments=None):
    parser = parser_of(__doc__)
    parser.add_argument("names", nargs="*", metavar="TEXT", help="only rows whose names contain it")
    parser.add_argument("--beside", metavar="COMMIT", required=True, help="or a checkout")
    asked = parser.parse_args(arguments)
    cells = []
    for place, row in enumerate(ROWS):
        if not asked.names or any(text in row.name for text in asked.names):
            cells += [(place, tool) for tool in row.tools]
    if not cells:
        parser.error(f"no row's name contains {' or '.join(asked.names)}")
    try:
        other = checkout_of(asked.beside)
    except InputError as error:
        parser.error(str(error))
    before, now = outcomes_with(other, cells), outcomes_with(ROOT, cells)
    lines = [f"| row | correct? | tool | {asked.beside} | working tree |", "|---|---|---|---|---|"]
    for (place, tool), old, new in zip(cells, before, now, strict=True):
        if old != new:
            row = ROWS[place]
            is_correct = "yes" if row.is_correct else "no"
            lines.append(f"| {row.name} | {is_correct} | {tool} | {old} | {new} |")
    lines.append(f"\n{len(lines) - 2} of {len(cells)} outcomes differ.\n")
    sys.stdout.write("\n".join(lines))
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
