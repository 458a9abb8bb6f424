"""Acceptors change through the log."""

from typing import Any, Literal

import pytest
from host import Send, Traced, calls_of
from roles import ACCEPTORS, a_leader, command, restart

from paxos_des.paxos.leader import RESEND, Leader
from paxos_des.paxos.messages import Accept, Accepted, CatchUp, Prepare, Promise, Request, Snapshot
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.reconfiguration import Configuration, Configurations
from paxos_des.paxos.types import Ballot, Command

pytestmark = pytest.mark.smoke
BALLOT, NEXT = Ballot(1, 1), Ballot(2, 1)
NEW = ("acceptor-1", "acceptor-2", "acceptor-3")
CHANGE = Command("client-9", 0, ("reconfigure", NEW))
UNION = (*ACCEPTORS, "acceptor-3")


def test_a_change_takes_effect_so_many_slots_later() -> None:
    configurations = some()
    configurations.on_chosen(0, CHANGE, repeated=False)

    assert configurations.end == 4
    assert configurations.at(2).acceptors == ACCEPTORS
    assert configurations.at(3) == Configuration(3, NEW, Majority(3))
    assert configurations.acceptors_from(1) == UNION
    assert configurations.acceptors_from(3) == NEW


def test_a_change_to_nobody_to_unknown_ones_or_one_that_was_chosen_before_is_none() -> None:
    configurations = some()
    configurations.on_chosen(0, CHANGE, repeated=False)
    configurations.on_chosen(1, CHANGE, repeated=True)
    for slot, names in enumerate(((), ("acceptor-9",), ("acceptor-0", 1)), start=2):
        configurations.on_chosen(slot, Command("c", 0, ("reconfigure", names)), repeated=False)

    assert configurations.now == Configuration(3, NEW, Majority(3))


def test_a_leader_proposes_in_no_slot_whose_acceptors_it_does_not_know() -> None:
    leader = leading(window=9)

    calls = [
        calls_of(leader.on_message, "client-0", Request(command(number))) for number in range(4)
    ]

    assert calls[2] == [Send(ACCEPTORS, Accept(2, BALLOT, command(2)))]
    assert calls[3] == []
    assert Send(ACCEPTORS, Accept(3, BALLOT, command(3))) in votes_for(leader, 0, command(0))


def test_a_stable_leader_prepares_with_the_new_ones_before_it_proposes_to_them() -> None:
    leader = leading()
    leader.on_message("client-9", Request(CHANGE))

    calls = votes_for(leader, 0, CHANGE)

    assert Send(UNION, Prepare(NEXT, from_slot=1)) in calls


def test_it_needs_a_quorum_of_every_configuration_in_force() -> None:
    leader = leading()
    leader.on_message("client-9", Request(CHANGE))
    votes_for(leader, 0, CHANGE)
    promise = Promise(NEXT, (), from_slot=1)
    leader.on_message("acceptor-0", promise)

    second = calls_of(leader.on_message, "acceptor-1", promise)  # a majority of the old ones only
    third = calls_of(leader.on_message, "acceptor-3", promise)

    assert second == []
    promises = ("acceptor-0", "acceptor-1", "acceptor-3")
    assert third == [Traced("phase1-complete", (NEXT, promises, None, 1))]


def test_the_unanswered_among_old_and_new_are_asked_again() -> None:
    leader = leading()
    leader.on_message("client-9", Request(CHANGE))
    votes_for(leader, 0, CHANGE)
    leader.on_message("acceptor-0", Promise(NEXT, (), from_slot=1))
    leader.on_timer(RESEND)

    calls = calls_of(leader.on_timer, RESEND)

    assert calls[:-1] == [Send(name, Prepare(NEXT, from_slot=1)) for name in NEW]


@pytest.mark.parametrize("phase1", ["per-slot", "stable"])
def test_votes_count_from_a_slots_own_acceptors_only(phase1: Literal["per-slot", "stable"]) -> None:
    leader = a_leader(
        "leader-0", phase1=phase1, reconfiguration_lag=3, standby_acceptors=("acceptor-3",)
    )
    for slot, value in enumerate((CHANGE, command(1), command(2))):
        votes_for(leader, slot, value)
    vote = Accepted(3, BALLOT, command(3))
    leader.on_message("acceptor-0", vote)

    early = calls_of(leader.on_message, "acceptor-1", vote)
    late = calls_of(leader.on_message, "acceptor-3", vote)

    assert early == []
    assert late == [Traced("learn", (3, command(3), BALLOT, ("acceptor-1", "acceptor-3")))]


def test_per_slot_commands_wait_for_acceptors_that_are_known() -> None:
    leader = a_leader("leader-1", reconfiguration_lag=1, standby_acceptors=("acceptor-3",))
    leader.follow("leader-1")
    leader.on_message("client-9", Request(CHANGE))
    waits = calls_of(leader.on_message, "client-0", Request(command(1)))

    calls = votes_for(leader, 0, CHANGE)

    assert waits == []
    assert calls[-1] == Send(NEW, Prepare(NEXT, slot=1))


def test_snapshots_carry_the_configurations_that_matter() -> None:
    how: dict[str, Any] = {"state_machine": "kv", "snapshot_interval": 2, "reconfiguration_lag": 3}
    leader = a_leader("leader-0", standby_acceptors=("acceptor-3",), **how)
    votes_for(leader, 0, CHANGE)
    votes_for(leader, 1, command(1))
    assert leader.truncation is not None
    snapshot = leader.truncation.snapshot
    assert snapshot is not None

    again = a_leader("leader-0", standby_acceptors=("acceptor-3",), **how)
    restart(again, reserved_round=64, snapshot=snapshot)

    assert snapshot.acceptors == ((0, ACCEPTORS), (3, NEW))
    assert isinstance(again.configurations, Configurations)
    assert again.configurations.at(3).acceptors == NEW
    assert again.configurations.end == 5


def test_a_primary_that_installs_another_configuration_prepares_again() -> None:
    leader = leading(state_machine="kv", snapshot_interval=2)
    snapshot = Snapshot(9, "c" * 64, (), (), ((5, NEW),))

    calls = calls_of(leader.on_message, "leader-0", CatchUp(9, (), 9, snapshot))

    assert Send(NEW, Prepare(NEXT, from_slot=9)) in calls


def some() -> Configurations:
    first = Configuration(0, ACCEPTORS, Majority(3))
    return Configurations(first, frozenset(UNION), 3)


def leading(**more: Any) -> Leader:  # noqa: ANN401 - other settings
    """Return a stable primary of a cluster that has acceptor-3 to spare."""
    leader = a_leader(
        phase1="stable", reconfiguration_lag=3, standby_acceptors=("acceptor-3",), **more
    )
    leader.follow("leader-1")
    for name in ACCEPTORS[:2]:
        leader.on_message(name, Promise(BALLOT, (), from_slot=0))
    return leader


def votes_for(leader: Leader, slot: int, value: Command) -> list[Any]:
    for name in ACCEPTORS[:2]:
        calls = calls_of(leader.on_message, name, Accepted(slot, BALLOT, value))
    return calls


def test_votes_wait_until_it_is_known_whose_count() -> None:
    leader = a_leader("leader-0", reconfiguration_lag=1)
    early = votes_for(leader, 1, command(1))

    calls = votes_for(leader, 0, command(0))

    assert learned_slots(early) == []
    assert learned_slots(calls) == [0, 1]


def learned_slots(calls: list[Any]) -> list[int]:
    return [one.fields[0] for one in calls if isinstance(one, Traced) and one.event == "learn"]
