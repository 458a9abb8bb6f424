"""The source of all randomness: the same bits from a seed, one by one, in blocks and anywhere."""

from itertools import permutations

import numpy as np
import pytest

from paxos_des import Scenario, simulate
from paxos_des.node.runtime.timers import Timer
from paxos_des.sim import choices
from paxos_des.sim.choices import (
    Choice,
    ChoiceKey,
    ChoiceSource,
    Random,
    SeededRandom,
    draw_first_blocks,
    probability_threshold,
    stream_id,
)
from paxos_des.testing import UntestedWarning

pytestmark = pytest.mark.smoke
DELAYS = stream_id("delay", ("a", "b"))
DROPS = stream_id("drop", ("a", "b"))
SEEDS = (0, 1, 7, -1, 2**64, 10**30, -(10**30))
BACK_OFF = Timer("back-off")

GOLDEN = {
    0: (0xF10D418BE920D064, 0x57678618F50D8D04, 0xB06AA66F48710E43),
    7: (0x45E2C59867845DDD, 0x34C21957588F284E, 0x1897351388970B2A),
    -1: (0xC06A0E0075C63893, 0x9E02390F763B20B0, 0x6981A0010B0B329F),
    10**30: (0xD6FB517A0CE2631B, 0x223531F528596C1E, 0x9042A59CF4C8114E),
}
"""Numbers 0, 1 and 1,000 of a stream. A change of these changes every run there ever was."""


def test_bits_and_streams_stay_what_they_are() -> None:
    found = {seed: tuple(SeededRandom(seed).bits(DELAYS, count) for count in (0, 1, 1_000))
             for seed in GOLDEN}  # fmt: skip

    assert found == GOLDEN
    assert stream_id("delay", ("a", "b")) == 0xFC8E88D172DC7D3A
    assert stream_id("timer", ("leader-0",), '{"name":"back-off"}') == 0x07A1E69065257E27


@pytest.mark.parametrize(("start", "size"), [(0, 5), (5_000, 100)])
def test_a_block_holds_what_is_drawn_one_by_one(start: int, size: int) -> None:
    streams = np.array([[DELAYS, DROPS], [0, 2**64 - 1]], dtype=np.uint64)
    one_by_one = [
        [
            [[SeededRandom(seed).bits(int(stream), start + count) for count in range(size)]
             for stream in row]
            for row in streams
        ]
        for seed in SEEDS
    ]  # fmt: skip

    assert [SeededRandom(seed).block(streams, start, size).tolist() for seed in SEEDS] == one_by_one
    if start == 0:
        assert draw_first_blocks(SEEDS, streams, size).tolist() == one_by_one


def test_bits_are_about_uniform() -> None:
    """Chi-square over 64 bins has a mean of 63 and a standard deviation of 11."""
    size = 6_400
    for seed in SEEDS:
        drawn = SeededRandom(seed).block(np.array([DELAYS], dtype=np.uint64), 0, size)[0]
        for shift in (58, 29, 0):
            low = ((drawn >> np.uint64(shift)) & np.uint64(63)).astype(np.int64)
            bins = np.bincount(low, minlength=64)
            chi_square = sum((found - size / 64) ** 2 / (size / 64) for found in bins.tolist())

            assert 25 < chi_square < 115, (seed, shift)


def test_a_chance_is_a_share_of_all_bits_rounded_down() -> None:
    shares = (0, 2**-65, 2**-64, 0.5, 1)

    assert [probability_threshold(share) for share in shares] == [0, 0, 1, 2**63, 2**64]


def test_a_timer_may_take_each_time_of_its_range_both_ends_included() -> None:
    for low_us, high_us in ((10, 13), (0, 1), (0, 6)):
        picked = {ChoiceSource(seed).timer_us("leader-0", BACK_OFF, low_us, high_us)
                  for seed in range(200)}  # fmt: skip

        assert picked == set(range(low_us, high_us + 1))


def test_timers_of_other_names_and_nodes_take_no_number_from_each_other() -> None:
    alone, among = ChoiceSource(1), ChoiceSource(1)
    for _ in range(5):
        among.timer_us("leader-0", Timer("resend"), 0, 10**6)
        among.timer_us("leader-1", Timer("back-off"), 0, 10**6)

    first, second = (
        one.timer_us("leader-0", Timer("back-off"), 0, 10**6) for one in (alone, among)
    )

    assert first == second


def test_a_timer_without_a_range_is_a_decision_that_chance_has_no_part_in() -> None:
    chooser = ChoiceSource(1, remember="decisions")

    assert chooser.timer_us("leader-0", Timer("beat"), 10, 10) == 10
    assert [decision.answer for decision in chooser.remembered] == [10]
    beat = chooser.remembered[0].key
    early = ChoiceSource(1, [Choice(beat, 3)])
    assert early.timer_us("leader-0", Timer("beat"), 10, 10) == 3


def test_a_timer_is_drawn_anew_each_time_remembered_or_not() -> None:
    plain, careful = ChoiceSource(1), ChoiceSource(1, remember="decisions")
    drawn = [
        [one.timer_us("leader-0", BACK_OFF, 0, 10**6) for _ in range(9)] for one in (plain, careful)
    ]

    assert drawn[0] == drawn[1]
    assert len(set(drawn[0])) == 9
    assert [decision.answer for decision in careful.remembered] == drawn[0]
    assert [decision.key.copy for decision in careful.remembered] == list(range(1, 10))


def test_an_override_changes_its_own_choice_only() -> None:
    key = ChoiceKey("timer", ("leader-0",), '{"name":"back-off"}', 2)
    never_asked = Choice(ChoiceKey("timer", ("leader-0",), '{"name":"back-off"}', 4), 99)
    plain, told = ChoiceSource(1), ChoiceSource(1, [Choice(key, 99), never_asked])

    drawn = [
        [one.timer_us("leader-0", BACK_OFF, 0, 10**6) for _ in range(3)] for one in (plain, told)
    ]

    assert drawn[1] == [drawn[0][0], 99, drawn[0][2]]
    assert told.unused_overrides == (never_asked,)


def test_a_schedule_remembers_only_what_is_not_the_default() -> None:
    chooser = ChoiceSource(
        None, [Choice(ChoiceKey("timer", ("a",), '"x"', 2), 7)], remember="schedule"
    )

    assert [chooser.timer_us("a", "x", 5, 10) for _ in range(3)] == [5, 7, 5]
    assert chooser.remembered == [Choice(ChoiceKey("timer", ("a",), '"x"', 2), 7)]


def test_dice_throw_the_bits_of_one_stream_one_after_another() -> None:
    random, source = Random(7, "a test"), SeededRandom(7)
    stream = choices._hash("dice/a test")

    assert [random.getrandbits64() for _ in range(200)] == [
        source.bits(stream, n) for n in range(200)
    ]
    assert {random.randrange(5) for _ in range(100)} == set(range(5))
    assert {tuple(random.shuffled("abc")) for _ in range(100)} == set(permutations("abc"))
    assert 10 < sum(random.chance(5) for _ in range(100)) < 35


def test_a_default_seed_draws_the_times_of_that_seed_and_no_loss() -> None:
    calm = Scenario.named("duel").replace(drop=0, duplicate=0, fsync="uniform 1us 1ms", disks="on")
    drawn = simulate(calm.replace(default_seed=7, drop=0.5), schedule=[])

    assert drawn.digest == simulate(calm, seed=7).digest != simulate(calm, schedule=[]).digest
    assert drawn.schedule == ()  # it is the same run if each choice is made singly
    with pytest.warns(UntestedWarning, match="default_seed has no effect: the run has a seed"):
        simulate(calm.replace(default_seed=7), seed=1)


def test_a_schedule_tells_each_node_where_it_stalls():
    stall = Choice(ChoiceKey("system", ("node-0",), '{"system":"stall","of":"a.py:3"}', 1), 5)
    source = ChoiceSource(None, (stall,))

    assert source.stalling_lines("node-0", ["a.py:3", "a.py:4"]) == ["a.py:3"]
    assert source.stalling_lines("node-1", ["a.py:3", "a.py:4"]) == []
