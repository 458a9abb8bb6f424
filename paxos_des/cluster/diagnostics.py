"""The detectors that all tools share: before the runs, after each run, and after all of them."""

import sys
from collections.abc import Collection, Iterator

from paxos_des.checks.suite import CHECKS, Suite
from paxos_des.cluster.check_selection import checks_of
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.contact import why_no_contact
from paxos_des.cluster.instance_checks import hidden_checks
from paxos_des.cluster.node_warnings import node_warnings, unrun_global
from paxos_des.cluster.slow_start import Start, why_idle
from paxos_des.cluster.untested import mark_hint, unused_code, unused_sizes
from paxos_des.node.runtime.roster import ENDS_RECOVERY, never_recovers
from paxos_des.scenario.own_protocol import foreign_code_in
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.diagnostics import Diagnostic, warn

NOTHING_LEARNED = Diagnostic(
    "nothing-learned", "agreement", "nothing was learned in any run, so no histories were compared"
)
SAY_NOTHING = ("no-exceptions", "something-chosen", "liveness")
"""Checks that pass whatever the nodes decide."""


def before_runs(scenario: Scenario, checks: Collection[str] = CHECKS) -> Iterator[Diagnostic]:
    yield from unused_code(scenario)
    yield from unused_sizes(scenario)
    if not scenario.has_user_code:
        return
    modules = (sys.modules.get(kind.__module__) for kind in scenario.definition.classes)
    yield from unrun_global(map(vars, filter(None, modules)))
    for hidden in hidden_checks(scenario):
        if hidden.may_be_intended:
            # If the user selects checks, strict mode does not insist on the others.
            is_wanted = tuple(checks) in (CHECKS, checks_of(scenario))
            what = "a model" if hidden.attribute == "model" else repr(hidden.check)
            yield Diagnostic(
                "never-ran" if is_wanted else "unused-member",
                getattr(hidden.function, "__name__", hidden.check),
                f"{what} is not checked, because {hidden.obstacle}",
            )


def warn_before_runs(scenario: Scenario, checks: Collection[str] = CHECKS) -> None:
    for sentence in foreign_code_in(scenario.protocol) if scenario.has_user_code else ():
        warn(Diagnostic("foreign-code", "imports", sentence))
    for diagnostic in before_runs(scenario, checks):
        warn(diagnostic)


def after_run(cluster: Cluster, suite: Suite, *, has_own_nodes: bool) -> Iterator[Diagnostic]:
    """Yield the diagnostics of a run. It `has_own_nodes` if the user has written them for us."""
    if has_own_nodes:
        yield from node_warnings(cluster)
    if not cluster.protocol.kinds:
        return
    if (why := why_no_contact(cluster)) or len(cluster.roster.names) == 1:
        yield Diagnostic("no-contact", "nodes", why or "")
    if cluster.roster.first_learned_us is None:
        verdicts = suite.verdicts
        judged = [name for name, one in verdicts.items() if one == "ok" and name not in SAY_NOTHING]
        if suite.verdict != "ok":  # it has its own reason
            yield Diagnostic(NOTHING_LEARNED.kind, NOTHING_LEARNED.subject, "")
        elif "ballots" in judged or not judged:
            yield NOTHING_LEARNED


def slow_start(start: Start | None, scenario: Scenario) -> list[Diagnostic]:
    why = why_idle(start, scenario)
    return [Diagnostic("slow-start", "timers", why)] if why else []


def unreached_marks(scenario: Scenario, reached: Collection[str]) -> Iterator[Diagnostic]:
    """Yield the required marks that are not among those which any run has reached."""
    for name in scenario.definition.declared.must_reach:
        if name not in reached:
            text = f"no run reached {name!r}, which is in must_reach"
            yield Diagnostic("unreached-mark", name, text + mark_hint(name, scenario, reached))
    if never_recovers(reached):
        text = f"no run reached {ENDS_RECOVERY}, so no node recovered"
        yield Diagnostic("unreached-mark", ENDS_RECOVERY, text)
