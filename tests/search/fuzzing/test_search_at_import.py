"""A search at the top of an imported module runs once."""

import subprocess
import sys

MODULE = """
from pathlib import Path
from paxos_des import Node, Scenario
from paxos_des.search import fuzz

class Echo(Node):
    def on_request(self, request):
        self.reply(request)

with open("log", "a") as log:
    log.write("import ")
if Path("log").read_text().count("import") < 4:  # a chain must not go on for ever
    report = fuzz(Scenario(protocol=Echo, requests=1), range(1), jobs=1)
    with open("log", "a") as log:
        log.write(report.verdict)
"""


def test_the_process_that_repeats_runs_starts_no_search(tmp_path):
    (tmp_path / "searching.py").write_text(MODULE)

    subprocess.run([sys.executable, "-c", "import searching"], cwd=tmp_path, check=True)

    assert (tmp_path / "log").read_text() == "import import ok"
