"""Finds the components that a variant passes to `Leader`, but that a scenario does not use."""

from paxos_des.paxos.basic_proposer import BasicProposer
from paxos_des.paxos.lease import Lease
from paxos_des.paxos.stable_proposer import StableProposer


def unused_parts(
    per_slot: object, stable: object, lease: object, *, phase1: str, has_lease: bool
) -> list[tuple[object, str]]:
    """Return each unused component with the setting that it needs.

    A variant that replaces both proposers tests one of them in every run, so neither is listed.
    """
    unused: list[tuple[object, str]] = []
    if per_slot is not BasicProposer and stable is StableProposer and phase1 == "stable":
        unused.append((per_slot, 'phase1 = "per-slot"'))
    if stable is not StableProposer and per_slot is BasicProposer and phase1 != "stable":
        unused.append((stable, 'phase1 = "stable"'))
    if lease is not Lease and not has_lease:
        unused.append((lease, 'reads = "lease"'))
    return unused
