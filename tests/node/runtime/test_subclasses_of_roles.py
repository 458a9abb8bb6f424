"""A subclass of a role of Paxos runs under the rules of every node."""

import pytest
from schedulers import RandomScheduler

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.node import TimerLoop
from paxos_des.node.runtime.timers import Timer
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Accept, Accepted, Prepare, Promise
from paxos_des.search.exploring.exploration import explore
from paxos_des.testing import LiveCluster

DUEL = Scenario.named("duel")
BEATING = Scenario(requests=1, stop_when="horizon", horizon="3s", heartbeat_interval="1s")


class Careless(Acceptor):
    def run(self):
        while True:
            sender, message = yield self.receive()
            if isinstance(message, Prepare):
                self.send(sender, Promise(message.ballot, (), slot=message.slot))
            elif isinstance(message, Accept):
                self.send(self.leaders, Accepted(message.slot, message.ballot, message.value))


class Careful(Acceptor):
    async def run(self):
        while True:
            self.on_message(*await self.receive())


class RunningLeader(Leader):
    def run(self):
        self.on_start()
        while True:
            self.on_message(*(yield self.receive()))


def test_run_of_a_role_is_called():
    runs = [simulate(DUEL.replace(protocol=Careless), seed=seed) for seed in range(5)]
    assert "violated" in {run.verdict for run in runs}
    for seed in range(5):
        digest = simulate(DUEL, seed=seed).digest
        for twin in (Careful, RunningLeader):
            assert simulate(DUEL.replace(protocol=twin), seed=seed).digest == digest


class Counts(Node):
    def on_start(self):
        self.count = 0

    def run(self):
        yield self.sleep(0.01)
        self.learned(self.count, self.name)


class CountsLater(Counts):
    def run(self):
        yield self.sleep(0.01)
        yield from super().run()


def test_a_run_that_extends_that_of_its_base_is_the_main_process():
    run = simulate(Scenario(protocol=CountsLater, nodes=3, horizon="1s"))

    assert run.first_violation.check == "agreement"


def test_explore_starts_run_of_a_role():
    assert explore(DUEL.replace(protocol=Careless, acceptors=1)).failure.check == "agreement"


class Waits(Acceptor):
    def on_start(self):
        yield self.sleep(1)


class Returns(Acceptor):
    def on_message(self, sender, message):
        super().on_message(sender, message)
        return [message]


class ReturnsFromTimer(Acceptor):
    def on_start(self):
        self.set_timer("soon", 0.000_001)

    def on_timer(self, timer):
        return timer


class Shares(Leader):
    seen = []  # noqa: RUF012 - the mistake


class CountsBackwards(Acceptor):
    def on_start(self):
        self.set_timer(Timer("mine"), -1)


MISTAKES = {
    Waits: "a handler that does not wait",
    Returns: "a handler that returns nothing",
    ReturnsFromTimer: "a handler that returns nothing",
    Shares: "that all nodes share",
    CountsBackwards: "a time from 0 s",
}


@pytest.mark.parametrize(("kind", "text"), MISTAKES.items())
def test_mistakes_of_a_role_are_refused_in_every_kind_of_run(kind, text):
    scenario = DUEL.replace(protocol=kind)
    live = LiveCluster(scenario)
    live.advance(100_000)
    found = explore(scenario, timeouts=1)

    assert text in simulate(scenario).first_violation.message
    assert text in live.violations[0].message
    assert text in run_scheduled(scenario, RandomScheduler(0)).violation.message
    assert text in found.reason


class Helpers(Leader):
    """It starts `run` itself, and `nodes` is its own."""

    nodes = 7

    def on_start(self):
        super().on_start()
        self.start_process(self.run())
        assert self.nodes == 7

    def run(self):
        yield self.sleep(0.001)
        self.emit("ran")


class HelperWithArgument(Acceptor):
    def run(self, slot):
        raise AssertionError(slot)


@pytest.mark.parametrize("kind", [Helpers, HelperWithArgument])
def test_a_role_keeps_its_own_attributes_and_helpers(kind):
    assert simulate(DUEL.replace(protocol=kind)).verdict == "ok"


def test_a_role_has_nodes_and_peers():
    machines = LiveCluster(DUEL.replace(protocol=Careful)).cluster.machines
    acceptor, leader = machines["acceptor-0"].node, machines["leader-0"].node
    assert set(acceptor.nodes) == {"acceptor-0", *acceptor.peers} == set(leader.nodes)
    assert set(acceptor.nodes) == set(DUEL.node_names) - set(DUEL.client_names)
    assert leader.peers == ("leader-1",)


def test_a_leader_may_override_on_request():
    asked = []

    class Counts(Leader):
        def on_request(self, request):
            asked.append(request.number)
            super().on_request(request)

    assert simulate(DUEL.replace(protocol=Counts)).digest == simulate(DUEL).digest
    assert asked


class HelpsWithSender(Leader):
    def on_message(self, sender, message):
        self.on_request(sender, message)

    def on_request(self, sender, message):
        super().on_message(sender, message)


def test_a_leader_may_pass_requests_to_a_helper_named_on_request():
    run = simulate(DUEL.replace(protocol=HelpsWithSender))

    assert (run.verdict, run.digest) == ("ok", simulate(DUEL).digest)


def tick(node):
    while True:
        yield "tick"
        node.ticks += 1
        assert node.ticks < node.ticks_max, "too many ticks"
        node.set_timer("tick", 0.5)


class Ticks:
    ticks, ticks_max = 0, 99

    def on_start(self):
        super().on_start()
        self.timer_loops = (*self.timer_loops, TimerLoop("ticker", tick))
        self.set_timer("tick", 0.5)


class TickingNode(Ticks, Node):
    pass


class TickingLeader(Ticks, Leader):
    seen = frozenset()

    def on_timer(self, timer):
        self.seen |= {timer.name}
        super().on_timer(timer)


@pytest.mark.parametrize(("kind", "name"), [(TickingNode, "node-0"), (TickingLeader, "leader-0")])
def test_any_node_has_timer_loops(kind, name):
    live = LiveCluster(Scenario(protocol=kind, requests=0))
    live.advance(1_700_000)
    assert not live.violations
    assert live.cluster.machines[name].node.ticks == 3
    assert live.cluster.processes[f"{name}/ticker"].is_alive


def test_explore_runs_timer_loops():
    class Limited(TickingNode):
        ticks_max = 2

    found = explore(Scenario(protocol=Limited, nodes=1, requests=0), timeouts=2)
    assert found.verdict == "violated"
    assert "too many ticks" in found.reason


def test_a_subclass_of_leader_sees_the_heartbeat_timers():
    live = LiveCluster(BEATING.replace(protocol=TickingLeader))
    live.advance(20_000_000)
    assert {"beat", "silence"} <= {one for it in live.cluster.leaders.values() for one in it.seen}


def test_heartbeats_of_a_leader_do_not_pass_its_handler(monkeypatch):
    digest, seen, on_timer = simulate(BEATING).digest, set(), Leader.on_timer
    monkeypatch.setattr(Leader, "on_timer", lambda it, one: seen.add(one.name) or on_timer(it, one))
    assert simulate(BEATING).digest == digest
    assert seen
    assert not {"beat", "silence"} & seen


def test_a_live_cluster_with_a_long_timer_of_a_role_is_repeated():
    class Patient(Acceptor):
        def on_start(self):
            self.set_timer("late", 20)

        def on_timer(self, timer):
            pass

    live = LiveCluster(DUEL.replace(protocol=Patient, horizon="21s"))
    live.advance(100_000)
    assert live.to_run().verdict == "ok"


class PassesNumberOn(Leader):
    def _on_request(self, command):
        self.on_request(command.sequence)
        super()._on_request(command)

    def on_request(self, number):
        assert isinstance(number, int)


def test_a_leader_that_calls_its_own_on_request_is_refused():
    with pytest.raises(InputError, match="on_request"):
        simulate(DUEL.replace(protocol=PassesNumberOn))
