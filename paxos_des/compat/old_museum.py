"""Exhibits as mutants, and the mistakes of the 2009 program by their old names."""

import sys
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from paxos_des.compat import renames
from paxos_des.compat.old_keys import Translation
from paxos_des.compat.old_roles import ProtocolSpec, as_definition
from paxos_des.paxos.multi_paxos import Paxos
from paxos_des.paxos.mutants import MUTANTS, Mutant, mutant_named
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.paxos.mutants.paxos_2009 import BUGS, program_2009
from paxos_des.scenario.protocols import register
from paxos_des.support.first_release import old_attributes

old_attributes(
    story="description", mutation="replacement", scenario_of="scenario_with", based_on="preset",
    settings="scenario_changes", says="summary", not_pooled="random_delays_only",
)(Mutant)  # fmt: skip

_OLD = {new: old for old, new in renames.MUTANTS.items()}
EXHIBITS = {_OLD.get(name, name): mutant for name, mutant in MUTANTS.items()}
_OLD_BUGS = {new: old for old, new in renames.BUGS_2009.items()}
MISTAKES = {_OLD_BUGS.get(name, name): text for name, text in BUGS.items()}


def exhibit(
    *,
    protocol: ProtocolSpec,
    mutation: Callable[..., Any],
    check: str,
    source: str,
    story: str,
    based_on: str = "duel",
    settings: Mapping[str, object] | None = None,
    **details: Any,  # noqa: ANN401 - `least`, `larger` and `within` were only for the package's tests
) -> Mutant:
    """Return the mutant that an `Exhibit` described."""
    first_line = (sys.modules[mutation.__module__].__doc__ or story).partition("\n")[0]
    return Mutant(
        name=protocol.name,
        summary=details.get("says") or first_line.removeprefix(f"{protocol.name}: ").rstrip("."),
        description=story,
        source=source,
        group=details["group"].replace("naive-", "paxos-"),
        replacement=mutation,
        protocol=as_definition(protocol),
        check=renames.CHECKS.get(check, check),
        preset=based_on,
        scenario_changes=Translation().scenario(settings or {}),
        random_delays_only=details.get("not_pooled"),
    )


def add_exhibit(mutant: Mutant) -> None:
    register(mutant.protocol, home=mutant.replacement.__module__)
    MUTANTS[mutant.name] = EXHIBITS[mutant.name] = mutant


def shipped(name: str) -> Path:
    return saved_schedule(mutant_named(name).name)


def naive(name: str = "naive-2009", mistakes: Iterable[str] = MISTAKES) -> Paxos:
    return program_2009(name, [renames.BUGS_2009.get(one, one) for one in mistakes])


def with_mistakes(*mistakes: str) -> Paxos:
    chosen = [one for one in MISTAKES if one in mistakes]
    name = "-and-".join(("naive-2009-with", *chosen)) if chosen else "naive-2009-right"
    return naive(name, mistakes)


def __getattr__(name: str) -> Mutant:
    """Return an exhibit of the 2009 program by its constant, such as `ONE_LEADER`."""
    key = f"naive-2009-{name.lower().replace('_', '-')}".removesuffix("-demonstration")
    if key not in EXHIBITS:
        raise AttributeError(name)
    return EXHIBITS[key]
