"""Nodes, heartbeats and the processes that a node starts are SimPy processes."""

from typing import NamedTuple

import pytest
import simpy

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Heartbeat
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.scenario.protocols import registered
from paxos_des.sim.environment import DeterministicEnvironment

pytestmark = pytest.mark.smoke
PAXOS = Scenario(
    leaders=2, acceptors=3, requests=1, disks="on", stop_when="horizon", horizon="1s",
    heartbeat_interval="50ms", heartbeat_timeout="120ms",
)  # fmt: skip
OF_A_LEADER = ("leader-1", "leader-1/heartbeat-sender", "leader-1/heartbeat-listener")


def beside(steps, scenario=PAXOS):
    """Simulate with a stock process, which has to reach its end."""
    started = []
    run = simulate(
        scenario, record="trace", extend=lambda one: started.append(one.env.process(steps(one)))
    )
    assert started[0].ok
    return run


def heartbeats_of(run):
    return [one for one in run.trace if one.get("message", {}).get("type") == "Heartbeat"]


@pytest.mark.parametrize("environment", [simpy.Environment, DeterministicEnvironment])
def test_priorities_keep_their_order(environment):
    env, seen = environment(), []
    for priority in (3, 1, -7, 2, 0, 1000, -1):
        event = env.event()
        event._ok, event._value = True, priority
        event.callbacks.append(lambda event: seen.append(event.value))
        env.schedule(event, priority)
    env.run()

    assert seen == [-7, -1, 0, 1, 2, 3, 1000]


@pytest.mark.parametrize("protocol", [PAXOS.protocol, "paxos-2009"])
def test_heartbeats_are_sent_by_a_process_that_exists_before_the_start(protocol):
    senders = set()

    def extend(cluster):
        for name in ("acceptor-0", *OF_A_LEADER):
            process = cluster.processes[name]
            assert isinstance(process, simpy.Process)
            assert process.is_alive
            assert not process.target.triggered
        cluster.trace.observe(Heartbeat, lambda _: senders.add(cluster.env.active_process.name))

    simulate(
        PAXOS.replace(protocol=protocol, disks="as-needed"), extend=extend, checks=["agreement"]
    )

    assert "leader-1/heartbeat-sender" in senders


def test_a_crash_ends_all_processes_of_a_node_and_a_restart_starts_new_ones():
    def watch(cluster):
        env, me = cluster.env, cluster.env.active_process
        yield env.all_of([cluster.processes[name] for name in OF_A_LEADER])
        assert env.now == 300_000
        assert cluster.processes["leader-0"].is_alive
        yield cluster.processes["leader-1"]  # it has ended
        cluster.machines["leader-1"].restart()
        assert all(cluster.processes[name].is_alive for name in OF_A_LEADER)
        assert env.active_process is me

    beside(watch, PAXOS.replace(faults=[{"at": "300ms", "crash": "leader-1"}]))


def interrupting(name):
    def steps(cluster):
        yield cluster.env.timeout(333_000)
        cluster.processes[name].interrupt()

    return steps


def test_interrupting_the_process_of_a_node_crashes_it():
    crashed = simulate(PAXOS.replace(faults=[{"at": "333ms", "crash": "leader-1"}]))

    assert beside(interrupting("leader-1")).digest == crashed.digest
    with pytest.raises(ScenarioError, match="cannot crash leader-1: it has no disk"):
        beside(interrupting("leader-1"), PAXOS.replace(disks="as-needed"))


def test_another_leader_takes_over_when_the_heartbeat_sender_is_interrupted():
    run = beside(interrupting("leader-1/heartbeat-sender"))

    assert {one["node"] for one in heartbeats_of(run) if one["time_us"] > 333_000} == {"leader-0"}


def test_a_subclass_of_the_leader_can_intercept_the_timers_of_heartbeats():
    class Mute(Leader):
        def on_timer(self, timer):
            if timer.name != "beat":
                super().on_timer(timer)

    with registered(MULTI_PAXOS.replace(name="mute", leader=Mute)):
        assert not heartbeats_of(simulate(PAXOS.replace(protocol="mute")))


class Note(NamedTuple):
    text: str


class Ticker(Node):
    def on_start(self):
        self.ticks = 0
        self.start_process(self.tick())

    def tick(self):
        while True:
            yield self.sleep(0.2)
            self.ticks += 1
            self.emit(Note("tick"))


def alone(protocol, **keys):
    return Scenario(
        protocol=protocol, nodes=1, requests=0, stop_when="horizon", horizon="1s", **keys
    )


def notes_of(run):
    assert run.first_violation is None
    emitted = (one for one in run.trace if one["event"] == "emit")
    return [(one["time_us"] // 1000, one["what"]["text"]) for one in emitted]


@pytest.mark.parametrize(
    ("fault", "times_ms"), [("crash", [200, 650, 850]), ("pause", [200, 450, 650, 850])]
)
def test_a_process_stops_with_its_node(fault, times_ms):
    run = simulate(alone(Ticker, faults=[{"at": "300ms", fault: "node-0", "duration": "150ms"}]))

    assert notes_of(run) == [(time_ms, "tick") for time_ms in times_ms]


@pytest.mark.parametrize("faults", [[], [{"at": "300ms", "crash": "node-0", "duration": "1ms"}]])
def test_a_process_can_do_nothing_after_a_crash_or_the_end_of_the_run(faults):
    causes = []

    class LastWords(Ticker):
        def tick(self):
            assert "last" not in self.storage
            try:
                yield self.sleep(5)
            except simpy.Interrupt as interrupt:
                causes.append(interrupt.cause)
                yield self.sleep(0.1)
            finally:
                self.emit(Note("last"))
                self.send(self.name, Note("last"))
                self.storage["last"] = 1

    run = simulate(alone(LastWords, faults=faults), record="trace")

    assert {one["event"] for one in run.trace} <= {"crash", "restart", "recover", "end"}
    assert causes == ["crash"] * len(faults)


@pytest.mark.parametrize("style", ["run", "async run", "start_process", "env.process"])
def test_a_finally_clause_runs_when_its_node_stops_and_changes_nothing(style):
    def simulate_with(last_words):
        class Stops(Node):
            def work(self):
                try:
                    yield self.sleep(0.9)
                    yield self.receive(Note)
                finally:
                    last_words(self)

            async def work_async(self):
                try:
                    await self.receive(Note)
                finally:
                    last_words(self)

            def on_start(self):
                start = self.env.process if style == "env.process" else self.start_process
                start(self.work())

        if style.endswith("run"):
            members = {"run": Stops.work if style == "run" else Stops.work_async}
        else:
            members = {"work": Stops.work, "on_start": Stops.on_start}
        crash = {"at": "300ms", "crash": "node-0", "duration": "1ms"}
        return simulate(alone(type("Stops", (Node,), members), faults=[crash]))

    def act(node):
        calls.append(node.name)
        node.storage["last"] = 1
        node.send(node.name, Note("last"))
        node.learned(0, "last")
        raise ValueError

    calls = []
    run, quiet = simulate_with(act), simulate_with(id)

    assert calls == ["node-0"] * 2  # at the crash, and at the end
    assert (run.first_violation, run.digest) == (None, quiet.digest)


def test_a_node_can_interrupt_its_processes():
    class Impatient(Ticker):
        async def run(self):
            self.ticks = 0
            names = [self.start_process(one) for one in (self.tick(), self.tick(), self.wait())]
            await self.sleep(0.3)
            for name in names:
                self.interrupt_process(name, "enough")

        async def wait(self):
            try:
                await self.sleep(0.35)
            except simpy.Interrupt as interrupt:
                await self.sleep(0.1)
                self.emit(Note(interrupt.cause))

    assert notes_of(simulate(alone(Impatient))) == [(200, "tick"), (200, "tick"), (400, "enough")]


def test_a_stock_process_gets_the_result_of_a_nodes_process():
    class Once(Ticker):
        def tick(self):
            yield self.sleep(0.1, 0.2)
            return 7

    def wait(cluster):
        assert (yield cluster.processes["node-0/tick"]) == 7
        assert "node-0/tick" not in cluster.processes

    beside(wait, alone(Once))


def test_invariants_are_checked_after_each_step_of_a_process():
    def few_ticks(nodes):
        assert nodes[0].ticks < 2

    class Checked(Ticker):
        invariants = (few_ticks,)

    violation = simulate(alone(Checked)).first_violation

    assert (violation.check, violation.time_us) == ("few-ticks", 400_000)


@pytest.mark.parametrize(
    ("mistake", "text"),
    [
        (lambda _: 1 / 0, "ZeroDivisionError"),
        (lambda _: 5, "waits for self.receive() or self.sleep() only"),
        (lambda node: node.receive(0.1), "expected classes of messages, got (0.1,)"),
        (lambda node: node.receive(timeout="soon"), "expected a timeout in seconds"),
        (lambda node: node.receive(timeout=-1), "expected a time from 0 s"),
        (lambda node: node.sleep(-1), "expected a time from 0 s"),
        (lambda node: node.sleep(0), "expected a time above 0 s"),
        (lambda node: node.start_process(node.tick), "expected a generator"),
        (lambda node: node.start_process(node.tick(), "tick"), "no running process has"),
    ],
)
def test_a_mistake_in_a_process_is_a_finding(mistake, text):
    class Wrong(Ticker):
        def tick(self):
            while True:
                yield mistake(self)

    violation = simulate(alone(Wrong)).first_violation

    assert violation.check == "no-exceptions"
    assert text in violation.message
    assert "node-0, tick" in violation.message


def test_a_stock_process_can_wait_for_the_same_event_as_a_node():
    def look(cluster):
        event = cluster.processes["acceptor-0"].target
        envelope = yield event
        assert type(envelope.message).__name__ == "Prepare"
        assert event.processed
        assert not cluster.processes["acceptor-0"].target.triggered

    assert beside(look).digest == simulate(PAXOS).digest


def test_a_store_passes_crashed_nodes_to_a_process_that_restarts_them():
    def repair(cluster):
        tickets = simpy.Store(cluster.env)
        cluster.processes["acceptor-1"].callbacks.append(tickets.put)
        ended = yield tickets.get()
        yield cluster.env.timeout(7_000)
        cluster.machines[ended.name].restart()

    crash = {"at": "1ms", "crash": "acceptor-1"}
    expected = simulate(PAXOS.replace(faults=[crash | {"duration": "7ms"}]))

    assert beside(repair, PAXOS.replace(faults=[crash])).digest == expected.digest


def test_the_table_of_processes_follows_restarts():
    def look(cluster):
        processes, machine = cluster.processes, cluster.machines["leader-1"]
        yield cluster.env.timeout(1)
        machine.crash()
        machine.restart()
        assert all(process.is_alive for process in processes.values())
        assert {*OF_A_LEADER} < processes.keys()

    beside(look)


def test_a_node_can_be_crashed_while_its_processes_are_active():
    def crash(cluster):
        cluster.trace.observe(Heartbeat, lambda event: cluster.machines[event.node].crash())
        yield cluster.env.all_of([cluster.processes[name] for name in OF_A_LEADER])

    assert beside(crash).first_violation is None


def test_a_crash_does_not_interrupt_a_process_that_waits_for_the_same_event_as_the_node():
    def watch(cluster):
        cluster.env.timeout(1).callbacks.append(lambda _: cluster.machines["acceptor-0"].crash())
        yield cluster.processes["acceptor-0"].target | cluster.env.timeout(5)
        assert cluster.env.now == 5

    beside(watch)


def test_extend_cannot_run_the_environment_before_the_nodes_start():
    with pytest.raises(RuntimeError, match="called in extend"):
        simulate(PAXOS, extend=lambda cluster: cluster.env.run(until=1_000))


def test_the_end_of_a_process_that_nobody_waits_for_schedules_no_call():
    def crash(cluster):
        yield cluster.env.timeout(1)
        before = len(cluster.env.calls())
        cluster.machines["acceptor-0"].crash()
        added.append(len(cluster.env.calls()) - before)

    added = []
    simulate(PAXOS.replace(disks="on"), extend=lambda cluster: cluster.env.process(crash(cluster)))

    assert added == [0]
