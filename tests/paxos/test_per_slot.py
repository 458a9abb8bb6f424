"""A leader that runs both phases in every slot, as in 2009."""

from typing import Literal

import pytest
from host import CancelTimer, Send, SetTimer, Traced, Write, calls_of
from roles import ACCEPTORS, a_leader, broadcasts, command

from paxos_des.paxos.leader import FILL, RESEND, Leader
from paxos_des.paxos.messages import (
    Accept,
    Accepted,
    Nack,
    Prepare,
    Promise,
    Redirect,
    Reply,
    Request,
)
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import NOOP, Ballot, Command, Slot, Vote

pytestmark = pytest.mark.smoke
FIRST, SECOND = Ballot(1, 1), Ballot(2, 1)
NACKED = Ballot(0, 2)
"""A ballot below all of the leader's: it goes on with its next round."""
X, Y = command(0), command(1)


def test_prepares_a_slot_and_asks_for_votes_once_a_quorum_has_promised() -> None:
    leader = a_leader(initial_primary="leader-1")

    assert calls_of(leader.on_start)[0] == Traced("primary", ("leader-1",))
    assert calls_of(leader.on_message, "client-0", Request(X)) == [
        Write("reserved_round", None, 64), Send(ACCEPTORS, Prepare(FIRST, slot=0)),
    ]  # fmt: skip
    assert calls_of(leader.on_message, "client-0", Request(X)) == []  # it is in flight
    for _ in range(2):  # acceptors count, not promises
        assert calls_of(leader.on_message, "acceptor-0", Promise(FIRST, (), slot=0)) == []
    assert calls_of(leader.on_message, "acceptor-2", Promise(FIRST, (), slot=0)) == [
        Traced("phase1-complete", (FIRST, ("acceptor-0", "acceptor-2"), 0)),
        Send(ACCEPTORS, Accept(0, FIRST, X)),
    ]


def test_proposes_the_value_of_the_highest_vote_reported() -> None:
    """PMS 2.2, phase 2a: "v is the value of the highest-numbered proposal among the responses,
    or is any value if the responses reported no proposals"."""
    leader = primary(X)
    low, high = Vote(0, Ballot(1, 0), Y), Vote(0, Ballot(2, 0), NOOP)
    third = calls_of(leader.on_message, "acceptor-1", Nack(FIRST, Ballot(2, 0), slot=0))
    ballot = Ballot(3, 1)
    leader.on_timer(Timer("back-off", 0))
    leader.on_message("acceptor-0", Promise(ballot, (high,), slot=0))

    calls = calls_of(leader.on_message, "acceptor-1", Promise(ballot, (low,), slot=0))

    assert isinstance(third[0], SetTimer)
    assert Send(ACCEPTORS, Accept(0, ballot, NOOP)) in calls


def test_promises_for_an_older_ballot_do_not_count() -> None:
    leader = primary(X)
    leader.on_message("acceptor-1", Nack(FIRST, Ballot(1, 5), slot=0))
    leader.on_timer(Timer("back-off", 0))
    leader.on_message("acceptor-0", Promise(SECOND, (), slot=0))

    calls = calls_of(leader.on_message, "acceptor-2", Promise(FIRST, (), slot=0))

    assert calls == []


def test_a_refused_ballot_is_followed_by_one_above_the_refusing_one() -> None:
    """PMS 2.2: an acceptor that refuses "should probably inform the proposer, who should then
    abandon its proposal"; a Nack says which ballot to go on above."""
    leader = primary(X)
    calls = calls_of(leader.on_message, "acceptor-0", Nack(FIRST, Ballot(9, 0), slot=0))

    again = calls_of(leader.on_timer, Timer("back-off", 0))

    timer = Timer("back-off", 0)
    assert calls == [SetTimer(timer, 10_000, 50_000)]
    assert again == [Send(ACCEPTORS, Prepare(Ballot(10, 1), slot=0))]


def test_each_refusal_doubles_the_back_off_up_to_32_times() -> None:
    ways: tuple[tuple[Literal["per-slot", "stable"], Slot | None], ...]
    ways = (("per-slot", 0), ("stable", None))
    for phase1, slot in ways:
        leader = primary(X, phase1=phase1)
        factors = []
        for attempt in range(1, 8):
            (timer,) = calls_of(
                leader.on_message, "acceptor-0", Nack(Ballot(attempt, 1), NACKED, slot=slot)
            )
            assert isinstance(timer, SetTimer)
            assert timer.high_us == 5 * timer.low_us
            factors.append(timer.low_us // 10_000)
            leader.on_timer(Timer("back-off", slot))

        assert factors == [1, 2, 4, 8, 16, 32, 32], phase1


def test_learns_when_a_quorum_voted_in_one_ballot_and_answers() -> None:
    leader = primary(X)
    leader.on_message("acceptor-0", Accepted(0, FIRST, X))

    calls = calls_of(leader.on_message, "acceptor-2", Accepted(0, FIRST, X))

    learned = Traced("learn", (0, X, FIRST, ("acceptor-0", "acceptor-2")))
    assert calls == [learned, Send("client-0", Reply(0, 0))]
    assert calls_of(leader.on_message, "client-0", Request(X)) == [Send("client-0", Reply(0, 0))]


def test_a_command_that_lost_its_slot_goes_on_in_the_next() -> None:
    leader = primary(X)
    leader.on_message("acceptor-0", Accepted(0, SECOND, Y))

    calls = calls_of(leader.on_message, "acceptor-2", Accepted(0, SECOND, Y))

    assert calls[-1] == Send(ACCEPTORS, Prepare(SECOND, slot=1))


def test_sends_again_what_was_not_answered_for_a_whole_period() -> None:
    leader = primary(X)
    leader.on_message("acceptor-0", Promise(FIRST, (), slot=0))
    first = calls_of(leader.on_timer, RESEND)

    second = calls_of(leader.on_timer, RESEND)

    again = Prepare(FIRST, slot=0)
    assert [call for call in first if isinstance(call, Send)] == []
    assert second[:-1] == [Send("acceptor-1", again), Send("acceptor-2", again)]


def test_fills_a_gap_with_a_noop_by_a_fresh_phase_one() -> None:
    leader = primary()
    leader.on_message("acceptor-0", Accepted(1, Ballot(1, 0), Y))
    leader.on_message("acceptor-1", Accepted(1, Ballot(1, 0), Y))
    first = calls_of(leader.on_timer, FILL)

    second = calls_of(leader.on_timer, FILL)

    assert broadcasts(first) == []
    assert Send(ACCEPTORS, Prepare(FIRST, slot=0)) in second


def test_redirects_clients_to_the_leader_that_it_takes_for_the_primary() -> None:
    leader = a_leader("leader-0", initial_primary="leader-1")
    leader.follow("leader-1")

    calls = calls_of(leader.on_message, "client-0", Request(X))

    assert calls == [Send("client-0", Redirect(0, "leader-1"))]


def test_gives_its_slots_up_when_it_is_demoted() -> None:
    leader = primary(X)

    calls = calls_of(leader.follow, "leader-2")

    assert calls == [Traced("primary", ("leader-2",)), CancelTimer(RESEND), CancelTimer(FILL)]
    assert calls_of(leader.on_message, "acceptor-0", Promise(FIRST, (), slot=0)) == []


def test_a_command_waits_for_no_slot_where_there_is_none_left() -> None:
    leader = a_leader(initial_primary="leader-1", slots=1)
    leader.follow("leader-1")
    leader.on_message("client-0", Request(X))

    assert calls_of(leader.on_message, "client-0", Request(Y)) == []


def primary(*commands: Command, phase1: Literal["per-slot", "stable"] = "per-slot") -> Leader:
    """Return a primary that was asked for these commands."""
    leader = a_leader(initial_primary="leader-1", phase1=phase1)
    leader.follow("leader-1")
    for one in commands:
        leader.on_message("client-0", Request(one))
    return leader


@pytest.mark.parametrize("lag", [None, 10])
def test_without_heartbeats_a_primary_catches_up_at_once_only_if_acceptors_can_change(lag):
    leader = a_leader(
        initial_primary="leader-1", window=4, heartbeats="off", reconfiguration_lag=lag
    )
    leader.follow("leader-1")
    leader.proposer.discovery = None
    for slot in range(4):
        leader.on_message("client-0", Request(command(slot)))
        ballot = leader.proposer.in_flight[slot].phase.ballot
        for acceptor in ACCEPTORS[:2]:
            leader.on_message(acceptor, Promise(ballot, (Vote(slot, NACKED, NOOP),), slot=slot))

    leader.on_timer(RESEND)

    assert (leader.proposer.discovery is None) == (lag is None)
