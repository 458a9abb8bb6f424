"""What `paxos-des run` says about a run of Paxos, and its columns in a sweep."""

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.result import StallReasons, Stats, Summary, format_counts
from paxos_des.paxos.adapter.progress import scarce_slots
from paxos_des.paxos.messages import KINDS, OF_QUORUM_CHECKS
from paxos_des.paxos.settings import settings_of
from paxos_des.scenario.scenario import Scenario, pluralize
lazy from paxos_des.paxos.adapter.stall_watch import StallWatch

PARTS = {
    "client_retry_us": "waiting for the client to try the right leader, or to retry after a lost "
    "reply",
    "election_us": "waiting while no primary was running",
    "phase_1_us": "phase 1, including rejected ballots",
    "queueing_us": "waiting in the client, for earlier slots or for a busy leader",
    "resend_us": "waiting for the leader to retransmit an Accept",
    "phase_2_us": "waiting for a quorum of votes after the last necessary Accept",
    "network_us": "the round trip between the client and the leader",
}
"""The sweep columns that break latency down into parts, with their descriptions."""
PAXOS_COLUMNS = {
    **{name: f"in Paxos, part of each latency: {says}" for name, says in PARTS.items()},
    "chosen": "number of commands chosen, if known",
}

CONSENSUS_MESSAGES = ("Prepare", "Promise", "Accept", "Accepted", "Nack")
"""The messages of the protocol itself, without those of clients and heartbeats."""


def consensus_rows(scenario: Scenario, stats: Stats) -> dict[str, str]:
    chosen = f"{stats.chosen:,} of {stats.answered + stats.unanswered:,} requests"
    if scenario.operator_names:
        chosen = f"{stats.chosen:,} requests and reconfigurations"
    rows = {"chosen": f"{chosen}, in {pluralize(stats.chosen_slots, 'slot')}"}
    if stats.leased_reads:
        rows["reads"] = f"{stats.leased_reads:,} answered under a lease, without a slot"
    return rows | {"messages": _messages(stats)}


def _messages(stats: Stats) -> str:
    counts, chosen = stats.messages, stats.chosen
    consensus = {kind: counts[kind] for kind in CONSENSUS_MESSAGES}
    total = sum(consensus.values())
    per_value = f", {total / chosen:.4g} per chosen value" if chosen else ""
    others = {kind: count for kind, count in counts.items() if kind not in consensus}
    also = f"; also {format_counts(others)}" if any(others.values()) else ""
    return f"{total:,} for consensus{per_value}: {format_counts(consensus)}{also}"


def _leased_reads(scenario: Scenario, without_slot: int) -> int:
    return without_slot if settings_of(scenario).reads == "lease" else 0


def _awaited(scenario: Scenario) -> str:
    return "request" if scarce_slots(scenario) is None else "slot"


def _unusual_quorums(scenario: Scenario) -> dict[str, str]:
    quorums = settings_of(scenario).quorums
    return {} if quorums.kind == "majority" else {"quorums": str(quorums)}


def _watch_stalls(cluster: Cluster) -> StallReasons | None:
    settings = settings_of(cluster.scenario)
    has_two_quorums = settings.quorums.kind != "majority" and settings.phase1 == "stable"
    if has_two_quorums or settings.reads == "lease" or settings.reconfiguration_lag != "never":
        return StallWatch(cluster).reasons
    return None


PAXOS_SUMMARY = Summary(
    counted_messages=tuple(kind.__name__ for kind in KINDS if kind not in OF_QUORUM_CHECKS),
    leased_reads=_leased_reads,
    summary_rows=consensus_rows,
    awaited=_awaited,
    sweep_columns=PAXOS_COLUMNS,
    telling_settings=_unusual_quorums,
    watch_stalls=_watch_stalls,
)
