"""Acceptors have links to each other where the protocol says so, and nowhere else."""

from paxos_des import Scenario, simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.report.timeline import with_deliveries

SCENARIO = MUTANTS["copies-state-on-recovery"].scenario


def events_of(scenario: Scenario, sent: str) -> set[str]:
    """Return what became of messages of a kind between acceptors."""
    trace = simulate(scenario, seed=1, record="trace").trace
    return {
        event["event"]
        for event in with_deliveries(trace)
        if event.get("message", {}).get("type") == sent
        and any("acceptor" in name for name in event.get("to", (event.get("peer"),)))
    }


def test_the_right_ones_have_none_to_each_other() -> None:
    right = SCENARIO.replace(protocol="multi-paxos").roles

    assert not right.has_link("acceptor-0", "acceptor-1")
    assert SCENARIO.roles.has_link("acceptor-0", "acceptor-1")
    assert not SCENARIO.roles.has_link("acceptor-0", "acceptor-0")
    assert not SCENARIO.roles.has_link("acceptor-0", "client-0")


def test_what_they_say_to_each_other_arrives_unless_all_of_a_node_is_cut_off() -> None:
    cut = [{"at": "0us", "cut": ["acceptor-*", "*"], "duration": "1s", "ways": "both"}]
    crash = [{"at": "1ms", "crash": "acceptor-0", "duration": "500us"}]

    assert "deliver" in events_of(SCENARIO.replace(faults=crash), "Copy")
    assert "deliver" not in events_of(SCENARIO.replace(faults=[*cut, *crash]), "CopyRequest")
    assert "send" in events_of(SCENARIO.replace(faults=[*cut, *crash]), "CopyRequest")
