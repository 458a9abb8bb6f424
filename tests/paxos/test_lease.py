"""The leader lease: who grants it, how long it lasts, and what is answered under it."""

from typing import Any

import pytest
from host import CancelTimer, Send, SetTimer, Traced, calls_of
from roles import ACCEPTORS, a_leader, an_acceptor, command, restart

from paxos_des.paxos.acceptor import LEASE, Acceptor
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.lease import RENEW, holder_duration_us
from paxos_des.paxos.messages import (
    Accept,
    Accepted,
    Granted,
    Nack,
    Prepare,
    Promise,
    Renew,
    Reply,
    Request,
)
from paxos_des.paxos.records import Promised, Timer
from paxos_des.paxos.replica import Applied
from paxos_des.paxos.types import Ballot, Command

pytestmark = pytest.mark.smoke
BALLOT, HIGHER = Ballot(1, 1), Ballot(2, 2)
READ = Command("client-1", 0, ("get", "x"))
GRANT_RUNS = SetTimer(LEASE, 1_000, 1_000, is_steady=True)


def test_a_lease_is_held_for_less_than_it_is_granted_for() -> None:
    """By the clock that runs slowest it ends when, by the one that runs fastest, the grant does."""
    assert holder_duration_us(1_000_000, 0.0) == 1_000_000
    assert holder_duration_us(1_000_000, 0.01) == 980_198
    assert holder_duration_us(100, 0.5) == 33


# Acceptors.


def test_an_acceptor_refuses_a_primary_whose_ballot_is_outdated() -> None:
    """So one that has nothing to propose hears that others may have chosen something since."""
    acceptor = promised()
    acceptor.on_message("leader-2", Prepare(HIGHER, from_slot=0))

    calls = calls_of(acceptor.on_message, "leader-1", Renew(BALLOT, 7))

    assert calls == [Send("leader-1", Nack(BALLOT, HIGHER, from_slot=0))]


def test_an_acceptor_grants_nothing_to_one_that_it_has_promised_less_or_more() -> None:
    acceptor = promised()

    assert calls_of(acceptor.on_message, "leader-2", Renew(HIGHER, 1)) == []
    assert calls_of(an_acceptor().on_message, "leader-1", Renew(BALLOT, 1)) == []


@pytest.mark.parametrize("where", [{"from_slot": 0}, {"slot": 3}], ids=["all", "one"])
def test_while_a_lease_runs_no_other_leader_gets_a_promise(where: dict[str, Any]) -> None:
    """Its own leader may take a higher ballot: it knows of its own reads."""
    acceptor, own = promised(), promised()
    for one in (acceptor, own):
        assert calls_of(one.on_message, "leader-1", Renew(BALLOT, 7)) == [
            GRANT_RUNS, Send("leader-1", Granted(BALLOT, 7)),
        ]  # fmt: skip

    refused = calls_of(acceptor.on_message, "leader-2", Prepare(HIGHER, **where))
    over = calls_of(acceptor.on_timer, LEASE)
    granted = calls_of(acceptor.on_message, "leader-2", Prepare(HIGHER, **where))

    assert refused == [Send("leader-2", Nack(HIGHER, BALLOT, **where))]
    assert over == []
    assert granted[-1] == Send("leader-2", Promise(HIGHER, (), **where))
    next_one = Ballot(2, 1)
    assert calls_of(own.on_message, "leader-1", Prepare(next_one, **where))[-1] == Send(
        "leader-1", Promise(next_one, (), **where)
    )


def test_a_restarted_acceptor_promises_nobody_anything_for_one_lease() -> None:
    acceptor = an_acceptor(lease_duration_us=1_000)

    calls = restart(acceptor, promised=Promised(BALLOT, from_slot=0))
    refused = calls_of(acceptor.on_message, "leader-1", Prepare(Ballot(2, 1), from_slot=0))

    assert calls == [Traced("recover", (({"ballot": BALLOT, "from_slot": 0},), ())), GRANT_RUNS]
    assert refused == [Send("leader-1", Nack(Ballot(2, 1), BALLOT, from_slot=0))]


# The primary.


def test_the_primary_asks_for_a_lease_that_runs_from_then_on() -> None:
    leader = leading()

    calls = calls_of(leader.on_timer, RENEW)

    assert calls == [
        SetTimer(Timer("lease", 1), 900, 900, is_steady=True),
        Send(ACCEPTORS, Renew(BALLOT, 1)),
        SetTimer(RENEW, 225, 225),
    ]


def test_a_read_waits_for_what_was_proposed_before_it() -> None:
    """Another leader may know that it is chosen, and may have answered."""
    leader = holding()
    leader.on_message("client-0", Request(command(5)))
    assert calls_of(leader.on_message, "client-1", Request(READ)) == []
    leader.on_message("client-0", Request(command(6)))
    leader.on_message("acceptor-0", Accepted(0, BALLOT, command(5)))

    calls = calls_of(leader.on_message, "acceptor-1", Accepted(0, BALLOT, command(5)))

    assert calls == [
        Traced("learn", (0, command(5), BALLOT, ACCEPTORS[:2])),
        Traced("apply", Applied(0, command(5))),
        Send("client-0", Reply(5, 0)),
        Send("client-1", Reply(0, None, 5)),
    ]


def test_a_read_takes_a_slot_unless_a_quorum_granted_one_lease_that_still_runs() -> None:
    one_grant, two_requests, over = leading(), leading(), holding()
    for leader, grants in ((one_grant, (0, 0)), (two_requests, (0, 1))):
        for number, acceptor in enumerate(grants, start=1):
            leader.on_timer(RENEW)
            lease = number if leader is two_requests else 1
            leader.on_message(f"acceptor-{acceptor}", Granted(BALLOT, lease))
    over.on_timer(Timer("lease", 1))

    for leader in (leading(), one_grant, two_requests, over):
        assert calls_of(leader.on_message, "client-1", Request(READ)) == [
            Send(ACCEPTORS, Accept(0, BALLOT, READ))
        ]
    assert calls_of(holding().on_message, "client-1", Request(READ)) == [Send("client-1", Reply(0))]


def test_a_younger_lease_takes_the_place_of_an_older_one() -> None:
    leader = holding()
    leader.on_timer(RENEW)
    leader.on_message("acceptor-0", Granted(BALLOT, 2))

    calls = calls_of(leader.on_message, "acceptor-1", Granted(BALLOT, 2))

    assert calls == [CancelTimer(Timer("lease", 1))]


def test_a_demoted_primary_has_no_lease() -> None:
    leader = holding()

    calls = calls_of(leader.follow, "leader-2")

    assert calls[-2:] == [CancelTimer(RENEW), CancelTimer(Timer("lease", 1))]


def test_reads_take_slots_while_a_change_of_acceptors_is_in_flight() -> None:
    """Others may know of it first, and need no acceptor that has granted anything."""
    leader = holding(reconfiguration_lag=5, standby_acceptors=("acceptor-3",))
    change = Command("client-0", 0, ("reconfigure", ("acceptor-0", "acceptor-3")))
    leader.on_message("client-0", Request(change))

    calls = calls_of(leader.on_message, "client-1", Request(READ))

    assert calls == [Send(ACCEPTORS, Accept(1, BALLOT, READ))]


def promised() -> Acceptor:
    """Return an acceptor that has promised all slots to leader-1, and grants leases."""
    acceptor = an_acceptor(lease_duration_us=1_000)
    acceptor.on_message("leader-1", Prepare(BALLOT, from_slot=0))
    return acceptor


def leading(**more: Any) -> Leader:  # noqa: ANN401 - other settings
    leader = a_leader(
        phase1="stable",
        state_machine="kv",
        reads="lease",
        lease_duration_us=1_100,
        max_clock_drift=0.1,
        **more,
    )
    leader.follow("leader-1")
    for name in ACCEPTORS[:2]:
        leader.on_message(name, Promise(BALLOT, (), from_slot=0))
    return leader


def holding(**more: Any) -> Leader:  # noqa: ANN401 - other settings
    """Return a primary that holds a lease."""
    leader = leading(**more)
    leader.on_timer(RENEW)
    for name in ACCEPTORS[:2]:
        leader.on_message(name, Granted(BALLOT, 1))
    return leader
