"""Turns the failure files and tokens of earlier releases into today's."""

from collections.abc import Mapping
from typing import Any

from paxos_des.migrations.first_failures import translate_failure
from paxos_des.migrations.first_scenarios import is_old_scenario
from paxos_des.migrations.rule_versions import rules_of

_LAST_WITH_EARLY_RETRIES = 5
_EARLY_RETRIES = {"early_retries": "on", "request_timeout": "2s", "client_retries": "on"}
"""With these defaults, a custom protocol's sticky client retried its first requests early."""


def migrate_failure(document: Mapping[str, Any], where: str) -> Mapping[str, Any]:
    """Return a failure in today's form. Before version 6, it may have a `core`, which is unused."""
    if is_old_scenario(document["scenario"]):
        document = translate_failure(document, where)
    return {key: value for key, value in document.items() if key != "core"}


def rules_of_failure(keys: Mapping[str, Any], version: object) -> int:
    """Return the version of the rules that made a failure. Early retries count as an old rule."""
    is_old = isinstance(version, int) and version <= _LAST_WITH_EARLY_RETRIES
    is_sticky = keys.get("client_routing") == "sticky" and "nodes" in keys
    if is_old and is_sticky and all(keys.get(key, it) == it for key, it in _EARLY_RETRIES.items()):
        return rules_of({**keys, "early_retries": "on"})
    return rules_of(keys)


def migrate_token(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the failure of a token. Before 0.14, it did not say which version had saved it."""
    return {**document, "found": {"version": "before-0.14", **document["found"]}}


def was_same_function(saved: str, current: str) -> bool:
    """Return whether two names mean one function. Since 0.8, some helpers of the Paxos roles have
    gained a second underscore.
    """
    return saved in (current, current.replace("__", "_", 1))
