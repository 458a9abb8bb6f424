"""The checks of voted values see every new value, even after one is chosen in the slot."""

import pytest
from checks.story import HIGH, LOW, Story, command

from paxos_des.names import acceptor_name
from paxos_des.paxos.records import Promised
from paxos_des.paxos.types import Ballot, Command, Value

pytestmark = pytest.mark.smoke
X, Y = command(0), command(1)
ONE, TRUE = Command("client-0", 0, ("put", "x", 1)), Command("client-0", 0, ("put", "x", True))

Votes = list[tuple[int, Ballot, Value]]
"""Acceptors by index, each with the ballot and value of its vote in slot 0."""
CHOSEN: Votes = [(0, LOW, X), (1, LOW, X), (2, LOW, X)]


def violated(votes: Votes, *invoked: Command) -> set[str]:
    """Return the checks that these votes of five acceptors violate."""
    story = Story(acceptors=5)
    for asked in invoked:
        story.invoke(asked)
    for index, ballot, value in votes:
        story.vote(acceptor_name(index), 0, value, ballot=ballot)
    return story.violated


def test_two_values_in_a_ballot_are_seen_whoever_votes_for_them() -> None:
    rows: tuple[Votes, ...] = (
        [(0, LOW, X), (1, LOW, Y)],
        [*CHOSEN, (3, LOW, Y)],
        [*CHOSEN, (3, HIGH, X), (4, HIGH, Y)],
        [*CHOSEN, (3, HIGH, Y), (4, HIGH, X)],
        [(0, LOW, X), (9, LOW, Y)],  # not an acceptor of the cluster
    )
    for votes in rows:
        assert violated(votes, X, Y) == {"ballots"}, votes
    assert violated([*CHOSEN, (3, HIGH, X), (4, HIGH, X), (0, HIGH, X)], X) == set()


def test_a_vote_for_what_nobody_asked_for_is_seen_whoever_casts_it() -> None:
    rows: tuple[Votes, ...] = ([(0, LOW, X)], CHOSEN, [(9, LOW, X)])
    for votes in rows:
        assert violated(votes, Y) == {"validity"}, votes


def test_true_is_another_value_than_1_though_they_are_equal_in_python() -> None:
    ones: Votes = [(0, LOW, ONE), (1, LOW, ONE), (2, LOW, ONE)]

    assert "ballots" in violated([*ones, (3, LOW, TRUE)], ONE)


def test_a_lowered_promise_names_its_first_slot():
    story = Story()
    for ballot in (HIGH, LOW):
        story.trace.add_write(
            0, "acceptor-0", (("promised", None, Promised(ballot, from_slot=4), False),)
        )

    assert story.message("promises").startswith("all slots from 4 on")
