"""Gives every protocol in a sweep the same client, cluster size and failures.

In a comparison, `acceptors` and `failed_acceptors` apply to a custom protocol unless `nodes` or
`failed_nodes` gives it a count of its own. A parameter such as `params.election_timeout` applies to
the protocols that declare it. A `client_routing` that the user chose is kept.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from paxos_des.errors import ScenarioError
from paxos_des.names import did_you_mean, group_of
from paxos_des.node.params import default_params
from paxos_des.scenario.groups import DEFAULT_NODES
from paxos_des.scenario.incomplete import incomplete_scenario, is_complete
from paxos_des.scenario.node_params import check_params
from paxos_des.scenario.parse import reject
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocols import definition_of
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.support.text import warn_about_input
from paxos_des.sweep.early_retries import without_early_retries

DEFAULT = "steady"
"""The scenario that is swept if there is no other."""
ACCEPTOR_KEYS = {"acceptors": "nodes", "failed_acceptors": "failed_nodes"}
"""The Paxos keys that a sweep translates for a custom protocol."""


def with_own_counts(
    keys: Mapping[str, Any], scenario: object, vary: object, protocol: object = None
) -> dict[str, Any]:
    """Translate the acceptor counts that are set for all points of a single custom protocol."""
    found = dict(keys)
    if ACCEPTOR_KEYS.keys().isdisjoint(keys) or not isinstance(vary, Mapping) or "protocol" in vary:
        return found
    protocol = keys.get("protocol") or protocol
    base = Scenario()
    with suppress(ScenarioError):  # `common_scenario` reports it
        base = incomplete_scenario(scenario, protocol, {})
    definition = _definition(protocol or base.protocol)
    for key, own in ACCEPTOR_KEYS.items():
        if key not in keys or not definition.kinds:
            continue
        group, count = acceptors_of(definition, key), found.pop(key)
        Scenario().parse({key: count}, "")
        inner = f"{own}.{group}"
        given = keys.get(inner, keys.get(own, count))
        given = given.get(group, count) if isinstance(given, Mapping) else given
        if given != count or own in vary or inner in vary:
            message = f"sweep: expected {key} or {own}, got both with different counts"
            raise ScenarioError(message)
        if key in vary:
            continue
        found[own if len(definition.kinds) == 1 else inner] = count
        if key == "acceptors":
            for name, size in _sizes(base, definition, count).items():
                if "nodes" not in found:
                    found.setdefault(f"nodes.{name}", size)
    return found


def _sizes(common: Scenario, protocol: ProtocolDefinition, acceptors: int) -> dict[str, int]:
    """Return a protocol's `nodes` with this many acceptors, and warn if that overrides a choice."""
    group, given = acceptors_of(protocol, "acceptors"), dict(common.nodes.groups)
    if "nodes" in common.given_keys and given.get(group, acceptors) != acceptors:
        warn_about_input(f"acceptors overrides nodes, which has {pluralize(given[group], group)}")
    return _given_sizes(common, protocol) | {group: acceptors}


def _given_sizes(common: Scenario, protocol: ProtocolDefinition) -> dict[str, int]:
    given = dict(common.nodes.groups)
    return {name: given.get(name, DEFAULT_NODES) for name in protocol.kinds}


def check_changes(common: Scenario, changes: Mapping[str, Any], where: str) -> None:
    """Check each value on its own. Any protocol may have acceptor counts."""
    others = dict(changes)
    if counts := {key: others.pop(key) for key in ACCEPTOR_KEYS if key in others}:
        Scenario().parse(counts, where)
    common.parse(others, where)


def _definition(protocol: object) -> ProtocolDefinition:
    return definition_of(Scenario().parse({"protocol": protocol}, "")["protocol"])


def declared_params(protocols: Iterable[object]) -> set[str]:
    """Return the names of the params that any of these protocols declares."""
    names: set[str] = set()
    for protocol in protocols:
        name = Scenario().parse({"protocol": protocol}, "vary, ")["protocol"]
        names.update(*map(default_params, definition_of(name).classes))
    return names


def check_own_params(levels: Iterable[Mapping[str, Any]]) -> None:
    """Check the params that any one varied value sets together with their protocol."""
    for changes in levels:
        if "protocol" in changes and (of_params := _param_changes(changes)):
            params = Scenario().parse(of_params, "")["params"]
            check_params(params, _definition(changes["protocol"]).classes)


def _param_changes(changes: Mapping[str, Any]) -> dict[str, Any]:
    return {key: changes[key] for key in changes if key.partition(".")[0] == "params"}


def without_foreign_params(
    common: Scenario, changes: dict[str, Any], declared: set[str]
) -> dict[str, Any]:
    """Return changes that omit the params which only the other compared protocols declare."""
    if not declared:
        return changes
    of_params = _param_changes(changes)
    params = common.parse(of_params, "").get("params", common.params)
    own = declared_params([changes.get("protocol", common.protocol)])
    foreign, known = declared - own, sorted(declared | own)
    for name in params:
        if name not in known:
            reject("params", name, f"one of {', '.join(known)}", did_you_mean(name, known))
    if foreign.isdisjoint(params):
        return changes
    others = {key: changes[key] for key in changes if key not in of_params}
    return others | {"params": {name: params[name] for name in params if name not in foreign}}


def scenario_of_point(common: Scenario, changes: Mapping[str, Any]) -> Scenario:
    """Return the scenario of one combination.

    Sticky clients are chosen here rather than in the preset, because `run steady` must keep its
    digests, and `fuzz steady` needs round-robin clients to find stale reads.
    """
    scenario = _with_changes(common, dict(changes))
    given = scenario.given_keys
    is_undecided = scenario.client_routing == "auto" and scenario._is_round_robin
    if is_undecided and scenario._preset_name == DEFAULT and scenario.names_asked:
        scenario = scenario.replace(client_routing="sticky")
    if "request_timeout" in given:
        # The user has asked for the default value, which a run cannot tell from no choice at all.
        scenario = without_early_retries(scenario)
    return scenario.with_given_keys(given)


def _with_changes(common: Scenario, changes: dict[str, Any]) -> Scenario:
    """Apply changes, translating the acceptor counts for a custom protocol."""
    protocol = _definition(changes["protocol"]) if "protocol" in changes else common.definition
    if not protocol.kinds:
        return _completed(common, changes)
    if "failed_acceptors" in common.fields:
        changes = _shared_counts(common, protocol, changes) | changes
    failed = changes.pop("failed_acceptors", 0)
    if "acceptors" in changes:
        changes = _resized(common, protocol, changes)
    if "protocol" in changes and _sized_groups(common, protocol, changes):
        changes = {
            "nodes": _given_sizes(common, protocol)
        } | changes  # it may name only some groups
    scenario = _completed(common, changes)
    if not failed:
        return scenario
    counts = {group_of(names[0]): count for names, count in scenario.failed_groups}
    group = acceptors_of(protocol, "failed_acceptors")
    counts[group] = max(failed, counts.get(group, 0))  # as in Paxos
    return scenario.replace(failed_nodes=counts)


def _completed(common: Scenario, changes: dict[str, Any]) -> Scenario:
    """Apply changes. A preset gives way here only if it could not do so for the fixed keys."""
    try:
        return common.replace(**changes)
    except ScenarioError:
        if is_complete(common):
            raise
    return common.with_users_keys(("", changes))


def _resized(
    common: Scenario, protocol: ProtocolDefinition, changes: dict[str, Any]
) -> dict[str, Any]:
    """Return changes that have `nodes` instead of `acceptors`."""
    group, others = acceptors_of(protocol, "acceptors"), dict(changes)
    count = others.pop("acceptors")
    if "nodes" in others or f"nodes.{group}" in others:
        message = "acceptors and nodes both change the size of a custom protocol"
        raise ScenarioError(message)
    given = dict(common.nodes.groups)
    if "protocol" in others and "nodes" in common.given_keys and given.keys() == {group}:
        if given[group] != count:
            warn_about_input(
                f"acceptors does not resize a custom protocol with nodes={given[group]}"
            )
        return others
    return {"nodes": _sizes(common, protocol, count)} | others


def _shared_counts(
    common: Scenario, protocol: ProtocolDefinition, changes: Mapping[str, Any]
) -> dict[str, int]:
    """Return the acceptor counts that are set for all points and also apply to a custom protocol.

    With `failed_nodes` or `nodes`, the user has given that protocol a count of its own.
    """
    given = common.given_keys | {key.partition(".")[0] for key in changes}
    counts = {}
    if "failed_acceptors" in given and "failed_nodes" not in given:
        counts["failed_acceptors"] = common.failed_acceptors
    sized = _sized_groups(common, protocol, changes)
    if len(protocol.kinds) > 1 and "acceptor" not in protocol.kinds:
        if "acceptors" in given and not sized:
            counts["acceptors"] = common.acceptors
        for key, count in counts.items():
            if count and key not in changes:
                groups = ", ".join(protocol.kinds)
                warn_about_input(f"{key} applies to none of {groups} (set {ACCEPTOR_KEYS[key]})")
        return {}
    if "acceptors" in given and acceptors_of(protocol, "acceptors") not in sized:
        counts["acceptors"] = common.acceptors
    return counts


def _sized_groups(
    common: Scenario, protocol: ProtocolDefinition, changes: Mapping[str, Any]
) -> set[str]:
    """Return the groups of a protocol whose size the user has set with `nodes`."""
    given = dict(common.nodes.groups) if "nodes" in common.given_keys else {}
    return {
        group
        for group in protocol.kinds
        if group in given or "nodes" in changes or f"nodes.{group}" in changes
    }


def acceptors_of(protocol: ProtocolDefinition, key: str) -> str:
    """Return the group of a custom protocol that a Paxos key counts."""
    first, *others = protocol.kinds
    if not others:
        return first
    if "acceptor" in protocol.kinds:
        return "acceptor"
    message = (
        f"{key}: expected a protocol with one group of nodes or a group named 'acceptor', got the "
        f"groups {', '.join(protocol.kinds)} (name the group that votes 'acceptor')"
    )
    raise ScenarioError(message)
