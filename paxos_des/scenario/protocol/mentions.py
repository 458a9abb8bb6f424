"""Which members of `Node` the code of a class mentions. Every answer is a guess.

A mention is an attribute or a global name anywhere in the code that the class can reach.
"""

from collections.abc import Callable
from inspect import CO_VARARGS
from types import FunctionType

from paxos_des.node import Node
from paxos_des.support.code_caches import code_cache
from paxos_des.support.deferred_code import annotated_names
from paxos_des.support.reachable_code import (
    ReachableCode,
    code_of,
    global_arguments,
    names_used_by,
    uses_other_attribute,
    uses_own_attribute,
)


@code_cache(maxsize=256)
def own_code(kind: type) -> ReachableCode:
    return ReachableCode(kind, follows_siblings=False)


def refers_to(kind: type, target: Callable[..., object]) -> bool:
    """Return whether the code of a class mentions a class or a function, under any name."""
    return id(target) in own_code(kind).objects or target.__name__ in own_code(kind).late_names


@code_cache(maxsize=1024)
def calls(kind: type, name: str) -> bool:
    """Return whether a class mentions a member of `Node`. An override must pass the call on."""
    member = getattr(kind, name, None)
    is_passed_on = member is getattr(Node, name) or code_of(member).may_use(name)
    has_alias = (
        isinstance(member, FunctionType) and id(getattr(Node, name)) in own_code(kind).objects
    )
    return has_alias or (is_passed_on and own_code(kind).may_use(name))


@code_cache(maxsize=1024)
def likely_calls(kind: type, name: str) -> bool:
    """Like `calls`, but a field, an attribute or a helper with the same name does not count."""
    code = own_code(kind)
    has_namesake = any(_has_field(one, name) for one in code.classes) or _helpers(code, name)
    return clearly_calls(kind, name) if has_namesake else calls(kind, name)


@code_cache(maxsize=1024)
def clearly_calls(kind: type, name: str) -> bool:
    """Return whether a class has `self.name`, or a call that no helper of that name could take."""
    if not calls(kind, name):
        return False
    code = own_code(kind)
    is_hidden = any(name in vars(base).get("__static_attributes__", ()) for base in kind.__mro__)
    owners = () if is_hidden else {base.__qualname__ for base in kind.__mro__}
    methods = (one for one in code.functions if one.__qualname__.rpartition(".")[0] in owners)
    if name in code.late_names or any(uses_own_attribute(one, name) for one in methods):
        return True
    counts = (len(found) for one in code.functions for found in global_arguments(one, name))
    most_taken = max((_most_arguments(code, one) for one in _helpers(code, name)), default=0)
    return max(counts, default=0) > most_taken


@code_cache(maxsize=1024)
def may_call_from_outside(kind: type, name: str) -> bool:
    """Return whether code outside a class calls a method of this name on what may be its node."""
    code = own_code(kind)
    owners = {base.__qualname__ for base in kind.__mro__}
    helpers = {one.__qualname__ for one in code.classes if name in vars(one)}
    for function in code.functions:
        owner = function.__qualname__.rpartition(".")[0]
        is_own = owner in owners or (owner in helpers and not uses_other_attribute(function, name))
        if not is_own and any(global_arguments(function, name)):
            return calls(kind, name)
    return False


def _has_field(kind: type, name: str) -> bool:
    members = vars(kind)
    names = (*members, *annotated_names(kind), *members.get("__static_attributes__", ()))
    return name in names and not callable(members.get(name))


def _helpers(code: ReachableCode, name: str) -> list[FunctionType]:
    """Return the functions of this name, except those that pass the call on."""
    named = (one for one in code.functions if one.__name__ == name)
    return [one for one in named if name not in names_used_by(one.__code__)]


def _most_arguments(code: ReachableCode, helper: FunctionType) -> float:
    if helper.__code__.co_flags & CO_VARARGS:
        return float("inf")
    is_method = any(vars(kind).get(helper.__name__) is helper for kind in code.classes)
    return helper.__code__.co_argcount - is_method
