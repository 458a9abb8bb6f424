"""Finds out if a run has failed or passed only because its nodes share a package that they change.

Most such changes are harmless, as those of a cache. So the run is repeated with a copy of the
package for each node.
"""

import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary

from paxos_des.checks.check import Violation
from paxos_des.checks.suite import Suite
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.errors import NotReproducibleError
from paxos_des.hosting.hosted_state import hosted_state, is_program
from paxos_des.hosting.isolation.shared_packages import (
    imported_by,
    is_changed,
    is_compiled,
    is_watched,
    with_imports,
)
from paxos_des.support.code_caches import ON_CODE_CHANGE
from paxos_des.support.text import warn_about_input

_CONFIRMED: WeakKeyDictionary[type, set[tuple[int, tuple[str, ...]]]] = WeakKeyDictionary()
"""By adapter, the results that have held despite sharing: a bug, or () for a pass, each with the
hash of its scenario. A search meets each many times."""
ON_CODE_CHANGE.append(_CONFIRMED.clear)


def gap_of_sharing(
    cluster: Cluster, violation: Violation, repeat: Callable[..., Any]
) -> str | None:
    imported, bug = hosted_state(cluster.roster).imported, _bug_of(violation)
    if not imported or violation.runaway:
        return None
    programs = [*filter(is_program, cluster.scenario.definition.classes)]
    case = hash(cluster.scenario), bug  # the scenario itself would keep the adapter alive
    if case in (confirmed := _CONFIRMED.setdefault(programs[0], set())):
        return None
    shared = shared_by(cluster)
    at_top = _imported_at_top(programs)
    changed = set(filter(is_changed, shared))
    wanted = _users_of(changed, shared)
    copied = _users_of(changed - at_top, shared) - at_top
    advice = f"add {_listed(wanted)} to packages, and import it inside the adapter's methods"
    is_cleared = not changed
    if copied:
        suite = _with_copies(repeat, copied)
        if not suite.violations and suite.gap is None:
            return _passes(f"share and change {_listed(changed & copied)}", copied)
        is_cleared = copied == wanted and bug in map(_bug_of, suite.violations)
        if suite.gap is not None:
            advice = "per-node copies cannot be simulated, so check that yourself"
    # A package may also have undone its change, as in `finally`.
    others = shared - at_top - _users_of(set(filter(is_compiled, shared)), shared)
    others = set(filter(is_watched, others))
    if not others <= copied:
        suite = _with_copies(repeat, others)
        if not suite.violations and suite.gap is None:
            return _passes(f"share {_listed(others)}", others)
    confirmed.add(case)
    if not is_cleared:
        what = f"the nodes share and change {_listed(changed)}"
        warn_about_input(f"{what}, which may cause the violation: {advice}", "hidden-state")
    return None


def doubt_about_pass(run: Run) -> str | None:
    """Name the changed packages of a run that fails with copies of them, or cannot be repeated."""
    shared = run._shared_packages
    programs = [*filter(is_program, run.scenario.definition.classes)]
    case, confirmed = (hash(run.scenario), ()), _CONFIRMED.setdefault(programs[0], set())
    if case in confirmed:
        return None
    changed, at_top = set(filter(is_changed, shared)), _imported_at_top(programs)
    if copied := _users_of(changed - at_top, shared) - at_top:
        for violation in _with_copies(partial(run._simulate, "nothing"), copied).violations:
            return f"{_describe_changes(shared)}; the run then violates {violation.check}"
    try:
        if changed:
            run._repeat("nothing")
            confirmed.add(case)
    except NotReproducibleError:
        return _describe_changes(shared)
    return None


def kept_between_runs(simulate: Callable[[], Run]) -> str | None:
    return _describe_changes(simulate()._shared_packages)


def _describe_changes(shared: set[str]) -> str | None:
    """Name the shared packages that nodes have changed."""
    if not (changed := set(filter(is_changed, shared))):
        return None
    wanted = _listed(_users_of(changed, shared))
    return f"the nodes share and change {_listed(changed)}: add {wanted} to packages"


def _bug_of(violation: Violation) -> tuple[str, ...]:
    return violation.check, *violation.cause


def _imported_at_top(programs: Iterable[type]) -> set[str]:
    """Return the packages that cannot be copied: the adapter would go on with the originals."""
    adapters = {base.__module__ for kind in programs for base in kind.__mro__}
    return with_imports(name for one in adapters for name in imported_by(sys.modules.get(one)))


def shared_by(cluster: Cluster) -> set[str]:
    if not cluster.protocol.declared.has_programs:
        return set()
    programs = [*filter(is_program, cluster.scenario.definition.classes)]
    own = {base.__module__.partition(".")[0] for kind in programs for base in kind.__mro__}
    return with_imports(hosted_state(cluster.roster).imported) - own


def _users_of(packages: set[str], shared: set[str]) -> set[str]:
    """Return some packages, and the shared ones that need them."""
    return {name for name in shared if with_imports([name]) & packages}


def _with_copies(repeat: Callable[..., Any], packages: set[str]) -> Suite:
    """Return the checks of a repetition in which some packages count as listed."""

    def copy(cluster: Cluster, _: object) -> None:
        hosted_state(cluster.roster).copied = tuple(packages)

    suite: Suite = repeat(observe=copy).suite
    return suite


def _passes(what: str, copied: set[str]) -> str:
    advice = f"add {_listed(copied)} to packages"
    return f"the nodes {what}, and with copies of their own the run passes: {advice}"


def _listed(names: set[str]) -> str:
    return ", ".join(sorted(names))
