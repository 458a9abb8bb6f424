"""Correct Paxos meets the deadline of each drawn scenario, so a miss is the fault of a variant."""

import pytest

from paxos_des import simulate
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.fuzzing.strategies.many_scenarios import draw_scenario

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
SLOW_LINKS = {"phase1": "per-slot", "transport": "ordered", "liveness_deadline": "8s"}


def test_a_new_primary_does_not_preempt_itself_for_ever_on_ordered_links():
    fitter = Fitter(SLOW_LINKS)

    for seed in range(24):
        run = simulate(draw_scenario(fitter, seed), seed=seed, record="nothing")
        assert run.verdict == "ok", seed


def test_the_delay_of_a_user_stays():
    fitter = Fitter(SLOW_LINKS | {"delay": "exponential 7ms"})

    assert draw_scenario(fitter, 0).to_dict()["delay"] == "exponential 7ms"
