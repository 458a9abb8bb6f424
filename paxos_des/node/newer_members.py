"""Newer members of `Node`, which give way to a user's attribute of the same name."""

import dis
import sys
from inspect import isfunction, unwrap
from itertools import pairwise, product
from types import CodeType, FrameType
from typing import Any, TypeVar, cast

from paxos_des.errors import refuse
from paxos_des.support.code_caches import code_cache
from paxos_des.support.deferred_code import accepts, annotated_names
from paxos_des.support.reachable_code import real_code

T = TypeVar("T")


def gives_way(member: T) -> T:
    """Return a method or property whose name a class may use for something else. A node can assign
    the name, or inherit it from a later base class. A class that assigns or annotates it does not
    have it before. But nearly every SimPy model assigns `env`, so a plain read of that still works.
    """
    return cast("T", _NewerMember(member))


def default_of(value: Any) -> Any:  # noqa: ANN401 - of the attribute's type
    """Return the default of a class attribute, which gives way in the same manner."""
    return _NewerMember(staticmethod(value))


def has_check_signature(attribute: str, function: Any) -> bool:  # noqa: ANN401 - any member
    """Return whether something can be called as a `model`, or else as an invariant."""
    counts = (2, 3) if attribute == "model" else (1, 2)
    return callable(function) and any(accepts(function, count) for count in counts)


def unwrap_static_checks(kind: type) -> None:
    """Let a class body list its static methods as checks. There, they are not yet functions."""
    for base, name in product(kind.__mro__, ("invariants", "eventually")):
        checks = vars(base).get(name, ())
        if type(checks) in (list, tuple) and staticmethod in map(type, checks):
            functions = (one.__func__ if type(one) is staticmethod else one for one in checks)
            setattr(base, name, type(checks)(functions))


def inherit_from_mixins(kind: Any, owner: type) -> None:  # noqa: ANN401 - a node class
    """Keep the empty defaults of `owner` from hiding the checks of a mixin that comes after it, as
    in `class Server(Node, Checks)`. A mixin's `operations` would change the runs of saved failures,
    so they stay hidden, and so does the model that is written for them.
    """
    mixins = super(owner, kind)
    invariants, model = getattr(mixins, "invariants", ()), getattr(mixins, "model", None)
    names = []
    if isinstance(invariants, list | tuple) and invariants and all(map(isfunction, invariants)):
        names.append("invariants")
    is_method = isfunction(model) and model.__code__.co_varnames[:1] == ("self",)
    needs_operations = getattr(mixins, "operations", ()) and not kind.operations
    if has_check_signature("model", model) and not (is_method or needs_operations):
        names.append("model")
    for name in names:
        first, *later = (base for base in kind.__mro__ if name in vars(base))
        # With several unrelated mixins, the run reports that their checks are hidden.
        if first is owner and later and set(later) <= set(later[0].__mro__):
            setattr(kind, name, vars(later[0])[name])


def built_in(instance: object, name: str) -> Any:  # noqa: ANN401 - of the member's type
    """Return a newer member even if it has given way; None if the class does not inherit one."""
    for kind in type(instance).__mro__:
        if isinstance(found := vars(kind).get(name), _NewerMember):
            return found._member.__get__(instance, type(instance))
    return None


class _NewerMember:
    def __init__(self, member: Any) -> None:  # noqa: ANN401 - any descriptor
        self._member = member

    def __set_name__(self, owner: type, name: str) -> None:
        self._owner, self._name = owner, name

    def __get__(self, node: Any, kind: Any) -> Any:  # noqa: ANN401 - any node
        if _is_own(kind, self._owner, self._name):
            inherited = super(self._owner, kind if node is None else node)
            if (found := getattr(inherited, self._name, self)) is not self:
                return found
            if node is None or self._name != "env" or not _needs_attribute(sys._getframe(1)):
                refuse(AttributeError(f"{kind.__name__!r} object has no attribute {self._name!r}"))
        return self._member.__get__(node, kind)


def _needs_attribute(frame: FrameType) -> bool:
    """Return whether code is reading an attribute outright, rather than testing for it."""
    code = frame.f_code
    operation = dis.opname[code.co_code[frame.f_lasti]]
    return operation in ("LOAD_ATTR", "LOAD_METHOD") and "AttributeError" not in code.co_names


@code_cache(maxsize=1024)
def _is_own(kind: type, owner: type, name: str) -> bool:
    """Return whether a subclass of `owner` uses a name for something of its own."""
    later = kind.__mro__[kind.__mro__.index(owner) + 1 :]
    others = (one for one in kind.__mro__ if one is not owner)
    inherited = (vars(one)[name] for one in later if name in vars(one))
    is_inherited = any(not isinstance(member, _NewerMember) for member in inherited)
    return is_inherited or any(_sets(one, name) for one in others)


def _sets(kind: type, name: str) -> bool:
    if name in annotated_names(kind):
        return True
    codes = (getattr(unwrap(one), "__code__", None) for one in vars(kind).values() if callable(one))
    return any(_assigns(real_code(code), name) for code in codes if code)


def _assigns(code: CodeType, name: str) -> bool:
    """Whether a method assigns a name on its first argument. `self.x = [*self.x, item]` and
    `self.x += items` do not count, because they need the inherited value.
    """
    read_line = -1
    for load, store in pairwise(dis.get_instructions(code) if name in code.co_names else ()):
        owner = load.argval[-1:] if isinstance(load.argval, tuple) else (load.argval,)
        line = (store.positions and store.positions.lineno) or 0
        if (store.argval, owner) == (name, code.co_varnames[:1]):
            if store.opname == "STORE_ATTR" and read_line < line:
                return True
            if store.opname == "LOAD_ATTR":
                read_line = line
    return False
