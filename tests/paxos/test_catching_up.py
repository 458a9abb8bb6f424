"""A leader that was deaf, is restarted or slow asks its peers for what is chosen."""

from typing import Any, Literal

import pytest
from host import CancelTimer, Send, SetTimer, Traced, Write, calls_of
from roles import ACCEPTORS, a_leader, command, restart, told

from paxos_des.paxos.catch_up import CATCH_UP
from paxos_des.paxos.leader import BEAT, FILL, SILENCE, Leader
from paxos_des.paxos.messages import (
    Accepted,
    CatchUp,
    CatchUpRequest,
    Gone,
    Heartbeat,
    Prepare,
    Promise,
    Request,
)
from paxos_des.paxos.types import Ballot
from paxos_des.scenario.protocol.history import LeaderHistory

pytestmark = pytest.mark.smoke
BALLOT = Ballot(1, 2)
LOOK = SetTimer(CATCH_UP, 500_000, 500_000)
BEATS = SetTimer(BEAT, 1_000_000, 1_000_000)
WAIT = SetTimer(SILENCE, 2_000_000, 2_000_000)


def test_a_woken_leader_asks_the_primary_first() -> None:
    leader = a_leader("leader-0")
    leader.follow("leader-2")

    assert calls_of(leader.on_resume) == [Send("leader-2", CatchUpRequest(0)), LOOK]


def test_a_restarted_leader_asks_and_begins_above_its_reserved_ballots() -> None:
    leader = a_leader("leader-1", initial_primary="leader-1", phase1="stable")

    calls = restart(leader, reserved_round=128)

    prepare = Prepare(Ballot(129, 1), from_slot=0)
    assert calls == [Send("leader-0", CatchUpRequest(0)), LOOK, BEATS, WAIT]
    assert calls_of(leader.follow, "leader-1")[1:3] == [
        Write("reserved_round", None, 192),
        Send(ACCEPTORS, prepare),
    ]


def test_tells_one_piece_from_where_the_other_is() -> None:
    leader = knowing(10, batch=4)
    piece = CatchUp(3, tuple(map(command, range(3, 7))), learned=10)

    assert calls_of(leader.on_message, "leader-0", CatchUpRequest(3)) == [Send("leader-0", piece)]
    nothing = CatchUp(12, (), learned=10)
    assert calls_of(leader.on_message, "leader-0", CatchUpRequest(12, seen=14)) == [
        Send("leader-0", nothing)
    ]
    assert leader.next_slot == 14


def test_learns_a_piece_and_asks_for_the_next_at_once_until_the_last() -> None:
    leader = a_leader("leader-0")
    leader.on_resume()

    first = calls_of(leader.on_message, "leader-1", CatchUp(0, (command(0), command(1)), learned=3))
    look = calls_of(leader.on_timer, CATCH_UP)
    last = calls_of(leader.on_message, "leader-1", CatchUp(2, (command(2),), learned=3))

    assert first == [
        told(0, command(0), "leader-1"),
        told(1, command(1), "leader-1"),
        Send("leader-1", CatchUpRequest(2)),
    ]
    assert look == [LOOK]  # it waits while pieces come
    assert last == [told(2, command(2), "leader-1"), CancelTimer(CATCH_UP)]


def test_a_late_copy_of_a_piece_asks_for_nothing() -> None:
    leader = a_leader("leader-0")
    leader.on_resume()
    piece = CatchUp(0, (command(0), command(1)), learned=5)
    leader.on_message("leader-1", piece)

    assert calls_of(leader.on_message, "leader-1", piece) == []


def test_asks_the_next_peer_when_nothing_has_moved_between_two_looks() -> None:
    leader = a_leader("leader-0")
    leader.follow("leader-1")
    leader.on_resume()

    calls = calls_of(leader.on_timer, CATCH_UP)

    assert calls == [Send("leader-2", CatchUpRequest(0)), LOOK]
    assert calls_of(leader.on_timer, CATCH_UP) == [Send("leader-1", CatchUpRequest(0)), LOOK]


def test_heartbeats_say_how_far_the_primary_is() -> None:
    leader = knowing(3)
    leader.follow("leader-1")

    assert calls_of(leader.on_timer, BEAT)[0] == Send(("leader-0", "leader-2"), Heartbeat(3))


def test_asks_for_what_the_primary_had_learned_one_beat_ago() -> None:
    """What it learned since then may still be on its way."""
    leader = a_leader("leader-0")
    leader.follow("leader-2")

    first = calls_of(leader.on_message, "leader-2", Heartbeat(3))
    second = calls_of(leader.on_message, "leader-2", Heartbeat(7))
    third = calls_of(leader.on_message, "leader-2", Heartbeat(7))

    assert first == [WAIT]
    assert second == [WAIT, Send("leader-2", CatchUpRequest(0))]
    assert third == [WAIT, Send("leader-1", CatchUpRequest(0))]


def test_the_silence_that_a_leader_slept_through_promotes_nobody() -> None:
    leader = a_leader("leader-0")
    leader.on_resume()

    slept, awake = calls_of(leader.on_timer, SILENCE), calls_of(leader.on_timer, SILENCE)

    assert slept == [WAIT]
    assert (awake[0], awake[-1]) == (Traced("primary", ("leader-0",)), WAIT)


def test_minds_a_gap_until_it_has_closed_where_no_heartbeat_tells_of_it() -> None:
    leader, closing = (a_leader("leader-0", heartbeats="off") for _ in range(2))
    alone = a_leader("leader-0", leaders=("leader-0",), heartbeats="off")
    for one in (leader, closing):
        assert votes_for(one, 1) == [Traced("learn", (1, command(1), BALLOT, ACCEPTORS[:2])), LOOK]
    votes_for(closing, 0)

    assert calls_of(leader.on_timer, CATCH_UP) == [
        Send("leader-1", CatchUpRequest(0, seen=2)),
        LOOK,
    ]
    assert calls_of(closing.on_timer, CATCH_UP) == []
    assert calls_of(alone.on_resume) == votes_for(alone, 1)[1:] == []


def test_a_primary_asks_for_an_old_gap_and_fills_it() -> None:
    leader = a_leader("leader-1")
    leader.follow("leader-1")
    votes_for(leader, 1)
    leader.on_timer(FILL)

    calls = calls_of(leader.on_timer, FILL)

    assert calls[:4] == [
        Send("leader-0", CatchUpRequest(0, seen=2)),
        LOOK,
        Write("reserved_round", None, 64),
        Send(ACCEPTORS, Prepare(Ballot(1, 1), slot=0)),
    ]


@pytest.mark.parametrize("phase1", ["per-slot", "stable"])
def test_a_primary_drops_what_it_is_told_from_flight(phase1: Literal["per-slot", "stable"]) -> None:
    leader = a_leader("leader-1", phase1=phase1)
    leader.follow("leader-1")
    leader.on_message("client-0", Request(command(0)))
    if phase1 == "stable":
        for name in ACCEPTORS[:2]:
            leader.on_message(name, Promise(Ballot(1, 1), (), from_slot=0))

    assert leader.proposer.in_flight_below(9) == [0]

    leader.on_message("leader-0", CatchUp(0, (command(9),), learned=1))

    # The command lost its slot, and goes on in the next one.
    assert leader.proposer.in_flight_below(9) == [1]


def test_asks_peers_for_what_acceptors_have_forgotten() -> None:
    leader = a_leader("leader-1", phase1="stable")
    leader.follow("leader-1")

    calls = calls_of(leader.on_message, "acceptor-0", Gone(2))

    assert calls == [Send("leader-0", CatchUpRequest(0)), LOOK]
    assert calls_of(leader.on_message, "acceptor-1", Gone(2)) == []


def test_prepares_again_when_it_knows_what_acceptors_have_forgotten() -> None:
    leader = a_leader("leader-1", phase1="stable")
    leader.follow("leader-1")
    leader.on_message("acceptor-0", Gone(2))

    calls = calls_of(leader.on_message, "leader-0", CatchUp(0, (command(0), command(1)), learned=2))

    assert calls == [
        told(0, command(0), "leader-0"),
        told(1, command(1), "leader-0"),
        Send(ACCEPTORS, Prepare(Ballot(2, 1), from_slot=2)),
        CancelTimer(CATCH_UP),
    ]


def test_goes_on_asking_until_it_knows_what_is_forgotten() -> None:
    """A peer that knows no more than this leader is not the last to ask."""
    leader = a_leader("leader-1")
    leader.on_message("acceptor-0", Gone(2))
    leader.on_message("leader-0", CatchUp(0, (), learned=0))

    assert calls_of(leader.on_timer, CATCH_UP) == [Send("leader-2", CatchUpRequest(0)), LOOK]


def test_missed_slots_take_one_request_for_each_batch() -> None:
    """The bound of `catch_up`: ceil(slots / batch) requests, and as many answers."""
    knower, sleeper = knowing(2_010, batch=100), a_leader("leader-0")
    sent = [one for one in calls_of(sleeper.on_resume) if isinstance(one, Send)]
    requests = 0
    while sent:
        requests += 1
        [request], sent = sent, []
        assert isinstance(request.message, CatchUpRequest)
        for answer in sends(calls_of(knower.on_message, "leader-0", request.message)):
            assert isinstance(answer.message, CatchUp)
            sent += sends(calls_of(sleeper.on_message, "leader-1", answer.message))

    assert requests == 21
    histories = [LeaderHistory(leader.learner.learned) for leader in (knower, sleeper)]
    assert histories[0] == histories[1]
    assert (histories[0].length, histories[0].hash) == (2_010, histories[1].hash)


def knowing(slots: int, *, batch: int = 500) -> Leader:
    """Return a leader that has learned so many slots."""
    leader = a_leader("leader-1", catch_up_batch=batch)
    for slot in range(slots):
        leader.learner.on_told(slot, command(slot))
    return leader


def votes_for(leader: Leader, slot: int) -> list[Any]:
    for name in ACCEPTORS[:2]:
        calls = calls_of(leader.on_message, name, Accepted(slot, BALLOT, command(slot)))
    return calls


def sends(calls: list[Any]) -> list[Send]:
    return [one for one in calls if isinstance(one, Send)]


def test_tells_a_primary_what_it_lacks_since_one_beat() -> None:
    """Nobody tells it by heartbeats: it sends them."""
    catch_up = a_leader("leader-1").catch_up
    catch_up.learner.on_told(0, command(0))

    first = calls_of(catch_up.on_heartbeat, "leader-2", 0)
    second = calls_of(catch_up.on_heartbeat, "leader-2", 0)

    assert first == []
    assert second == [Send("leader-2", CatchUp(0, (command(0),), 1))]


def test_asks_about_a_slot_that_is_in_use_and_that_no_beat_settles() -> None:
    leader = a_leader("leader-1")
    leader.on_message("acceptor-0", Accepted(1, BALLOT, command(1)))

    first = calls_of(leader.catch_up.on_heartbeat, "leader-2", 0)

    assert first == [Send("leader-2", CatchUpRequest(0, seen=2))]
