"""A run without votes takes its voters from a run without faults. See also `tests/verdicts`."""

import pytest

from paxos_des import Node, Scenario, VoteCast, simulate
from paxos_des.cli.main import main
from paxos_des.search import Failure, replay_failure
from paxos_des.search.fixes.verdict import is_obsolete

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


@pytest.mark.usefixtures("restored_import_path", "no_fresh_process", "few_similar_runs")
def test_a_saved_stall_without_a_quorum_of_the_voters_is_obsolete():
    crashes = [{"at": "0s", "crash": name} for name in VOTERS[:2]]
    keys = {"nodes": 5, "requests": 1, "liveness_deadline": "1s", "horizon": "2s"}
    scenario = Scenario(protocol=f"{__file__}:Relay", faults=crashes, default_seed=0, **keys)
    stall = {"check": "liveness", "message": "#1 was not answered", "time_us": 1_000_000}

    replayed = replay_failure(Failure(scenario=scenario, schedule=(), digest="", **stall))

    assert replayed.verdict == "unknown"
    assert is_obsolete(replayed)
