"""Which kinds of run the user's settings remove from the default search, and which keys do so."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import cache

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.default_search import Unnamed, as_fuzzed, planned_kinds
from paxos_des.search.fuzzing.strategies import DEFAULT
from paxos_des.search.fuzzing.strategies.many_scenarios import DRAWN
from paxos_des.sim.link_words import join_names
from paxos_des.support.diagnostics import reporting

_NAMED = "name"
"""Stands for the keys of a preset, which the user has named instead of setting them."""


@reporting(is_silent=True)  # the user has not chosen the sets of keys that this tries
def ruled_out_kinds(scenario: Scenario) -> dict[str, list[str]]:
    """Return each kind that the search would have without the user's keys, and the keys to omit.

    Beginning with the keys that the protocol requires, each key is put back unless it rules the
    kind out.
    """
    values = scenario.given_values() | {"protocol": scenario.protocol}
    keys = [key for key in values if key not in ("protocol", _NAMED)]
    if not keys and scenario.name in (scenario.definition.preset, DRAWN):
        return {}

    @cache
    def planned_with(kept: frozenset[str]) -> list[str] | None:
        try:
            other = Unnamed(None, {key: values[key] for key in values if key in kept}).scenario()
            return planned_kinds(as_fuzzed(other, DEFAULT, is_named=False)[0])
        except ScenarioError:
            return None

    required = _required(keys, lambda kept: planned_with(kept) is not None)
    planned, found = planned_kinds(scenario), {}
    for kind in planned_with(required) or ():
        if kind in planned:
            continue
        kept = required
        for key in (*keys, *keys):  # twice, as a key may need a later one
            if kind in (planned_with(kept | {key}) or ()):
                kept |= {key}
        found[kind] = [key for key in keys if key not in kept] or [_NAMED]
    return found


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
    kinds_by_keys = defaultdict(list)
    for kind, keys in ruled_out.items():
        kinds_by_keys[tuple(keys)].append(kind)
    for named, kinds in kinds_by_keys.items():
        cause = "naming a scenario" if named == (_NAMED,) else f"setting {join_names(named)}"
        yield f"runs of the kind {join_names(kinds)}: fuzz without {cause}"
