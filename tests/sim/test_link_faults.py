"""Links that are clogged, held, filtered and narrow; outcomes in blocks or one by one, alike."""

from collections.abc import Callable

import msgspec
from hypothesis import given, settings
from hypothesis import strategies as st
from world import A_TO_B, Post, faulty_links

from paxos_des.sim.delays import Constant, Uniform
from paxos_des.sim.network import LinkConfig, LinkFaults, Network

FAST = Uniform(low_us=200, high_us=1_000)
FAULTS: dict[str, Callable[[Network], object]] = {
    "cut": lambda network: network.set_faults(*A_TO_B, is_cut=True),
    "uncut": lambda network: network.set_faults(*A_TO_B, is_cut=False),
    "partition": lambda network: network.set_cut(A_TO_B, is_cut=True),
    "rejoin": lambda network: network.set_cut(A_TO_B, is_cut=False),
    "latency": lambda network: network.set_faults(*A_TO_B, latency_us=700),
    "unclog": lambda network: network.set_faults(*A_TO_B, latency_us=0),
    "hold": lambda network: network.set_faults(*A_TO_B, is_held=True),
    "release": lambda network: network.set_faults(*A_TO_B, is_held=False),
    "filter": lambda network: network.set_faults(*A_TO_B, lost_types=("Note",)),
    "filter others": lambda network: network.set_faults(*A_TO_B, lost_types=("Other",)),
    "unfilter": lambda network: network.set_faults(*A_TO_B, lost_types=()),
    "narrow": lambda network: network.set_faults(*A_TO_B, wire_us=90),
    "widen": lambda network: network.set_faults(*A_TO_B, wire_us=0),
    "heal": lambda network: network.heal(*A_TO_B),
    "mend all": lambda network: network.heal_all(),
}


class Other(msgspec.Struct, frozen=True, tag_field="type", tag=True):
    """Another message of no protocol."""

    number: int


def test_a_clogged_link_is_later_by_so_much_and_loses_nothing() -> None:
    clogged, free = Post(LinkConfig(FAST)), Post(LinkConfig(FAST))
    clogged.network.set_faults(*A_TO_B, latency_us=5_000)
    for post in (clogged, free):
        post.send(range(100))
        post.deliver()

    assert [one.at_us for one in clogged.arrivals] == [one.at_us + 5_000 for one in free.arrivals]


def test_links_that_are_only_cut_share_their_state_until_one_gets_another_fault() -> None:
    one, other = Post(LinkConfig(FAST)).network, Post(LinkConfig(FAST)).network
    changes = [network.set_cut(A_TO_B, is_cut=True) for network in (one, other, other)]
    assert changes == [True, True, False]
    assert one.link(*A_TO_B).faults is other.link(*A_TO_B).faults

    one.set_faults(*A_TO_B, latency_us=700)
    one.set_cut(A_TO_B, is_cut=False)

    assert one.link(*A_TO_B).faults == LinkFaults(latency_us=700)
    assert other.link(*A_TO_B).faults == LinkFaults(is_cut=True)


def test_what_was_held_goes_on_when_it_is_released_each_with_its_own_delay() -> None:
    held, free = Post(LinkConfig(FAST)), Post(LinkConfig(FAST))
    held.network.set_faults(*A_TO_B, is_held=True)
    for post in (held, free):
        post.send(range(50))
    held.env.run(until=10_000)
    assert held.arrivals == []
    held.network.set_faults(*A_TO_B, is_held=False)

    assert [(one.at_us - 10_000, one.number) for one in held.deliver()] == [
        (one.at_us, one.number) for one in free.deliver()
    ]


def test_a_filter_loses_messages_of_its_types_alone() -> None:
    post = Post(LinkConfig(FAST))
    post.network.set_faults(*A_TO_B, lost_types=("Other",))
    post.network.send("a", ("b", "c"), Other(1))
    post.send(range(2, 4))
    post.sent_at_us |= {("c", 1): 0}

    arrivals = post.deliver()

    assert sorted((one.target, one.number) for one in arrivals) == [("b", 2), ("b", 3), ("c", 1)]
    assert post.drops() == [("partition", "b", 1)]


def test_a_narrow_link_spaces_what_arrives() -> None:
    post = Post(LinkConfig(Constant(1_000)))
    post.network.set_faults(*A_TO_B, wire_us=300)
    post.send(range(10))

    arrivals = post.deliver()

    assert [one.at_us for one in arrivals] == [1_000 + 300 * place for place in range(1, 11)]
    assert [one.number for one in arrivals] == list(range(10))


def test_a_narrow_link_that_was_idle_or_held_spaces_what_arrives() -> None:
    post = Post(LinkConfig(Constant(1_000)))
    post.network.set_faults(*A_TO_B, wire_us=300)
    post.send(range(1))
    post.env.run(until=5_000)
    post.send(range(1, 2))
    post.network.set_faults(*A_TO_B, is_held=True)
    post.send(range(2, 4))
    post.env.run(until=10_000)
    post.network.set_faults(*A_TO_B, is_held=False)

    assert [one.at_us for one in post.deliver()] == [1_300, 6_300, 11_300, 11_600]


def test_undoing_one_fault_leaves_the_others() -> None:
    post = Post(LinkConfig(Constant(1_000)))
    network = post.network
    network.set_faults(*A_TO_B, is_cut=True)
    network.set_faults(*A_TO_B, latency_us=500)
    post.send(range(1))
    network.set_faults(*A_TO_B, is_cut=False)
    post.send(range(1, 2))
    network.set_faults(*A_TO_B, latency_us=0)
    post.send(range(2, 3))

    assert [(one.at_us, one.number) for one in post.deliver()] == [(1_000, 2), (1_500, 1)]
    assert not faulty_links(network)


def test_mending_a_link_releases_what_it_held() -> None:
    post = Post(LinkConfig(FAST))
    for fault in ("hold", "latency", "narrow"):
        FAULTS[fault](post.network)
    post.send(range(9))

    post.network.heal_all()

    assert len(post.deliver()) == 9
    assert max(post.delays_us()) <= 1_000
    assert sorted(post.traced_arrivals()) == sorted(post.arrivals)
    assert not faulty_links(post.network)


def test_after_any_fault_a_link_goes_on_as_if_there_had_been_none() -> None:
    """And other links never hear of it."""
    for fault in ("cut", "latency", "hold", "filter", "narrow"):
        post, free = Post(LinkConfig(FAST, 0.1, 0.1)), Post(LinkConfig(FAST, 0.1, 0.1))
        for one in (post, free):
            one.send(range(5))
            if one is post:
                FAULTS[fault](one.network)
            one.send(range(5, 40))
            one.send(range(40, 60), target="c")
            one.network.heal_all()
            one.send(range(60, 100))
            one.deliver()

        assert [one for one in post.arrivals if one.number >= 40] == [
            one for one in free.arrivals if one.number >= 40
        ], fault


actions = st.lists(st.one_of(st.sampled_from(tuple(FAULTS)), st.integers(1, 30)), max_size=25)


@settings(max_examples=80)
@given(actions=actions, drop=st.sampled_from([0, 0.2]))
def test_any_faults_are_the_same_in_blocks_and_one_by_one(
    actions: list[str | int], drop: float
) -> None:
    """Also what is lost, doubled or held; and nothing that is held is lost. The trace says when all
    of it arrives.
    """
    model = LinkConfig(FAST, drop, drop)
    posts = [Post(model, remember=mode) for mode in ("nothing", "decisions")]
    for post in posts:
        sent = 0
        for time, action in enumerate(actions, start=1):
            if isinstance(action, int):
                post.send(range(sent, sent + action))
                post.send(range(sent, sent + action), target="c")
                sent += action
            else:
                FAULTS[action](post.network)
            post.env.run(until=time * 150)
        post.network.heal_all()
        post.deliver()

    blocks, one_by_one = posts
    assert blocks.arrivals == one_by_one.arrivals
    assert blocks.trace.digest() == one_by_one.trace.digest()
    assert sorted(blocks.traced_arrivals()) == sorted(blocks.arrivals)
    lost = {number for _, target, number in blocks.drops() if target == "b"}
    arrived = {one.number for one in blocks.arrivals if one.target == "b"}
    assert arrived == {number for target, number in blocks.sent_at_us if target == "b"} - lost
