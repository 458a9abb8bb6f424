"""The modules of version 0.1.0: where each of their names is today, or what to write instead."""

import sys
from functools import partial
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from types import ModuleType

from paxos_des.compat.notices import notify
from paxos_des.support.moved_modules import released_path

HOMES: dict[str, dict[str, str]] = {
    "checks.verdict": {"checks.check": "Check Observers Verdict Violation"},
    "cluster.registry": {
        "compat.old_roles": "MULTI_PAXOS ProtocolSpec register=register_spec "
        "registered=registered_spec",
        "scenario.protocols": "protocol_named",
    },
    "cluster.scenario": {"scenario.scenario": "Scenario"},
    "engine": {},
    "engine.choices": {"sim.choices": "Decision=Choice Key=ChoiceKey"},
    "engine.disk": {
        "sim.disk": "Batch=WriteBatch Disk DiskModel=DiskFaultModel Refused=CorruptDisk"
    },
    "engine.entries": {
        "sim.events": "Entry=TraceEvent FaultEntry=NemesisEvent MessageEntry=SendEvent "
        "NoteEntry=EmitEvent RecordEntry=DurableEvent",
        "node.runtime.events": "CompleteEntry=CompleteEvent InvokeEntry=InvokeEvent "
        "LearnEntry=LearnEvent",
    },
    "engine.words": {"sim.describe": "says=describe"},
    "engine.world": {"sim.environment": "World=DeterministicEnvironment"},
    "explore.core": {"compat.old_functions": "causal_core=verified_core"},
    "explore.hunt": {"compat.old_functions": "hunt"},
    "explore.pooled": {
        "cluster.scheduled_run": "PooledRun=ScheduledRun pooled_scenario=schedulable steps_of"
    },
    "explore.repairs": {"compat.old_functions": "Repair repairs"},
    "explore.shrink": {
        "search.shrinking.shrink": "Shrunk shape_of=signature shrink",
        "compat.old_functions": "is_one_minimal spareable",
    },
    "failure": {
        "support.files": "FAILURE_FORMAT FAILURE_VERSION",
        "compat.old_functions": "settled violated_by",
    },
    "museum": {
        "compat.old_museum": "EXHIBITS Exhibit=exhibit add=add_exhibit exhibit_named=mutant_named"
    },
    "museum.exhibit": {
        "compat.old_museum": "Exhibit=exhibit",
        "paxos.mutants.mutant": "FAILOVER ROUGH=LOSSY_DUEL THREE=THREE_LEADERS",
    },
    "museum.naive_2009": {
        "compat.old_museum": "MISTAKES naive with_mistakes ADVERSARIAL COMPARES_COUNT_WITH_PORT "
        "COUNTS_ACCEPTEDS COUNTS_AGREES DEMONSTRATION DIES_OF_DUPLICATES FILLS_UNDER_WAY "
        "FORGETS_AND_GOES_DEAF LAST_AGREE_ONLY LOSES_OWN_VALUE ONE_LEADER PROPOSES_REPEATS "
        "REPORTS_SEEN_ID RETRIES_ELSEWHERE VOTES_BELOW_PROMISE"
    },
    "museum.naive_2009.client": {"paxos.mutants.paxos_2009.protocol": "Client2009"},
    "museum.shipped": {"compat.old_museum": "shipped"},
    "protocol.acceptor": {"compat.old_acceptor": "Acceptor=AcceptorRole"},
    "protocol.ballot": {
        "paxos.types": "Ballot Command NOOP NULL_BALLOT Operation Slot Value Vote frozen=freeze"
    },
    "protocol.effects": {
        "compat.old_effects": "Adopted Applied Believe Broadcast CancelTimer Compact Completed "
        "Effect Forgot Forgotten Installed Invoked Learned Noted OwnRecord Persist Recovered "
        "Record=OwnRecord Send SetTimer Snapshotted Told",
        "paxos.records": "Note Promised Voted",
        "node.runtime.timers": "Timer",
    },
    "protocol.heartbeat": {"compat.old_roles": "Leadership"},
    "protocol.leader": {},
    "protocol.messages": {
        "paxos.messages": "Accept Accepted AcceptorMessage CatchUp CatchUpRequest Forget Gone "
        "Granted Heartbeat LeaderMessage Nack Prepare Promise Renew Snapshot Standing",
        "node.runtime.messages": "ClientMessage Message Redirect Reply Request",
    },
    "protocol.role": {
        "compat.old_roles": "Role",
        "paxos.config": "Settings=ClusterConfig",
        "node.runtime.client": "Workload",
    },
    "report.diagram": {"compat.old_functions": "space_time"},
    "report.figures": {
        "compat.old_figures": "figure_of",
        "errors": "FigureError=InputError",
    },
    "report.repairs": {"compat.old_functions": "bound_in_words repair_in_words"},
    "report.words": {"report.failure_text": "page_of=failure_page"},
    "run": {
        "cluster.run": "RECORDINGS",
        "cluster.check_selection": "checks_of facts_of=make_check_context "
        "judges_of=make_check_suite known_checks",
        "cluster.overrides": "check_means=check_choice read_schedule",
    },
    "study": {
        "compat.old_plans": "Plan",
        "compat.old_sweeps": "Results Swept read_results sweep=sweep_plan",
    },
    "study.compare": {"compat.old_estimates": "compare=compare_points"},
    "study.estimates": {"compat.old_estimates": "estimates=estimates_by_point"},
    "study.plan": {
        "compat.old_plans": "Case=PlanCase Measure Plan Point=PlanPoint",
        "errors": "PlanError=InputError",
    },
    "testing": {
        "compat.old_strategies": "Case=DrawnCase FaultPlan Schedule Workload fault_plans networks "
        "schedules workloads",
        "testing.assertions": "UnsafeError=SafetyViolation",
    },
    "testing.failures": {"testing.failures": "assert_mended=assert_fixed"},
}
"""By old module and then by today's module: the names, as `name` or `old=new`."""

SUCCESSORS = {
    "checks": "paxos_des.checks",
    "cluster": "paxos_des.scenario.protocols, or Scenario(protocol=Class) for your own protocol",
    "engine": "paxos_des.sim",
    "explore": "fuzz and shrink in paxos_des.search",
    "explore.pooled": "paxos_des.cluster.scheduled_run.run_scheduled",
    "failure": "the methods of Failure",
    "museum": "paxos_des.paxos.mutants",
    "protocol": "a subclass of paxos_des.Node, or of Acceptor or Leader in paxos_des.paxos",
    "report": "paxos_des.report.failure_text and paxos_des.report.ascii_diagram",
    "report.figures": "plot_metric and plot_service in paxos_des.sweep",
    "run": "paxos_des.simulate",
    "study": "paxos_des.sweep.sweep, and paxos_des.sweep.summarize",
    "study.exact": "your own formula, as theory= of paxos_des.sweep.plot_metric",
    "testing": "paxos_des.testing.runs and paxos_des.testing.scenarios",
}
"""What to use in place of a module or package."""


def names_in(module: str) -> dict[str, tuple[str, str]]:
    """Return today's module and name for each name of an old module."""
    return {
        name.partition("=")[0]: (f"paxos_des.{home}", name.rpartition("=")[2])
        for home, names in HOMES[module.removeprefix("paxos_des.")].items()
        for name in names.split()
    }


def _successor(module: str) -> str:
    parts = module.split(".")[1:]
    return SUCCESSORS.get(".".join(parts[:2])) or SUCCESSORS[parts[0]]


def resolve_old_name(module: str, name: str) -> object:
    names = names_in(module)
    if name not in names:
        if name.startswith("_") or f"{module}.{name}".removeprefix("paxos_des.") in HOMES:
            raise AttributeError(name)
        advice = _successor(f"{module}.{name}")
        message = f"{module}.{name} of version 0.1.0 is not available: use {advice}"
        # `from … import` would replace the message of an AttributeError.
        raise ImportError(message) if _is_importing() else AttributeError(message)
    home, new = names[name]
    advice = _successor(module) if ".compat." in home else f"{home}.{new}"
    notify(f"{module}.{name} is of version 0.1.0: use {advice}")
    return getattr(import_module(home), new)


def _is_importing() -> bool:
    """Whether an import statement asks for an attribute. Tools also ask all modules for some."""
    return sys._getframe(2).f_code.co_name == "_handle_fromlist"


class _Loader(Loader):
    def exec_module(self, module: ModuleType) -> None:
        name = released_path(module.__name__)
        if name.removeprefix("paxos_des.") not in HOMES:
            message = f"{name} of version 0.1.0 is not available: use {_successor(name)}"
            raise ImportError(message)
        vars(module).update(__getattr__=partial(resolve_old_name, name), __all__=[*names_in(name)])


def spec_of(name: str) -> ModuleSpec | None:
    """Return how to import a module that has no file; None if it is not of version 0.1.0."""
    short = released_path(name).removeprefix("paxos_des.")
    if short in HOMES or short.startswith(("engine.", "museum.", "study.", "report.figures.")):
        return ModuleSpec(name, _Loader(), is_package=True)
    return None
