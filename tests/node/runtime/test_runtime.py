"""Every node runs under the same rules, also without the simulator."""

from copy import deepcopy
from dataclasses import dataclass
from threading import Lock

import pytest
from drawn_values import Abort, Commit
from pages import ROOT

from paxos_des import Node, Scenario, simulate
from paxos_des.node import run_loop_once
from paxos_des.node.runtime.node_copies import Walk
from paxos_des.node.runtime.outbox import Outbox
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.runtime.timers import Timer
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.heartbeats import SILENCE
from paxos_des.paxos.messages import Prepare


class Bench:
    """A platform that only collects output."""

    is_up, is_idle = True, False

    def __init__(self, name="a", outbox=None):
        self.name, self.outbox = name, outbox
        self.sent, self.written, self.timers, self.events = [], [], {}, []

    def transmit(self, _, __, message):
        self.sent.append(message)

    def write(self, write):
        self.written.append(write)
        if self.outbox is not None:
            self.outbox.begin_write()

    def set_timer(self, timer, *times, **_):
        self.timers[timer] = times

    set_random_timer = set_timer

    def cancel_timer(self, timer):
        self.timers.pop(timer, None)

    def record(self, _, fields):
        self.events.append(fields)

    def true_time_us(self):
        return 0

    random_seed = true_time_us

    def wake(self, timer):
        run_loop_once(self.runtime.node, timer)


def node_key(runtime):
    return Walk((), runtime).key(runtime.node, type(runtime.node).__name__)


def started(create, outbox=None):
    runtime = Runtime(create, Bench(outbox=outbox), Roster(("a",), 10**6))
    runtime.start()
    return runtime


def copied(runtime):
    roster = Roster(runtime.roster.names, 10**6)
    roster.runtimes |= runtime.roster.runtimes
    bench = Bench(runtime.name)
    bench.runtime = deepcopy(runtime, {id(runtime.platform): bench, id(runtime.roster): roster})
    roster.runtimes[runtime.name] = bench.runtime
    roster.copied_types |= runtime.roster.copied_types
    return bench.runtime


@dataclass
class Entries:
    items: list


class Logger(Node):
    def on_start(self):
        self.log = self.storage.log("log")

    def on_message(self, sender, message):
        self.log.append(message)
        self.send(sender, Entries(self.log))
        self.learned(len(self.log), message)


as_class_and_as_object = pytest.mark.parametrize("create", [lambda: Logger, Logger])


@as_class_and_as_object
def test_output_is_copied_and_waits_for_the_writes_before_it(create):
    runtime = started(create, Outbox())
    bench = runtime.platform
    runtime.on_message("a", "x")
    runtime.on_message("a", "y")
    assert (bench.sent, bench.events) == ([], [])

    bench.outbox.end_write()

    assert (bench.sent, bench.events) == ([Entries(["x"])], [(1, "x")])
    assert runtime.roster.learned == {"a": {1: "x"}}


@as_class_and_as_object
def test_a_copy_of_a_node_goes_its_own_way(create):
    one = started(create)
    one.on_message("a", ["x"])
    other = copied(one)
    assert node_key(one) == node_key(other)

    other.on_message("a", "y")

    assert (one.node.storage, len(one.platform.written)) == ({"log": [["x"]]}, 1)
    assert other.node.storage == {"log": [["x"], "y"]}
    assert other.platform.written == [(("log", 1, "y", False),)]
    assert node_key(one) != node_key(other)
    one.on_message("a", "y")
    assert len({node_key(one), node_key(other)}) == 1


@pytest.mark.parametrize(
    ("keys", "name", "timer"),
    [
        ({"state_machine": "kv", "snapshot_interval": 5, "disks": "on"}, "leader-0", SILENCE),
        ({"protocol": f"{ROOT}/experiments/raft/raft.py:Raft"}, "node-0", Timer("election")),
    ],
)
def test_nodes_of_a_run_are_copied_and_tried_without_changing_it(keys, name, timer):
    scenario = Scenario(requests=12, horizon="3s", stop_when="horizon", **keys)
    sent = []

    def try_copies(cluster):
        yield cluster.env.timeout(1_500_000)
        for runtime in map(cluster.roster.runtimes.get, cluster.roster.names):
            assert hash(node_key(copied(runtime))) == hash(node_key(runtime))
        runtime = cluster.machines[name].runtime
        before, twins = node_key(runtime), [copied(runtime), copied(runtime)]
        for twin in twins:
            twin.on_timer(timer)
            sent.append(twin.platform.sent)
        assert node_key(twins[0]) == node_key(twins[1]) != before == node_key(runtime)

    run = simulate(scenario, seed=1, extend=lambda it: it.env.process(try_copies(it)))

    assert sent[0] == sent[1] != []
    assert run.digest == simulate(scenario, seed=1).digest


def test_nodes_differ_in_all_that_their_code_could_notice():
    shared = []
    states = [
        1,
        True,
        [1],
        (1,),
        Commit(1),
        Abort(1),
        {1: 0, 2: 0},
        {2: 0, 1: 0},
        Entries([1]),
        Entries([2]),
    ]
    states += [[shared, shared], [[], []]]
    runtime, keys = started(Node), set()
    for runtime.node.state in states:
        keys.add(node_key(runtime))
    for _ in range(2):
        runtime.node.random.random()
        keys.add(node_key(runtime))
    assert len(keys) == len(states) + 2


def test_state_that_cannot_be_copied_is_named():
    runtime = started(Node)
    for part in (lock := Lock(), lambda: lock, lock.acquire):
        runtime.node.work = Entries([part])
        with pytest.raises(
            TypeError, match=r"^Node\.work\.items: expected state that can be copied"
        ):
            node_key(runtime)


def test_equal_values_name_one_timer_and_different_ones_do_not():
    fired = []

    class Sleeper(Node):
        def on_start(self):
            for name in ((Commit(1),), (Abort(1),), {"a": 1, "b": 2}, {"b": 2, "a": 1}):
                self.set_timer(name, 0.1)

        def on_timer(self, name):
            fired.append(name)

    simulate(Scenario(protocol=Sleeper, nodes=1, requests=0))
    assert fired == [(Commit(1),), (Abort(1),), {"a": 1, "b": 2}]


def nobody_votes(nodes):
    assert not any(getattr(node, "votes", None) for node in nodes), f"among {len(nodes)}"


class Guarded(Acceptor):
    invariants = (nobody_votes,)


class Careless(Acceptor):
    def on_message(self, sender, message):
        if isinstance(message, Prepare):
            self.storage.setdefault("seen", []).append(sender)
        super().on_message(sender, message)


@pytest.mark.parametrize("failed", [0, 1])
def test_invariants_of_a_role_are_checked_even_if_a_node_never_starts(failed):
    scenario = Scenario(protocol=Guarded, acceptors=3, leaders=2, failed_acceptors=failed)
    violation = simulate(scenario).first_violation
    assert violation.check == "nobody-votes"
    assert violation.message.startswith(f"among {5 - failed}")


def test_a_role_may_not_change_a_stored_value_in_place():
    assert "changed in place" in simulate(Scenario(protocol=Careless)).first_violation.message
