"""What all live leaders hold in a durable snapshot is forgotten, by acceptors and by leaders."""

from typing import Any, Literal

import pytest
from host import Send, SetTimer, Traced, Write, calls_of
from roles import ACCEPTORS, a_leader, an_acceptor, command, restart, state_of, told

from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.leader import SILENCE, Leader
from paxos_des.paxos.log_truncation import LOST
from paxos_des.paxos.messages import (
    Accept,
    Accepted,
    CatchUp,
    CatchUpRequest,
    Forget,
    Gone,
    Heartbeat,
    Prepare,
    Promise,
    Reply,
    Request,
    Session,
    Snapshot,
    Standing,
)
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.replica import Applied
from paxos_des.paxos.types import Ballot, Command, Vote
from paxos_des.scenario.protocol.history import (
    EMPTY_HISTORY_HASH,
    FORGOTTEN,
    LeaderHistory,
    extend_history_hash,
)

pytestmark = pytest.mark.smoke
LOW, HIGH = Ballot(1, 2), Ballot(2, 1)
PEERS = ("leader-0", "leader-2")
X, Y, Z = command(0), command(1), command(2)


# Applying.


def test_answers_when_a_command_is_applied_and_not_when_it_is_learned() -> None:
    leader = a_leader("leader-1", state_machine="kv")
    leader.follow("leader-1")
    leader.on_message("client-0", Request(Y))

    first = votes_for(leader, 1, Y)
    second = votes_for(leader, 0, X)

    assert first == [Traced("learn", (1, Y, LOW, ACCEPTORS[:2]))]
    assert second[:4] == [
        Traced("learn", (0, X, LOW, ACCEPTORS[:2])),
        Traced("apply", Applied(0, X)),
        Traced("apply", Applied(1, Y)),
        Send("client-0", Reply(1, 1)),
    ]


def test_answers_a_repeated_request_from_its_table() -> None:
    leader = a_leader("leader-1", state_machine="list")
    once = Command("client-0", 0, ("append", "x"))
    votes_for(leader, 0, once)

    again = votes_for(leader, 1, once)

    assert again == [
        Traced("learn", (1, once, LOW, ACCEPTORS[:2])),
        Traced("apply", Applied(1, once, 1, repeated=True)),
    ]
    assert calls_of(leader.on_message, "client-0", Request(once)) == [
        Send("client-0", Reply(0, 0, 1))
    ]


# Snapshots.


def test_takes_a_snapshot_when_enough_slots_are_applied() -> None:
    leader = snapshotting(every=2)
    votes_for(leader, 0, X)

    calls = votes_for(leader, 1, Y)

    snapshot = snapshot_of(X, Y)
    assert calls == [
        Traced("learn", (1, Y, LOW, ACCEPTORS[:2])),
        Traced("apply", Applied(1, Y)),
        Write("snapshot", None, snapshot),
        Traced("snapshot", (2, snapshot.chain)),
    ]
    assert len(leader.learner.learned) == 2


def test_a_restarted_leader_begins_from_its_snapshot() -> None:
    leader, snapshot = snapshotting(every=2), snapshot_of(X, Y)

    restart(leader, reserved_round=64, snapshot=snapshot)

    assert leader.learner.first_unlearned == 2
    assert leader.learner.forgotten == (2, snapshot.chain)
    assert leader.next_slot == 2
    assert calls_of(leader.on_message, "client-0", Request(X)) == [Send("client-0", Reply(0, 0))]
    assert votes_for(leader, 2, Z)[1:] == [Traced("apply", Applied(2, Z))]


def test_tells_the_primary_how_far_it_is() -> None:
    leader = snapshotting("leader-0", every=2)
    leader.follow("leader-2")
    for slot, value in enumerate((X, Y, Z)):
        votes_for(leader, slot, value)

    calls = calls_of(leader.on_message, "leader-2", Heartbeat(3))

    wait = SetTimer(SILENCE, 2_000_000, 2_000_000)
    assert calls == [wait, Send("leader-2", Standing(learned=3, snapshot=2))]


# Who may forget what.


def test_the_primary_lets_all_forget_what_is_in_all_snapshots() -> None:
    leader = primary(every=1)
    for slot, value in enumerate((X, Y, Z)):
        votes_for(leader, slot, value)

    first = calls_of(leader.on_message, "leader-0", Standing(3, 3))
    second = calls_of(leader.on_message, "leader-2", Standing(3, 2))

    assert first == []
    assert second == [
        Send(ACCEPTORS, Forget(2)),
        Send(PEERS, Forget(2)),
        Traced("truncate", (2,)),
    ]
    assert leader.learner.learned == {2: Z}
    assert leader.learner.forgotten == (2, chain_of(X, Y))
    assert leader.learner.slots_of == {("client-0", 2): 2}


def test_a_lost_leader_does_not_keep_the_others_from_forgetting() -> None:
    leader = primary(every=1)
    votes_for(leader, 0, X)
    leader.on_message("leader-0", Standing(1, 1))

    calls = calls_of(leader.on_timer, LOST)

    assert calls[:2] == [Send(ACCEPTORS, Forget(1)), Send(PEERS, Forget(1))]


def test_one_that_was_lost_counts_again_when_it_is_heard() -> None:
    leader = primary(every=1)
    leader.on_message("leader-0", Standing(0, 0))
    leader.on_timer(LOST)
    leader.on_message("leader-2", Standing(0, 0))
    votes_for(leader, 0, X)

    assert calls_of(leader.on_message, "leader-0", Standing(1, 1)) == []


def test_a_leader_keeps_what_is_in_no_snapshot_of_its_own() -> None:
    leader = snapshotting(every=2)
    votes_for(leader, 0, X)

    early = calls_of(leader.on_message, "leader-2", Forget(2))
    late = votes_for(leader, 1, Y)

    assert early == []
    assert late[-1] == Traced("truncate", (2,))
    assert leader.learner.learned == {}


# A leader that finds the slots gone.


def test_serves_a_snapshot_where_the_slots_are_gone() -> None:
    leader = snapshotting(every=2)
    for slot, value in enumerate((X, Y, Z)):
        votes_for(leader, slot, value)
    leader.on_message("leader-2", Forget(2))

    calls = calls_of(leader.on_message, "leader-0", CatchUpRequest(1))

    assert calls == [Send("leader-0", CatchUp(2, (Z,), 3, snapshot_of(X, Y)))]


def test_installs_a_snapshot_and_learns_what_follows() -> None:
    leader, snapshot = snapshotting(every=2), snapshot_of(X, Y)
    leader.follow("leader-1")
    leader.on_message("client-0", Request(Y))

    calls = calls_of(leader.on_message, "leader-0", CatchUp(2, (Z,), 3, snapshot))

    assert calls[:5] == [
        Write("snapshot", None, snapshot),
        Traced("install", (2, snapshot.chain, "leader-0")),
        Traced("snapshot", (2, snapshot.chain)),
        Send("client-0", Reply(1, 1)),
        told(2, Z, "leader-0"),
    ]
    assert calls[5:] == [Traced("apply", Applied(2, Z))]
    assert leader.learner.forgotten == (2, snapshot.chain)
    assert leader.proposed == set()


def test_what_was_in_flight_in_forgotten_slots_goes_on_in_a_later_one() -> None:
    leader = snapshotting(every=2, phase1="stable")
    leader.follow("leader-1")
    for name in ACCEPTORS[:2]:
        leader.on_message(name, Promise(Ballot(1, 1), (), from_slot=0))
    leader.on_message("client-0", Request(Z))

    calls = calls_of(leader.on_message, "leader-0", CatchUp(2, (), 2, snapshot_of(X, Y)))

    assert Send(ACCEPTORS, Accept(2, Ballot(1, 1), Z)) in calls
    assert leader.proposer.in_flight_below(3) == [2]


# Acceptors.


def test_an_acceptor_forgets_single_slots_and_keeps_the_rest() -> None:
    acceptor = voter()

    calls = calls_of(acceptor.on_message, "leader-1", Forget(1))

    left = (
        Write("truncated_below", None, 1),
        Write("promises", None, {1: Promised(HIGH, slot=1)}),
        Write("votes", None, {1: Voted(1, LOW, Y)}),
    )
    assert calls == [left, Traced("truncate", (1,))]
    assert calls_of(acceptor.on_message, "leader-1", Forget(1)) == []


def test_what_is_left_is_what_a_restarted_acceptor_finds() -> None:
    acceptor, again = voter(), an_acceptor()
    before = acceptor.storage.content()
    [written, _] = calls_of(acceptor.on_message, "leader-1", Forget(1))

    again.storage.restore([before, written])
    calls = calls_of(again.on_restart)

    assert state_of(again) == state_of(acceptor)
    promised = ({"ballot": HIGH, "slot": 1}, {"ballot": LOW, "from_slot": 0})
    assert calls == [Traced("truncate", (1,)), Traced("recover", (promised, (Vote(1, LOW, Y),)))]


def test_an_acceptor_has_no_part_in_slots_that_it_forgot_and_goes_on_above() -> None:
    acceptor, higher = voter(), Ballot(9, 1)
    acceptor.on_message("leader-1", Forget(1))

    for message in (Prepare(higher, slot=0), Prepare(higher, from_slot=0), Accept(0, HIGH, X)):
        assert calls_of(acceptor.on_message, "leader-0", message) == [Send("leader-0", Gone(1))], (
            message
        )
    answer = Promise(higher, (Vote(1, LOW, Y),), from_slot=1)
    assert calls_of(acceptor.on_message, "leader-1", Prepare(higher, from_slot=1)) == [
        Write("promised", None, Promised(higher, from_slot=1)), Send("leader-1", answer),
    ]  # fmt: skip


# Histories.


def test_a_history_shows_a_forgotten_prefix_as_length_and_chain() -> None:
    short = LeaderHistory({2: Z}, (2, chain_of(X, Y)))
    full = LeaderHistory({0: X, 1: Y, 2: Z})

    assert (short.length, short.hash) == (full.length, full.hash)
    assert tuple(short) == (FORGOTTEN, FORGOTTEN, Z)
    assert short[1:] == (FORGOTTEN, Z)
    assert short[-1] == Z
    assert short == full
    assert hash(short) == hash(full)
    assert short != LeaderHistory({2: Z}, (2, chain_of(Y, X)))
    with pytest.raises(IndexError):
        short[3]


def snapshotting(
    name: str = "leader-1", *, every: int, phase1: Literal["per-slot", "stable"] = "per-slot"
) -> Leader:
    return a_leader(name, phase1=phase1, state_machine="kv", snapshot_interval=every)


def primary(*, every: int) -> Leader:
    leader = snapshotting(every=every)
    leader.follow("leader-1")
    return leader


def votes_for(leader: Leader, slot: int, value: Command) -> list[Any]:
    for name in ACCEPTORS[:2]:
        calls = calls_of(leader.on_message, name, Accepted(slot, LOW, value))
    return calls


def voter() -> Acceptor:
    """Return an acceptor that has voted in slots 0 and 1, and promised more in 1."""
    acceptor = an_acceptor()
    acceptor.on_message("leader-2", Prepare(LOW, from_slot=0))
    acceptor.on_message("leader-2", Accept(0, LOW, X))
    acceptor.on_message("leader-2", Accept(1, LOW, Y))
    acceptor.on_message("leader-1", Prepare(HIGH, slot=1))
    return acceptor


def chain_of(*values: Command) -> str:
    chain = EMPTY_HISTORY_HASH
    for value in values:
        chain = extend_history_hash(chain, value)
    return chain


def snapshot_of(*values: Command) -> Snapshot:
    """Return the snapshot of a key-value store after these, chosen from slot 0 on."""
    results = tuple((one.sequence, slot, None) for slot, one in enumerate(values))
    state = (("x", values[-1].sequence),)
    return Snapshot(len(values), chain_of(*values), state, (Session("client-0", 0, results),))
