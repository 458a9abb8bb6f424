"""Translates the Paxos keys that count acceptors and leaders into the keys of a custom protocol.

`acceptors=5` is short for `nodes.acceptor=5`, so the other groups keep their sizes. Only the
translation is saved.
"""

from collections.abc import Collection, Mapping
from itertools import permutations
from typing import TYPE_CHECKING, NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.scenario.own_protocol import ONLY_GROUP
from paxos_des.sim.link_words import join_names

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

ACCEPTOR_KEYS = {"acceptors": "nodes", "failed_acceptors": "failed_nodes"}
ROLE_KEYS = ACCEPTOR_KEYS | {"leaders": "nodes", "failed_leaders": "failed_nodes"}
"""Each Paxos key that also applies to a custom protocol, and the key that it stands for."""

AS_SETTING = "--set {key}={value}"
AS_VARY_OPTION = "--vary {key}={value}"
AS_TOML = '"{key}" = {value}'
AS_KEYWORD = '**{{"{key}": {value}}}'
AS_ITEM = '"{key}": {value}'
_ALTERNATIVES_MAX = 4
"""More ways to assign groups to roles would not fit in a readable sentence."""


class WrittenCount(NamedTuple):
    """The value of one of the `ROLE_KEYS`, and the syntax in which the user gave it."""

    value: object
    syntax: str

    def with_key(self, key: str) -> str:
        value = self.value
        if self.syntax == AS_VARY_OPTION and isinstance(value, list):
            value = ",".join(map(str, value))
        return self.syntax.format(key=key, value=value)


Counts = dict[str, WrittenCount]


class UnclearRoleError(ScenarioError):
    """Some keys count a role that none of a protocol's groups is named after."""

    groups: Collection[str]
    counts: Counts


def written_counts(keys: Mapping[str, object], syntax: str) -> Counts:
    return {key: WrittenCount(keys[key], syntax) for key in ROLE_KEYS if key in keys}


def _role_of(key: str) -> str:
    return key.removeprefix("failed_").removesuffix("s")


def counted_group(groups: Collection[str], key: str) -> str | None:
    """Return the group that one of the `ROLE_KEYS` counts, or None if that is unclear.

    If there is only one group, all its nodes are acceptors, but they need not all be leaders.
    """
    role = _role_of(key)
    if role in groups:
        return role
    is_only_group = len(groups) == 1 and key in ACCEPTOR_KEYS
    candidates = [group for group in groups if is_only_group or role in group]
    return candidates[0] if len(candidates) == 1 else None


def size_key(groups: Collection[str], group: str) -> str:
    """Return the key that sets the size of one of a protocol's groups."""
    return "nodes" if list(groups) == [ONLY_GROUP] else f"nodes.{group}"


def unsized_groups(scenario: "Scenario") -> list[str]:
    """Return the groups of a custom protocol whose size the user has not set."""
    groups, given = scenario.definition.kinds, scenario.given_keys
    unsized = [group for group in groups if size_key(groups, group) not in given]
    is_whole_table = "nodes" in given and len(unsized) == len(groups)
    return [] if is_whole_table else unsized


def actual_count(scenario: "Scenario", key: str) -> int:
    """Return the value that one of the `ROLE_KEYS` has in effect for a custom protocol."""
    groups = scenario.groups
    # In a protocol with one group, any node may lead.
    group = next(iter(groups)) if len(groups) == 1 else counted_group(groups, key)
    if group is None:
        message = (
            f"Scenario.{key}: cannot tell which of the groups {', '.join(groups)} are the "
            f"{_role_of(key)}s; use Scenario.groups and Scenario.failed_names"
        )
        raise AttributeError(message)
    if ROLE_KEYS[key] == "nodes":
        return len(groups[group])
    return dict(scenario.failed_groups).get(groups[group], 0)


def require_roles(groups: Collection[str], counts: Counts) -> None:
    """Raise one error that replaces all the keys for which a protocol has no group."""
    unclear = {key: counts[key] for key in counts if counted_group(groups, key) is None}
    if not unclear:
        return
    keys = join_names(unclear)
    if len(groups) == 1:
        problem = (
            f"all nodes are in one group, so remove {keys} (nodes and failed_nodes count them)"
        )
    else:
        roles = " and the ".join(dict.fromkeys(f"{_role_of(key)}s" for key in unclear))
        problem = (
            f"cannot tell which of the groups {', '.join(groups)} are the {roles}; "
            f"replace {keys} with {replacements(groups, unclear)}"
        )
    error = UnclearRoleError(problem)
    error.groups, error.counts = groups, unclear
    raise error from None


def replacements(groups: Collection[str], counts: Counts, spelled_out: Collection[str] = ()) -> str:
    """Return the same counts as keys of a custom protocol, once for each way to assign groups. A
    key whose group is clear keeps its short form, unless it has to be `spelled_out`.
    """
    roles = list(dict.fromkeys(_role_of(key) for key in counts if not counted_group(groups, key)))
    taken = [counted_group(groups, key) for key in ROLE_KEYS]
    are_options = all(count.syntax.startswith("--") for count in counts.values())
    alternatives = []
    for chosen in permutations([group for group in groups if group not in taken], len(roles)):
        assigned = dict(zip(roles, chosen, strict=True))
        parts = []
        for key, count in counts.items():
            clear_group = counted_group(groups, key) if key in spelled_out else None
            group = assigned.get(_role_of(key), clear_group)
            parts.append(count.with_key(f"{ROLE_KEYS[key]}.{group}" if group else key))
        alternatives.append("`" + (" " if are_options else "` and `").join(parts) + "`")
    if len(alternatives) > _ALTERNATIVES_MAX:
        alternatives[_ALTERNATIVES_MAX:] = ["the same keys for other groups"]
    return ", or with ".join(alternatives)
