"""The laws of `safety`, on traces that are written message by message."""

import tracemalloc
from dataclasses import dataclass

import pytest
from checks.story import ACCEPTORS, LEADERS, Story, command

from paxos_des.checks.check import CheckContext
from paxos_des.checks.suite import LAWS
from paxos_des.paxos import Accept, Accepted, Ballot, Promise, Vote
from paxos_des.paxos.checks.own_roles import OwnRolesSuite
from paxos_des.paxos.checks.suite import CheckSuite
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.types import Command
from paxos_des.sim.events import LearnEvent, RecoverEvent
from paxos_des.sim.trace import Trace

pytestmark = pytest.mark.smoke
A, B = command(0), command(1)
FIRST, SECOND, THIRD = Ballot(1, 0), Ballot(1, 1), Ballot(2, 0)


@dataclass(frozen=True)
class Own:
    """A message of a variant."""


class Messages(Story):
    """A trace that the laws observe. Acceptors are named by their numbers."""

    def __init__(self, suite=CheckSuite, checks=LAWS, **keys):
        self.trace, self.now_us = Trace("nothing"), 0
        context = CheckContext(leaders=LEADERS, has_own_roles=True, **keys)
        self.suite = suite(Majority(3), checks, context=context)
        self.suite.observe(self.trace.observers)

    def propose(self, ballot, value, slot=0):
        self.send(LEADERS[ballot.leader], ACCEPTORS[0], Accept(slot, ballot, value))

    def votes(self, ballot, value, *numbers, slot=0):
        for number in numbers:
            self.send(f"acceptor-{number}", LEADERS[0], Accepted(slot, ballot, value))

    def promises(self, ballot, *numbers, reports=(), **covered):
        votes = tuple(Vote(0, *vote) for vote in reports)
        for number in numbers:
            promise = Promise(ballot, votes, **covered or {"slot": 0})
            self.send(ACCEPTORS[number], LEADERS[0], promise)

    def learns(self, value, slot=0):
        self.trace.add(LearnEvent, 0, LEADERS[0], slot, value)

    @property
    def broken(self):
        return {one.check: one.message for one in self.suite.violations}


@pytest.fixture
def run():
    """A run in which the first ballot has the value A."""
    run = Messages()
    run.propose(FIRST, A)
    return run


def test_a_ballot_with_two_values(run):
    run.propose(FIRST, A)
    assert run.broken == {}
    run.propose(FIRST, B)

    assert run.broken == {
        "one-value-per-ballot": "slot 0: leader-0 proposes client-0 #1 put x 1 in ballot (1, 0), "
        "but leader-0 has proposed client-0 #0 put x 0 in the same ballot"
    }


@pytest.mark.parametrize(
    ("ballot", "value", "end"),
    [(FIRST, B, "which has the value client-0 #0 put x 0"), (SECOND, A, "nothing was proposed")],
)
def test_a_vote_for_what_was_not_proposed(run, ballot, value, end):
    run.votes(ballot, value, 0)

    assert run.broken["one-value-per-ballot"].endswith(end)


def test_a_vote_may_leave_out_its_value(run):
    run.votes(FIRST, None, 0, 1)
    run.learns(A)

    assert run.broken == {}


def test_a_chosen_value_may_be_reported_with_any_ballot(run):
    run.votes(FIRST, A, 0, 1)
    run.promises(SECOND, 0, reports=[(Ballot(99, 0), A)])
    assert run.broken == {}
    run.promises(SECOND, 2, reports=[(Ballot(99, 0), B)])

    assert list(run.broken) == ["one-value-per-ballot"]


@pytest.mark.parametrize("covered", [{"slot": 0}, {"from_slot": 0}])
def test_a_promise_without_an_earlier_vote(run, covered):
    run.votes(FIRST, A, 0)
    run.promises(SECOND, 0, **covered)

    assert run.broken == {
        "true-promises": "slot 0: acceptor-0 promises ballot (1, 1) and reports no vote, but has "
        "voted for client-0 #0 put x 0 in ballot (1, 0)"
    }


@pytest.mark.parametrize("covered", [{"slot": 0}, {"from_slot": 0}])
def test_a_vote_below_a_promise(run, covered):
    run.promises(SECOND, 0, **covered)
    run.votes(FIRST, A, 0)

    assert run.broken == {
        "true-promises": "slot 0: acceptor-0 votes for client-0 #0 put x 0 in ballot (1, 0), but "
        "has promised ballot (1, 1) and reported no vote"
    }


def test_votes_that_were_recovered_but_never_sent_choose_a_value():
    run = Messages(OwnRolesSuite, ("agreement",))
    run.propose(FIRST, A)
    for acceptor in ACCEPTORS[:2]:
        run.trace.add(RecoverEvent, 0, acceptor, (), (Vote(0, FIRST, A),))

    assert 0 in run.suite.votes.chosen


def test_a_vote_may_be_sent_after_the_promise_that_reports_it(run):
    run.promises(SECOND, 0, reports=[(FIRST, A)])
    run.votes(FIRST, A, 0)

    assert run.broken == {}


def test_a_promise_says_nothing_of_earlier_slots(run):
    run.votes(FIRST, A, 0)
    run.promises(SECOND, 0, 1, from_slot=1)
    run.votes(FIRST, A, 1)

    assert run.broken == {}


def test_a_promise_that_comes_after_the_value_of_its_ballot_is_not_judged(run):
    run.votes(FIRST, A, 0)
    run.propose(SECOND, A)
    run.promises(SECOND, 0)

    assert run.broken == {}


def test_of_a_chosen_value_only_the_votes_that_chose_it_have_to_be_reported(run):
    run.votes(FIRST, A, 0, 1, 2)
    run.promises(SECOND, 2)
    assert run.broken == {}
    run.promises(SECOND, 1)

    assert list(run.broken) == ["true-promises"]


def test_another_value_while_a_quorum_can_still_choose_the_first(run):
    run.promises(THIRD, 2)
    run.propose(Ballot(2, 1), B)

    assert run.broken == {
        "safe-proposals": "slot 0: leader-1 proposes client-0 #1 put x 1 in ballot (2, 1), but "
        "acceptor-0 and acceptor-1 can still choose client-0 #0 put x 0 in ballot (1, 0)"
    }
    assert run.suite.violations[0].evidence == (0, 2)


def test_the_lower_ballot_may_get_its_value_later():
    run = Messages()
    run.propose(SECOND, B)
    run.propose(FIRST, A)

    assert "leader-1 has proposed client-0 #1" in run.broken["safe-proposals"]


def test_another_value_is_safe_until_votes_show_that_the_first_can_be_chosen(run):
    run.promises(SECOND, 0, 1)
    run.propose(SECOND, B)
    run.votes(FIRST, A, 2)
    assert run.broken == {}
    run.votes(FIRST, A, 1)

    assert "acceptor-1 and acceptor-2 have chosen client-0 #0" in run.broken["safe-proposals"]


def test_the_same_value_needs_no_promise(run):
    run.propose(SECOND, A)

    assert run.broken == {}


@pytest.mark.parametrize(
    ("ballots", "is_safe"),
    [
        ((FIRST, FIRST), True),
        ((FIRST, SECOND), True),
        ((SECOND, THIRD), True),
        ((FIRST, THIRD), False),
    ],
)
def test_the_votes_for_a_learned_value_have_no_other_ballot_between_them(run, ballots, is_safe):
    for number, ballot in enumerate(ballots):
        run.propose(ballot, A)
        run.votes(ballot, A, number)
    run.learns(A)

    assert list(run.broken) == ([] if is_safe else ["learned-voted"])


def test_a_learned_value_with_one_vote(run):
    run.votes(FIRST, A, 1, 1)
    run.learns(A)

    assert run.broken == {
        "learned-voted": "slot 0: leader-0 learns client-0 #0 put x 0, which needs the votes of 2 "
        "of acceptor-0, acceptor-1 and acceptor-2 in one ballot, but has only those of acceptor-1 "
        "in ballot (1, 0)"
    }


def test_the_quorums_of_a_slot_follow_a_change_of_the_acceptors():
    run = Messages(reconfiguration_lag=1)
    change = Command("client-1", 0, ("reconfigure", ("acceptor-2", "acceptor-3", "acceptor-4")))
    for slot, value, voters in ((0, change, (0, 1)), (1, A, (3, 4)), (2, B, (1, 2))):
        assert run.broken == {}
        run.propose(FIRST, value, slot)
        run.votes(FIRST, value, *voters, slot=slot)
        run.learns(value, slot)

    assert list(run.broken) == ["learned-voted"]


def test_a_message_of_another_type_may_be_a_vote_or_a_promise(run):
    run.send(ACCEPTORS[0], LEADERS[0], Own())
    run.send(ACCEPTORS[1], LEADERS[0], Own())
    run.learns(A)
    run.propose(SECOND, B)

    assert [run.suite.verdicts[law] for law in LAWS] == ["ok", "ok", "not checked", "not checked"]


@pytest.mark.parametrize(
    ("has_other_data", "verdict"), [(False, "violated"), (True, "not checked")]
)
def test_such_a_message_tells_of_the_usual_records_and_of_no_other_vote(
    run, has_other_data, verdict
):
    for name in ACCEPTORS:
        run.vote(name, 0, A)
        run.send(name, LEADERS[0], Own())
    run.learns(A)
    assert run.suite.verdicts["learned-voted"] == "ok"
    run.propose(FIRST, B, slot=1)
    for name in ACCEPTORS:
        if has_other_data:
            run.trace.add_write(0, name, (("mine", None, (1, FIRST, B), False),))
        run.send(name, LEADERS[0], Own())
    run.learns(B, slot=1)

    assert run.suite.verdicts["learned-voted"] == verdict


@pytest.mark.parametrize("link", [(LEADERS[1], ACCEPTORS[0]), (ACCEPTORS[0], LEADERS[1])])
@pytest.mark.parametrize(("value", "broken"), [(A, []), (B, ["safe-proposals"])])
def test_after_such_a_message_the_proposal_shows_whether_a_vote_may_be_left_out(
    run, link, value, broken
):
    run.votes(FIRST, A, 0, 1)
    run.send(*link, Own())
    run.promises(SECOND, 0, 2)
    run.propose(SECOND, value)

    assert (run.suite.verdicts["true-promises"], list(run.broken)) == ("not checked", broken)


def test_no_such_message_excuses_a_vote_below_a_promise(run):
    run.send(LEADERS[1], ACCEPTORS[0], Own())
    run.promises(SECOND, 0)
    run.votes(FIRST, A, 0)

    assert list(run.broken) == ["true-promises"]


def test_a_message_from_before_the_proposal_is_no_vote():
    run = Messages()
    for name in ACCEPTORS:
        run.send(name, LEADERS[0], Own())
    run.propose(FIRST, A)
    run.learns(A)

    assert list(run.broken) == ["learned-voted"]


def test_votes_show_the_value_that_a_message_of_another_type_has_proposed():
    run = Messages()
    run.send(LEADERS[0], ACCEPTORS[0], Own())
    run.votes(FIRST, A, 0, 1)
    run.learns(A)
    assert run.broken == {}
    run.votes(SECOND, B, 2)

    assert "acceptor-2 has voted for client-0 #1" in run.broken["safe-proposals"]


def growth(*, truncates):
    """Return the bytes that 1,000 further slots cost. Each tenth has a new ballot."""
    run, used = Messages(), []
    tracemalloc.start()
    for slot in range(1_201):
        ballot = Ballot(1 + slot // 10, 0)
        if slot in (200, 1_200):
            used.append(tracemalloc.get_traced_memory()[0])
        run.promises(ballot, 0, 1, 2, **({"slot": slot} if slot % 10 else {"from_slot": slot}))
        run.propose(ballot, A, slot)
        run.votes(ballot, A, 0, 1, 2, slot=slot)
        run.learns(A, slot)
        for leader in LEADERS if truncates and slot % 100 == 99 else ():
            run.snapshot(leader, slot + 1)
    tracemalloc.stop()
    assert run.broken == {}
    return used[1] - used[0]


def test_memory_is_flat_where_slots_are_truncated():
    assert growth(truncates=True) < 1_000 * 20
    assert growth(truncates=False) > 1_000 * 500
