"""Random numbers of nodes, and operations that a function draws."""

import pytest
from drawn_values import No, Yes

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError, ScheduleError
from paxos_des.sim.choices import Choice


class Drawer(Node):
    def on_start(self):
        self.emit(self.random.random())


def test_nodes_and_lives_draw_different_numbers_in_the_default_schedule():
    scenario = Scenario(protocol=Drawer, faults=[{"at": "1s", "crash": "node-0", "duration": "1s"}])
    trace = simulate(scenario, schedule=[]).trace
    assert len({one["what"]["value"] for one in trace if one["event"] == "emit"}) == 4


def asking(operations, **keys):
    class Echo(Node):
        def on_request(self, request):
            self.reply(request)

    Echo.operations = operations
    return Scenario(protocol=Echo, clients=2, requests=6, **keys)


def write(random, client, number):
    return ["write", client, number, random.randrange(10**9)]


def asked(run):
    return {(one.client, one.sequence): one.operation for one in run.client_history}


def test_a_function_draws_operations_by_the_seed_and_a_schedule_replays_them():
    scenario = asking(write)
    runs = [simulate(scenario, seed=1), simulate(scenario, seed=2), simulate(scenario, schedule=[])]
    assert all(one[:3] == ("write", *key) for key, one in asked(runs[0]).items())
    assert len({one[3] for run in runs for one in asked(run).values()}) == 18
    assert simulate(scenario, schedule=runs[0].schedule).digest == runs[0].digest
    assert asked(simulate(scenario.replace(drop=0.3), seed=1)) == asked(runs[0])


def test_an_override_has_to_be_an_operation():
    key = next(
        one.key for one in simulate(asking(write), seed=1).schedule if one.key.kind == "operation"
    )
    with pytest.raises(ScheduleError, match="expected an operation as JSON"):
        simulate(asking(write), schedule=[Choice(key, "get k1")])


@pytest.mark.parametrize(
    ("draw", "message"),
    [
        (lambda *_: 1 // 0, "ZeroDivisionError"),
        (lambda *_: Yes(1), "a plain tuple"),
        (lambda *_: 0.5, "got float"),
    ],
)
def test_a_bug_in_the_function_is_a_finding(draw, message):
    assert message in simulate(asking(draw)).first_violation.message


@pytest.mark.parametrize(
    ("operations", "message"),
    [
        (lambda: 1, "random, client, number"),
        ([("write", Yes(1)), ("write", No(1))], "more than their class"),
    ],
)
def test_operations_that_cannot_be_drawn_are_refused(operations, message):
    with pytest.raises(ScenarioError, match=message):
        asking(operations)


@pytest.mark.parametrize("operation", [("add", 1.5), ("put", b"a"), 2**60])
def test_a_listed_operation_that_no_client_can_send_is_refused(operation):
    class Server(Node):
        operations = (("get",), operation)

        def on_request(self, request):
            self.reply(request)

    with pytest.raises(ScenarioError, match=r"^operations: expected strings, integers"):
        Scenario(protocol=Server)
    assert Scenario(protocol=Server, requests=0)
