"""The leader: who is primary, by heartbeats, and parts that may be exchanged."""

import pytest
from host import Send, SetTimer, Traced, calls_of
from roles import LEADERS, a_leader, settings

from paxos_des.errors import ScenarioError
from paxos_des.paxos.leader import BEAT, RESEND, SILENCE, Leader
from paxos_des.paxos.learner import Learner
from paxos_des.paxos.messages import Heartbeat
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import Ballot

pytestmark = pytest.mark.smoke
NEXT_BEAT = SetTimer(BEAT, 1_000_000, 1_000_000)
WAIT = SetTimer(SILENCE, 2_000_000, 2_000_000)


def test_tells_every_other_leader_while_it_is_primary() -> None:
    leader = a_leader("leader-1")

    assert calls_of(leader.on_start) == [NEXT_BEAT, WAIT]
    assert calls_of(leader.on_timer, BEAT) == [NEXT_BEAT]
    leader.follow("leader-2")
    assert calls_of(leader.on_timer, BEAT) == [NEXT_BEAT]
    leader.follow("leader-1")
    assert calls_of(leader.on_timer, BEAT) == [
        Send(("leader-0", "leader-2"), Heartbeat()),
        NEXT_BEAT,
    ]


def test_a_timer_that_it_did_not_set_is_a_bug() -> None:
    follower, primary = a_leader("leader-0"), a_leader("leader-1")
    primary.follow("leader-1")

    with pytest.raises(AssertionError, match=r"resend.* fired, but None is primary"):
        follower.on_timer(RESEND)
    with pytest.raises(AssertionError, match="retry"):
        primary.on_timer(Timer("retry"))


@pytest.mark.parametrize(
    ("name", "primary", "heard", "followed"),
    [
        ("leader-1", None, "leader-2", "leader-2"),
        ("leader-1", "leader-1", "leader-2", "leader-2"),
        ("leader-1", "leader-2", "leader-2", None),
        ("leader-9", "leader-9", "leader-10", "leader-10"),
        ("leader-1", None, "leader-0", None),
        ("leader-1", "leader-2", "leader-0", None),
        ("leader-10", "leader-10", "leader-9", None),
        ("leader-1", None, None, "leader-1"),
        ("leader-1", "leader-2", None, "leader-1"),
        ("leader-1", "leader-1", None, None),
    ],
)
def test_a_higher_leader_demotes_silence_promotes_and_a_lower_one_ends_the_wait_only(
    name: str, primary: str | None, heard: str | None, followed: str | None
) -> None:
    """Indices are compared, not names: as names, leader-10 comes before leader-9."""
    leader = a_leader(name)
    if primary is not None:
        leader.follow(primary)

    if heard is None:
        calls = calls_of(leader.on_timer, SILENCE)
    else:
        calls = calls_of(leader.on_message, heard, Heartbeat())

    assert calls[-1] == WAIT
    if followed is None:
        assert len(calls) == 1
        assert leader.primary == primary
    else:
        assert calls[0] == Traced("primary", (followed,))
        assert leader.primary == followed


def test_with_highest_ballot_a_lower_ballot_neither_demotes_nor_ends_the_wait() -> None:
    leader = a_leader("leader-1", elections="highest-ballot")
    started = calls_of(leader.follow, "leader-1")
    assert Send(("leader-0", "leader-2"), Heartbeat(0, Ballot(1, 1))) in started

    assert calls_of(leader.on_message, "leader-0", Heartbeat(0, Ballot(1, 0))) == []
    assert leader.is_primary
    calls = calls_of(leader.on_message, "leader-0", Heartbeat(0, Ballot(7, 0)))
    assert calls[0] == Traced("primary", ("leader-0",))
    assert calls[-1] == WAIT
    assert calls_of(leader.on_message, "leader-2", Heartbeat(0, Ballot(6, 2))) == []

    started = calls_of(leader.on_timer, SILENCE)
    assert Send(("leader-0", "leader-2"), Heartbeat(0, Ballot(8, 1))) in started


class Own(Learner):
    """A learner of somebody's own."""


def test_a_learner_of_ones_own_is_refused_where_acceptors_change() -> None:
    """It would not be asked, and whatever is wrong with it would not show."""
    kept = Leader(LEADERS[0], settings(), learner=Own)
    assert isinstance(kept.learner, Own)

    with pytest.raises(ScenarioError, match="its own learner cannot change acceptors"):
        Leader(LEADERS[0], settings(reconfiguration_lag=10), learner=Own)
