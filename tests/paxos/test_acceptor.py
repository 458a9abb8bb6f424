"""The acceptor: a message in, the whole list of calls out."""

import pytest
from host import Send, Traced, Write, calls_of
from roles import LEADERS, an_acceptor, state_of

from paxos_des.paxos.messages import Accept, Accepted, Nack, Prepare, Promise
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import Ballot, Command, Vote

pytestmark = pytest.mark.smoke
LEADER = "leader-1"
LOW, MIDDLE, HIGH = Ballot(1, 1), Ballot(2, 0), Ballot(2, 1)
VALUE = Command("client-0", 0, ("put", "x", 0))
OTHER = Command("client-0", 1, ("put", "x", 1))


def test_promises_and_votes_are_durable_before_they_are_told_and_told_again_if_asked() -> None:
    acceptor = an_acceptor()

    for item, prepare in (
        ("promises", Prepare(LOW, slot=3)),
        ("promised", Prepare(LOW, from_slot=4)),
    ):
        where = {"slot": prepare.slot, "from_slot": prepare.from_slot}
        promise = Send(LEADER, Promise(LOW, (), **where))
        assert calls_of(acceptor.on_message, LEADER, prepare) == [
            Write(item, prepare.slot, Promised(LOW, **where)),
            promise,
        ]
        assert calls_of(acceptor.on_message, LEADER, prepare) == [promise]
    accepted = Send(LEADERS, Accepted(0, LOW, VALUE))
    assert calls_of(acceptor.on_message, LEADER, Accept(0, LOW, VALUE)) == [
        Write("votes", 0, Voted(0, LOW, VALUE)),
        accepted,
    ]
    assert calls_of(acceptor.on_message, LEADER, Accept(0, LOW, VALUE)) == [accepted]


def test_refuses_what_is_below_its_promise_for_that_slot() -> None:
    """PMS 2.2, P1a: "An acceptor can accept a proposal numbered n iff it has not responded to a
    prepare request having a number greater than n". *The Part-Time Parliament* 2.3: ballot
    numbers are pairs, ordered by number first.
    """
    acceptor = an_acceptor()
    acceptor.on_message("leader-0", Prepare(MIDDLE, slot=0))

    refused = [Send(LEADER, Nack(LOW, MIDDLE, slot=0))]
    assert calls_of(acceptor.on_message, LEADER, Accept(0, LOW, VALUE)) == refused
    assert calls_of(acceptor.on_message, LEADER, Prepare(LOW, slot=0)) == refused
    assert acceptor.votes == {}
    assert Write("votes", 1, Voted(1, LOW, VALUE)) in calls_of(
        acceptor.on_message, LEADER, Accept(1, LOW, VALUE)
    )


def test_a_vote_raises_the_promise() -> None:
    """Brooker 2021 on PMS: accepting n must bind like a promise to n, or a lower vote may
    overwrite a higher one."""
    acceptor = an_acceptor()
    acceptor.on_message(LEADER, Accept(0, HIGH, VALUE))

    calls = calls_of(acceptor.on_message, "leader-0", Accept(0, MIDDLE, OTHER))

    assert calls == [Send("leader-0", Nack(MIDDLE, HIGH, slot=0))]


def test_promises_with_its_last_vote() -> None:
    """PMS 2.2, phase 1b: "with the highest-numbered proposal (if any) that it has accepted"."""
    acceptor = an_acceptor()
    acceptor.on_message(LEADER, Accept(0, LOW, VALUE))

    calls = calls_of(acceptor.on_message, "leader-0", Prepare(MIDDLE, slot=0))

    promise = Promise(MIDDLE, (Vote(0, LOW, VALUE),), slot=0)
    assert calls == [Write("promises", 0, Promised(MIDDLE, slot=0)), Send("leader-0", promise)]


def test_a_promise_for_all_slots_reports_the_votes_from_there_on_in_order() -> None:
    acceptor = an_acceptor()
    for slot in (5, 2, 3):
        acceptor.on_message(LEADER, Accept(slot, LOW, VALUE))

    calls = calls_of(acceptor.on_message, "leader-0", Prepare(MIDDLE, from_slot=3))

    votes = (Vote(3, LOW, VALUE), Vote(5, LOW, VALUE))
    assert calls == [
        Write("promised", None, Promised(MIDDLE, from_slot=3)),
        Send("leader-0", Promise(MIDDLE, votes, from_slot=3)),
    ]


def test_a_promise_for_all_slots_binds_every_slot() -> None:
    acceptor = an_acceptor()
    acceptor.on_message(LEADER, Prepare(HIGH, from_slot=3))

    calls = calls_of(acceptor.on_message, "leader-0", Accept(0, MIDDLE, VALUE))

    assert calls == [Send("leader-0", Nack(MIDDLE, HIGH, slot=0))]


def test_refuses_to_promise_all_slots_below_what_it_promised_for_one() -> None:
    acceptor = an_acceptor()
    acceptor.on_message(LEADER, Prepare(HIGH, slot=7))

    calls = calls_of(acceptor.on_message, "leader-0", Prepare(MIDDLE, from_slot=3))

    assert calls == [Send("leader-0", Nack(MIDDLE, HIGH, from_slot=3))]


def test_recovers_what_it_wrote() -> None:
    acceptor = an_acceptor()
    writes = [
        (call,)
        for message in (Prepare(LOW, slot=0), Accept(0, LOW, VALUE), Prepare(HIGH, from_slot=0))
        for call in calls_of(acceptor.on_message, LEADER, message)
        if isinstance(call, Write)
    ]

    recovered = an_acceptor()
    recovered.storage.restore(writes)
    calls = calls_of(recovered.on_restart)

    assert len(writes) == 3
    promised = ({"ballot": LOW, "slot": 0}, {"ballot": HIGH, "from_slot": 0})
    assert calls == [Traced("recover", (promised, (Vote(0, LOW, VALUE),)))]
    assert state_of(recovered) == state_of(acceptor)
