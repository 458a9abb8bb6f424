"""The check `proposals`: a leader proposes what a quorum of promises allows, and nothing else."""

import pytest
from checks.story import ACCEPTORS, HIGH, LEADERS, LOW, Story, command
from syrupy.assertion import SnapshotAssertion

from paxos_des.paxos.messages import Accept, Nack, Promise
from paxos_des.paxos.types import Ballot, Vote

pytestmark = pytest.mark.smoke
LEADER = LEADERS[1]
VOTES = (Vote(0, Ballot(1, 0), command(0)), Vote(0, Ballot(1, 1), command(1)))


def story_with(*reports: tuple[Vote, ...]) -> Story:
    """Let an acceptor for each report promise `HIGH`, and the leader use these promises."""
    story = Story()
    for acceptor, votes in zip(ACCEPTORS, reports, strict=False):
        story.send(acceptor, LEADER, Promise(HIGH, votes, slot=0))
    story.finish_phase_1(HIGH, ACCEPTORS[: len(reports)], slot=0)
    return story


def propose(story: Story, number: int) -> bool:
    """Propose a command in slot 0; return whether the check passes."""
    story.send(LEADER, ACCEPTORS[0], Accept(0, HIGH, command(number)))
    return "proposals" not in story.violated


@pytest.mark.parametrize(
    ("reports", "allowed"),
    [
        (((), ()), {0, 1, 2}),
        ((VOTES[:1], ()), {0}),
        ((VOTES[:1], VOTES[1:]), {1}),
        ((VOTES[1:], VOTES[:1]), {1}),
    ],
)
def test_the_value_is_that_of_the_highest_reported_vote(
    reports: tuple[tuple[Vote, ...], ...], allowed: set[int]
) -> None:
    assert {number for number in range(3) if propose(story_with(*reports), number)} == allowed


def test_one_promise_is_no_quorum(snapshot: SnapshotAssertion) -> None:
    story = story_with(())

    assert not propose(story, 0)
    assert story.message("proposals") == snapshot


def test_a_refusal_is_no_promise(snapshot: SnapshotAssertion) -> None:
    story = Story()
    story.send(ACCEPTORS[0], LEADER, Promise(HIGH, (), slot=0))
    story.send(ACCEPTORS[1], LEADER, Nack(HIGH, Ballot(3, 0), slot=0))
    story.finish_phase_1(HIGH, ACCEPTORS[:2], slot=0)

    assert story.message("proposals") == snapshot


def test_a_proposal_needs_phase_1(snapshot: SnapshotAssertion) -> None:
    story = Story()
    story.send(LEADERS[0], ACCEPTORS[0], Accept(0, LOW, command(0)))

    assert story.message("proposals") == snapshot


def test_phase_1_does_not_end_again_after_a_proposal(snapshot: SnapshotAssertion) -> None:
    story = story_with((), ())
    assert propose(story, 0)
    story.finish_phase_1(HIGH, ACCEPTORS[:2], slot=0)

    assert story.message("proposals") == snapshot


def test_an_accept_may_be_sent_again() -> None:
    story = story_with(VOTES[:1], ())

    assert [propose(story, 0) for _ in range(3)] == [True] * 3
