"""Gives every protocol in a sweep the same client, cluster size and failures.

Varying `acceptors` resizes a custom protocol, but `--set acceptors` does so only together with
`failed_acceptors`. A parameter such as `params.election_timeout` applies to the protocols that
declare it. A `client_routing` that the user chose is kept.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from paxos_des.errors import ScenarioError
from paxos_des.names import group_of
from paxos_des.node.params import default_params
from paxos_des.scenario.groups import DEFAULT_NODES
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocols import definition_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.text import warn_about_input

DEFAULT = "steady"
"""The scenario that is swept if there is no other."""


class NoAcceptorsError(ScenarioError):
    """A sweep counts acceptors, but no group of one of its protocols corresponds to them."""


def declared_params(protocols: Iterable[object]) -> set[str]:
    """Return the names of the params that any of these protocols declares."""
    names: set[str] = set()
    for protocol in protocols:
        name = Scenario().parse({"protocol": protocol}, "vary, ")["protocol"]
        names.update(*map(default_params, definition_of(name).classes))
    return names


def without_foreign_params(
    common: Scenario, changes: dict[str, Any], declared: set[str]
) -> dict[str, Any]:
    """Return changes that omit the params which only the other compared protocols declare."""
    if not declared:
        return changes
    of_params = {key: changes[key] for key in changes if key.partition(".")[0] == "params"}
    params = common.parse(of_params, "").get("params", common.params)
    foreign = declared - declared_params([changes["protocol"]])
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
    is_undecided = scenario.client_routing == "auto" and scenario._is_round_robin
    if is_undecided and scenario._preset_name == DEFAULT and scenario.names_asked:
        return scenario.replace(client_routing="sticky").with_given_keys(scenario.given_keys)
    return scenario


def _with_changes(common: Scenario, changes: dict[str, Any]) -> Scenario:
    """Apply changes. If they replace Paxos by a custom protocol, translate the acceptor counts."""
    if "protocol" not in changes or "failed_acceptors" not in common.fields:
        return common.replace(**changes)
    protocol = definition_of(common.parse({"protocol": changes["protocol"]}, "")["protocol"])
    if not protocol.kinds:
        return common.replace(**changes)
    changed = {key.partition(".")[0] for key in changes}
    changes = _shared_counts(common, protocol, changed) | changes
    failed = changes.pop("failed_acceptors", 0)
    if "acceptors" in changes and "nodes" not in changed:
        given = dict(common.nodes.groups)
        sizes = {group: given.get(group, DEFAULT_NODES) for group in protocol.kinds}
        changes["nodes"] = sizes | {_acceptors_of(protocol, "acceptors"): changes.pop("acceptors")}
    scenario = common.replace(**changes)
    if not failed:
        return scenario
    counts = {group_of(names[0]): count for names, count in scenario.failed_groups}
    group = _acceptors_of(protocol, "failed_acceptors")
    counts[group] = max(failed, counts.get(group, 0))  # as in Paxos
    return scenario.replace(failed_nodes=counts)


def _shared_counts(
    common: Scenario, protocol: ProtocolDefinition, changed: set[str]
) -> dict[str, int]:
    """Return the acceptor counts that are set for all points and also apply to a custom protocol.

    With `failed_nodes` or `nodes`, the user has given that protocol a count of its own.
    """
    given = common.given_keys | changed
    if "failed_acceptors" not in given or "failed_nodes" in given:
        return {}
    if len(protocol.kinds) > 1 and "acceptor" not in protocol.kinds:
        if "failed_acceptors" not in changed and common.failed_acceptors:
            groups = ", ".join(protocol.kinds)
            warn_about_input(f"failed_acceptors applies to none of {groups} (set failed_nodes)")
        return {}
    counts = {"failed_acceptors": common.failed_acceptors}
    if "acceptors" in given and "nodes" not in given:  # two of five is not two of three
        counts["acceptors"] = common.acceptors
    return counts


def _acceptors_of(protocol: ProtocolDefinition, key: str) -> str:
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
    raise NoAcceptorsError(message)
