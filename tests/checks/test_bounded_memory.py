"""Checks drop what the nodes have truncated, so their memory does not grow."""

import tracemalloc

from checks.story import ACCEPTORS, LEADERS, Story
from failures import duel_failure

from paxos_des import Scenario, simulate
from paxos_des.cluster.result import StatsCollector

SNAPSHOT_EVERY = 500


def growth(first: int, last: int, *, truncates: bool) -> int:
    """Return how much the memory of all checks grows between two slots, in bytes."""
    story = Story()
    StatsCollector(story.trace, story.suite.votes)
    used = {}
    tracemalloc.start()
    for slot in range(last + 1):
        story.now_us += 10
        if slot in (first, last):
            used[slot] = tracemalloc.get_traced_memory()[0]
        story.pass_through(slot)
        if truncates and slot % SNAPSHOT_EVERY == SNAPSHOT_EVERY - 1:
            for leader in LEADERS:
                story.snapshot(leader, slot + 1, str(slot))
            story.truncate(slot + 1, *ACCEPTORS, *LEADERS)
    tracemalloc.stop()
    assert story.violated == set()
    assert story.suite.votes.slots == last + 1
    return used[last] - used[first]


def test_memory_is_flat_where_slots_are_truncated_and_grows_where_they_are_not() -> None:
    """Only two latencies per command are kept, with 8 bytes each."""
    assert growth(600, 1_600, truncates=True) < 1_000 * 100
    assert growth(600, 1_600, truncates=False) > 1_000 * 500


def test_evidence_is_not_kept_but_found_by_repeating_the_run() -> None:
    failure = duel_failure()
    run = failure.replay("nothing")

    assert run.first_violation is not None
    assert len(run.first_violation.evidence) == 1
    assert len(run.violations[0].evidence) == 2
    assert run.violations == failure.replay("trace").violations


def test_the_evidence_for_a_vote_is_about_the_same_slot() -> None:
    scenario = Scenario.named("duel").replace(
        protocol="accept-below-promise", phase1="stable", max_slots="unbounded", requests=20,
        drop=0.5, retransmit_timeout="20ms", backoff_min="1ms", backoff_max="10ms",
    )  # fmt: skip
    run = simulate(scenario, seed=31)

    assert run.violations[0].check == "promises"
    assert [entry["value"]["slot"] for entry in run.violations[0].entries] == [1, 1]
