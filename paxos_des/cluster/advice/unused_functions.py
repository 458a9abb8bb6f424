"""Finds the functions of a user's protocol that never run."""

import inspect
import sys
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from types import CodeType, FrameType, FunctionType

from paxos_des.names import did_you_mean, is_of_package
from paxos_des.node import Node
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.user_code import user_modules
from paxos_des.support.diagnostics import Diagnostic
from paxos_des.support.installed import is_installed
from paxos_des.support.monitoring import monitor
from paxos_des.support.nested_calls import CALLERS
from paxos_des.support.reachable_code import ReachableCode, code_of
from paxos_des.support.references import undecorated

_SIMILAR = 0.75
"""It matches `recieve` with `receive`, but not `describe`."""
_CALLED_BEFORE_RUNS = {"cluster_sizes", "nodes_needed"}
_IS_ASYNC = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class FirstCalls:
    """Knows which of some functions have not been called."""

    def __init__(self, functions: Iterable[FunctionType]) -> None:
        self.uncalled = dict.fromkeys(functions)

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Notice the calls in this context."""
        self.uncalled[_probe] = None  # type: ignore[index] # it is a function
        for function in self.uncalled:
            monitor(function.__code__, sys.monitoring.events.PY_START, _on_start)
        _WATCHES.append(watch := (self, len(CALLERS.get()) or 1))  # a test has yet to call us
        try:
            _probe()
            if _probe in self.uncalled:  # Python reports no events at a debugger's prompt
                self.uncalled.clear()
            yield
        finally:
            _WATCHES.remove(watch)


_WATCHES: list[tuple[FirstCalls, int]] = []
"""Each with the depth of its call. A run that a callback has started is deeper."""


def _probe() -> None:
    """Do nothing. If this call goes unnoticed, any other function may run unnoticed too."""


def _on_start(code: CodeType, _offset: int) -> object:
    is_awaited = False
    for calls, depth in _WATCHES:
        for function in list(calls.uncalled):
            if function.__code__ is not code:
                continue
            if len(CALLERS.get()) <= depth and _has_closure_of(function, sys._getframe(1)):
                calls.uncalled.pop(function, None)
            else:
                is_awaited = True
    return None if is_awaited else sys.monitoring.DISABLE


def _has_closure_of(function: FunctionType, frame: FrameType) -> bool:
    """Tell apart the functions that one factory has made, which share their code."""
    for name, cell in zip(frame.f_code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(KeyError, ValueError):  # the variable has no value yet
            if frame.f_locals[name] is not cell.cell_contents:
                return False
    return True


class UnusedFunctions(FirstCalls):
    """The methods and invariants of a protocol's nodes, and the functions that they name, as far
    as they have not run. A method that the user overrides does not count.
    """

    def __init__(self, scenario: Scenario) -> None:
        super().__init__(self._watched(scenario) if scenario.has_user_code else ())

    def _watched(self, scenario: Scenario) -> Iterable[FunctionType]:
        roots = _members(scenario)
        for kind in scenario.definition.classes:
            roots += (*kind.invariants, *kind.eventually)
        return _users_functions(roots, scenario, follows_names=True)

    @property
    def names(self) -> list[str]:
        return sorted({function.__qualname__ for function in self.uncalled})


class UnusedMethods(UnusedFunctions):
    """Those of them that a test or a sweep warns of: the methods of a variant of Paxos. Where one
    never runs, the built-in code was tested in its place. What only checks use does not count.
    """

    def _watched(self, scenario: Scenario) -> Iterable[FunctionType]:
        if scenario.definition.kinds:
            return
        checks = []
        for kind in scenario.definition.classes:
            declared = filter(None, (*kind.invariants, *kind.eventually, kind.model))
            checks += [ReachableCode(check, follows_classes=False) for check in declared]
        members = _members(scenario, skips_factories=True)
        for method in _users_functions(members, scenario, follows_names=False):
            if not any(_is_used_by(check, method) for check in checks):
                yield method

    def may_be_overrides(self, scenario: Scenario) -> bool:
        """Return whether an unused method overrides a built-in member, or looks as if it should."""
        built_in: set[str] = set()
        for role in scenario.definition.classes:
            for kind in code_of(role).classes:
                built_in.update(*map(vars, filter(is_of_package, kind.__mro__)))
        for function in self.uncalled:
            name = undecorated(function).__name__
            if name.lstrip("_").startswith("on_") or did_you_mean(name, built_in, _SIMILAR):
                return True
        return False


class UnusedHandlers(UnusedMethods):
    """Also the handlers of a custom protocol."""

    def _watched(self, scenario: Scenario) -> Iterable[FunctionType]:
        if not scenario.definition.kinds:
            return super()._watched(scenario)
        methods = _users_functions(_members(scenario), scenario, follows_names=False)
        handlers = set(handlers_among((one.__qualname__ for one in methods), scenario))
        return (one for one in methods if one.__qualname__ in handlers)


def handlers_among(qualified_names: Iterable[str], scenario: Scenario) -> Iterator[str]:
    """Leave out helpers, which a correct run need not call."""
    definition = scenario.definition
    entry_points = {"run"}
    for role in () if definition.kinds else definition.classes:
        for kind in code_of(role).classes:
            entry_points.update(*map(vars, filter(is_of_package, kind.__mro__)))
    for qualified_name in qualified_names:
        name = qualified_name.rpartition(".")[2]
        if name.lstrip("_").startswith(("on_", "handle")) or name in entry_points:
            yield qualified_name


def _is_used_by(check: ReachableCode, method: FunctionType) -> bool:
    return method in check.functions or check.may_use(method.__name__)


def never_ran(watches: Iterable[tuple[str, Collection[str]]]) -> Iterator[Diagnostic]:
    """Yield a warning for each protocol with methods that ran in none of its watches. A watch is
    given as its protocol and its `names`.
    """
    by_protocol: dict[str, set[str]] = {}
    for protocol, unused in watches:
        by_protocol.setdefault(protocol, set(unused)).intersection_update(unused)
    for names in filter(None, by_protocol.values()):
        subject, pronoun = ", ".join(sorted(names)), "it" if len(names) == 1 else "them"
        text = (
            f"{subject} never ran, so the result says nothing about {pronoun}: "
            f"check the spelling, and that the scenario needs {pronoun}"
        )
        yield Diagnostic("never-ran", subject, text)


def _members(scenario: Scenario, *, skips_factories: bool = False) -> list[object]:
    """Return the members of the nodes. In a variant, add those of their parts, such as a subclass
    of a proposer.
    """
    kinds: list[type] = [*scenario.definition.classes]
    for role in () if scenario.definition.kinds else scenario.definition.classes:
        reachable = code_of(role).classes
        bases = {base for kind in reachable for base in kind.__bases__}
        for part in reachable:
            is_part = any(map(is_of_package, part.__mro__)) and not issubclass(part, Node)
            if is_part and part not in bases:
                kinds.append(part)
    members = []
    for kind in kinds:
        for name in sorted({*dir(kind)} - _CALLED_BEFORE_RUNS):
            if name[:2] != "__" and not (skips_factories and _may_be_factory(kind, name)):
                members.append(inspect.getattr_static(kind, name))  # noqa: PERF401 - it is plainer
        members += _hidden_members(kind)
    return members


def _hidden_members(kind: type) -> Iterator[object]:
    """Yield what a built-in base hides of a user's mixin, as in `class Mine(Acceptor, Mixin)`."""
    built_in: set[str] = set()
    for base in kind.__mro__:
        if is_of_package(base):
            built_in.update(name for name in vars(base) if name[:2] != "__")
        else:
            yield from (member for name, member in vars(base).items() if name in built_in)


def _may_be_factory(kind: type, name: str) -> bool:
    """Return whether a method needs no node and overrides nothing, so it may run before any run."""
    is_of_class = isinstance(inspect.getattr_static(kind, name), staticmethod | classmethod)
    return is_of_class and not any(
        name in vars(base) for base in filter(is_of_package, kind.__mro__)
    )


def _users_functions(
    todo: list[object], scenario: Scenario, *, follows_names: bool
) -> set[FunctionType]:
    """Return the user's functions behind some members, and perhaps the global ones they name."""
    files = user_modules(scenario.protocol)
    found: set[FunctionType] = set()
    while todo:
        one = todo.pop()
        if isinstance(one, staticmethod | classmethod):
            todo.append(one.__func__)
        elif isinstance(one, property):
            todo += one.fget, one.fset
        elif isinstance(one, FunctionType) and one not in found:
            code = one.__code__
            is_users = code.co_filename in files or not is_installed(code.co_filename)
            if hasattr(one, "__wrapped__"):
                todo.append(one.__wrapped__)
            elif is_users and not code.co_flags & _IS_ASYNC:
                found.add(one)
                todo += map(one.__globals__.get, code.co_names if follows_names else ())
    return found
