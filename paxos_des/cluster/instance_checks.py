"""Evaluates the checks that nodes set on themselves, and refuses those that no run could evaluate.

The names of a run's checks must be known before it starts, so that they can be selected, saved and
replayed. A check on an instance therefore runs under the fixed name in `RUNS_AS`. It is evaluated
or refused only if that check is selected, so the failure of another check always replays.
"""

from collections.abc import Callable
from typing import Any, NoReturn

from paxos_des.checks.check import INVARIANTS, NoErrors
from paxos_des.checks.eventually import Eventually
from paxos_des.checks.linearizability.checker import Linearizability
from paxos_des.checks.suite import Suite
from paxos_des.cluster.check_selection import make_check_context
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.eventually_watch import EventuallyWatch
from paxos_des.errors import InputError
from paxos_des.names import invariant_name
from paxos_des.node.runtime.declared_checks import (
    ClassChecks,
    belongs_to_incarnation,
    declared_on_instance,
    is_same_function,
    refuse_hidden_checks,
    refuse_late_check,
)
from paxos_des.node.runtime.runtime import Runtime

RUNS_AS = {
    "invariants": INVARIANTS,
    "must_reach": INVARIANTS,
    "eventually": "liveness",
    "model": Linearizability.name,
}


class InstanceChecks:
    """Looks at each incarnation of a user's node twice: after it has started, and when it ends."""

    def __init__(self, cluster: Cluster, suite: Suite) -> None:
        self._cluster, self._suite = cluster, suite
        self._attributes = [one for one, check in RUNS_AS.items() if suite.is_selected(check)]
        self._model: Callable[..., Any] | None = None
        self._conditions: list[Callable[..., Any]] = []
        self._incarnations: dict[str, Runtime] = {}
        self._of_classes = ClassChecks(cluster.protocol.classes, self._attributes)
        for kind in cluster.protocol.classes:
            for attribute in self._attributes:
                refuse_hidden_checks(kind, attribute)
        models = [kind for kind in cluster.protocol.classes if kind.model is not None]
        for kind in models[1:] if "model" in self._attributes else ():
            if not is_same_function(kind.model, models[0].model):
                _refuse_second_model(f"{kind.__name__}.model")

    def adopt(self, runtime: Runtime) -> None:
        """Start to evaluate the checks of a node that has just started."""
        self._of_classes.move_changes(runtime.node)
        if runtime.name in self._incarnations:
            self._audit(self._incarnations[runtime.name])
        self._incarnations[runtime.name] = runtime
        for attribute in self._attributes:
            functions = self._new_checks(runtime, attribute)
            if not functions:
                continue
            if attribute == "invariants":
                self._add_invariants(runtime, functions)
            elif attribute == "eventually":
                self._add_conditions(functions)
            else:
                self._add_model(functions[0])

    def finish(self) -> None:
        """Refuse the checks that the nodes have set since they started."""
        for runtime in self._incarnations.values():
            self._of_classes.move_changes(runtime.node)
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

    def _add_conditions(self, functions: list[Callable[..., Any]]) -> None:
        cluster, name = self._cluster, RUNS_AS["eventually"]
        deadline_us = cluster.scenario.liveness_deadline_us
        for function in functions:
            if deadline_us is None:  # it is listed as "not checked"
                self._suite.add(Eventually(invariant_name(function), None), cluster.trace)
            elif cluster.env.now == 0:
                if not self._conditions:
                    self._suite.add(Eventually(name, deadline_us), cluster.trace)
                cluster.eventually = cluster.eventually or EventuallyWatch(cluster, deadline_us)
                cluster.eventually.add(function, name)
            else:
                return
            self._conditions.append(function)

    def _add_model(self, model: Callable[..., Any]) -> None:
        cluster = self._cluster
        if self._model is not None or make_check_context(cluster.scenario).replica != "none":
            _refuse_second_model("self.model")
        if cluster.env.now == 0:
            self._model = model  # clients start last, so it sees every request
            check = Linearizability(model, timed_out=cluster.scenario.timed_out)
            self._suite.add(check, cluster.trace)

    def _new_checks(self, runtime: Runtime, attribute: str) -> list[Callable[..., Any]]:
        declared = declared_on_instance(runtime.node, attribute)
        return [function for function in declared if not self._has(attribute, function)]

    def _has(self, attribute: str, function: object) -> bool:
        """Return whether the run already evaluates a function."""
        cluster = self._cluster
        if attribute == "invariants":
            return function in list(cluster.roster.invariants)  # it may not be hashable
        if attribute == "eventually":
            known = (*self._conditions, *cluster.protocol.declared.eventually)
            return any(is_same_function(function, other) for other in known)
        model = self._model or make_check_context(cluster.scenario).replica
        return is_same_function(function, model)

    def _audit(self, runtime: Runtime) -> None:
        for attribute in self._attributes:
            if self._new_checks(runtime, attribute):
                refuse_late_check(runtime.node, attribute)


def _refuse_second_model(name: str) -> NoReturn:
    message = f"a protocol can have only one model or state_machine: remove {name}"
    raise InputError(message)
