"""The checks that a node declares where its class does not show them: on the instance, or in a base
class that another base class hides.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import cached_property, partial
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any, NamedTuple

from paxos_des.names import invariant_name, is_of_package
from paxos_des.node import Node
from paxos_des.node.newer_members import has_check_signature
from paxos_des.node.runtime.own_methods import reads_member
from paxos_des.node.values.copies import IS_CONSTANT
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import real_code
from paxos_des.support.references import outer_variables

ATTRIBUTES = ("invariants", "eventually", "model")
_NO_CHECKS = (type, BuiltinFunctionType)


class Declared(NamedTuple):
    """One function in one of the `ATTRIBUTES`."""

    attribute: str
    function: Any  # None if it is not known, as for a property
    obstacle: str | None = None  # why it cannot be evaluated

    @property
    def check(self) -> str:
        """The name that its check would have if the class declared it."""
        if self.attribute == "model":
            return "linearizability"
        if self.function is None:
            return f"self.{self.attribute}"
        function = getattr(self.function, "func", self.function)  # of a `partial`
        return invariant_name(function if hasattr(function, "__name__") else type(function))


def declared_on_instance(node: Node) -> Iterator[Declared]:
    """Yield the checks in a node's own attributes.

    A `model` or `eventually` that the node reads is its own data. So is a function with
    parameters that no check could have.
    """
    kind, attributes = type(node), vars(node)
    for attribute in ATTRIBUTES:
        value = attributes.get(attribute)
        if (
            isinstance(value, Iterator)
            and attribute != "model"
            and not reads_member(kind, attribute)
        ):
            yield Declared(attribute, None, f"self.{attribute} must be a list, not an iterator")
        for function in _functions_in(value):
            if function in _functions_in(getattr(kind, attribute, None)):
                continue
            if attribute != "invariants" and reads_member(kind, attribute):
                continue
            fits = has_check_signature(attribute, function)
            if fits or not (attribute == "model" or reads_member(kind, attribute)):
                obstacle = _obstacle(node, attribute, function)
                if not fits:
                    obstacle = f"a function in self.{attribute} must take (nodes) or (nodes, seen)"
                yield Declared(attribute, function, obstacle)


def _obstacle(node: Node, attribute: str, function: Callable[..., Any]) -> str | None:
    kind, attributes = type(node), vars(node)
    if attribute == "model":
        if attributes.get("operations", kind.operations) is kind.operations:
            return None
        return "clients cannot use self.operations (declare operations in the class)"
    if reads_member(kind, attribute):
        return (
            f"{kind.__name__} reads self.{attribute}, so it may hold callbacks (declare the "
            "checks in the class, or rename the attribute)"
        )
    is_list = isinstance(attributes[attribute], list | tuple)
    if not (is_list and isinstance(function, FunctionType | MethodType)):
        return f"self.{attribute} must be a list of functions"
    if attribute == "eventually" and belongs_to_incarnation(function):
        return "self.eventually cannot hold bound methods or closures (use plain functions)"
    return None


def belongs_to_incarnation(function: object) -> bool:
    """Return whether a function may hold state of the node that created it. After a crash, it would
    check an object that is no longer part of the cluster.
    """
    parts = [function]
    for part in parts:  # it grows by what each local function holds, such as a decorated function
        if type(part) is not FunctionType:
            return True
        if "<locals>" in part.__qualname__:
            for held in _held_by(part):
                if all(held is not known for known in parts):
                    parts.append(held)
    return False


@code_cache(maxsize=256)
def hidden_in(kind: type[Node]) -> tuple[Declared, ...]:
    """Return the checks of base classes that an unrelated base class hides. A subclass, or an empty
    list, replaces checks on purpose.
    """
    hidden: list[Declared] = []
    for attribute in ATTRIBUTES:
        first, *others = (base for base in kind.__mro__ if attribute in vars(base))
        visible = _functions_in(getattr(first, attribute, None))
        if not (visible or (is_of_package(first) and attribute != "eventually")):
            continue
        for base in others:
            if any(other is not base and base in other.__mro__ for other in (first, *others)):
                continue
            advice = f"set {attribute} in {kind.__name__}"
            if is_of_package(first):
                advice = f"make {base.__name__} the first base class"
            obstacle = f"{first.__name__}.{attribute} hides {base.__name__}.{attribute} ({advice})"
            functions = _checks_in(attribute, getattr(base, attribute, None))
            if functions and not reads_member(kind, attribute):
                hidden += (
                    Declared(attribute, one, obstacle) for one in functions if one not in visible
                )
    return tuple(hidden)


def _checks_in(attribute: str, member: object) -> list[Callable[..., Any] | None]:
    """Return the checks in a member of a class. A method named `invariants` is only a helper."""
    if attribute == "invariants" and isinstance(member, property | cached_property):
        return [None]
    if attribute != "model" and callable(member):
        return []
    return [one for one in _functions_in(member) if has_check_signature(attribute, one)]


def is_same_function(first: object, second: object) -> bool:
    """Return whether two functions run the same code on the same constants. Each node may create
    its own copy, but one factory may also create different checks.
    """
    return _definition_of(first) == _definition_of(second)


def _definition_of(function: object) -> list[object]:
    """Return the code and the constants that a function holds; of other values, their types."""
    definition: list[object] = []
    parts: list[Any] = [function]
    visited = set()
    for part in parts:  # it grows by what each function holds
        if isinstance(part, partial):
            parts += part.func, *part.args, *part.keywords.values()
        elif isinstance(part, MethodType):
            parts.append(part.__func__)
        elif isinstance(part, FunctionType):
            definition.append(real_code(part.__code__))
            if part not in visited:
                visited.add(part)
                parts += _held_by(part)
        else:
            definition.append(part if IS_CONSTANT[type(part)](part) else type(part))
    return definition


def _held_by(function: FunctionType) -> list[object]:
    defaults = *(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()
    return [*outer_variables(function).values(), *defaults]


def _functions_in(value: object) -> list[Callable[..., Any]]:
    if isinstance(value, Mapping):
        value = list(value.values())
    items = value if isinstance(value, list | tuple | set | frozenset) else (value,)
    return [item for item in items if callable(item) and not isinstance(item, _NO_CHECKS)]
