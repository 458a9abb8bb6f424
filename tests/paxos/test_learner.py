"""The learner: a value is chosen once one quorum of acceptors has voted for it in one ballot."""

from itertools import permutations

import pytest
from roles import command

from paxos_des.names import acceptor_name
from paxos_des.paxos.learner import Learned, Learner
from paxos_des.paxos.quorum import Grid, Majority
from paxos_des.paxos.types import NOOP, Ballot

pytestmark = pytest.mark.smoke
LOW, HIGH = Ballot(1, 1), Ballot(2, 0)
X = command(0)
A, B, C = (acceptor_name(index) for index in range(3))


def test_learns_once_by_the_vote_that_completes_a_quorum() -> None:
    """PMS 2.3: "a learner must find out that a proposal has been accepted by a majority of
    acceptors"."""
    for order in permutations((A, B, C)):
        learner = a_learner()

        learned = [learner.on_vote(voter, 0, LOW, X) for voter in (order[0], *order)]

        assert learned == [None, None, Learned(0, X, LOW, order[:2]), None]
        assert learner.learned == {0: X}
        assert learner.on_vote(A, 0, HIGH, X) is None
        assert learner._voters == {}


def test_votes_of_different_ballots_or_slots_do_not_add_up_even_for_one_value() -> None:
    learner = a_learner()

    assert learner.on_vote(A, 0, LOW, X) is None
    assert learner.on_vote(B, 0, HIGH, X) is None
    assert learner.on_vote(B, 1, LOW, X) is None
    assert learner.on_vote(C, 0, LOW, X) == Learned(0, X, LOW, (A, C))


def test_the_first_unlearned_slot_waits_for_the_gap_before_it() -> None:
    learner = a_learner()
    firsts = []
    for slot in (1, 2, 4, 0, 3):
        for voter in (A, B):
            learner.on_vote(voter, slot, LOW, command(slot))
        firsts.append(learner.first_unlearned)

    assert firsts == [0, 0, 0, 3, 5]


def test_a_command_that_was_chosen_twice_counts_in_the_slot_that_was_learned_first() -> None:
    learner = a_learner()
    for slot, value in ((5, X), (3, X), (4, NOOP)):
        for voter in (A, B):
            learner.on_vote(voter, slot, LOW, value)

    assert learner.learned == {5: X, 3: X, 4: NOOP}
    assert learner.slots_of == {("client-0", 0): 5}


def test_a_grid_chooses_by_a_whole_column_however_many_voted_elsewhere() -> None:
    """Places 0 1 2 over 3 4 5: a column is 0 and 3, 1 and 4, or 2 and 5."""
    learner = Learner(Grid(acceptors=6, rows=2, columns=3))
    for index in (0, 1, 2):
        assert learner.on_vote(acceptor_name(index), 0, LOW, X) is None

    learned = learner.on_vote(acceptor_name(4), 0, LOW, X)

    assert learned is not None
    assert learned.votes == tuple(acceptor_name(index) for index in (0, 1, 2, 4))


def test_installing_a_snapshot_forgets_votes_below_it_only() -> None:
    learner = a_learner()
    for slot in (4, 5):
        learner.on_vote(A, slot, LOW, X)

    learner.install(5, "chain")

    assert learner._voters == {5: {LOW: {A: None}}}
    assert learner.on_vote(B, 5, LOW, X) == Learned(5, X, LOW, (A, B))


def a_learner() -> Learner:
    return Learner(Majority(3))


def test_forgets_the_voters_of_a_slot_that_it_is_told():
    learner = a_learner()
    learner.on_vote(A, 0, LOW, X)

    assert learner.on_told(0, X)
    assert learner.voters(0, LOW) == {}
