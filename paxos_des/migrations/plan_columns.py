"""Translates the varied keys of a plan file that uses the keys of an earlier release."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from paxos_des.errors import ScenarioError
from paxos_des.migrations.first_scenarios import translate_keys, with_new_mutant
from paxos_des.migrations.rule_versions import warn_of_old_keys, warn_of_old_rules, without_rules
from paxos_des.scenario.scenario import Scenario


def current_columns(vary: dict[str, Any], fixed: tuple[str, Mapping[str, Any]]) -> dict[str, Any]:
    """Return the columns with today's keys. Their warning also covers the plan's `fixed` keys."""
    found, sources = dict(vary), [fixed]
    for column, values in vary.items():
        levels = values if isinstance(values, Mapping) else _levels_of(column, values)
        if all(isinstance(keys, Mapping) for keys in levels.values()):
            sources += [("vary", keys) for keys in levels.values()]
            current = {cell: _current_keys(keys) for cell, keys in levels.items()}
            if current != levels:
                found[column] = current
    warn_of_old_rules(*sources)
    return found


def _levels_of(column: str, values: list[Any]) -> dict[object, Any]:
    return {str(one) if isinstance(one, list | dict) else one: {column: one} for one in values}


def _current_keys(keys: Mapping[str, Any]) -> Mapping[str, Any]:
    keys = with_new_mutant(without_rules(keys, "vary, "))
    translated, notice = translate_keys(keys, "vary: ")
    if not notice:
        return keys
    with suppress(ScenarioError):  # an old name may have a meaning of its own today
        Scenario().parse(keys, "")
        return keys
    warn_of_old_keys(notice)
    return translated
