"""Turns the failure files and tokens of earlier releases into today's."""

from collections.abc import Mapping
from typing import Any

from paxos_des.migrations.first_failures import translate_failure
from paxos_des.migrations.first_scenarios import is_old_scenario
from paxos_des.migrations.rule_versions import NEEDS_EARLY_RETRIES, rules_of, with_saved_start
from paxos_des.migrations.saved_clients import EARLY_RETRY_US

_VERSION_OF_0_14 = 6
_LAST_WITH_EARLY_RETRIES = 5
_FIRST_WITH_SAFETY_ALONE = 8
"""Earlier versions noted `safety` with or without `liveness`, and always required progress."""
_EARLY_RETRIES = {"early_retries": "on", "request_timeout": "2s", "client_retries": "on"}
"""With these defaults, a custom protocol's sticky client retried its first requests early."""


def migrate_failure(document: Mapping[str, Any], where: str) -> Mapping[str, Any]:
    """Return a failure in today's form. Before version 6, it may have a `core`, which is unused.

    The notes that version 9 added to `found` cannot be reconstructed, so their readers do without.
    """
    if is_old_scenario(document["scenario"]):
        document = translate_failure(document, where)
    if document.get("version") == _VERSION_OF_0_14:
        document = {**document, "scenario": with_saved_start(document["scenario"], "0.14.0")}
    found, version = _without_baselines(document["found"]), document.get("version")
    is_recent = isinstance(version, int) and version >= _FIRST_WITH_SAFETY_ALONE
    if found.get("checks") == "safety" and not is_recent:
        found.setdefault("progress", "needed")
    document = {**document, "found": found}
    return {key: value for key, value in document.items() if key != "core"}


def _without_baselines(found: Mapping[str, Any]) -> dict[str, Any]:
    """Omit the notes in which releases up to 0.14 said how often the buggy code got stuck."""
    obsolete = {"no answer to", "schedules before"}
    if isinstance(found.get("progress"), Mapping):  # a string is the user's own note
        obsolete.add("progress")
    return {key: value for key, value in found.items() if key not in obsolete}


def rules_of_failure(keys: Mapping[str, Any], version: object, violated_us: int) -> int:
    """Return the version of the rules that made a failure, or else `NEEDS_EARLY_RETRIES`."""
    is_old = isinstance(version, int) and version <= _LAST_WITH_EARLY_RETRIES
    is_sticky = keys.get("client_routing") == "sticky" and "nodes" in keys
    has_defaults = all(keys.get(key, value) == value for key, value in _EARLY_RETRIES.items())
    may_have_retried = keys.get("rules", 1) != 1 and violated_us >= EARLY_RETRY_US
    if is_old and is_sticky and has_defaults and may_have_retried:
        return NEEDS_EARLY_RETRIES
    return rules_of(keys)


def migrate_token(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the failure of a token. Before 0.14, it did not say which version had saved it."""
    return {**document, "found": {"version": "before-0.14", **document["found"]}}
