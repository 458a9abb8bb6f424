"""What a preset leaves out or shortens, if it contradicts the keys that a user has set.

Only a scenario that would be refused is changed, so all others keep their digests.
"""

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from msgspec.structs import replace

from paxos_des.scenario.keys import FIELDS, attribute_of
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.rules import unparse
from paxos_des.sim.link_words import join_names

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

_LISTS = ("faults", "links", "clocks", "random_failures", "regions")
_OF_PACING = ("think_min", "think_max", "interarrival_min", "arrival_rate", "request_timeout_max")
"""Keys that only refine others. Their defaults fit whatever a user sets for those."""
_GROUP = re.compile(r"'(acceptor|leader)-")
_NODE = re.compile(r"'([a-z]\w*-\d+)'")


def concession(
    draft: "Scenario", key: str, *, has_other_nodes: bool
) -> tuple[str, object, str] | None:
    """Return a key of the preset, another value for it, and words for that; None if there is none.

    `draft` is refused because of `key`.
    """
    if key in ("horizon", "pump") and draft.is_set_by_preset("liveness_deadline"):
        # A shorter one may be unfair.
        return "liveness_deadline", None, "its liveness_deadline is omitted"
    if not draft.is_set_by_preset(key):
        return None
    value = getattr(draft, attribute := attribute_of(key, draft.fields))
    if key == "nemesis" and value.until_us >= draft.horizon_us > 2 * value.from_us + 2:
        shorter = replace(value, until_us=draft.horizon_us // 2)
        return key, shorter, f"its nemesis ends at {unparse_duration(shorter.until_us)}"
    if key in _LISTS and (missing := dict.fromkeys(_missing(draft, value))):
        kept = tuple(one for one in value if not any(_missing(draft, one)))
        return key, kept, f"its {key} for {', '.join(missing)} are omitted"
    is_about_nodes = key == "first_contact" or attribute not in FIELDS
    if key in _OF_PACING or (has_other_nodes and is_about_nodes):
        default = unparse(attribute, draft.fields[attribute].default)
        return key, default, f"its key {key} is omitted"
    return None


def why_preset_does_not_fit(draft: "Scenario", key: str) -> str | None:
    """Explain a refusal of `key` if the preset names groups that a custom protocol lacks."""
    groups = draft.definition.kinds
    lacking: dict[str, set[str]] = {}
    for one in filter(draft.is_set_by_preset, _LISTS) if groups else ():
        named = _GROUP.findall(repr(unparse("", getattr(draft, one))))
        if absent := {*named} - {*groups}:
            lacking[one] = absent
    if key not in lacking:
        return None
    needed, keys = join_names(sorted(set().union(*lacking.values()))), join_names(lacking)
    return (
        f"{key}: the scenario {draft.name} needs {needed} nodes, but this protocol has only "
        f"{join_names(f'{group}-*' for group in groups)} (set {keys} for these)"
    )


def _missing(draft: "Scenario", value: object) -> Iterator[str]:
    """Yield the nodes that a value names, and that do not exist."""
    return (
        name for name in _NODE.findall(repr(unparse("", value))) if name not in draft.node_names
    )
