"""Refuses a node if both the simulator and its own code may call `run` or a handler.

This module reads the code, because a call that comes later than the simulator's cannot be observed
in time. A name proves little, so it never decides who makes the call.
"""

from collections.abc import Iterable
from inspect import iscoroutinefunction, isgeneratorfunction, unwrap
from types import FunctionType

from paxos_des.errors import InputError, refuse
from paxos_des.node import Node
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.handlers import REPLACEABLE
from paxos_des.node.values.classes import MAPPINGS
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import ReachableCode, names_used_by, uses_own_attribute


def refuse_second_caller(kind: type, name: str, caller: str = "run") -> None:
    if name == "run":
        problem = "the simulator starts it, but the node also calls it"
        advice = "rename it, and let the node start or call it"
    else:
        problem = f"the simulator calls it, but so does {caller}"
        advice = f"rename it, so that only {caller} calls it, or remove the call"
    refuse(InputError(f"{kind.__name__}.{name}: {problem}: {advice}"))


@code_cache(maxsize=1024)
def require_one_caller(kind: type, name: str) -> None:
    """Refuse a class whose code seems to call a method that the simulator is about to call."""
    code = ReachableCode(kind, follows_siblings=False)
    by_run = _names_reached(["run"], kind, code)
    method = getattr(kind, name)
    if name == "run":
        others = {function.__name__ for function in code.functions} - by_run
        is_called = name in _names_reached(others, kind, code)
    else:
        tables = (one.values() for one in code.objects.values() if isinstance(one, MAPPINGS))
        is_called = name in by_run or any(one is method for table in tables for one in table)
        is_message = name in ("on_message", "on_request")
        is_called &= code.may_use("receive") if is_message else not _begins_run(kind, name)
    if is_called:
        refuse_second_caller(kind, name)


@code_cache(maxsize=256)
def require_one_caller_in_role(kind: type[Node]) -> None:
    """Refuse a Paxos role that takes requests elsewhere, and passes them to its `on_request`."""
    hook = ReachableCode(getattr(kind, "_on_request", None), follows_classes=False)
    dispatch = ReachableCode(kind.on_message, follows_classes=False)
    is_dispatched = id(messages.Request) in dispatch.objects and dispatch.may_use("on_request")
    if is_dispatched or hook.may_use("on_request"):
        refuse_second_caller(kind, "on_request", caller="the role")


@code_cache(maxsize=256)
def require_caller_of_run(kind: type) -> None:
    """Refuse a `run` that the simulator cannot start, unless the node may use it."""
    if not ReachableCode(kind, follows_siblings=False).may_use("run"):
        problem = "expected a method without parameters, which the simulator can start"
        refuse(InputError(f"{kind.__name__}.run: {problem}: write `def run(self)`"))


def _begins_run(kind: type, name: str) -> bool:
    """Return whether `run` begins with a plain call of a handler, which can come just before it."""
    method, run = getattr(kind, name), unwrap(getattr(kind, "run", kind))
    waits = isgeneratorfunction(method) or iscoroutinefunction(method)
    return not waits and isinstance(run, FunctionType) and run.__code__.co_names[:1] == (name,)


def _names_reached(first: Iterable[str], kind: type, code: ReachableCode) -> set[str]:
    """Return the names in some functions, in the functions that have those names, and so on."""
    names = list(first)
    for name in names:  # the list grows
        for function in (one for one in code.functions if one.__name__ == name):
            found = set(names_used_by(function.__code__)).difference(names)
            names += (one for one in found if not _is_namesake(one, function, kind, code))
    return set(names)


def _is_namesake(name: str, function: FunctionType, kind: type, code: ReachableCode) -> bool:
    """Return whether a function probably uses the name of `run` or a handler for something else."""
    if name != "run" and name not in REPLACEABLE:
        return False
    owners = tuple(f"{base.__qualname__}." for base in kind.__mro__)
    if function.__qualname__.startswith(owners) and uses_own_attribute(function, name):
        return False
    if name == "run" and {"process", "start_process"}.isdisjoint(names_used_by(function.__code__)):
        return True
    others = (vars(one) for one in code.classes if one not in kind.__mro__)
    fields = (members.get("__static_attributes__", ()) for members in map(vars, code.classes))
    return any(name in members for members in (function.__globals__, *others, *fields))
