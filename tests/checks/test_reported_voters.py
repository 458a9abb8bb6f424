"""A run without votes takes its voters from a run without faults. See also `tests/verdicts`."""

import pytest

from paxos_des import Node, Scenario, VoteCast, simulate
from paxos_des.cli.main import main

VOTERS = ("node-0", "node-1", "node-2")


class Relay(Node):
    """Replies once two of the three voters have voted. The first voter starts each round."""

    def on_request(self, request):
        self.send("node-0", ("start", request))

    def on_message(self, _, message):
        kind, request = message
        if kind == "start":
            self.send(["node-1", "node-2"], ("vote", request))
        self.emit(VoteCast((request.client, request.number), 1, "x", voters=VOTERS))
        if kind == "vote":
            self.reply(request)


@pytest.mark.usefixtures("restored_import_path")
def test_neither_the_run_nor_its_trace_is_blamed_if_the_voters_never_vote(tmp_path):
    crashes = [{"at": "0s", "crash": name} for name in VOTERS[:2]]
    keys = {"nodes": 5, "requests": 1, "liveness_deadline": "1s", "horizon": "2s"}

    run = simulate(Scenario(protocol=f"{__file__}:Relay", faults=crashes, **keys))
    run.trace.save(tmp_path / "run.jsonl")

    assert run.verdicts["liveness"] == "unknown"
    assert run.no_quorum is not None
    assert main(["check", str(tmp_path / "run.jsonl"), "--trust"]) == 3
