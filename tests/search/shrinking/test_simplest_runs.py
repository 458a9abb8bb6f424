"""A custom protocol's failure shrinks to one of the simplest runs, but keeps its bug."""

import pytest
from report.shrunk_runs import buggy_keys, shrunk_run
from saved_failures import saved_failure

from paxos_des import Scenario, simulate
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.shrinking.shrink import shrink


def shrunk(name, first_seed):
    scenario = Scenario.named("own").replace(**buggy_keys(name))
    return shrink(saved_failure(scenario, range(first_seed, first_seed + 100))).failure


def kinds_in(failure):
    return [(fault_of(one) or one.key).kind for one in failure.schedule]


def test_different_seeds_give_the_guides_bug_the_same_summary():
    first, second = (shrunk("guide", seed) for seed in (0, 200))

    assert (len(first.schedule), first.scenario.requests) == (1, 2)
    assert first.explain() == second.explain()
    assert "votes=()" in first.explain()


@pytest.mark.quality
def test_one_partition_replaces_several_losses():
    assert kinds_in(shrunk("own_mencius.RevokesWithoutVote", 1000)) == ["partition"]


def test_a_crash_that_only_shifts_a_timer_becomes_that_timer():
    assert sorted(kinds_in(shrunk("any-log", 0))) == ["cut", "timer"]


def test_a_crash_that_only_makes_a_node_forget_a_request_is_removed():
    run = shrunk_run("own_caspaxos.NoNextPromise")
    failure = Failure.of(run.scenario, run.schedule, "linearizability", {})

    assert kinds_in(failure).count("crash") == 3
    assert "crash" not in kinds_in(shrink(failure).failure)


def test_a_bug_that_needs_a_restart_is_not_swapped_for_one_that_needs_a_partition():
    small = shrunk("two-bugs", 3000)
    with_only_that_bug = small.scenario.replace(**buggy_keys("no-disk"))

    assert "crash" in kinds_in(small)
    assert simulate(with_only_that_bug, schedule=small.schedule).verdict == "violated"
