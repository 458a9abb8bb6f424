"""Tells what a class declares for the simulator from what only has the same name.

A subclass of a role of Paxos may have a helper that is named `run` or `on_request`. An old class
may have data that is named `eventually`. Such a member is the class's own if its nodes use it.
"""

from collections.abc import Callable
from collections.abc import Set as AbstractSet
from contextvars import ContextVar
from functools import lru_cache
from inspect import isfunction
from pkgutil import resolve_name
from typing import NamedTuple, cast

from paxos_des.names import is_of_package
from paxos_des.node import Node, Request, wake_loop
from paxos_des.node.newer_members import access_on_self
from paxos_des.support.deferred_code import signature_of
from paxos_des.support.reachable_code import code_of

Groups = tuple[tuple[str, type[Node]], ...]
"""The name and the class of each group of nodes."""

IS_TRIAL = ContextVar("is_trial", default=False)
"""Whether a trial run is going on. It leaves all members in question to the nodes."""
_TRIALS = "paxos_des.cluster.trial_runs"  # a higher layer, which few classes need


class OwnMethods(NamedTuple):
    """The handlers that the user's part of a role has."""

    has_run: bool
    has_on_request: bool


def own_methods(kind: type) -> OwnMethods:
    return OwnMethods(
        has_run=_has_method(kind, "run", 0) and not uses_member(kind, "run"),
        has_on_request=_has_method(kind, "on_request", 1) and not uses_member(kind, "on_request"),
    )


@lru_cache(maxsize=256)
def _has_method(kind: type, name: str, arguments: int) -> bool:
    if not any(name in vars(one) for one in kind.__mro__ if not is_of_package(one)):
        return False
    try:
        signature_of(getattr(kind, name)).bind(kind, *[None] * arguments)
    except (TypeError, ValueError):
        return False
    return True


@lru_cache(maxsize=256)
def wakes_loops(kind: type) -> bool:
    """Return whether a class calls `wake_loop`, so that `on_timer` expects the timers of loops."""
    return code_of(kind).loads(wake_loop)


def uses_member(kind: type, name: str, groups: Groups = ()) -> bool:
    """Return whether the nodes of a class use a member. `groups` are those of its protocol.

    A method that says `self.NAME` proves that they do, even on a rare path. If the name is anywhere
    else in their code, only a trial run can tell what it means.
    """
    return IS_TRIAL.get() or place_of_use(kind, name, groups) is not None


def place_of_use(kind: type, name: str, groups: Groups = ()) -> str | None:
    """Return the file and the line by which `uses_member` is true."""
    return _place_of_use(kind, name, groups)  # type: ignore[arg-type] # a class is hashable


@lru_cache(maxsize=1024)
def _place_of_use(kind: type, name: str, groups: Groups) -> str | None:
    for one in kind.__mro__:
        if not is_of_package(one) and (place := access_on_self(one, name)):
            return place
    if not code_of(kind).may_use(name):
        return None
    return cast("str | None", resolve_name(f"{_TRIALS}:first_read_of_member")(kind, name, groups))


def calls(kind: type, name: str, groups: Groups = ()) -> bool:
    """Return whether the nodes of a class call a method of `Node`."""
    return getattr(kind, name, None) is getattr(Node, name) and uses_member(kind, name, groups)


def groups_receiving_requests(groups: Groups) -> tuple[str, ...]:
    """Return the groups that have `run`, or a process that waits for requests."""
    found = {group for group, kind in groups if hasattr(kind, "run")}
    others = (kind for group, kind in groups if group not in found)
    if not IS_TRIAL.get() and any(map(_may_receive_requests, others)):
        found.update(resolve_name(f"{_TRIALS}:groups_waiting_for_requests")(groups))
    return tuple(group for group, _ in groups if group in found)


def groups_with_processes(groups: Groups) -> tuple[str, ...]:
    return tuple(group for group, kind in groups if calls(kind, "start_process", groups))


def _may_receive_requests(kind: type) -> bool:
    """Return False if a trial run is needless: the code lacks the means to take a request."""
    code = code_of(kind)
    knows_requests = id(Request) in code.objects or any(
        map(code.may_use, ("Request", "reply", "redirect"))
    )
    return knows_requests and code.may_use("start_process") and code.may_use("receive")


def replaced_by_run(kind: type, handlers: tuple[str, ...]) -> tuple[str, ...]:
    """Return those handlers that a user has written in vain, because the class has `run`. Those of
    the bases of the class with `run` do not count: it overrides them.
    """
    if getattr(kind, "run", None) is None:
        return ()
    having = (one for one in kind.__mro__ if hasattr(one, "run") and not is_of_package(one))
    written = {name for one in having for name in vars(one)}
    return tuple(name for name in handlers if name in written and not code_of(kind).may_use(name))


def listed_in_eventually(kind: type) -> tuple[Callable[..., object], ...]:
    """Return the functions that a class lists in `eventually`; none if that is something else."""
    found = getattr(kind, "eventually", ())
    return tuple(found) if isinstance(found, list | tuple) and all(map(isfunction, found)) else ()


def eventually_of(kind: type) -> tuple[Callable[..., object], ...]:
    """Return those of them that are checked. If the nodes use the list, they may be callbacks."""
    listed = listed_in_eventually(kind)
    return () if listed and uses_member(kind, "eventually") else listed


def must_reach_of(kind: type) -> tuple[str, ...]:
    """Return the marks that a class lists in `must_reach`; none if that is something else."""
    found = getattr(kind, "must_reach", ())
    if not (is_list_of_names(found) and found):
        return ()
    if uses_member(kind, "must_reach") and not calls(kind, "reached"):
        return ()
    return tuple(map(str.__str__, sorted(found) if isinstance(found, AbstractSet) else found))


def is_list_of_names(found: object) -> bool:
    is_list = isinstance(found, list | tuple | AbstractSet)
    return is_list and all(isinstance(one, str) and one for one in cast("list[object]", found))
