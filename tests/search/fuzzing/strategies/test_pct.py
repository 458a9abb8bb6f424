"""PCT keeps its guarantee: strict priorities, which change at a few points only."""

import pytest

from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.pct import HIGH, Pct, pct_bound
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.scheduler import Action

Steps = list[tuple[list[EnabledEvent], EnabledEvent]]


class RecordingScheduler:
    """Records the enabled events of each step, and the one that was chosen."""

    def __init__(self, scheduler: Pct) -> None:
        self._scheduler = scheduler
        self.steps: Steps = []

    def next_event(
        self, events: list[EnabledEvent], may: frozenset[Action]
    ) -> tuple[Action, int] | None:
        before = list(events)
        chosen = self._scheduler.next_event(events, may)
        assert chosen is not None
        self.steps.append((before, before[chosen[1]]))
        return chosen


def fault_free_runs(depth: int) -> list[Steps]:
    """Return runs without faults."""
    found = []
    for seed in range(150):
        scheduler = Pct(seed, 64)
        if scheduler.is_fault_free and scheduler.depth == depth:
            run_scheduled(
                Scenario.named("duel"), recorder := RecordingScheduler(scheduler), ("agreement",)
            )
            found.append(recorder.steps)
    assert len(found) > 5
    return found


def is_ordinary(event: EnabledEvent) -> bool:
    """Return whether an event is part of every run: a message arrives, or an fsync completes."""
    return event.kind in ("deliver", "fsync")


def preferred(steps: Steps) -> set[tuple[str, str]]:
    """Return pairs of nodes: the first took a step while the second could have taken one."""
    return {
        (chosen.node, other.node)
        for events, chosen in steps
        for other in events
        if is_ordinary(chosen) and is_ordinary(other) and other.node != chosen.node
    }


def test_at_depth_1_nodes_have_strict_priorities_and_get_messages_in_order() -> None:
    for steps in fault_free_runs(1):
        order = preferred(steps)
        assert not order & {(b, a) for a, b in order}
        for events, chosen in steps:
            same = [one for one in events if one.node == chosen.node and is_ordinary(one)]
            assert not is_ordinary(chosen) or chosen == same[0]


def test_at_depth_3_at_most_two_nodes_drop_in_priority() -> None:
    changed = 0
    for steps in fault_free_runs(3):
        order = preferred(steps)
        pairs = {frozenset(pair) for pair in order if pair[::-1] in order}
        nodes = {node for pair in pairs for node in pair}
        changed += bool(pairs)

        assert not pairs or any(
            all(pair & {one, other} for pair in pairs) for one in nodes for other in nodes
        )
    assert changed


def test_depth_minus_1_change_points_assign_priorities_below_the_initial_ones() -> None:
    schedulers = [Pct(seed, 64) for seed in range(50)]

    assert {scheduler.depth for scheduler in schedulers} == {1, 2, 3, 4}
    assert all(
        len(scheduler.changes) < scheduler.depth for scheduler in schedulers
    )  # two may be at the same step
    assert any(len(scheduler.changes) == 3 for scheduler in schedulers)
    assert all(low < HIGH for scheduler in schedulers for low in scheduler.changes.values())


def test_the_bound_is_the_papers_for_a_share_of_the_runs() -> None:
    at_1, at_2, *_ = pct_bound(5, 20)

    assert at_1 / at_2 == pytest.approx(20)
    assert at_1 == pytest.approx(1 / 5 / 32)


def test_where_there_are_disks_nodes_crash_and_restart() -> None:
    scenario = Scenario.named("duel").replace(disks="on")
    kinds = set()
    for seed in range(30):
        run_scheduled(scenario, recorder := RecordingScheduler(Pct(seed, 64)), ("agreement",))
        kinds |= {event.kind for _, event in recorder.steps}

    assert kinds == {"deliver", "fsync", "timer", "crash", "restart"}
