"""The `durability` check, on traces that are written by hand."""

from typing import Any

import pytest
from checks.story import ACCEPTORS, HIGH, LEADERS, LOW, Stories, Story, command

from paxos_des.checks.values import describe_value
from paxos_des.paxos.messages import Accept
from paxos_des.paxos.types import Ballot, Command, Vote
from paxos_des.sim.events import CrashEvent, RestartEvent

pytestmark = pytest.mark.smoke
A0, A1, A2 = ACCEPTORS
L0, L1 = LEADERS
X, Y = command(0), command(1)
HIGHEST = Ballot(3, 0)

STORIES = Stories()


def test_each_story_violates_the_checks_that_it_says() -> None:
    STORIES.assert_violated()


def crash_a_voter(story: Story) -> None:
    """Let acceptor-0 vote for X in slot 0, promise more, and crash."""
    story.invoke(X)
    story.invoke(Y)
    story.promise(A0, LOW)
    story.vote(A0, 0, X)
    story.promise(A0, HIGH, slot=3)
    story.fault(CrashEvent, A0)
    story.fault(RestartEvent, A0)


def learn_four(story: Story) -> None:
    for slot in range(4):
        story.pass_through(slot)


# An acceptor that recovers.


@STORIES.breaking()
def an_acceptor_recovers_all_that_it_had(story: Story) -> None:
    crash_a_voter(story)
    story.recover(A0, (Vote(0, LOW, X),), to_all=LOW, promised={3: HIGH})


@STORIES.breaking()
def an_acceptor_recovers_also_what_it_had_told_nobody(story: Story) -> None:
    crash_a_voter(story)
    story.recover(A0, (Vote(0, HIGH, Y), Vote(1, LOW, X)), to_all=HIGH)
    story.say_promise(A0, HIGHEST, slot=7)


def test_an_acceptor_that_recovers_without_something_is_seen() -> None:
    whole: dict[str, Any] = {"votes": (Vote(0, LOW, X),), "to_all": LOW, "promised": {3: HIGH}}
    for kept, lost in (
        ({"votes": ()}, "its vote for client-0 #0"),
        ({"votes": (Vote(0, Ballot(0, 1), X),)}, "its vote"),
        ({"votes": (Vote(0, LOW, Y),)}, "its vote"),
        ({"to_all": None}, "its promise of ballot (1, 0) for all slots"),
        ({"promised": {3: LOW}}, "its promise of ballot (2, 1) in slot 3"),
    ):
        story = Story()
        crash_a_voter(story)
        story.recover(A0, **{**whole, **kept})

        assert "durability" in story.violated, kept
        assert lost in story.message("durability"), kept


@STORIES.breaking()
def a_recovered_vote_counts_though_nobody_was_told_of_it(story: Story) -> None:
    story.invoke(X)
    story.vote(A1, 0, X)
    story.recover(A0, (Vote(0, LOW, X),))
    story.learn(L0, 0, X)


@STORIES.breaking("durability")
def a_vote_that_was_told_of_is_lost_though_it_was_never_durable(story: Story) -> None:
    story.promise(A0, LOW)
    story.say_accepted(A0, 0, X)
    story.recover(A0, to_all=LOW)


@STORIES.breaking("durability")
def an_acceptor_votes_after_it_refused_to_recover(story: Story) -> None:
    crash_a_voter(story)
    story.recover(A0, refused="sector 2 is rotten")
    assert story.violated == set()
    story.vote(A0, 5, X)
    assert "refused" in story.message("durability")


# What an acceptor has truncated.


@STORIES.breaking()
def an_acceptor_need_not_recover_what_it_said_that_it_truncated(story: Story) -> None:
    crash_a_voter(story)
    story.truncate(1, A0)
    story.recover(A0, to_all=LOW, promised={3: HIGH})


@STORIES.breaking("durability")
def an_acceptor_votes_in_a_truncated_slot(story: Story) -> None:
    crash_a_voter(story)
    story.truncate(1, A0)
    story.vote(A0, 0, X, ballot=HIGH)


@STORIES.breaking("durability")
def an_acceptor_promises_a_truncated_slot(story: Story) -> None:
    crash_a_voter(story)
    story.truncate(1, A0)
    story.say_promise(A0, HIGHEST, slot=0)


@STORIES.breaking("durability")
def an_acceptor_promises_all_slots_from_a_truncated_one_on(story: Story) -> None:
    crash_a_voter(story)
    story.truncate(1, A0)
    story.say_promise(A0, HIGHEST, from_slot=1)
    assert story.violated == set()
    story.say_promise(A0, HIGHEST, from_slot=0)


# A leader that restarts.


@STORIES.breaking()
def a_leader_restarts_from_its_snapshot(story: Story) -> None:
    learn_four(story)
    story.snapshot(L0, 2)
    story.fault(RestartEvent, L0)
    story.learn(L0, 2, command(2))
    story.apply(L0, 2, command(2), 2)


@STORIES.breaking("durability")
def a_leader_restarts_below_its_snapshot(story: Story) -> None:
    learn_four(story)
    story.snapshot(L0, 2)
    story.fault(RestartEvent, L0)
    story.learn(L0, 1, command(1))


@STORIES.breaking()
def a_leader_without_a_snapshot_restarts_from_nothing(story: Story) -> None:
    learn_four(story)
    story.fault(RestartEvent, L0)
    story.learn(L0, 0, command(0))


@STORIES.breaking("durability")
def a_leader_learns_below_the_snapshot_that_it_installed(story: Story) -> None:
    learn_four(story)
    story.install(L0, 4)
    story.learn(L0, 3, command(3))


@STORIES.breaking("durability")
def a_leader_learns_what_it_truncated(story: Story) -> None:
    learn_four(story)
    story.truncate(4, L0)
    story.learn(L0, 3, command(3))


@STORIES.breaking("durability", "in-order-apply")
def a_leader_installs_an_older_snapshot(story: Story) -> None:
    learn_four(story)
    story.install(L0, 4)
    story.install(L0, 3, "another")


@STORIES.breaking("agreement", "stable-history", "learned-chosen")
def a_leader_learns_another_value_after_a_crash(story: Story) -> None:
    """Only this leader has learned the slot, so it is compared with its own past."""
    story.invoke(X)
    story.invoke(Y)
    story.choose(0, X)
    story.learn(L0, 0, X)
    story.fault(CrashEvent, L0)
    story.fault(RestartEvent, L0)
    story.learn(L0, 0, Y)


@pytest.mark.parametrize("first", [L0, L1])
def test_leaders_disagree_whoever_learned_first(first: str) -> None:
    """Both have learned an earlier slot before, in this order."""
    story = Story()
    learn_four(story)
    later = L1 if first == L0 else L0
    story.learn(first, 4, X)
    story.learn(later, 4, Y)

    assert story.message("agreement") == (
        f"slot 4: {first} learned {describe_value(X)}, and {later} learned {describe_value(Y)}"
    )


# Answers.


@STORIES.breaking("durability")
def a_client_is_answered_before_its_command_is_chosen(story: Story) -> None:
    story.invoke(X)
    story.vote(A0, 0, X)
    story.complete(X, 0)


def test_another_value_learned_where_a_command_was_answered_is_seen() -> None:
    story = Story()
    learn_four(story)
    story.choose(0, command(1))
    story.learn(L1, 0, command(1))

    assert "durability" in story.violated


# Snapshots, and what all nodes have truncated.


@STORIES.breaking("agreement")
def two_snapshots_of_the_same_slots_differ(story: Story) -> None:
    learn_four(story)
    story.snapshot(L0, 4)
    story.snapshot(L1, 3, "d")
    assert story.violated == set()
    story.install(L1, 4, "d")


@STORIES.breaking("agreement")
def two_snapshots_differ_at_the_slot_below_which_all_have_truncated(story: Story) -> None:
    learn_four(story)
    story.snapshot(L0, 4)
    story.truncate(4)
    story.install(L1, 4, "d")


@STORIES.breaking("ballots")
def a_ballot_has_two_values_in_the_first_slot_that_is_left(story: Story) -> None:
    learn_four(story)
    for ballot in (LOW, HIGH):
        for acceptor in (A0, A1):
            story.say_promise(acceptor, ballot, from_slot=4)
        story.finish_phase_1(ballot)
    story.send(L0, A0, Accept(4, LOW, X))
    story.send(L1, A0, Accept(4, HIGH, X))
    story.truncate(4)
    assert story.violated == set()
    story.send(L1, A1, Accept(4, HIGH, Y))


@STORIES.breaking("durability")
def an_acceptor_votes_where_all_have_truncated(story: Story) -> None:
    learn_four(story)
    story.truncate(4)
    assert not story.suite.votes.chosen
    story.vote(A1, 0, Y, ballot=HIGH)


@STORIES.breaking("durability")
def a_leader_learns_where_all_have_truncated(story: Story) -> None:
    learn_four(story)
    story.truncate(4)
    story.learn(L1, 0, Y)


@STORIES.breaking()
def a_retried_command_is_chosen_again_after_its_slot_was_truncated(story: Story) -> None:
    learn_four(story)
    story.truncate(4)
    story.choose(4, command(0))
    story.learn(L0, 4, command(0))
    story.apply(L0, 4, command(0), again=1)
    assert story.suite.votes.commands.count == 4
    assert story.suite.votes.slots == 5


def test_checks_truncate_what_every_node_that_spoke_has_truncated() -> None:
    silent = Story(acceptors=5)
    silent.pass_through(0)
    silent.truncate(1, *LEADERS, *ACCEPTORS)
    assert not silent.suite.votes.chosen

    story = Story()
    learn_four(story)
    story.truncate(4, L0, *ACCEPTORS)
    assert len(story.suite.votes.chosen) == 4
    story.install(L1, 4)
    assert len(story.suite.votes.chosen) == 4, "the installed snapshot is not durable yet"
    story.snapshot(L1, 4)
    assert not story.suite.votes.chosen


def test_votes_count_by_the_acceptors_of_their_slot() -> None:
    """Two of three acceptors are a quorum in slot 0, and both new acceptors from slot 2 on."""
    change = Command(X.client, X.sequence, ("reconfigure", ("acceptor-1", "acceptor-7")))
    story = Story(reconfiguration_lag=2)
    story.invoke(change)
    story.invoke(Y)
    story.vote(A0, 0, change)
    story.vote(A1, 0, change)
    for acceptor in ACCEPTORS:
        story.vote(acceptor, 1, Y)
        story.vote(acceptor, 2, Y)

    assert set(story.suite.votes.chosen) == {0, 1}
    story.vote("acceptor-7", 2, Y)
    assert set(story.suite.votes.chosen) == {0, 1, 2}
