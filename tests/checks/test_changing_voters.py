"""Every tool counts a slot's votes among its `voters`, and reports cite only selected checks."""

import pytest
from shell import in_process

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.search import Failure, explore, fuzz
from paxos_des.sweep import sweep

pytestmark = pytest.mark.usefixtures("no_fresh_process")

VOTERS = [("node-1", "node-2", "node-3"), ("node-3", "node-4")]
"""By slot."""


class Member(Node):
    """The first node gets one slot decided after the other. It asks for `votes` in each."""

    params = {"votes": 2, "names_voters": True}  # noqa: RUF012

    def on_start(self):
        self.slot, self.votes = 0, set()
        if self.name == "node-0":
            self.send(VOTERS[0][: self.params["votes"]], ("accept", 0))

    def on_message(self, sender, message):
        kind, slot = message
        if kind == "accept":
            self.emit(PromiseMade(1))
            voters = VOTERS[slot] if self.params["names_voters"] else None
            self.emit(VoteCast(slot, 1, "x", voters=voters))
            self.send(sender, ("accepted", slot))
        elif slot == self.slot:
            self.votes.add(sender)
            if len(self.votes) == self.params["votes"]:
                self.decide(slot)

    def decide(self, slot):
        self.learned(slot, "x")
        self.slot, self.votes = slot + 1, set()
        if slot == 0:
            self.send(VOTERS[1][: self.params["votes"]], ("accept", 1))


class Disagrees(Member):
    def decide(self, slot):
        self.learned(slot, "x")
        self.learned(slot, "y")


def cluster(protocol=Member, **params):
    return Scenario(protocol=protocol, nodes=5, requests=0, params=params)


@pytest.mark.parametrize(
    ("params", "verdict"),
    [({}, "ok"), ({"votes": 1}, "violated"), ({"names_voters": False}, "violated")],
)
def test_a_run_and_an_exploration_count_the_same_quorums(params, verdict):
    scenario = cluster(**params)

    assert simulate(scenario).verdicts["learned-chosen"] == verdict
    assert (explore(scenario).verdict == "violated") == (verdict == "violated")


def test_the_table_of_a_slot_has_its_voters_and_their_quorum():
    run = simulate(cluster(Disagrees))

    rows = [line.split() for line in run.explain().splitlines()]

    header = rows.index(["slot", "0", *VOTERS[0]])
    assert rows[header + 1] == ["1", "x", "x", "chosen"]


def test_the_statistics_count_the_quorums_of_the_voters():
    assert simulate(cluster()).stats.chosen_slots == 2


class Alone(Node):
    """It is the only voter for the requests that it gets."""

    def on_request(self, request):
        slot = request.client, request.number
        self.emit(VoteCast(slot, 1, request, voters=[self.name]))
        self.learned(slot, request)
        self.reply(request)


def test_a_sweep_has_a_quorum_while_the_voters_are_up():
    keys = {"failed_nodes": 2, "first_contact": "node-2", "horizon": "4s"}

    table = sweep({}, protocol=Alone, replications=1, ignore=["all"], **keys)

    assert table["quorum_up"][0] == 1


@pytest.mark.parametrize("checks", [["agreement"], ["agreement", "ballots"], ["safety"]])
def test_a_report_cites_no_check_that_was_not_selected(checks, tmp_path):
    scenario = cluster(Disagrees, names_voters=False)
    run = simulate(scenario, checks=checks)
    found = fuzz(scenario, 1, checks=checks, shrink=False).bugs[0].failure
    found.save(file := tmp_path / "failure.json")

    texts = run.explain(), found.explain(), in_process("show", str(file))[1]

    assert [("is violated" in text, "learned-chosen" in text) for text in texts] == [
        (True, False)
    ] * 3


def test_a_report_cites_an_earlier_violation_of_a_selected_check():
    scenario = cluster(Disagrees, names_voters=False)

    assert "learned-chosen" in Failure.of(scenario, (), "agreement").explain()
