"""Links that delay, drop, duplicate and are cut, drawn in blocks or one by one, alike."""

from collections import Counter

import pytest
from world import A_TO_B, Note, Post

from paxos_des.sim.choices import SeededRandom, stream_id
from paxos_des.sim.delays import (
    Bimodal,
    Constant,
    Delay,
    Exponential,
    Lognormal,
    Quantiles,
    Uniform,
    median_us,
    quantile_function,
)
from paxos_des.sim.events import SendEvent
from paxos_des.sim.network import LinkConfig
from paxos_des.sim.trace import Recording

pytestmark = pytest.mark.smoke
FAST = Uniform(low_us=200, high_us=1_000)
DELAYS: tuple[Delay, ...] = (
    FAST,
    Constant(700),
    Exponential(mean_us=1_000, minimum_us=50),
    Lognormal(median_us=1_000, sigma=0.5),
    Bimodal(fast_us=100, slow_us=9_000, slow_share=0.3),
    Quantiles(((0.0, 10), (0.5, 100), (1.0, 5_000))),
)


def test_without_loss_each_message_arrives_once_and_in_the_range_of_its_delay() -> None:
    post = Post(LinkConfig(FAST))
    post.send(range(2_000))

    numbers = [arrival.number for arrival in post.deliver()]

    assert numbers != sorted(numbers) == list(range(2_000))
    assert min(post.delays_us()) >= 200
    assert max(post.delays_us()) <= 1_000


@pytest.mark.parametrize(("drop", "duplicate"), [(0, 0), (0.2, 0), (0, 0.2), (0.2, 0.3), (1, 1)])
def test_deciding_one_by_one_delivers_what_the_blocks_deliver(
    drop: float, duplicate: float
) -> None:
    """Also over all refills: blocks hold 8, 32, 128, 512, then 1024 messages."""
    for delay in DELAYS:
        count = 1_800 if delay == FAST else 50
        model = LinkConfig(delay, drop, duplicate)
        blocks, one_by_one = Post(model), Post(model, remember="decisions")
        for post in (blocks, one_by_one):
            post.send(range(count))
            post.send(range(50), target="c")

        assert blocks.deliver() == one_by_one.deliver(), delay
        assert blocks.trace.digest() == one_by_one.trace.digest(), delay


def test_the_kth_message_on_a_link_has_the_kth_outcome() -> None:
    """Over all refills, none is skipped and none comes twice."""
    post = Post(LinkConfig(FAST), seed=7)
    post.send(range(3_000))

    post.deliver()

    stream, quantiles = stream_id("delay", A_TO_B), quantile_function(FAST)
    at_us = {arrival.number: arrival.at_us for arrival in post.arrivals}
    random = SeededRandom(7)
    assert at_us == {k: quantiles.sample(random.bits(stream, k)) for k in range(3_000)}


def test_each_broadcast_is_one_event_also_over_a_refill() -> None:
    post = Post(LinkConfig(FAST))
    for number in range(40):
        post.network.send("a", ("b", "c"), Note(number))
    post.deliver()

    sent = [
        (event["index"], event["to"], event["message"]["number"]) for event in post.events("send")
    ]
    assert sent == [(number, ["b", "c"], number) for number in range(40)]
    assert post.network.sent_by_type == {Note: 80}


def test_drops_and_duplicates_have_their_chances_and_are_independent() -> None:
    """A message that is dropped is not doubled: 4,000 · 0.8 · 1.5 arrive."""
    post = Post(LinkConfig(FAST, drop=0.2, duplicate=0.5))
    post.send(range(4_000))

    arrived = Counter(arrival.number for arrival in post.deliver())

    lost = 4_000 - len(arrived)
    assert 700 < lost < 900  # a standard deviation is 25
    assert [reason for reason, *_ in post.drops()] == ["loss"] * lost
    assert 1_500 < sum(count == 2 for count in arrived.values()) < 1_700


def test_a_double_has_a_delay_of_its_own() -> None:
    post = Post(LinkConfig(FAST, duplicate=1))
    post.send(range(300))

    post.deliver()

    at_us = {number: [one.at_us for one in post.arrivals if one.number == number]
             for number in range(300)}  # fmt: skip
    assert {len(times) for times in at_us.values()} == {2}
    assert sum(first != second for first, second in at_us.values()) > 290


def test_a_cut_link_loses_what_is_sent_over_it_and_says_so() -> None:
    post = Post(LinkConfig(FAST))
    post.network.set_faults(*A_TO_B, is_cut=True)
    post.send(range(1))
    post.send(range(1, 2), target="c")

    arrivals = post.deliver()

    assert [(arrival.target, arrival.number) for arrival in arrivals] == [("c", 1)]
    assert post.drops() == [("partition", "b", 0)]
    assert [event["delays_us"][0] is None for event in post.events("send")] == [True, False]


def test_what_is_on_its_way_when_a_link_is_cut_arrives() -> None:
    post = Post(LinkConfig(FAST))
    post.send(range(1))
    post.network.set_faults(*A_TO_B, is_cut=True)

    assert len(post.deliver()) == 1


def test_the_outcomes_on_a_link_do_not_depend_on_traffic_elsewhere() -> None:
    quiet, busy = Post(LinkConfig(FAST, 0.1, 0.1)), Post(LinkConfig(FAST, 0.1, 0.1))
    for number in range(100):
        busy.send(range(7), target="c")
        busy.send(range(number, number + 1))
        quiet.send(range(number, number + 1))

    busy.deliver()

    assert [one for one in busy.arrivals if one.target == "b"] == quiet.deliver()


def test_without_a_seed_every_message_takes_the_median_and_none_is_lost() -> None:
    for delay in DELAYS:
        post = Post(LinkConfig(delay, drop=0.9, duplicate=0.9), seed=None)
        post.send(range(100))

        post.deliver()

        assert post.delays_us() == [median_us(delay)] * 100


@pytest.mark.parametrize("recording", ["trace", "digest", "nothing"])
def test_watchers_see_a_broadcast_once_when_it_is_sent(recording: Recording) -> None:
    post = Post(LinkConfig(FAST), recording=recording)
    seen: list[SendEvent] = []
    post.trace.observe(Note, seen.append)
    post.network.send("a", ("b", "c"), Note(7))

    post.deliver()

    assert [(one.index, one.to, one.message) for one in seen] == [(0, ("b", "c"), Note(7))]
    assert post.trace.events == 1
