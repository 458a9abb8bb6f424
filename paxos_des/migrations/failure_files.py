"""Turns the failure files and tokens of earlier releases into today's."""

from collections.abc import Mapping
from typing import Any

from paxos_des.migrations.first_failures import translate_failure
from paxos_des.migrations.first_scenarios import is_old_scenario


def migrate_failure(document: Mapping[str, Any], where: str) -> Mapping[str, Any]:
    """Return a failure in today's form. Before version 6, it may have a `core`, which is unused."""
    if is_old_scenario(document["scenario"]):
        document = translate_failure(document, where)
    return {key: value for key, value in document.items() if key != "core"}


def migrate_token(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the failure of a token. Before 0.14, it did not say which version had saved it."""
    return {**document, "found": {"version": "before-0.14", **document["found"]}}


def was_same_function(saved: str, current: str) -> bool:
    """Return whether two names mean one function. Since 0.8, some helpers of the Paxos roles have
    gained a second underscore.
    """
    return saved in (current, current.replace("__", "_", 1))
