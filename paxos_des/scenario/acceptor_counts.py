"""Translates `acceptors` and `failed_acceptors` into the keys of a custom protocol.

`acceptors=5` is short for `nodes.acceptor=5`, so the other groups keep their sizes. Only the
translation is stored and saved.
"""

from collections.abc import Collection, Mapping
from typing import Any

from paxos_des.errors import ScenarioError, mismatch
from paxos_des.scenario.groups import DEFAULT_NODES
from paxos_des.scenario.keys import parse_keys
from paxos_des.scenario.own_protocol import ONLY_GROUP
from paxos_des.scenario.protocols import DEFAULT_PROTOCOL, protocol_named

ACCEPTOR_KEYS = {"acceptors": "nodes", "failed_acceptors": "failed_nodes"}
"""Each Paxos key that also applies to a custom protocol, and the key that it stands for."""


def acceptor_group(groups: Collection[str]) -> str | None:
    """Return the only group, or the one that is named after acceptors; None if there is neither."""
    if "acceptor" in groups:
        return "acceptor"
    candidates = [group for group in groups if len(groups) == 1 or "acceptor" in group]
    return candidates[0] if len(candidates) == 1 else None


def acceptors_of(groups: Collection[str], key: str, where: str = "") -> str:
    """Return the group that one of the `ACCEPTOR_KEYS` counts, or raise a ScenarioError."""
    if group := acceptor_group(groups):
        return group
    others = " or ".join(f"{ACCEPTOR_KEYS[key]}.{group}" for group in groups)
    found = f"the groups {', '.join(groups)} (use {others})"
    raise ScenarioError(mismatch(where + key, "a protocol with a group named 'acceptor'", found))


def with_own_counts(
    keys: Mapping[str, Any],
    groups: Collection[str],
    sizes: Mapping[str, int],
    failed: Mapping[str, int],
    where: str = "",
) -> dict[str, Any]:
    """Return keys with whole `nodes` and `failed_nodes` tables instead of the `ACCEPTOR_KEYS`.

    `sizes` and `failed` hold the counts that the protocol's `groups` have without these keys.
    """
    others = dict(keys)
    inherited = {
        "nodes": {group: sizes.get(group, DEFAULT_NODES) for group in groups},
        "failed_nodes": {group: failed[group] for group in groups if group in failed},
    }
    tables = {}
    if any(key.startswith("nodes.") for key in map(str, keys)):
        tables["nodes"] = inherited["nodes"]  # a protocol among the same keys has no table yet
    for key, own in ACCEPTOR_KEYS.items():
        if key not in keys:
            continue
        group = acceptors_of(groups, key, where)
        paxos_settings = protocol_named(DEFAULT_PROTOCOL).settings_type
        count = parse_keys({key: others.pop(key)}, where, paxos_settings)[key]
        stated = others.pop(own, {})
        if not isinstance(stated, Mapping):
            stated = {ONLY_GROUP: stated}
        if keys.get(f"{own}.{group}", count) != count or stated.get(group, count) != count:
            found = "both with different counts"
            raise ScenarioError(mismatch(where + key, f"{key} or {own}", found))
        tables[own] = {**inherited[own], **stated, group: count}
    return tables | others  # a key with a dot must come after its table
