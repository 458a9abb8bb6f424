"""Gaps: slots that nobody proposes any more, below slots that are learned."""

from typing import Literal

import pytest

from paxos_des import Scenario, simulate
from paxos_des.paxos.types import NOOP
from paxos_des.sim.choices import Choice, ChoiceKey, canonical_json


@pytest.mark.parametrize("phase1", ["per-slot", "stable"])
def test_a_new_primary_fills_the_gap_that_the_old_one_left(
    phase1: Literal["per-slot", "stable"],
) -> None:
    """leader-1 loses all that it sends for slot 0, has slots 1 and 2 chosen, and fails."""
    scenario = Scenario(
        phase1=phase1, requests=3, request_timeout="8s", delay="1ms", stop_when="horizon",
        horizon="30s", retransmit_timeout="20s", gap_timeout="500ms",
        faults=[{"at": "20ms", "fail": "leader-1"}],
    )  # fmt: skip
    prepare = {"type": "Prepare", "ballot": [1, 1], "slot": 0}
    accept = {"type": "Accept", "slot": 0, "ballot": [1, 1]}
    what = canonical_json(prepare if phase1 == "per-slot" else accept)
    links = [("leader-1", acceptor) for acceptor in scenario.acceptor_names]

    run = simulate(
        scenario, schedule=[Choice(ChoiceKey("drop", link, what, 1), True) for link in links]
    )

    history = run.leader_histories["leader-0"]
    assert run.unused_overrides == ()
    assert history[0] == NOOP
    assert None not in history
    assert run.stats.chosen == 3
    assert run.verdict == "ok"


def test_a_leader_without_heartbeats_asks_until_a_peer_has_learned_the_missing_slot() -> None:
    scenario = Scenario(
        acceptors=1, leaders=2, requests=2, delay="1ms", heartbeats="off", arrivals="open",
        interarrival_min="10ms", interarrival_max="10ms", stop_when="learned",
        liveness_deadline="30s",
        faults=[
            {"at": "11500us", "cut": ["acceptor-0", "leader-*"], "duration": "1500us"},
            {"at": "600ms", "cut": ["acceptor-0", "leader-0"], "duration": "1s"},
        ],
    )  # fmt: skip

    assert simulate(scenario).verdict == "ok"
