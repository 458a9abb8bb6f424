"""Bugs that need patient clients, two rivals on one side, or a message from before a crash."""

from functools import partial
from itertools import pairwise

import pytest
from shell import ROOT
from sizes import sized

from experiments.raft.raft import Raft, counter
from paxos_des import UNKNOWN, Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import varied_keys
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults, quick_run

pytestmark = pytest.mark.usefixtures("no_fresh_process")

OWN = Scenario.named("own")
VR = f"{ROOT}/experiments/viewstamped/vr.py"


def counter_that_may_fail(state, operation, result):
    after, expected = counter(state, operation)
    if result is UNKNOWN or result == expected:
        yield after
    elif result == "failed":
        yield state


class Quiet(Raft):
    model = counter_that_may_fail


class FailsOverwritten(Quiet):
    """A former leader reports its overwritten entries as failed. Another node may commit them."""

    led = None

    def lead(self):
        self.led = self.current_term
        super().lead()

    def store(self, start, entries):
        own = [one for one in self.log[start:] if one.term == self.led]
        super().store(start, entries)
        for one in own:
            if one not in self.log:
                self.reply(one.request, "failed")


ONCE = OWN.replace(protocol=Quiet, nodes=5, client_retries="off")


@pytest.mark.quality
@pytest.mark.parametrize("retries", ["on", "off"])
def test_at_most_a_twentieth_of_the_schedules_answer_nothing(retries):
    report = fuzz(ONCE.replace(client_retries=retries), sized(ci=100, full=1_000))

    assert report.verdict == "ok"
    assert report.unknown <= report.schedules / 20


@pytest.mark.quality
def test_a_node_is_often_cut_off_with_the_one_before_it():
    search, with_rival = StepFaults(ONCE, CHECKS), []
    for seed in range(60):
        faults = map(fault_of, quick_run(search, seed).faults)
        sides = [one.groups[0] for one in faults if one.kind == "partition"]
        with_rival += [before[0] in after[1:] for before, after in pairwise(sides)]

    assert sum(with_rival) > len(with_rival) / 4  # by chance, it is an eighth


def test_clients_become_patient_only_in_keys_that_the_user_has_left_open():
    assert "arrivals" in varied_keys(ONCE, "coverage-guided")
    assert "arrivals" not in varied_keys(ONCE.replace(arrivals="closed"), "coverage-guided")
    search = StepFaults(ONCE.replace(request_timeout="200ms", requests=3), CHECKS)
    assert {quick_run(search, one).scenario.request_timeout_us for one in range(4)} == {200_000}


@pytest.mark.quality
@pytest.mark.parametrize(
    ("correct", "bug"),
    [(ONCE, FailsOverwritten), (OWN.replace(protocol=f"{VR}:Replica"), f"{VR}:PaperRecovery")],
)
def test_the_bug_is_found_in_a_run_that_the_correct_protocol_passes(correct, bug):
    search = CoverageGuided(correct.replace(protocol=bug), CHECKS)

    # Only one kind of run finds each, in one of several hundred seeds.
    if bug is FailsOverwritten:
        attempt, first_seed = partial(search.attempt_kind, "faults at steps"), sized(ci=520, full=0)
    else:
        for seed in range(50):  # these show the steps of a recovery
            search.attempt_aimed(seed)
        attempt, first_seed = partial(search.attempt_kind, "stale messages"), 0
    found = next(one for one in map(attempt, range(first_seed, 1_500)) if one.violation)

    schedule, fixed = found.schedule(), found.scenario.replace(protocol=correct.protocol)
    assert could_be_drawn(correct, schedule)
    assert simulate(found.scenario, schedule=schedule).verdict == "violated"
    assert simulate(fixed, schedule=schedule).verdict == "ok"
