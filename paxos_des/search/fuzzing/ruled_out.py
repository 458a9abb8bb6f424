"""Which kinds of run and plots the user's settings remove from the default search, and how."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import cache

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.default_search import (
    Unnamed,
    as_fuzzed,
    planned_kinds,
    safety_scenario,
)
from paxos_des.search.fuzzing.strategies import DEFAULT
from paxos_des.search.fuzzing.strategies.many_scenarios import DRAWN
from paxos_des.search.fuzzing.strategies.plots.plot_runs import TRICKS, allowed_tricks
from paxos_des.sim.link_words import join_names
from paxos_des.support.diagnostics import reporting

_NAMED = "name"
"""Stands for the keys of a preset, which the user has named instead of setting them."""


@reporting(is_silent=True)  # the user has not chosen the sets of keys that this tries
def ruled_out_parts(scenario: Scenario) -> dict[str, list[str]]:
    """Return each kind of run or trick of a plot that the search would have without the user's
    keys, and the keys to omit.

    Beginning with the keys that the protocol requires, each key is put back unless it rules the
    part out.
    """
    values = scenario.given_values() | {"protocol": scenario.protocol}
    keys = [key for key in values if key not in ("protocol", _NAMED)]
    if not keys and scenario.name in (scenario.definition.preset, DRAWN):
        return {}

    @cache
    def planned_with(kept: frozenset[str]) -> list[str] | None:
        try:
            other = Unnamed(None, {key: values[key] for key in values if key in kept}).scenario()
            return _planned_parts(as_fuzzed(other, DEFAULT, is_named=False)[0])
        except ScenarioError:
            return None

    required = _required(keys, lambda kept: planned_with(kept) is not None)
    planned, found = _planned_parts(scenario), {}
    for kind in planned_with(required) or ():
        if kind in planned:
            continue
        kept = required
        for key in (*keys, *keys):  # twice, as a key may need a later one
            if kind in (planned_with(kept | {key}) or ()):
                kept |= {key}
        found[kind] = [key for key in keys if key not in kept] or [_NAMED]
    return found


def _planned_parts(scenario: Scenario) -> list[str]:
    return [*planned_kinds(scenario), *allowed_tricks(safety_scenario(scenario))]


def _required(keys: list[str], is_valid: Callable[[frozenset[str]], bool]) -> frozenset[str]:
    """Return the keys without which the protocol cannot run."""
    required = frozenset(("protocol",))
    if is_valid(required):
        return required
    required = required.union(keys)
    for key in keys:
        if is_valid(required - {key}):
            required -= {key}
    return required


def about_ruled_out(ruled_out: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield a sentence for each set of keys."""
    parts_by_keys = defaultdict(list)
    for part, keys in ruled_out.items():
        parts_by_keys[tuple(keys)].append(part)
    for named, parts in parts_by_keys.items():
        phrases = []
        if kinds := [part for part in parts if part not in TRICKS]:
            phrases.append(f"runs of the kind {join_names(kinds)}")
        if tricks := [part for part in parts if part in TRICKS]:
            phrases.append(f"plots with {join_names(tricks)}")
        cause = "naming a scenario" if named == (_NAMED,) else f"setting {join_names(named)}"
        yield f"{', and '.join(phrases)}: fuzz without {cause}"
