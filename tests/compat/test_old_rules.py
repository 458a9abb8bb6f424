"""Each key selects its old rule by itself, and no other key selects that rule."""

import pickle
import random
from collections import Counter
from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.builder import selects_old_rule
from paxos_des.cluster.check_selection import make_saved_suite
from paxos_des.cluster.corrected_rules import CORRECTIONS
from paxos_des.cluster.trace_reader import check_lines
from paxos_des.cluster.untested import unused_classes
from paxos_des.node.runtime.events import SnapshotEvent
from paxos_des.paxos import Accept, Accepted, Acceptor, Leader, Promise
from paxos_des.paxos.messages import Forget
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import NOOP, Ballot
from paxos_des.sim.events import DurableEvent, RecoverEvent, SendEvent

pytestmark = pytest.mark.smoke
OLD = {rule.key: rule.old for rule in CORRECTIONS}
PEERS = {"nodes": 2, "requests": 0, "horizon": "60ms", "stop_when": "horizon"}
PAXOS = {"acceptors": 3, "failed_acceptors": 0, "requests": 1, "delay": "1ms", "horizon": "60ms"}
BALLOT = Ballot(1, 0)


@dataclass(frozen=True)
class Hello:
    pass


class Draws(Node):
    def run(self):
        yield self.env.timeout(0.001)
        self.learned(0, self.random.random())


class Signs(Node):
    def on_start(self):
        value = Counter()
        value.author = self.name
        self.learned(0, value)


class Naps(Node):
    def on_start(self):
        self.start_process(self.nap())

    def nap(self):
        self.send(self.peers, Hello())
        yield self.sleep(0.05)


class Writes(Node):
    def run(self):
        assert self.now < 0.05, "restarted late"
        yield self.env.timeout(0.001 if self.now == 0 else 0.05)
        self.storage["time"] = self.now
        self.send(self.peers, Hello())
        yield self.env.event()


class ReadsTime(Node):
    def run(self):
        yield self.env.timeout(1 / 300)
        assert self.env.now == 1 / 300


class ReadsEarly(Acceptor):
    def __init__(self, *arguments, **keywords):
        self.was_empty = not self.storage.get("votes")
        super().__init__(*arguments, **keywords)

    def on_restart(self):
        super().on_restart()
        assert not self.was_empty


def run_of(keys, **more):
    return simulate(Scenario(**keys | more), schedule=())


def fails(keys, **more):
    return run_of(keys, **more).verdict == "violated"


def violates(check, keys, *steps):
    """Check a trace in which `acceptor-0` votes in slot 0, and then these steps follow."""
    suite = make_saved_suite(Scenario(protocol=ReadsEarly, **keys), [check])
    steps = (
        (SendEvent, "leader-0", ("acceptor-0",), Accept(0, BALLOT, NOOP), []),
        (DurableEvent, "acceptor-0", "votes", 0, Voted(0, BALLOT, NOOP)),
        (SendEvent, "acceptor-0", ("leader-0",), Accepted(0, BALLOT, NOOP), []),
        *steps,
    )
    events = [kind(index, 0, *fields) for index, (kind, *fields) in enumerate(steps)]
    check_lines(suite, ((b"", event) for event in events))
    return bool(suite.violations)


LOSES_VOTE = (DurableEvent, "acceptor-0", "votes", 0, None, True), (RecoverEvent, "acceptor-0")


def nodes_draw_the_same_numbers(keys):
    return not fails(PEERS | keys, protocol=Draws)


def an_early_message_is_an_error(keys):
    return fails(PEERS | keys, protocol=Naps)


def a_crash_outlasts_its_duration(keys):
    faults = [
        {"at": "0ms", "crash": "node-0", "when": "after-send", "duration": "100ms"},
        {"at": "10ms", "crash": "node-0", "when": "before-durable", "duration": "5ms"},
    ]
    return fails(PEERS | keys, protocol=Writes, faults=faults, fsync="1ms", horizon="200ms")


def the_time_is_rounded(keys):
    return fails(PEERS | keys, protocol=ReadsTime)


def an_attribute_is_ignored(keys):
    return not fails(PEERS | keys, protocol=Signs)


def storage_is_empty_in_init(keys):
    faults = [{"at": "30ms", "crash": "acceptor-0", "duration": "1ms"}]
    return fails(PAXOS | keys, protocol=ReadsEarly, faults=faults, stop_when="horizon")


def a_mutant_has_a_second_bug(keys):
    return not run_of(
        PAXOS | keys, protocol="crashes-on-duplicate-accept", phase1="stable"
    ).finished


def a_mutant_is_used_with_unsuitable_quorums(keys):
    return not unused_classes(
        Scenario(
            protocol="float-majority", acceptors=4, failed_acceptors=0, quorums="grid 2 2", **keys
        )
    )


def numbered_answers_are_not_counted(keys):
    return fails(PAXOS | keys, protocol="counts-votes-not-acceptors")


def a_stored_promise_may_be_lowered(keys):
    low, high = Ballot(2, 0), Ballot(3, 0)
    return not violates(
        "promises",
        keys,
        (DurableEvent, "acceptor-0", "promised", None, Promised(high, from_slot=1)),
        (SendEvent, "acceptor-0", ("leader-0",), Promise(high, (), from_slot=1), []),
        (DurableEvent, "acceptor-0", "promised", None, Promised(low, from_slot=1)),
    )


def an_unstored_forget_frees_a_vote(keys):
    forget = SendEvent, "leader-0", ("acceptor-0",), Forget(1), []
    return not violates("durability", keys, forget, *LOSES_VOTE)


def a_custom_message_frees_no_vote(keys):
    return violates(
        "durability",
        keys,
        (SnapshotEvent, "leader-0", 1, ""),
        (SendEvent, "leader-0", ("acceptor-0",), Hello(), []),
        (DurableEvent, "acceptor-0", "truncated_below", None, 1),
        *LOSES_VOTE,
    )


class SendsDict(Node):
    def run(self):
        self.send(self.peers, {"type": "hello"})
        yield self.receive()


def a_dict_cannot_be_sent(keys):
    return run_of(PEERS | keys, protocol=SendsDict).verdicts["no-exceptions"] == "violated"


class Overrides(Leader):
    def _complete_reconfiguration(self):
        self.reached("override")


def an_override_is_ignored(keys):
    resends = {"retransmit_timeout": "20ms", "stop_when": "horizon"}
    return not run_of(PAXOS | resends | keys, protocol=Overrides).reached.get("override")


class Ties(Node):
    def run(self):
        later, earlier = self.env.timeout(0.015), self.env.timeout(0.015 - 1e-9)
        assert earlier in (yield later | earlier)
        assert not later.processed


def timeouts_are_tied(keys):
    return fails(PEERS | keys, protocol=Ties)


def shuffles(nodes):
    random.shuffle(nodes)


class Samples(Node):
    invariants = (shuffles,)


def an_invariant_cannot_draw(keys):
    return fails(PEERS | keys, protocol=Samples)


class Responds(Node):
    def on_request(self, request):
        self.reply(request)


def a_sticky_client_waits_at_a_dead_node(keys):
    load = {"clients": 3, "requests": 3, "client_routing": "sticky", "horizon": "1s"}
    return not run_of(load | keys, protocol=Responds, failed_nodes=1).finished


class OnlySleeps(Node):
    def run(self):
        yield self.sleep(1)


def run_attracts_clients(keys):
    return Scenario(protocol=OnlySleeps, **keys).clients > 0


class Adds(Responds):
    operations = (("add", 1),)


def a_preset_replaces_the_operations_of_a_class(keys):
    with pytest.warns(UserWarning, match="scenario crashes"):
        return bool(Scenario.named("crashes").replace(protocol=Adds, **keys).operations.weights)


class Saves(Node):
    def on_start(self):
        self.set_timer("save", 0.01)

    def on_timer(self, _):
        self.storage["entry"] = 1
        self.send(self.name, Hello())

    def on_message(self, _, __):
        self.reached("saved")


def a_fail_loses_a_message_to_self(keys):
    faults = [{"at": "11ms", "fail": "node-0", "duration": "5ms"}]
    return not run_of(PEERS | keys, protocol=Saves, nodes=1, faults=faults, fsync="2ms").reached


SYMPTOMS = [
    ("rules", a_fail_loses_a_message_to_self),
    ("rules", a_preset_replaces_the_operations_of_a_class),
    ("rules", run_attracts_clients),
    ("rules", a_sticky_client_waits_at_a_dead_node),
    ("rules", timeouts_are_tied),
    ("rules", an_invariant_cannot_draw),
    ("default_random", nodes_draw_the_same_numbers),
    ("inbox_rules", an_early_message_is_an_error),
    ("crash_rules", a_crash_outlasts_its_duration),
    ("timer_rules", the_time_is_rounded),
    ("value_rules", an_attribute_is_ignored),
    ("value_rules", a_dict_cannot_be_sent),
    ("override_rules", an_override_is_ignored),
    ("role_rules", storage_is_empty_in_init),
    ("mutant_rules", a_mutant_has_a_second_bug),
    ("mutant_rules", a_mutant_is_used_with_unsuitable_quorums),
    ("mutant_rules", numbered_answers_are_not_counted),
    ("record_rules", a_stored_promise_may_be_lowered),
    ("record_rules", an_unstored_forget_frees_a_vote),
    ("record_rules", a_custom_message_frees_no_vote),
]
"""`progress_rules` is tested in `tests/paxos`, and the rules of a `Program` in `tests/hosting`."""


@pytest.mark.parametrize(("key", "has_symptom"), SYMPTOMS)
def test_an_old_rule_depends_only_on_its_own_key(key, has_symptom):
    others = {name: value for name, value in OLD.items() if name != key}
    if key == "record_rules":
        del others["role_rules"]  # it replaces the checks that `record_rules` changes
    if key == "rules":
        del others["timer_rules"]  # it also ties timeouts
    if key == "override_rules":
        del others["progress_rules"]  # it removes the overridden step

    for keys in ({}, others):
        assert not has_symptom(keys)
        assert has_symptom(keys | {key: OLD[key]})


@pytest.mark.parametrize(
    "has_symptom", [a_fail_loses_a_message_to_self, a_preset_replaces_the_operations_of_a_class]
)
def test_rules_3_and_4_differ(has_symptom):
    assert has_symptom({"rules": 3})
    assert not has_symptom({"rules": 4})


@pytest.mark.parametrize("key", OLD)
def test_each_correction_can_be_undone(key):
    assert selects_old_rule(Scenario(**{key: OLD[key]}))


@pytest.mark.parametrize("transport", ["first-come", "shuffled"])
def test_an_old_transport_needs_no_other_key(transport):
    assert run_of(PAXOS, transport=transport).digest != run_of(PAXOS).digest


@pytest.mark.parametrize("key", ["corrupt", "fsync_fails", "misdirected"])
def test_an_old_disk_fault_needs_no_other_key(key):
    faults = [{"at": "30ms", "crash": "acceptor-0", "duration": "1ms"}]
    plain = Scenario(**PAXOS, faults=faults, fsync="1ms", stop_when="horizon")
    faulty = plain.replace(disk_faults={key: 1.0})

    assert simulate(faulty, seed=0, schedule=()).digest != simulate(plain, seed=0).digest


def test_a_scenario_that_has_run_with_old_rules_can_be_sent_to_a_worker():
    run = run_of(PEERS | OLD, protocol=Draws)
    sent = pickle.loads(pickle.dumps(run.scenario))  # noqa: S301

    assert simulate(sent, schedule=()).digest == run.digest
