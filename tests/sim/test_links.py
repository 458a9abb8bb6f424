"""Links: the outcomes drawn ahead for later runs are those that each run would draw."""

from paxos_des.sim.choices import ChoiceSource, SeededRandom
from paxos_des.sim.delays import Uniform
from paxos_des.sim.network import FIRST_BLOCK, SECOND_BLOCK, SEEDS_AHEAD, LinkClass, LinkConfig

MODEL = LinkConfig(Uniform(low_us=200, high_us=1_000), drop=0.1, duplicate=0.1)
PLACES = [("a", "b"), ("b", "a")]


def test_first_outcomes_are_the_same_whatever_ran_before() -> None:
    """Also where a run has used its own up."""
    seeds = [7, *range(2 * SEEDS_AHEAD), 3, 4, 4, 100, 101, 5, 6]
    group = LinkClass(MODEL, PLACES)

    for seed in seeds:
        drawn = group.first_outcomes(SeededRandom(seed))
        assert drawn == LinkClass(MODEL, PLACES).first_outcomes(SeededRandom(seed)), seed
        for outcomes in drawn:
            outcomes.clear()


def test_the_shared_block_continues_at_any_message() -> None:
    """A fault leaves a link at any number, before, within or after that block."""
    group, choices = LinkClass(MODEL, PLACES), ChoiceSource(seed=7)
    all_outcomes = group._outcomes(SeededRandom(7).block(group.streams[1], 0, 500))[::-1]

    for start in range(FIRST_BLOCK + SECOND_BLOCK + 2):
        outcomes = group.next_outcomes(choices, link=1, start=start)[::-1]
        assert outcomes, start
        assert outcomes == all_outcomes[start : start + len(outcomes)], start
