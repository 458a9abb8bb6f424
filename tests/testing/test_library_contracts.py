"""Filters, deadlines, debuggers and pickle work as they do with any other strategy or error."""

import pickle
import time
from bdb import BdbQuit

import pytest
from hypothesis import given, settings, stateful
from hypothesis import strategies as st

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.testing import (
    ClusterMachine,
    SafetyViolation,
    assert_safe,
    assertions,
    engine,
    examples,
    runs,
)

FEW = settings(database=None, derandomize=True, max_examples=8)


class OddOnly(Node):
    def on_start(self):
        assert len(self.nodes) % 2, "needs an odd number of nodes"
        self.learned(0, "x")


def cluster(nodes):
    return Scenario(protocol=OddOnly, nodes=nodes, requests=0, horizon="1s")


def odd_runs():
    sizes = st.sampled_from((3, 4))
    return runs(sizes.map(cluster)).filter(lambda run: len(run.leader_histories) % 2)


@pytest.fixture(autouse=True)
def _quick(monkeypatch, tmp_path):
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))
    monkeypatch.setattr(examples, "SEARCH_EVENTS", 1)
    monkeypatch.setattr(assertions, "why_not_reproducible", lambda *_: None)  # it starts a process


def test_a_filtered_run_causes_no_error_or_warning(recwarn):
    FEW(given(odd_runs())(lambda _: None))()

    assert not recwarn


def test_a_run_still_counts_if_a_later_draw_is_discarded():
    @FEW
    @given(runs(cluster(4)), st.data())
    def test(_, data):
        answers = iter((False, True))
        data.draw(st.integers().filter(lambda _: next(answers)))

    with pytest.raises(SafetyViolation):
        test()


@pytest.mark.parametrize("abort", [BdbQuit, pytest.exit.Exception])
def test_quitting_while_a_run_is_shrunk_ends_the_test_at_once(abort):
    quits = []

    @FEW
    @given(runs(cluster(4)))
    def test(run):
        if quits or run.checks == ("no-exceptions",):  # as in a shrunk run
            quits.append(run)
            raise abort
        assert run.verdict != "violated"

    with pytest.raises(abort):
        test()
    assert len(quits) == 1


def test_a_machine_does_not_count_simulation_against_the_deadline(monkeypatch):
    clock, advance, steps = time.perf_counter, Simulation.advance, []
    monkeypatch.setattr(Simulation, "advance", lambda *given: steps.append(advance(*given)))
    for module in (time, engine, stateful):
        monkeypatch.setattr(
            module, "perf_counter", lambda: clock() + 1_000 * len(steps), raising=False
        )

    @settings(FEW, max_examples=1, stateful_step_count=3, deadline=100_000)
    class Machine(ClusterMachine):
        scenario = cluster(3)

    Machine.TestCase().runTest()

    assert steps


def test_a_safety_violation_survives_pickling():
    with pytest.raises(SafetyViolation) as caught:
        assert_safe(simulate(cluster(4)))
    error = copy = caught.value

    for _ in range(2):
        copy = pickle.loads(pickle.dumps(copy))  # noqa: S301 - our own data

    assert type(copy) is SafetyViolation
    assert (str(copy), copy.args, copy.violation) == (str(error), error.args, error.violation)
