"""Coverage-guided search keeps the choices that lead to a new state, and can replay them."""

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.paxos.adapter.coverage import StateCoverage
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.coverage_guided import (
    Corpus,
    CoverageGuided,
    PrefixScheduler,
    mutate,
)
from paxos_des.search.fuzzing.strategies.overlapping_rounds import OverlappingRounds
from paxos_des.sim.choices import Random
from paxos_des.sim.event_kinds import EnabledEvent

DUEL = Scenario.named("duel")
CHECKS = ("agreement",)


class Stop(OverlappingRounds):
    """Ends a run where the prefix ends."""

    def next_event(self, events: list[EnabledEvent], may: frozenset[str]) -> None:
        del events, may


def test_a_new_state_is_kept_with_the_prefix_that_leads_to_it() -> None:
    corpus = Corpus()
    corpus.add_run({7: (2, 1), 8: (3, 1)}, [10, 11, 12, 13])
    corpus.add_run({7: (1, 1), 9: (4, 1)}, [20, 21, 22, 23])

    assert corpus.states == {7, 8, 9}
    kept = [prefix.choices for prefix in corpus.prefixes]
    assert kept == [[10, 11], [10, 11, 12], [20, 21, 22, 23]]


def test_a_prefix_leads_to_its_state_again() -> None:
    strategy = CoverageGuided(DUEL, CHECKS)
    kept: dict[int, list[int]] = {}
    for seed in range(80):
        before, number = set(strategy.corpus.states), len(strategy.corpus.prefixes)
        strategy.attempt(seed)
        new = strategy.corpus.prefixes[number:]
        if len(new) == 1:
            (state,) = strategy.corpus.states - before
            kept[state] = new[0].choices

    assert kept
    for state, prefix in kept.items():
        reached: set[int] = set()
        scheduler = PrefixScheduler(prefix, Stop(0))

        def observe(cluster: Cluster, into: set[int] = reached) -> None:
            StateCoverage(lambda one, _: into.add(one)).observe(cluster)

        run_scheduled(DUEL, scheduler, CHECKS, extend=observe)
        assert state in reached
        assert scheduler.recorded == prefix


def test_prefixes_are_extended_cut_changed_and_spliced() -> None:
    corpus = Corpus()
    corpus.add_run({1: (4, 1), 2: (6, 1)}, [3, 6, 9, 12, 15, 18])
    kept = [prefix.choices for prefix in corpus.prefixes]
    found = [mutate(corpus, Random(seed, "test")) for seed in range(300)]

    assert any(prefix in kept for prefix in found)
    assert any(not prefix for prefix in found)
    assert any(
        prefix and prefix not in kept and prefix == kept[1][: len(prefix)] for prefix in found
    )
    assert any(len(prefix) > 6 for prefix in found)
    assert any(len(prefix) == 6 and prefix != kept[1] for prefix in found)
