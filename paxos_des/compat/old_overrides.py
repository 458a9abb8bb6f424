"""Tells an override from a variant's unrelated method that has the same name.

The roles gained `propose_noops` and the helpers in `old_private_names` after users had written
subclasses. A method with such a name is an override if it accepts the built-in arguments, unless
the variant calls it itself and it does not call the built-in method. In that case it may be an
older helper, so the roles leave it alone, and the user gets a warning.

With `override_rules = "v1"`, only a `propose_noops` with the parameter `below` is an override.
"""

# ruff: noqa: ANN401 - a part is a leader, a proposer or a lease of any class

from collections.abc import Callable
from inspect import getattr_static, isfunction, isroutine
from typing import Any

from paxos_des.names import is_of_package
from paxos_des.node.newer_members import built_in
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.proposer import Proposer
from paxos_des.support.deferred_code import accepts, signature_of
from paxos_des.support.reachable_code import ReachableCode, code_of, names_used_by

NOOPS = "propose_noops"
_HAS_OLD_RULES = "_Leader__ignores_overrides"


def ignore_overrides(node: object) -> None:
    """Apply `override_rules = "v1"` to a leader and its parts."""
    if isinstance(node, Leader):
        for part in (node, node.proposer):  # a wrapper around a proposer may have no `leader`
            getattr(part, "__dict__", {})[_HAS_OLD_RULES] = True


def _has_old_rules(part: object) -> bool:
    return _HAS_OLD_RULES in getattr(_leader_of(part) or part, "__dict__", ())


def _leader_of(part: object) -> object:
    return part if isinstance(part, Leader) else getattr(part, "leader", None)


def is_override(part: Any, name: str, arguments: int) -> bool:
    """Return whether the roles should call a variant's member, with this many arguments."""
    member = getattr_static(part, name, None)
    if name == NOOPS and _takes_below(getattr(part, name, None)):
        return True
    if _has_old_rules(part):
        return False
    is_of_class = member is getattr_static(type(part), name, None)
    if not (is_of_class and isfunction(member) and accepts(getattr(part, name), arguments)):
        return False
    return not _is_called_by_variant(part, name) or _calls_built_in(type(part), name)


def why_ignored(part: Any, name: str, parameters: list[str]) -> str | None:
    """Return a warning if a method looks like an override, but the roles do not call it."""
    member = getattr_static(part, name, None)
    is_method = callable(member) or isinstance(member, classmethod)
    if not is_method or is_of_package(member) or is_override(part, name, len(parameters)):
        return None
    start = f"{type(part).__name__}.{name} does not override the built-in method"
    if not _is_called_by_variant(part, name):
        return f"{start}: expected the parameters ({', '.join(['self', *parameters])})"
    if not accepts(getattr(part, name), len(parameters)):
        return None  # clearly the variant's own helper
    return (
        f"{start}, because your code also uses it as a helper: rename it, and if you meant to "
        f"override, add a method {name} that calls the renamed one"
    )


def propose_noops_of(proposer: Proposer) -> Callable[[int], object] | None:
    """Return the method to call. A proposer without a built-in base class may have none."""
    if is_override(proposer, NOOPS, 1):
        return proposer.propose_noops
    inner = getattr(getattr(proposer, NOOPS, None), "__self__", proposer)  # behind a wrapper
    uses_inner = inner is not proposer and not _has_old_rules(proposer)
    return built_in(proposer, NOOPS) or (propose_noops_of(inner) if uses_inner else None)


def _takes_below(method: object) -> bool:
    """Version 0.9 promised to call any `propose_noops` that has this parameter."""
    return isroutine(method) and "below" in signature_of(method).parameters


def _is_called_by_variant(part: Any, name: str) -> bool:
    leader = _leader_of(part)
    for function in (*code_of(type(part)).functions, *code_of(type(leader)).functions):
        if function.__name__ != name and name in names_used_by(function.__code__):
            return True
    return False


def _calls_built_in(kind: type, name: str) -> bool:
    """Return whether the variant's most basic definition of a method calls an inherited one."""
    bases = {"super", *(base.__name__ for base in kind.__mro__)}
    for base in reversed(kind.__mro__):
        if name in vars(base) and not is_of_package(base):
            method = vars(base)[name]
            functions = ReachableCode(method, follows_classes=False).functions
            used = (names_used_by(function.__code__) for function in functions)
            return any(name in names and not bases.isdisjoint(names) for names in used)
    return False
