"""Print the events, the messages and the CPU seconds of a default search, as JSON.

python search_rate.py PROTOCOL SEEDS

It is run by its path, so that PYTHONPATH decides which version of the package it measures.
"""

import gc
import json
import sys
import time
from collections import Counter
from unittest.mock import patch

from paxos_des.cluster.simulation import Simulation
from paxos_des.search import fuzz


def measure(protocol: str, seeds: int) -> dict[str, float]:
    counts, finish = Counter[str](), Simulation.finish

    def counting(simulation: Simulation) -> None:
        finish(simulation)
        counts["events"] += simulation.trace.events
        counts["messages"] += sum(simulation.cluster.network.sent_by_type.values())

    began_s = time.process_time()
    with patch.object(Simulation, "finish", counting):
        report = fuzz(protocol=protocol, seeds=seeds)
    assert report.verdict == "ok", report
    return {**counts, "cpu_s": time.process_time() - began_s}


if __name__ == "__main__":
    gc.set_threshold(50_000)  # as on the command line
    sys.stdout.write(json.dumps(measure(sys.argv[1], int(sys.argv[2]))))
