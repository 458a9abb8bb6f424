"""What the faults of a script mean in a scenario, and which ones it refuses."""

from typing import TYPE_CHECKING

from paxos_des.checks.linearizability.models import parse_operation
from paxos_des.errors import ScenarioError
from paxos_des.node.runtime.commands import Operation
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.faults import IT, STEP_KEYS, Fault
from paxos_des.scenario.parse import reject
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocol.topology import PRIMARY, Names
from paxos_des.scenario.topology import check_fault_target, check_type_names, require_known
from paxos_des.scenario.triggers import Trigger
from paxos_des.sim.choices import canonical_json

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

_EXAMPLES = {"kv": ["put", "x", 1], "register": ["write", 1], "list": ["append", 1]}


def possible_takers(it: "Scenario", trigger: Trigger | None) -> Names:
    """Return the nodes that may take a step. Without one, the only name is empty."""
    if trigger is None:
        return ("",)
    if trigger.node == PRIMARY:
        return it.leader_names
    return it.roles.targets(trigger.node, it.node_names, "") if trigger.node else it.roles.servers


def scripted_clients(it: "Scenario", fault: Fault) -> Names:
    """Return the clients that a fault of a script lets send a request. The first node that may take
    its step stands for the one that does.
    """
    if fault.kind != "request" or not fault.is_scripted:
        return ()
    fault = fault.taken_by(next(iter(possible_takers(it, fault.trigger)), ""))
    return it.roles.targets(fault.nodes[0], it.client_names[: it.clients], "")


def operation_meant(definition: ProtocolDefinition, fault: Fault) -> tuple[Operation, ...]:
    """Return the operation of a request, if it names one. A file cannot say the class of a named
    tuple, so an operation that the protocol lists stands for an equal one.
    """
    if fault.operation is None:
        return ()
    declared = definition.declared.operations
    listed = () if callable(declared) else declared
    equal = (one for one in listed if canonical_json(one) == fault.operation.json)
    return (next(equal, fault.operation.value),)


def check_scripted_fault(it: "Scenario", definition: ProtocolDefinition, fault: Fault) -> None:
    """Refuse names and operations that the scenario does not have."""
    has_step = fault.trigger is not None
    for key in STEP_KEYS:
        if (trigger := getattr(fault, key)) is not None:
            _check_trigger(it, trigger, f"faults, {key}", has_it=key == "until" and has_step)
            check_type_names(trigger.types, definition, f"faults, {key}")
    errors: list[ScenarioError] = []
    for node in possible_takers(it, fault.trigger):
        try:
            _check_targets(it, definition, fault.taken_by(node))
            break
        except ScenarioError as error:
            errors.append(error)
    else:
        raise errors[0]
    for operation in operation_meant(definition, fault):
        _check_operation(it, definition, operation)


def _check_trigger(it: "Scenario", trigger: Trigger, where: str, *, has_it: bool) -> None:
    for key, name in (("node", trigger.node), ("to", trigger.target)):
        is_free = not name or (has_it and name == IT)
        if not is_free and not it.roles.targets(name, it.node_names, PRIMARY):
            require_known(f"{where}, {key}", name, it.node_names)


def _check_targets(it: "Scenario", definition: ProtocolDefinition, fault: Fault) -> None:
    check_fault_target(fault, it.roles, "faults")
    if fault.kind == "request":
        usual = it.client_names[: it.clients]  # not one that the protocol adds
        if fault.nodes[0] == PRIMARY or not it.roles.targets(fault.nodes[0], usual, ""):
            require_known("faults", fault.nodes[0], usual)
    if fault.asks and len(it.roles.targets(fault.asks, it.names_asked, PRIMARY)) != 1:
        require_known("faults, asks", fault.asks, it.names_asked)
    if fault.rule.needs == "script":
        kinds = definition.kinds
        programs = (group for group, one in kinds.items() if program_hooks().is_program(one))
        hosted = {name for group in programs for name in it.groups[group]}
        if hosted.issuperset(it.roles.nodes(fault, it.leader_names[-1])):
            allowed = "a node that is not a Program: its library reads the clock (use clock-rate)"
            reject(f"faults, {fault.kind}", fault.nodes[0], allowed)


def _check_operation(it: "Scenario", definition: ProtocolDefinition, operation: Operation) -> None:
    """Refuse an operation of an unknown form. An exception in a node would count as its bug."""
    listed, where = definition.declared.operations, "faults, operation"
    if listed and not callable(listed) and not it.operations.weights:
        if not any(_form_of(one) == _form_of(operation) for one in listed):
            reject(where, operation, f"one like {', '.join(map(canonical_json, listed[:8]))}")
    elif not listed and not any(kind.model for kind in definition.classes):
        model = it.state_machine
        if model != "none" and parse_operation(model, operation)[1] is None:
            example = canonical_json(_EXAMPLES[model])
            reject(where, operation, f"one of the state machine {model!r}, such as {example}")


def _form_of(operation: object) -> tuple[object, ...]:
    """Return the class of an operation, its length, and its name."""
    if not isinstance(operation, tuple | list):
        return (type(operation),)
    names = (part for part in operation[:1] if isinstance(part, str))
    return (getattr(operation, "_fields", ()), len(operation), *names)
