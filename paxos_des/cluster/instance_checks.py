"""Evaluates the checks that nodes set on themselves, and reports those that nothing evaluated.

The names of a run's checks must be known before it starts, so that they can be selected, saved and
replayed. A check on an instance therefore runs under the fixed name in `RUNS_AS`, and only
if that check is selected.
"""

from collections.abc import Callable
from typing import Any

from paxos_des.checks.check import INVARIANTS, NoErrors, Unevaluated
from paxos_des.checks.eventually import Eventually
from paxos_des.checks.linearizability.checker import Linearizability
from paxos_des.checks.suite import Suite
from paxos_des.cluster.check_selection import make_check_context
from paxos_des.cluster.cluster import Cluster, once_per_scenario
from paxos_des.cluster.eventually_watch import EventuallyWatch
from paxos_des.names import invariant_name
from paxos_des.node.runtime.declared_checks import (
    ATTRIBUTES,
    Declared,
    belongs_to_incarnation,
    declared_on_instance,
    hidden_in,
    is_same_function,
)
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.scenario.scenario import Scenario

RUNS_AS = {"invariants": INVARIANTS, "eventually": "liveness", "model": Linearizability.name}
_ONE_MODEL = "a protocol can have only one model or state_machine"


def too_late(declared: Declared) -> Declared:
    """Return a check that was not evaluated, with the reason."""
    why = f"self.{declared.attribute} is set too late (set it in __init__ or on_start)"
    return declared._replace(obstacle=declared.obstacle or why)


@once_per_scenario
def hidden_checks(scenario: Scenario) -> tuple[Declared, ...]:
    """Return what the classes of a protocol declare, but no run evaluates."""
    classes = scenario.definition.classes
    evaluated = [function for kind in classes for function in kind.invariants]
    hidden = [one for kind in classes for one in hidden_in(kind) if one.function not in evaluated]
    models = {kind.__name__: kind.model for kind in classes if kind.model is not None}
    for name, model in models.items():
        if not is_same_function(model, next(iter(models.values()))):
            hidden.append(Declared("model", model, f"{name}.model is ignored: {_ONE_MODEL}"))
    return tuple(hidden)


class InstanceChecks:
    """Looks at each incarnation of a user's node twice: after it has started, and when it ends."""

    def __init__(self, cluster: Cluster, suite: Suite) -> None:
        self._cluster, self._suite = cluster, suite
        self._model: Callable[..., Any] | None = None
        self._conditions: list[Callable[..., Any]] = []
        self._incarnations: dict[str, Runtime] = {}

    def adopt(self, runtime: Runtime) -> None:
        """Start to evaluate the checks of a node that has just started."""
        if runtime.name in self._incarnations:
            self._audit(self._incarnations[runtime.name])
        self._incarnations[runtime.name] = runtime
        if vars(runtime.node).keys().isdisjoint(ATTRIBUTES):
            return
        invariants = []
        for declared in declared_on_instance(runtime.node):
            if self._is_evaluated(declared):
                continue
            if declared.obstacle is not None:
                self._report(declared)
            elif declared.attribute == "eventually":
                self._add_condition(declared)
            elif declared.attribute == "model":
                self._add_model(declared)
            else:
                invariants.append(declared.function)
        if invariants and self._suite.is_selected(RUNS_AS["invariants"]):
            self._add_invariants(runtime, invariants)

    def finish(self) -> None:
        """Compare what the nodes have declared with what the run has evaluated."""
        for declared in hidden_checks(self._cluster.scenario):
            self._report(declared)
        for runtime in self._incarnations.values():
            self._audit(runtime)

    def _add_invariants(self, runtime: Runtime, functions: list[Callable[..., Any]]) -> None:
        roster = self._cluster.roster
        checked = set(map(invariant_name, roster.invariants)) - set(map(invariant_name, functions))
        if not roster.check_names:
            self._suite.add(NoErrors(INVARIANTS), self._cluster.trace)
        roster.check_names.update(dict.fromkeys(functions, INVARIANTS))
        roster.add_invariants(functions)
        roster.bind_invariants(runtime.name, list(filter(belongs_to_incarnation, functions)))
        roster.check_invariants(runtime.platform, left_out=checked)

    def _add_condition(self, declared: Declared) -> None:
        cluster, name = self._cluster, RUNS_AS["eventually"]
        deadline_us = cluster.scenario.liveness_deadline_us
        if deadline_us is None:
            self._suite.add(Eventually(declared.check, None), cluster.trace)  # "not checked"
        elif cluster.env.now == 0 and self._suite.is_selected(name):
            if not self._conditions:
                self._suite.add(Eventually(name, deadline_us), cluster.trace)
            cluster.eventually = cluster.eventually or EventuallyWatch(cluster, deadline_us)
            cluster.eventually.add(declared.function, name)
        else:
            return
        self._conditions.append(declared.function)

    def _add_model(self, declared: Declared) -> None:
        cluster = self._cluster
        if self._model is not None or make_check_context(cluster.scenario).replica != "none":
            self._report(declared._replace(obstacle=f"self.model is ignored: {_ONE_MODEL}"))
        elif cluster.env.now == 0 and self._suite.is_selected(RUNS_AS["model"]):
            self._model = declared.function  # clients start last, so it sees every request
            check = Linearizability(self._model, timed_out=cluster.scenario.timed_out)
            self._suite.add(check, cluster.trace)

    def _is_evaluated(self, declared: Declared) -> bool:
        function, cluster = declared.function, self._cluster
        if declared.attribute == "invariants":
            return function in list(cluster.roster.invariants)  # it may not be hashable
        if declared.attribute == "eventually":
            known = (*self._conditions, *cluster.protocol.declared.eventually)
            return any(is_same_function(function, other) for other in known)
        return is_same_function(
            function, self._model or make_check_context(cluster.scenario).replica
        )

    def _audit(self, runtime: Runtime) -> None:
        if not vars(runtime.node).keys().isdisjoint(ATTRIBUTES):
            for declared in declared_on_instance(runtime.node):
                if not self._is_evaluated(declared):
                    self._report(too_late(declared))

    def _report(self, declared: Declared) -> None:
        if not self._suite.is_selected(RUNS_AS[declared.attribute]):
            return
        if declared.may_be_intended:
            self._suite.add(Eventually(declared.check, None), self._cluster.trace)  # "not checked"
        else:
            reason = f"it was not evaluated, because {declared.obstacle}"
            self._suite.add(Unevaluated(declared.check, reason), self._cluster.trace)
