"""The `exactly-once` and `in-order-apply` checks, on traces that are written by hand."""

from checks.story import LEADERS, Stories, Story, command

from paxos_des.sim.events import RestartEvent

L0, L1 = LEADERS
X, Y = command(0), command(1)

STORIES = Stories()


def test_each_story_violates_the_checks_that_it_says() -> None:
    STORIES.assert_violated()


def choose(story: Story, *values: object) -> None:
    """Choose these values from slot 0 on, and let both leaders learn them."""
    for number in range(3):
        story.invoke(command(number))
    for slot, value in enumerate(values):
        story.choose(slot, value)  # type: ignore[arg-type] # commands and no-ops
        for leader in LEADERS:
            story.learn(leader, slot, value)  # type: ignore[arg-type]


def apply_noops(story: Story) -> None:
    """Let leader-0 apply three of five slots."""
    choose(story, "noop", "noop", "noop", "noop", "noop")
    for slot in range(3):
        story.apply(L0, slot, "noop")


# Exactly once.


@STORIES.breaking()
def two_replicas_do_the_same(story: Story) -> None:
    choose(story, X, "noop", X, Y)
    for leader in LEADERS:
        story.apply(leader, 0, X, 10)
        story.apply(leader, 1, "noop")
        story.apply(leader, 2, X, 10, again=1)
        story.apply(leader, 3, Y, 11)
    story.complete(X, 0, 10)
    story.complete(Y, 3, 11)


@STORIES.breaking("exactly-once")
def a_command_takes_effect_twice_though_the_first_slot_is_truncated(story: Story) -> None:
    choose(story, X, X)
    for leader in LEADERS:
        story.apply(leader, 0, X, 10)
    story.truncate(1)
    story.apply(L0, 1, X, 10)


@STORIES.breaking("exactly-once")
def a_command_is_repeated_that_never_took_effect(story: Story) -> None:
    choose(story, X)
    story.apply(L0, 0, X, 10, again=1)


@STORIES.breaking()
def a_command_that_was_answered_under_a_lease_is_refused_later(story: Story) -> None:
    choose(story, X)
    story.complete(X, None, 7)
    story.apply(L0, 0, X, again=1)


@STORIES.breaking("exactly-once")
def two_replicas_have_different_results(story: Story) -> None:
    choose(story, X)
    story.apply(L0, 0, X, 10)
    story.apply(L1, 0, X, 11)


@STORIES.breaking("exactly-once")
def to_one_of_two_replicas_a_command_is_a_repetition(story: Story) -> None:
    choose(story, X)
    story.apply(L0, 0, X, 10)
    story.apply(L1, 0, X, 10, again=1)


@STORIES.breaking("exactly-once")
def a_replica_has_another_result_after_a_restart(story: Story) -> None:
    choose(story, X)
    story.apply(L0, 0, X, 1)
    story.fault(RestartEvent, L0)
    story.apply(L0, 0, X, True)


@STORIES.breaking("exactly-once")
def a_repetition_has_another_result(story: Story) -> None:
    choose(story, X, X, X)
    story.apply(L0, 0, X, 10)
    story.apply(L0, 1, X, None, again=1)
    assert story.violated == set()
    story.apply(L0, 2, X, 11, again=1)


@STORIES.breaking("exactly-once")
def a_client_gets_another_result(story: Story) -> None:
    choose(story, X, Y)
    story.apply(L0, 0, X, 10)
    story.complete(X, 0, 11)


@STORIES.breaking("exactly-once", "durability")
def a_client_is_answered_for_another_slot(story: Story) -> None:
    choose(story, X, Y)
    story.apply(L0, 0, X, 10)
    story.apply(L0, 1, Y, 12)
    story.complete(X, 1, 10)


@STORIES.breaking("exactly-once")
def a_client_is_answered_before_anyone_applied_its_command(story: Story) -> None:
    choose(story, X, Y)
    story.apply(L0, 0, X, 10)
    story.complete(Y, 1, 10)


# In order.


@STORIES.breaking("in-order-apply")
def a_replica_skips_a_slot(story: Story) -> None:
    apply_noops(story)
    story.apply(L0, 4, "noop")


@STORIES.breaking("in-order-apply")
def a_replica_applies_a_slot_twice(story: Story) -> None:
    apply_noops(story)
    story.apply(L0, 2, "noop")


@STORIES.breaking("in-order-apply")
def a_replica_does_not_begin_with_the_first_slot(story: Story) -> None:
    apply_noops(story)
    story.apply(L1, 1, "noop")


@STORIES.breaking("in-order-apply")
def a_replica_applies_what_it_did_not_learn(story: Story) -> None:
    choose(story, X)
    story.choose(1, Y)
    story.apply(L0, 0, X, 10)
    story.apply(L0, 1, Y, 11)
    assert "had learned nothing" in story.message("in-order-apply")


@STORIES.breaking("in-order-apply")
def replicas_go_on_from_a_snapshot_of_their_own_or_an_installed_one(story: Story) -> None:
    apply_noops(story)
    story.snapshot(L0, 2)
    story.fault(RestartEvent, L0)
    story.apply(L0, 2, "noop")
    story.install(L1, 3)
    story.apply(L1, 3, "noop")
    assert story.violated == set()
    story.apply(L1, 3, "noop")


@STORIES.breaking("in-order-apply")
def a_replica_restarts_below_its_snapshot(story: Story) -> None:
    apply_noops(story)
    story.snapshot(L0, 2)
    story.fault(RestartEvent, L0)
    story.apply(L0, 1, "noop")


@STORIES.breaking("in-order-apply")
def a_replica_restarts_above_all_that_it_applied(story: Story) -> None:
    apply_noops(story)
    story.snapshot(L0, 2)
    story.fault(RestartEvent, L0)
    story.apply(L0, 4, "noop")


@STORIES.breaking()
def a_replica_restarts_from_a_snapshot_that_nobody_was_told_of(story: Story) -> None:
    apply_noops(story)
    story.fault(RestartEvent, L0)
    story.apply(L0, 3, "noop")
