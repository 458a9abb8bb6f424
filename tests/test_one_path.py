"""What every protocol has, be it Multi-Paxos, a variant, or plain nodes."""

import dataclasses
import pickle
from dataclasses import dataclass
from itertools import combinations

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.check import Check
from paxos_des.cli.files import scenario_of
from paxos_des.errors import ScenarioError
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.scenario.protocol.definition import ProtocolDefinition, ProtocolSettings
from paxos_des.scenario.protocols import registered
from paxos_des.sweep import sweep

pytestmark = pytest.mark.smoke
DUEL = Scenario.named("duel")


@dataclass(frozen=True)
class PreAccept:
    number: int


class Teller(Node):
    """Answers at once, and tells its peers. Its indexes start at 10, and have gaps."""

    def on_request(self, request):
        self.send(self.nodes, PreAccept(request.number))
        self.reply(request)

    def on_message(self, _, message):
        self.learned(10 + 2 * message.number, message.number)


class Quiet(Node):
    def on_message(self, sender, message):
        pass


TELLERS = Scenario(protocol={"node": Teller}, requests=3, horizon="10s")
GROUPS = TELLERS.replace(protocol={"front": Teller, "back": Quiet})


def learners(scenario):
    return [name for name, history in simulate(scenario).leader_histories.items() if history]


def test_failed_nodes_are_the_first_ones():
    assert learners(TELLERS.replace(failed_nodes=2, stop_when="learned")) == ["node-2"]
    assert GROUPS.with_settings(["failed_nodes.back=2"]).failed_names == ("back-0", "back-1")


@pytest.mark.parametrize(
    ("failed", "keys"),
    [
        (1, {"failed_acceptors": 1}),
        ({"leader": 1, "acceptor": 1}, {"failed_acceptors": 1, "failed_leaders": 1}),
    ],
)
def test_failed_nodes_of_paxos_are_its_failed_roles(failed, keys):
    scenario = DUEL.replace(failed_nodes=failed)

    assert simulate(scenario).digest == simulate(DUEL.replace(**keys)).digest
    assert Scenario.from_dict(scenario.to_dict(), where="") == scenario


@pytest.mark.parametrize(
    ("scenario", "failed", "sentence"),
    [
        (TELLERS, 4, "0 to 3"),
        (TELLERS, -1, "an integer from 0"),
        (TELLERS, True, "an integer from 0"),
        (GROUPS, 1, "a table by group"),
        (GROUPS, {"bak": 1}, "did you mean 'back'"),
    ],
)
def test_failed_nodes_have_to_exist(scenario, failed, sentence):
    with pytest.raises(ScenarioError, match=f"^failed_nodes: .*{sentence}"):
        scenario.replace(failed_nodes=failed)


def losing(name):
    return TELLERS.replace(
        first_contact="node-0",
        stop_when="horizon",
        faults=[{"at": "0us", "filter": ["node-0", "node-1"], "types": [name]}],
    )


def test_a_fault_names_the_messages_of_any_protocol():
    assert learners(losing("PreAccept")) == ["node-0", "node-2"]
    assert len(learners(losing("RequestVote"))) == 3
    with pytest.raises(ScenarioError, match="did you mean 'PreAccept'"):
        losing("PreAcept")


@pytest.mark.parametrize("disks", ["as-needed", "on"])
def test_a_run_ends_when_all_nodes_have_learned_everything(disks):
    slow = {"from": "node-0", "to": "node-1", "delay": "1s"}
    run = simulate(TELLERS.replace(stop_when="learned", disks=disks, links=[slow]))

    assert run.finished
    assert 1_000_000 < run.stats.simulated_us < 1_100_000


def test_messages_of_the_same_name_are_counted_apart():
    @dataclass(frozen=True)
    class Reply:
        pass

    class Replier(Quiet):
        def on_request(self, request):
            self.send(self.peers, Reply())
            self.reply(request)

    found = simulate(TELLERS.replace(protocol={"node": Replier})).stats.messages

    assert found == {"Request": 3, "Reply": 6, "Reply (client)": 3}


def test_a_check_that_cannot_judge_a_protocol_is_not_ok():
    run = simulate(TELLERS, checks=["ballots"])

    assert (run.verdicts["ballots"], run.verdict) == ("not checked", "unknown")


def test_a_file_is_validated_after_the_options_are_applied(tmp_path):
    file = tmp_path / "down.toml"
    file.write_text('faults = [{ at = "0us", crash = "node-4" }]')

    assert scenario_of(str(file), ["nodes=5"], TELLERS.protocol).faults[0].nodes == ("node-4",)
    with pytest.raises(ScenarioError, match=r"^down\.toml: faults: expected one of node-0"):
        scenario_of(str(file), ["drop=0.1"], TELLERS.protocol)


class SameAcceptor(Acceptor):
    pass


class SameLeader(Leader):
    pass


@pytest.mark.parametrize(
    ("protocol", "roles"),
    [
        (SameAcceptor, [SameAcceptor, Leader]),
        (SameLeader, [Acceptor, SameLeader]),
        ({"leader": SameLeader, "acceptor": SameAcceptor}, [SameAcceptor, SameLeader]),
    ],
)
def test_a_subclass_replaces_its_role(protocol, roles):
    found = []

    def look(cluster):
        found.extend(type(cluster.machines[name].node) for name in ("acceptor-0", "leader-0"))

    run = simulate(DUEL.replace(protocol=protocol), extend=look)

    assert found == roles
    assert (run.digest, run.verdicts) == (simulate(DUEL).digest, simulate(DUEL).verdicts)


@pytest.mark.parametrize("protocol", [{"leader": SameAcceptor}, {"leader": SameLeader, "x": Quiet}])
def test_a_role_is_in_no_other_group(protocol):
    with pytest.raises(ScenarioError, match="a subclass of Acceptor as 'acceptor'"):
        DUEL.replace(protocol=protocol)


def test_a_third_protocol_brings_its_settings_and_checks():
    @dataclass(frozen=True)
    class Limits(ProtocolSettings):
        limit: int = 2

    class BelowLimit(Check):
        name = "below-limit"

        def __init__(self, limit):
            self.limit = limit

        def observers(self):
            return {PreAccept: self.on_send}

        def on_send(self, entry):
            if entry.message.number > self.limit:
                self.violate(entry.time_us, "too high", entry.index)

    class Limited(ProtocolDefinition):
        settings_type = Limits

        def further_checks(self, scenario):
            return (BelowLimit(scenario.settings.limit),)

    with registered(Limited("limited", kinds={"node": Teller})):
        scenario = TELLERS.replace(protocol="limited")

        assert simulate(scenario).verdicts["below-limit"] == "ok"
        assert simulate(scenario.with_settings(["limit=1"])).verdict == "violated"


def test_the_settings_of_paxos_are_attributes_of_a_scenario():
    assert (DUEL.acceptors, Scenario.acceptors, TELLERS.acceptors) == (3, 5, 3)
    assert dataclasses.replace(DUEL, acceptors=5) == DUEL.replace(acceptors=5) != DUEL
    assert pickle.loads(pickle.dumps(DUEL)) == DUEL  # noqa: S301 - our own
    assert not hasattr(DUEL, "aceptors")


def test_another_protocol_has_no_key_of_paxos():
    assert "check_quorum" in DUEL.to_full_dict().keys() - TELLERS.to_full_dict().keys()


@pytest.mark.parametrize("quorums", ["majority", "flexible 5 2", "grid 2 3", "grid 3 2"])
def test_checks_and_leaders_have_the_same_quorums(quorums):
    settings = Scenario(acceptors=6, quorums=quorums).settings
    rule, system = settings.quorums.rule(6), settings.quorum_system

    for size in range(7):
        for names in combinations(settings.acceptor_names, size):
            assert rule.is_phase1(names) == system.is_phase1(names)
            assert rule.is_phase2(names) == system.is_phase2(names)


def test_checks_find_a_bug_in_the_quorums_of_leaders(monkeypatch):
    monkeypatch.setattr("paxos_des.paxos.quorum.Majority.is_phase2", lambda *_: True)

    assert simulate(DUEL).verdicts["learned-chosen"] == "violated"


def test_a_sweep_counts_the_messages_and_quorums_of_any_protocol():
    scenario = TELLERS.replace(first_contact="node-2", stop_when="horizon")
    table = sweep(
        {"failed_nodes": [0, 1, 2, 3]}, scenario=scenario, replications=1, warm_up="0us", jobs=1
    )

    assert table["messages"].tolist() == [6, 6, 6, 0]  # the first request warms up
    assert table["quorum_up"].tolist() == [1, 1, 0, 0]
    assert table["availability"].tolist() == [1, 1, 1, 0]


def nobody_votes(nodes):
    assert not any(node.votes for node in nodes if isinstance(node, Acceptor))


class Guarded(Acceptor):
    invariants = (nobody_votes,)


def test_the_invariant_of_a_role_is_a_check(tmp_path):
    run = simulate(DUEL.replace(protocol=Guarded))
    run.trace.save(tmp_path / "trace.jsonl")

    assert run.first_violation.check == "nobody-votes"
    assert in_process("check", str(tmp_path / "trace.jsonl"))[0] == 1
    assert simulate(run.scenario, checks=["agreement"]).verdict == "ok"


def test_the_invariant_of_a_role_that_a_function_makes_is_not_ignored():
    with registered(MULTI_PAXOS.replace("made", acceptor=lambda _, it: Guarded(it.leaders))):
        assert "nobody_votes" in simulate(DUEL.replace(protocol="made")).first_violation.message


def test_a_role_may_send_messages_of_its_own():
    @dataclass(frozen=True)
    class Gossip:
        names: frozenset

    class Chatty(Leader):
        def on_start(self):
            self.send(self.peers, Gossip(frozenset("abcdefgh")))

    first = simulate(DUEL.replace(protocol=Chatty, horizon="1us")).trace[0]

    assert first["message"] == {"type": "Gossip", "names": list("abcdefgh")}


def test_roles_without_a_change_keep_the_digest_under_all_faults():
    scenario = Scenario.named("everything")

    assert simulate(scenario.replace(protocol=SameLeader)).digest == simulate(scenario).digest
