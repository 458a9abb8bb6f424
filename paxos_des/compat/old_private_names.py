"""The single-underscore names that some private members of the roles had in version 0.8.

The roles use mangled names (`self.__name`), which an older subclass cannot hit by accident. Later
subclasses may call, assign or override `_name`, so those names are added as soon as a user
subclasses a leader, a proposer or a lease. A new helper needs no entry here.
"""

from collections.abc import Iterator
from functools import cache
from types import FunctionType, MethodType
from typing import Any

from paxos_des.compat.old_overrides import NOOPS, is_override, why_ignored
from paxos_des.paxos.basic_proposer import BasicProposer
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.lease import Grantors, Lease
from paxos_des.paxos.proposer import Phase1
from paxos_des.paxos.stable_proposer import StableProposer

METHODS: dict[type, tuple[str, ...]] = {
    Leader: ("_lower_primary", "_complete_reconfiguration"),
    Lease: ("_repeat_prepare",),
    BasicProposer: ("_count_if_missed", "_fill_further", "_discover_again", "_answers_discovery"),
    StableProposer: (
        "_is_due_to_lease",
        "_end_lease_wait",
        "_lacks_only_replaced",
        "_ask_unpromised",
    ),
}
_ATTRIBUTES: dict[type, dict[str, tuple[type, ...]]] = {
    Leader: {"_unfollowed_senders": (tuple,), "_awaited_start": (int,)},
    Lease: {"_grantors": (Grantors,)},
    BasicProposer: {"_missed_slots": (int,), "_gaps_below": (int,)},
    StableProposer: {"_refused_for_lease": (Phase1, type(None)), "_noops_below": (int,)},
}


def mangled(owner: type, name: str) -> str:
    return f"_{owner.__name__}_{name}"


@cache
def add_old_names() -> None:
    for owner, names in METHODS.items():
        for name in names:
            function = vars(owner)[mangled(owner, name)]
            setattr(owner, name, function)
            setattr(owner, mangled(owner, name), _Overridable(name, function))
        for name, types in _ATTRIBUTES[owner].items():
            setattr(owner, name, PrivateAlias(owner, name, types))


def ignored_methods(leader: Leader) -> Iterator[str]:
    """Yield a warning for each apparent override that a leader and its parts will not call."""
    if warning := why_ignored(leader.proposer, NOOPS, ["below"]):
        yield warning
    for part in (leader, leader.proposer, leader.lease):
        for owner in type(part).__mro__:
            for name in METHODS.get(owner, ()):
                code = getattr(owner, mangled(owner, name)).__code__
                if warning := why_ignored(part, name, [*code.co_varnames[1 : code.co_argcount]]):
                    yield warning


def finish_stop(proposer: object) -> None:
    """End the wait for a lease, of which a `stop` copied from version 0.7 knows nothing."""
    if isinstance(proposer, StableProposer):
        getattr(StableProposer, mangled(StableProposer, "_end_lease_wait"))(proposer)


class _Overridable:
    """Stands for the method `__name`, or for a variant's override of `_name`."""

    def __init__(self, name: str, function: FunctionType) -> None:
        self._name, self._function = name, function

    def __get__(self, part: object, kind: type) -> object:
        if part is None:
            return self._function
        is_redefined = getattr(kind, self._name) is not self._function
        if is_redefined and is_override(part, self._name, self._function.__code__.co_argcount - 1):
            return getattr(part, self._name)
        return MethodType(self._function, part)


class PrivateAlias:
    """Declared as `_name`, it stands for the attribute `__name` of the same class.

    A variant takes the name over by defining it, by assigning it while the leader is being built,
    or by assigning a value that has none of the given types.
    """

    def __init__(self, owner: type, name: str, types: tuple[type, ...]) -> None:
        self._types = types
        self._name, self._mangled = name, mangled(owner, name)

    def __get__(self, part: object, _: object = None) -> Any:  # noqa: ANN401 - a variant's value
        if part is None:
            return self
        own = vars(part)
        return own[self._name] if self._name in own else getattr(part, self._mangled)

    def __set__(self, part: object, value: object) -> None:
        is_built = hasattr(getattr(part, "leader", part), "proposer")
        is_alias = is_built and type(value) in self._types and self._name not in vars(part)
        vars(part)[self._mangled if is_alias else self._name] = value
