"""What a user has asked for was tried, or the test or the sweep says that it was not."""

import pytest
from hypothesis import Phase, given, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import run_state_machine_as_test
from sizes import sized

from paxos_des import Node, NotSimulatedError, Scenario, simulate
from paxos_des.cluster.advice.unused_functions import UnusedMethods
from paxos_des.errors import SimulatorError
from paxos_des.paxos import Acceptor, Leader
from paxos_des.paxos.basic_proposer import BasicProposer
from paxos_des.sweep.runner import sweep
from paxos_des.testing import (
    ClusterMachine,
    SafetyViolation,
    assert_safe,
    assertions,
    runs,
    scenarios,
    strategies,
)  # fmt: skip
from paxos_des.testing.examples import example_of

pytestmark = pytest.mark.usefixtures("no_fresh_process")

DUEL = Scenario.named("duel")


def check(strategy, test=id, count=2, number=0):
    @seed(number)
    @settings(max_examples=count, phases=[Phase.generate, Phase.shrink])
    @given(strategy)
    def inner(example):
        test(example)

    inner()


def subjects(recwarn, words):
    texts = [str(warning.message) for warning in recwarn]
    return [text.partition(words)[0] for text in texts if words in text]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("number", range(sized(ci=1, full=2)))
@pytest.mark.parametrize(
    ("keys", "refused"),
    [
        (
            {"acceptors": st.sampled_from([5, 7, 9]), "quorums": "flexible 4 2"},
            ["acceptors=7", "acceptors=9"],
        ),
        (
            {
                "acceptors": 5,
                "failed_acceptors": st.integers(5, 6),
                "duplicate": st.floats(0, 0.1),
            },
            ["failed_acceptors=6"],
        ),
        ({"acceptors": st.sampled_from([7, 1, 2, 3]), "failed_acceptors": st.integers(0, 7)}, []),
    ],
)
def test_only_values_that_fit_no_other_are_named(keys, refused, number, recwarn):
    check(scenarios(**keys), count=12, number=number)

    assert subjects(recwarn, " was drawn but never tested") == refused


def all_are_done(nodes):
    assert all(node.is_done() for node in nodes)


class Misspelled(Acceptor):
    eventually = (all_are_done,)

    def on_accept(self, sender, accept):
        """It lacks the underscore."""

    def _on_prepare(self, sender, prepare):
        super()._on_prepare(sender, prepare)

    def is_done(self):
        return True

    @classmethod
    def subclass(cls):
        return type("Subclass", (cls,), {})


class Part(BasicProposer):
    def misspelled(self):
        """Nothing calls it."""


class WithPart(Leader):
    def __init__(self, *arguments):
        super().__init__(*arguments, per_slot=Part)


def with_runs(kind):
    check(runs(DUEL, protocol=kind), assert_safe)


def with_scenarios(kind):
    check(scenarios(protocol=kind, phase1="per-slot"), lambda drawn: assert_safe(simulate(drawn)))


def with_machine(kind):
    class Machine(ClusterMachine):
        scenario = ClusterMachine.scenario.replace(protocol=kind, requests=1)
        variations = ()

        def teardown(self):
            if hasattr(self, "cluster"):
                self.cluster.advance(100_000)
            super().teardown()

    run_state_machine_as_test(Machine, settings=settings(max_examples=2, stateful_step_count=2))


def with_sweep(kind, **more):
    sweep({"phase1": ["stable", "per-slot"]}, protocol=kind, replications=1, **more)


@pytest.mark.parametrize("use", [with_runs, with_scenarios, with_machine, with_sweep])
def test_a_method_that_never_ran_is_named(use, recwarn):
    code = Misspelled.on_accept.__code__

    use(Misspelled)

    assert subjects(recwarn, " never ran") == ["Misspelled.on_accept"]
    assert Misspelled.on_accept.__code__ is code


@pytest.mark.parametrize("use", [with_runs, with_sweep])
def test_a_method_of_a_part_of_a_role_is_named(use, recwarn):
    use(WithPart)

    assert subjects(recwarn, " never ran") == ["Part.misspelled"]


def test_workers_of_a_sweep_report_it(recwarn):
    with_sweep(Misspelled, jobs=2)

    assert subjects(recwarn, " never ran") == ["Misspelled.on_accept"]


class Raising(Acceptor):
    def on_message(self, *_):
        raise ValueError


class RaisingProcess(Acceptor):
    def on_start(self):
        super().on_start()
        self.start_process(self.work())

    def work(self):
        yield self.sleep(0.001)
        raise ValueError


@pytest.mark.parametrize("kind", [Raising, RaisingProcess])
def test_watching_methods_changes_no_run(kind):
    scenario = DUEL.replace(protocol=kind)
    with UnusedMethods(scenario).watching():
        watched = simulate(scenario)

    assert "ValueError" in watched.first_violation.message
    assert watched.digest == simulate(scenario).digest


def test_a_gap_in_the_search_of_an_example_is_an_error():
    class Member(Node):
        def on_request(self, _):
            message = "the rare path"
            raise NotSimulatedError(message)

    with pytest.raises(NotSimulatedError, match="the rare path"):
        example_of(Scenario(protocol=Member, requests=1), 0)


@pytest.mark.own_errors
@pytest.mark.parametrize(
    ("module", "name"),
    [
        (assertions, "shrink_within_budget"),
        (assertions, "with_needed_keys"),
        (strategies, "_shrunk_by_check"),
    ],
)
def test_an_error_of_shrinking_is_shown_beside_the_violation(module, name, monkeypatch):
    def fail(*_, **__):
        message = "the simulator is broken"
        raise SimulatorError(message)

    monkeypatch.setattr(module, name, fail)
    monkeypatch.setattr(assertions, "why_not_reproducible", lambda *_: None)  # it starts a process
    with pytest.raises(SafetyViolation, match="the simulator is broken"):
        check(runs(DUEL, protocol=Raising), assert_safe)


class Raises:
    def on_message(self, *_):
        raise KeyError


def test_a_mixin_behind_the_built_in_role_is_named(recwarn):
    check(runs(DUEL.replace(protocol=type("Hides", (Acceptor, Raises), {}))), assert_safe)

    assert subjects(recwarn, " never ran") == ["Raises.on_message"]


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_selected_check_that_judges_nothing_fails_the_test():
    with pytest.raises(NotSimulatedError, match="linearizability was not decided in any run"):
        check(runs(DUEL, checks=["linearizability"]), assert_safe)


class ChangesHistory(Leader):
    def _on_learned(self, learned):
        super()._on_learned(learned)
        if not self.is_primary:
            self.learner.learned[learned.slot] = "noop"


def test_a_history_that_is_changed_behind_the_trace_is_compared():
    run = simulate(Scenario(protocol=ChangesHistory, requests=1), seed=0)

    assert run.first_violation.check == "agreement"
