"""Mutants of the 2009 program: with all of its bugs, and with one bug each."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from paxos_des.paxos.mutants.mutant import LOSSY_DUEL, register_mutant
from paxos_des.paxos.mutants.paxos_2009 import acceptor, leader
from paxos_des.paxos.mutants.paxos_2009.checks import LearnedInTime
from paxos_des.paxos.mutants.paxos_2009.protocol import BUG_CLASSES, program_2009, with_bugs


def fast_client_links(duplicate: float = 0) -> list[Mapping[str, object]]:
    """Return links between clients and leaders without delay or loss."""
    fast = {"delay": "0us", "drop": 0}
    return [
        {"from": "client-*", "to": "*", **fast, "duplicate": duplicate},
        {"from": "*", "to": "client-*", **fast, "duplicate": 0},
    ]


ONE_LEADER: Mapping[str, object] = {
    "leaders": 1,
    "first_contact": "leader-0",
    "requests": 3,
    "heartbeats": "off",
    "links": fast_client_links(),
}
"""The demonstration with one leader and three values, of which the second can leave a gap."""
OVERTAKING: dict[str, object] = {
    "acceptors": 5,
    "max_slots": "unbounded",
    "drop": 0,
    "duplicate": 0,
    "delay": "bimodal 1ms 20ms 0.3",
}
"""No message is lost, but messages overtake each other."""
LONG_RUN: dict[str, object] = {"horizon": "130s"}


program_bug = partial(register_mutant, group="paxos-2009", source="the 2009 program")


def one_bug(bug: str, *, check: str, **details: Any) -> None:  # noqa: ANN401 - of a `Mutant`
    """Register the mutant that has only this bug of the program."""
    protocol = with_bugs(bug)
    if check == LearnedInTime.name:
        protocol = replace(protocol, checks=(*protocol.checks, LearnedInTime))
    program_bug(f"paxos-2009-{bug}", protocol=protocol, check=check, **details)(BUG_CLASSES[bug])


program_bug(
    "paxos-2009",
    summary="The 2009 program with all of its bugs, which its demonstration does not show",
    description=(
        "The demonstration runs on one machine, without slow or lost messages, and shows no bug. "
        "With other orders of messages and timers, the same program violates agreement."
    ),
    protocol=program_2009(),
    check="agreement",
    preset="2009",
    # Under controlled scheduling, a client sends two requests at most, and a gap needs three.
    scenario_changes={"clients": 2},
)(leader.BuggyLeader)
program_bug(
    "paxos-2009-adversarial",
    summary="The 2009 program with two primaries and its adversarial message pump",
    description=(
        "Both leaders consider themselves the primary, and propose values for the same slots. "
        "Acceptors promise every ballot, and leaders read only the last promise."
    ),
    source="the 2009 program: 30 of the 99 slots that both leaders reported disagreed",
    protocol=program_2009(),
    check="agreement",
    preset="2009-adversarial",
    scenario_changes={"horizon": "60s"},
)(acceptor.BuggyAcceptor)
program_bug(
    "paxos-2009-one-leader",
    summary="The 2009 program with one leader, and messages that take up to 20 seconds",
    description=(
        "An Accept is late by more than 15 seconds, so the leader fills its slot with a no-op, "
        "which is chosen. Then the Accept arrives, and its value overwrites the no-op."
    ),
    protocol=program_2009(),
    check="agreement",
    preset="2009",
    scenario_changes={**ONE_LEADER, "delay": "bimodal 1ms 20s 0.1"},
    random_delays_only="a gap needs three requests, and an untimed run allows only two",
)(leader.BuggyLeader)
one_bug("compares-count-with-port", check="promises")
one_bug("reports-promised-ballot", check="reported-votes")
one_bug("votes-below-promise", check="agreement")
one_bug("crashes-on-duplicate-accept", check="pumps-run")
one_bug("reads-last-promise-only", check="chosen-once", scenario_changes=OVERTAKING)
one_bug("counts-promises-not-acceptors", check="chosen-once", scenario_changes=LOSSY_DUEL)
one_bug("counts-votes-not-acceptors", check="learned-chosen", scenario_changes=LOSSY_DUEL)
one_bug(
    "proposes-duplicate-requests",
    check="one-slot-each",
    preset="2009",
    scenario_changes={**ONE_LEADER, "links": fast_client_links(duplicate=0.5)},
)
one_bug("retries-in-a-new-slot", check="one-slot-each", scenario_changes=OVERTAKING)
one_bug(
    "loses-own-value",
    check="learned-in-time",
    scenario_changes={**OVERTAKING, **LONG_RUN},
)
one_bug(
    "fills-slots-in-progress",
    check="learned-in-time",
    preset="2009",
    scenario_changes={**ONE_LEADER, **LONG_RUN, "delay": "bimodal 1ms 20s 0.05"},
)
program_bug(
    "paxos-2009-crashes-on-late-answer",
    summary="A leader deletes an accepted proposal, and halts on a late response to it",
    description=(
        "Housekeeping deletes finished proposals from a dictionary, in which the message handler "
        "looks them up. The slowest acceptor's response finds no entry, and the exception ends "
        "the thread."
    ),
    protocol=with_bugs("deletes-accepted-proposals", "crashes-on-unknown-proposal"),
    check="pumps-run",
    preset="2009",
    scenario_changes={**ONE_LEADER, "failed_acceptors": 0, "delay": "bimodal 1ms 20s 0.1"},
)(leader.CrashesOnUnknownProposal)
