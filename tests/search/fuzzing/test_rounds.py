"""Rounds find bugs of reads and of progress, keep the user's keys, and accuse no correct Paxos."""

from dataclasses import dataclass
from random import Random

import pytest
from sizes import sized

from paxos_des import InputError, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.check_selection import checks_of
from paxos_des.paxos import Acceptor, Leader, Nack
from paxos_des.paxos.multi_paxos import Paxos
from paxos_des.paxos.mutants.acceptor_bugs import SendsNoNack
from paxos_des.search.fuzzing.default_search import Unnamed, default_strategy
from paxos_des.search.fuzzing.strategies.many_scenarios import scripts_around
from paxos_des.search.fuzzing.strategies.runs import Setup
from paxos_des.search.fuzzing.strategies.script_runs import ScriptRuns

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
DEADLINE = "liveness_deadline"
VALUES = {
    "acceptors": (1, 2, 4, 12),
    "leaders": (1, 3, 4),
    "clients": (1, 4),
    "failed_acceptors": (1, 2),
    "failed_leaders": (1,),
    "quorums": ("flexible 3 1", "flexible 1 3", "grid 2 2"),
    "phase1": ("per-slot",),
    "reads": ("lease",),
    "max_clock_drift": (0.0, 0.1),
    "check_quorum": ("on",),
    "heartbeats": ("off",),
    "initial_primaries": ("none", "all"),
    "first_contact": ("spread",),
    "state_machine": ("none", "register"),
    "operations": ({"put": 1, "cas": 1},),
    "key_count": (3,),
    "snapshot_interval": (1,),
    "window": (1,),
    "max_slots": (3,),
    "requests": (3,),
    "arrivals": ("open",),
    "client_retries": ("off",),
    "transport": ("ordered",),
    "pump": ("adversarial",),
    "duplicate": (0, 0.5),
    "drop": (0.3,),
    "delay": ("0us", "80ms"),
    "horizon": ("2ms", "5s"),
    "liveness_deadline": ("none", "30s"),
}


def scripts_with(**keys):
    return scripts_around(Unnamed(None, keys).scenario())


def script_runs(checks=CHECKS, **keys):
    return ScriptRuns(Setup(Unnamed(None, keys).scenario(), checks, guided=None))


def some_scripts(count=20, **keys):
    return list(map(scripts_with(**keys).draw, range(count)))


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("key", VALUES)
def test_any_keys_stay_and_correct_paxos_passes_with_them(key):
    random, runs = Random(key), 0  # noqa: S311 - a sample
    while runs < sized(ci=2, full=100):
        names = (key, *random.sample(sorted(VALUES), random.randrange(3)))
        keys = {name: random.choice(VALUES[name]) for name in names}
        try:
            wanted = Unnamed(None, keys).scenario()
        except InputError:
            continue
        seed, runs = random.randrange(10**6), runs + 1
        drawn = scripts_around(wanted).draw(seed)

        kept = drawn.to_full_dict()
        assert all(kept[name] == wanted.to_full_dict()[name] for name in keys.keys() - {DEADLINE})
        assert script_runs(**keys).attempt(seed).violation is None, (keys, seed)


@pytest.mark.parametrize(
    "keys", [{"drop": 0.15}, {"horizon": "30s"}, {"requests": 20}, {"clients": 2}]
)
def test_a_key_of_the_network_or_the_load_hides_no_stall_of_a_variant(keys):
    runs = script_runs(("liveness",), protocol=SendsNoNack, **keys)

    assert any(runs.attempt(seed).violation for seed in range(20))


def test_only_a_variant_is_blamed_for_a_deadline_that_it_merely_misses(monkeypatch):
    runs = script_runs(protocol="round-not-raised-after-nack")
    seed = next(seed for seed in range(60) if runs.attempt(seed).violation)

    assert not runs.attempt(seed).is_stuck
    monkeypatch.setattr(Paxos, "control", None)
    assert runs.attempt(seed).late


def test_clients_ask_each_leader():
    for scenario in some_scripts(leaders=3):
        assert {fault.asks for fault in scenario.faults} >= set(scenario.leader_names)


@pytest.mark.parametrize(
    "keys", [{"nemesis": "none"}, {"faults": [{"at": "1s", "heal": "all"}]}, {"failed_nodes": 1}]
)
def test_the_faults_of_a_user_get_no_script(keys):
    assert scripts_with(**keys) is None


@pytest.mark.parametrize(
    ("keys", "breaks_them"),
    [
        ({"requests": 2}, lambda fault: fault.kind == "request"),
        ({"heartbeat_timeout": "1s"}, lambda fault: fault.kind == "timeout"),
        ({"transport": "ordered"}, lambda fault: fault.kind == "timeout"),
        ({"first_contact": "own"}, lambda fault: fault.asks),
        ({"operations": {"cas": 1}}, lambda fault: fault.operation),
        ({"failed_acceptors": 1}, lambda fault: fault.nodes == ("acceptor-0",)),
    ],
)
def test_no_line_of_a_script_goes_against_a_key(keys, breaks_them):
    assert any(breaks_them(fault) for one in some_scripts(10) for fault in one.faults)
    assert not any(breaks_them(fault) for one in some_scripts(10, **keys) for fault in one.faults)


class Pinged(Leader):
    operations = (("ping",),)


def test_no_built_in_state_machine_gets_the_operations_of_a_variant():
    scenarios = some_scripts(protocol=Pinged)

    assert all(one.state_machine == "none" or one.operations.weights for one in scenarios)
    assert not any(fault.operation for one in scenarios for fault in one.faults)


@dataclass(frozen=True)
class Hello:
    pass


@dataclass(frozen=True)
class OfAnotherVariant:
    pass


class IgnoresHello(Leader):
    def on_message(self, sender, message):
        if not isinstance(message, Hello):
            super().on_message(sender, message)


def test_scripts_lose_the_types_of_message_that_a_variant_uses():
    scenarios = some_scripts(protocol=IgnoresHello)
    lost = {name for one in scenarios for fault in one.faults for name in fault.types}

    assert "Hello" in lost
    assert OfAnotherVariant.__name__ not in lost


def test_rounds_get_about_half_of_the_events():
    scenario = Unnamed(None, {}).scenario()
    strategy = default_strategy(scenario, checks_of(scenario))
    attempts = [strategy.attempt(seed) for seed in range(80)]

    in_rounds = sum(attempt.steps for attempt in attempts if attempt.scenario.has_script)

    assert 0.4 < in_rounds / sum(attempt.steps for attempt in attempts) < 0.6


class RefusesRarely(Acceptor):
    quiet_s = 0.02

    def send(self, to, message, *, waits=True):
        quiet_until = vars(self).setdefault("quiet_until", {})
        if isinstance(message, Nack):
            if self.now < quiet_until.get(message.ballot, 0):
                return
            quiet_until[message.ballot] = self.now + self.quiet_s
        super().send(to, message, waits=waits)


class RefusesOnce(RefusesRarely):
    quiet_s = 10**6


@pytest.mark.quality
@pytest.mark.parametrize(
    ("correct", "twin", "check"),
    [
        (RefusesRarely, RefusesOnce, "liveness"),
        ("multi-paxos", "lease-lost-in-crash", "linearizability"),
    ],
)
def test_rounds_alone_tell_a_twin_from_its_correct_version(correct, twin, check):
    runs = enumerate(map(script_runs(protocol=twin).attempt, range(400)))

    seed, failing = next((seed, run) for seed, run in runs if run.verdict == "violated")

    assert failing.violation.check == check
    assert simulate(failing.scenario.replace(protocol=correct), seed=seed).verdict == "ok"
