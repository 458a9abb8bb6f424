"""Functions of version 0.1.0, by their old paths."""

from importlib import import_module

import pytest

from paxos_des import Scenario
from paxos_des.search import Failure

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


def old(path):
    return import_module(f"paxos_des.{path}")


@pytest.fixture
def failure():
    return Failure.load(old("museum.shipped").shipped("accept-below-promise"))


def test_a_shrunk_failure_can_spare_nothing_but_an_added_fault(failure):
    scenario = failure.scenario.replace(faults=[{"at": "0us", "resume": "acceptor-0"}])
    larger = Failure.of(scenario, failure.schedule, failure.check)

    assert old("explore.shrink").is_one_minimal(failure)
    assert old("explore.shrink").spareable(larger) == scenario.faults


def test_a_core_is_verified(failure):
    core = old("explore.core").causal_core(failure)

    assert core
    assert core.is_minimal
    assert core.replays >= len(core.to_dicts())


def test_a_diagram_marks_the_violation(failure):
    assert f"violates {failure.check}" in old("report.diagram").space_time(failure.replay())


def test_repairs_remove_the_mistake_that_a_failure_needs():
    museum, duel = old("museum.naive_2009"), Scenario.named("duel")
    mistake = "compares-count-with-port"

    first, last = old("explore.repairs").repairs(
        lambda left: museum.with_mistakes(*left), [mistake], duel, range(30), checks=["promises"]
    )

    assert (first.repaired, last.mistakes, last.find) == ((mistake,), (), None)
    assert "none of 30 schedules" in old("report.repairs").repair_in_words(last, {})
