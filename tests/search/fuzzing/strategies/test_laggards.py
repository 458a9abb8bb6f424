"""Some members of each group fall behind, and then one that is ahead fails permanently."""

from typing import NamedTuple

import pytest

from experiments.bench import pmmc_bugs
from paxos_des import Node, Request, simulate
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.laggards import may_lag, with_laggards
from paxos_des.search.fuzzing.strategies.lasting_share import LivenessRuns, with_lasting_faults

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")


def lasting(protocol=pmmc_bugs.TWIN, **keys):
    return with_lasting_faults(Unnamed(protocol, keys).scenario())


def runs_with(kind, given, count):
    """Return the first seeds whose laggards have this kind of fault, each with its scenario."""
    runs = [(seed, with_laggards(given, seed)) for seed in range(10 * count)]
    found = [(seed, one) for seed, one in runs if one.faults[0].kind == kind]
    assert len(found) >= count
    return found[:count]


class Message(NamedTuple):
    kind: str
    about: int | Request


class Copies(Node):
    """After a restart, it helps a peer only once it has copied three parts from it."""

    def on_start(self):
        self.next_part, self.offsets = {}, {}

    def on_restart(self):
        self.next_part, self.offsets = dict.fromkeys(self.peers, 0), {}
        self.on_timer("ask")

    def on_timer(self, name):
        for peer, part in self.next_part.items():
            self.send(peer, Message("want", part))
            self.set_timer(name, 0.2)

    def on_request(self, request):
        self.send(
            [one for one in self.peers if one not in self.next_part], Message("ping", request)
        )

    def offset(self, _sender, wanted):
        return wanted

    def on_message(self, sender, message):
        match message:
            case ("want", part):
                self.offsets[sender] = self.offset(sender, part)
                self.send(sender, Message("part", self.offsets[sender]))
            case ("part", 2) if self.next_part.get(sender) == 2:
                del self.next_part[sender]
            case ("part", part) if self.next_part.get(sender) == part:
                self.next_part[sender] += 1
                self.send(sender, Message("want", part + 1))
            case ("ping", request) if sender not in self.next_part:
                self.send(sender, Message("pong", request))
            case ("pong", request):
                self.reply(request)


class NeverRewinds(Copies):
    """An unfinished transfer never starts over."""

    def offset(self, sender, wanted):
        return max(self.offsets.get(sender, 0) % 2, wanted)


@pytest.mark.parametrize(("protocol", "stalls"), [(Copies, False), (NeverRewinds, True)])
def test_laggards_restart_while_they_catch_up(protocol, stalls):
    runs = runs_with("crash", lasting(protocol), 4)
    verdicts = {simulate(one, seed=seed).verdicts["liveness"] for seed, one in runs}

    assert "violated" in verdicts if stalls else verdicts == {"ok"}


def test_a_node_is_lost_only_after_the_last_restart():
    for _, scenario in runs_with("crash", lasting(), 3):
        crashes = [fault for fault in scenario.faults if fault.kind == "crash"]
        losses = scenario.faults[len(crashes) :]

        assert {one.nodes for one in crashes}.isdisjoint(one.nodes for one in losses)
        assert max(one.at_us + one.duration_us for one in crashes) < losses[0].at_us


@pytest.mark.quality
def test_a_log_that_only_one_replica_has_saved_stalls_the_others():
    eager = with_lasting_faults(Unnamed(pmmc_bugs.EAGER, {}).scenario())
    runs = (simulate(one, seed=seed) for seed, one in runs_with("partition", eager, 5))

    assert any(run.verdicts["liveness"] == "violated" for run in runs)


def test_the_liveness_runs_of_a_search_include_laggards():
    scenario = Unnamed(pmmc_bugs.TWIN, {"requests": 3}).scenario()
    share = LivenessRuns(scenario, with_lasting_faults(scenario), ("liveness",))
    share.skip(64)
    scripts = (share.attempt(seed).scenario.faults for seed in range(1, 5))

    assert ["partition", "leave", "leave", "leave"] in (
        [fault.kind for fault in script] for script in scripts
    )


def test_a_correct_protocol_goes_on_without_the_nodes_that_were_ahead():
    for seed, scenario in runs_with("partition", lasting(), 3):
        lag, *losses = scenario.faults
        lost = {fault.nodes[0] for fault in losses}

        assert len(lost) == len(scenario.groups)
        assert lost.isdisjoint(lag.groups[0])
        assert {fault.at_us for fault in losses} == {lag.at_us + lag.duration_us - 1}
        assert simulate(scenario, seed=seed).verdicts["liveness"] == "ok"


def test_the_keys_of_the_user_stay():
    times = {"nemesis.lasts": ["1ms", "300ms"], "nemesis.from": "1s", "nemesis.until": "1500ms"}
    given = lasting(think_max="7ms", request_timeout="1s", **times)
    for seed in range(10):
        scenario = with_laggards(given, seed)
        lag = scenario.faults[0]

        assert (scenario.think_max_us, scenario.request_timeout_us) == (7_000, 1_000_000)
        assert lag.duration_us <= 300_000
        assert 1_000_000 <= lag.at_us < lag.at_us + lag.duration_us <= 1_500_000


@pytest.mark.parametrize(
    "keys", [{}, {"nemesis.kinds": ["crash"]}, {"nemesis.without": ["partition"]}], ids=str
)
def test_the_runs_need_partitions(keys):
    assert may_lag(lasting(**keys)) == (not keys)
