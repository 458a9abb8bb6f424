"""A leader that runs phase 1 once for all slots."""

import pytest
from host import Send, SetTimer, Traced, Write, calls_of
from roles import ACCEPTORS, a_leader, broadcasts, command

from paxos_des.paxos.leader import FILL, RESEND, Leader
from paxos_des.paxos.messages import Accept, Accepted, Nack, Prepare, Promise, Request
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import NOOP, Ballot, Command, Vote

pytestmark = pytest.mark.smoke
BALLOT, NEXT = Ballot(1, 1), Ballot(2, 1)
X, Y, Z = command(0), command(1), command(2)


def test_prepares_all_slots_when_it_becomes_primary() -> None:
    leader = a_leader(initial_primary="leader-1", phase1="stable")

    calls = calls_of(leader.follow, "leader-1")

    prepare = Send(ACCEPTORS, Prepare(BALLOT, from_slot=0))
    assert calls[1:3] == [Write("reserved_round", None, 64), prepare]


def test_asks_for_votes_at_once_in_as_many_slots_as_its_window() -> None:
    """PMS 3: after one phase 1 for all instances, a command needs phase 2 only."""
    leader = leading()

    asked = [calls_of(leader.on_message, "client-0", Request(one)) for one in (X, Y, Z)]
    leader.on_message("acceptor-0", Accepted(0, BALLOT, X))
    calls = calls_of(leader.on_message, "acceptor-1", Accepted(0, BALLOT, X))

    assert asked == [
        [Send(ACCEPTORS, Accept(0, BALLOT, X))], [Send(ACCEPTORS, Accept(1, BALLOT, Y))],
        [],
    ]  # fmt: skip
    assert calls[-1] == Send(ACCEPTORS, Accept(2, BALLOT, Z))


def test_proposes_reported_votes_again_and_noops_in_the_gaps() -> None:
    """PMS 3: instances whose outcome phase 1 constrains are proposed again; gaps are filled
    with "a special 'no-op' command"."""
    leader = a_leader(initial_primary="leader-1", phase1="stable")
    leader.follow("leader-1")
    low, high = Vote(2, Ballot(1, 0), X), Vote(2, Ballot(1, 2), Y)
    leader.on_message("acceptor-0", Promise(BALLOT, (high,), from_slot=0))

    calls = calls_of(leader.on_message, "acceptor-2", Promise(BALLOT, (low,), from_slot=0))

    assert calls == [
        Traced("phase1-complete", (BALLOT, ("acceptor-0", "acceptor-2"), None, 0)),
        Send(ACCEPTORS, Accept(0, BALLOT, NOOP)),
        Send(ACCEPTORS, Accept(1, BALLOT, NOOP)),
        Send(ACCEPTORS, Accept(2, BALLOT, Y)),
    ]


def test_a_preempted_leader_backs_off_and_keeps_its_commands() -> None:
    leader = leading(X)
    refused = calls_of(leader.on_message, "acceptor-0", Nack(BALLOT, Ballot(4, 2), slot=0))
    again = calls_of(leader.on_timer, Timer("back-off"))
    higher = Ballot(5, 1)
    leader.on_message("acceptor-0", Promise(higher, (), from_slot=0))

    calls = calls_of(leader.on_message, "acceptor-1", Promise(higher, (), from_slot=0))

    assert refused == [SetTimer(Timer("back-off"), 10_000, 50_000)]
    assert again == [Send(ACCEPTORS, Prepare(higher, from_slot=0))]
    assert calls[1:] == [
        Send(ACCEPTORS, Accept(0, higher, NOOP)),
        Send(ACCEPTORS, Accept(1, higher, X)),
    ]


def test_a_command_that_a_vote_reports_is_not_proposed_twice() -> None:
    leader = leading(X)
    leader.on_message("acceptor-0", Nack(BALLOT, Ballot(4, 2), slot=0))
    leader.on_timer(Timer("back-off"))
    vote = Vote(0, BALLOT, X)
    leader.on_message("acceptor-0", Promise(Ballot(5, 1), (vote,), from_slot=0))

    calls = calls_of(leader.on_message, "acceptor-1", Promise(Ballot(5, 1), (), from_slot=0))

    assert broadcasts(calls) == [Accept(0, Ballot(5, 1), X)]


def test_sends_unanswered_accepts_again() -> None:
    leader = leading(X)
    leader.on_message("acceptor-2", Accepted(0, BALLOT, X))
    leader.on_timer(RESEND)

    calls = calls_of(leader.on_timer, RESEND)

    accept = Accept(0, BALLOT, X)
    assert calls[:-1] == [Send("acceptor-0", accept), Send("acceptor-1", accept)]


def test_prepares_again_when_another_leaders_slot_leaves_a_gap() -> None:
    leader = leading()
    leader.on_message("acceptor-0", Accepted(3, Ballot(1, 0), X))
    leader.on_timer(FILL)

    calls = calls_of(leader.on_timer, FILL)

    assert Send(ACCEPTORS, Prepare(NEXT, from_slot=0)) in calls


def test_a_demoted_leader_asks_for_nothing_more() -> None:
    leader = leading(X, Y, Z)
    leader.follow("leader-2")
    leader.on_message("acceptor-0", Accepted(0, BALLOT, X))

    calls = calls_of(leader.on_message, "acceptor-1", Accepted(0, BALLOT, X))

    assert broadcasts(calls) == []


def leading(*commands: Command) -> Leader:
    """Return a leader in its ballot, which was asked for these commands."""
    leader = a_leader(initial_primary="leader-1", phase1="stable")
    leader.follow("leader-1")
    for name in ACCEPTORS[:2]:
        leader.on_message(name, Promise(BALLOT, (), from_slot=0))
    for one in commands:
        leader.on_message("client-0", Request(one))
    return leader
