"""Finds out whether a run has failed only because its nodes share a package that they change.

Most such changes are harmless, as those of a cache. So the run is repeated with a copy of the
package for each node.
"""

import sys
from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

from paxos_des.checks.check import Violation
from paxos_des.cluster.cluster import Cluster
from paxos_des.hosting.hosted_state import hosted_state, programs_among
from paxos_des.hosting.isolation.shared_packages import imported_by, is_changed, with_imports
from paxos_des.support.text import warn_about_input

_CONFIRMED: WeakKeyDictionary[type, set[tuple[str, ...]]] = WeakKeyDictionary()
"""By adapter, the bugs that have stayed violations. A search meets each many times."""


def gap_of_sharing(
    cluster: Cluster, violation: Violation, repeat: Callable[..., Any]
) -> str | None:
    imported, bug = hosted_state(cluster.roster).imported, (violation.check, *violation.cause)
    if not imported or violation.runaway:
        return None
    programs = programs_among(cluster.scenario.definition.classes)
    if bug in (confirmed := _CONFIRMED.setdefault(programs[0], set())):
        return None
    adapters = {base.__module__ for kind in programs for base in kind.__mro__}
    shared = with_imports(imported) - {name.partition(".")[0] for name in adapters}
    if not (changed := set(filter(is_changed, shared))):
        confirmed.add(bug)
        return None
    wanted = {name for name in shared if with_imports([name]) & changed}
    # The adapter would go on with the original, and might miss what it looks for.
    at_top = with_imports(name for one in adapters for name in imported_by(sys.modules.get(one)))
    copied = {name for name in wanted if with_imports([name]) & changed - at_top} - at_top

    def with_copies(other: Cluster, _: object) -> None:
        hosted_state(other.roster).copied = tuple(copied)

    advice = f"add {_listed(wanted)} to packages, and import it inside the adapter's methods"
    if copied:
        suite = repeat(observe=with_copies).suite
        if not suite.violations and suite.gap is None:
            return (
                f"the nodes share and change {_listed(changed & copied)}, and with copies of their "
                f"own the run passes: add {_listed(copied)} to packages"
            )
        if copied == wanted and any((one.check, *one.cause) == bug for one in suite.violations):
            confirmed.add(bug)
            return None
        if suite.gap is not None:
            advice = "copies for each node cannot be simulated, so check that yourself"
    confirmed.add(bug)
    warn_about_input(
        f"the nodes share and change {_listed(changed)}, which may cause the violation: {advice}"
    )
    return None


def _listed(names: set[str]) -> str:
    return ", ".join(sorted(names))
