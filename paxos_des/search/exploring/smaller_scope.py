"""Suggests a smaller scope when a search is too large to finish.

It lowers all bounds at once, because lowering only one is often not enough.
"""

from collections.abc import Iterator
from contextlib import suppress

from paxos_des.errors import ScenarioError
from paxos_des.names import group_of
from paxos_des.scenario.acceptor_counts import counted_group
from paxos_des.scenario.groups import declared_sizes
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.exploring.scope import Scope

RIVALS = 2
"""The fewest nodes, requests or timeouts with which two proposals can compete."""


def advice_at_limit(scenario: Scenario, scope: Scope) -> str:
    """Return a half-sentence that says what to try next."""
    crashes, timeouts, duplicates = scope.budget
    options = list(_smaller_groups(scenario))
    if scope.scenario.requests > RIVALS:
        options.append(f"--set requests={RIVALS}")
    if crashes:
        options.append("--crashes 0")
    if duplicates:
        options.append("--duplicates 0")
    if timeouts > RIVALS:
        options.append(f"--timeouts {RIVALS}")
    if not options and timeouts > 1:  # many protocols do nothing before their first timeout
        options.append("--timeouts 1")
    if not options:
        return "raise the limit, or use fuzz"
    return f"start with `{' '.join(options)}`, and then raise one bound at a time"


def _smaller_groups(scenario: Scenario) -> Iterator[str]:
    failed = set(map(group_of, scenario.failed_names))  # fewer nodes might leave no quorum
    for group, names in scenario.groups.items():
        kind = scenario.definition.kinds.get(group)
        sizes = declared_sizes(kind, scenario.params) if kind else []
        size = min((size for size in sizes if size >= RIVALS), default=RIVALS)
        if size < len(names) and group not in failed:
            key = _key_of_size(scenario, group)
            with suppress(ScenarioError):  # another key needs these nodes
                scenario = scenario.replace(**{key: size})
                yield f"--set {key}={size}"


def _key_of_size(scenario: Scenario, group: str) -> str:
    """Return a key that replaces the user's own count instead of contradicting it."""
    kinds = scenario.definition.kinds
    if not kinds:
        return f"{group}s"
    for key in ("acceptors", "leaders"):
        if key in scenario.given_keys and counted_group(kinds, key) == group:
            return key
    return f"nodes.{group}"
