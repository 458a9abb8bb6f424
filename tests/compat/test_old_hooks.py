"""Subclasses of a protocol that call and override the hooks which the tools now own."""

from collections import Counter
from dataclasses import fields

import pytest
from hypothesis import find, settings

from paxos_des import Node, Scenario, registered, simulate
from paxos_des.cli.main import main
from paxos_des.cluster.result import summary_of
from paxos_des.cluster.scheduled_run import schedulable, steps_of
from paxos_des.paxos.adapter.reductions import REDUCTIONS
from paxos_des.paxos.multi_paxos import MULTI_PAXOS, Paxos
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.shrinking.reductions import Reductions, reductions_of
from paxos_des.support.first_release import OLD_HOOKS
from paxos_des.sweep.metrics import Meter, Window
from paxos_des.testing import LiveCluster, scenarios

pytestmark = pytest.mark.interpreter
CALLS = Counter()
ONCE = settings(derandomize=True, database=None, phases=["generate"])


def counting(name):
    def hook(self, *arguments, **named):
        CALLS[name] += 1
        return getattr(super(Counting, self), name)(*arguments, **named)

    return hook


VALUES = {"counted_messages", "sweep_columns", "reductions"}
VALUES |= {"operations", "invariant_names", "hosted_packages"}
Counting = type("Counting", (Paxos,), {name: counting(name) for name in OLD_HOOKS - VALUES})


def variant(kind):
    parts = {one.name: getattr(MULTI_PAXOS, one.name) for one in fields(Paxos)}
    return registered(kind(**parts | {"name": "old"}))


def duel():
    return Scenario.named("duel").replace(protocol="old")


def measure(scenario):
    meters = []
    run = simulate(scenario, observe=lambda cluster, _: meters.append(Meter(cluster, Window(0, 1))))
    return repr(meters[0].row(run))


def guided_runs(scenario):
    strategy = CoverageGuided(scenario, ("agreement",))
    return [strategy.attempt(seed).behaviour for seed in range(4)]


USES = {
    "make_node histories": lambda it: simulate(it).leader_histories,
    "leased_reads": lambda it: simulate(it).stats,
    "meter": measure,
    "require_schedulable steps_per_request": lambda it: steps_of(schedulable(it)),
    "observe_states observe_steps": guided_runs,
    "effective_values": lambda it: LiveCluster(it).leader_histories,
    "scenario_space": lambda it: find(scenarios(protocol=it.protocol), bool, settings=ONCE).leaders,
}


@pytest.mark.parametrize("names", USES)
def test_a_tool_calls_an_overridden_hook_which_can_call_the_usual_one(names):
    CALLS.clear()
    with variant(Counting):
        assert USES[names](duel()) == USES[names](Scenario.named("duel"))

    assert set(names.split()) <= set(CALLS)


def test_the_summary_of_a_run_has_the_rows_and_the_noun_of_a_subclass(capsys):
    class Wordy(Paxos):
        def summary_rows(self, scenario, stats):
            return Paxos.summary_rows(self, scenario, stats) | {"mine": "a request row"}

        def awaited(self, scenario):
            return f"last {super().awaited(scenario)}"

    with variant(Wordy):
        main(["run", "duel", "--protocol", "old"])
    text = capsys.readouterr().out

    assert "1 of 2 requests, in 1 slot" in text
    assert "a request row" in text
    assert "every last slot" in text


def test_values_of_a_subclass_reach_their_tools():
    class Valued(Paxos):
        counted_messages = (*Paxos.counted_messages, "Gossip")
        sweep_columns = Paxos.sweep_columns | {"mine": "a column"}

        @property
        def reductions(self):
            return Reductions(numbers=(*super().reductions.numbers, "mine"))

    with variant(Valued):
        assert {"Gossip", "Nack"} <= simulate(duel()).stats.messages.keys()
        assert {"chosen", "mine"} <= summary_of(duel()).sweep_columns.keys()
        found = reductions_of(duel())

    assert (found.numbers, found.passes) == ((*REDUCTIONS.numbers, "mine"), ())
    assert found.renumber is REDUCTIONS.renumber


def test_a_mixin_of_a_plain_protocol_makes_its_nodes_from_the_cluster():
    class Learner(Node):
        def on_start(self):
            self.learned(0, "x")

    class Mixin:
        def make_node(self, cluster, name):
            return Learner if cluster.roster.names[0] == name else super().make_node(cluster, name)

    class Mixed(Mixin, ProtocolDefinition):
        pass

    with registered(Mixed("old", kinds={"node": Node})):
        run = simulate(Scenario(protocol="old", nodes=2, requests=0))

    assert [tuple(one) for one in run.leader_histories.values()] == [("x",), ()]


def test_a_subclass_adds_to_what_its_classes_declare():
    class Echo(Node):
        operations = ("ping",)

        def on_request(self, request):
            self.reply(request, None)

    class Shouting(ProtocolDefinition):
        invariant_names = ("mine",)
        hosted_packages = ("json",)

        @property
        def operations(self):
            return [one.upper() for one in super().operations]

    with registered(Shouting("old", kinds={"node": Echo})) as protocol:
        run = simulate(Scenario(protocol="old", requests=2))
        assert {one.operation for one in run.client_history} == {"PING"}

    assert "mine" in run.verdicts
    assert protocol.declared.hosted_packages == ("json",)
