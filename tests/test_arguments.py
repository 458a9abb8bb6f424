"""A natural slip in an argument works, or gets one clear sentence."""

import pytest

from paxos_des import (
    ChoiceSource,
    InputError,
    Node,
    Scenario,
    Simulation,
    Trace,
    register,
    registered,
    simulate,
)
from paxos_des.checks import CHECKS, Check, read_history
from paxos_des.paxos import MULTI_PAXOS, Acceptor, mutant_named, register_mutant
from paxos_des.search import explore, fuzz
from paxos_des.testing import LiveCluster, UntestedWarning

pytestmark = pytest.mark.smoke
DUEL = Scenario.named("duel")


def test_a_scenario_can_be_given_by_its_name():
    assert simulate("duel").digest == simulate(DUEL).digest
    assert fuzz("duel", range(2)).scenario == DUEL
    assert explore("duel", requests=1).verdict == "ok"


def test_a_text_is_the_name_of_one_check():
    broken = DUEL.replace(protocol="accept-below-promise")

    assert simulate(broken, checks="agreement").first_violation.check == "agreement"
    assert "agreement" in {one.check for one in simulate(broken, stop_at="agreement").violations}


@pytest.mark.parametrize(
    ("call", "sentence"),
    [
        (lambda: simulate(Node), "scenario: expected a Scenario, or the name of one"),
        (lambda: LiveCluster(Node), "scenario: expected a Scenario, or the name of one"),
        (lambda: read_history("h.edn", initial=3), "initial: expected a JSON or EDN string"),
        (lambda: read_history("h.edn", "m.py:f"), "or the function itself"),
        (lambda: DUEL.replace(faults=[{"at": "0s", "cut": ["leader-0"] * 2}]), "two nodes"),
        (lambda: simulate(DUEL, checks=None), "checks: expected a list of names"),
        (lambda: fuzz(DUEL, 0), "seeds: expected a range"),
        (lambda: fuzz(DUEL, [1, 2]), "seeds: expected a range"),
        (lambda: register(Node), "register: expected a variant of Paxos"),
        (lambda: registered(Node).__enter__(), "register: expected a variant of Paxos"),
        (lambda: register_mutant("new", source="")(Acceptor), "needs check= and group="),
    ],
)
def test_a_wrong_argument_is_an_input_error(call, sentence):
    with pytest.raises(InputError, match=sentence):
        call()


def test_a_limit_of_no_failures_gets_a_warning():
    with pytest.warns(UntestedWarning, match="max_failures=0 has no effect"):
        fuzz(DUEL, range(1), max_failures=0)


def test_a_check_cannot_observe_a_text():
    class ByName(Check):
        name = "by-name"

        def observers(self):
            return {"send": print}

    variant = MULTI_PAXOS.replace("observes-text", checks=(lambda _: ByName(),))
    with registered(variant), pytest.raises(InputError, match="by-name, observers: expected"):
        simulate(DUEL.replace(protocol=variant.name))


def test_a_protocol_that_was_known_before_a_block_stays_known():
    mutant = mutant_named("accept-below-promise")
    with registered(mutant.protocol):
        pass

    assert simulate(mutant.scenario).verdict == "violated"


def never_holds(nodes):
    raise AssertionError(nodes)


class Broken(Node):
    invariants = (never_holds,)


def test_all_checks_in_any_order_include_the_invariants():
    run = simulate(Scenario(protocol=Broken, requests=0), checks=sorted(CHECKS))

    assert run.verdicts["never-holds"] == "violated"
    with Simulation(run.scenario, ChoiceSource(0), Trace("nothing"), set(CHECKS)) as simulation:
        simulation.run()
    assert simulation.suite.verdict == "violated"
