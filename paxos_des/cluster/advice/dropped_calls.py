"""Finds the calls of a run that have no effect, because their result is dropped: a `sleep`,
`receive` or `env.timeout` that nobody waits for, and a generator or coroutine that never runs.

The source tells where a result is dropped, and every run tells what is called there. A callback
for each call would cost up to 30%, so a place is no longer watched once it has called a harmless
function, unless the name that it calls may stand for something else next time.

A missing `yield` is detected even if the call goes through a helper, a dispatch table or `getattr`.
It is missed if the result is stored in an attribute or passed to a function. Hosted programs are
not watched.
"""

import builtins
import linecache
import sys
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextvars import ContextVar
from functools import partial
from inspect import CO_COROUTINE, CO_GENERATOR
from os.path import basename
from types import (
    BuiltinFunctionType,
    CodeType,
    FrameType,
    FunctionType,
    MethodDescriptorType,
    MethodType,
)
from typing import Any, NamedTuple

from simpy import Timeout

from paxos_des.cluster.advice.call_sites import CallSite, SourceFile, Use, source_file
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.node_env.node_environment import NodeEnvironment
from paxos_des.support.code_caches import code_cache
from paxos_des.support.monitoring import monitor, restore_monitoring
from paxos_des.support.nested_code import nested_code
from paxos_des.support.reachable_code import ReachableCode, code_of

_WAIT = "nobody waits for `{}` (a process has to yield or await it)"
_GENERATOR = "`{}` makes a generator that never runs (it needs yield from or start_process)"
_COROUTINE = "`{}` makes a coroutine that never runs (it needs await or start_process)"
_SLEEP, _RECEIVE = Node.sleep.__code__, Node.receive.__code__
_ENV_TIMEOUT = NodeEnvironment.timeout.__code__
_RESUMABLE = CO_GENERATOR | CO_COROUTINE
_BUILT_IN = {*dir(builtins), *dir(deque), *dir(dict), *dir(set)}
"""These may call a function and keep its results, as in `items.extend(map(function, keys))`."""
_INSTRUCTION_BYTES = 2
_NAMED = (FunctionType, BuiltinFunctionType, MethodDescriptorType, type)


class DroppedCall(NamedTuple):
    """Where a call is, and why it has no effect."""

    file: str
    line: int
    why: str

    @property
    def subject(self) -> str:
        return f"the call at {self.file}, line {self.line}"

    def __str__(self) -> str:
        return f"{self.subject} has no effect: {self.why}"


_FOUND: ContextVar[set[DroppedCall] | None] = ContextVar("dropped_calls", default=None)
_sites: dict[int, dict[int, CallSite]] = {}
"""The calls that are watched, by the `id` of their code and the offset of the instruction. The
monitor keeps that code alive, so no other code gets the same `id`."""
_WAITS = ("sleep", "receive", "timeout", "Timeout")
_ambiguous = set(_WAITS)
"""Names that may stand for a harmless function in one call, and for a wait, a generator or a
coroutine in the next."""
_disabled: dict[str, list[CodeType]] = defaultdict(list)
"""The code in which calls by a name are no longer watched, until that name becomes ambiguous."""
_incomplete: dict[type, int] = {}
"""The classes whose functions have yet to import some code, with the number of modules so far."""


class CallWatch:
    """Notes the dropped calls of one run, between each `open` and `close`."""

    def __init__(self, scenario: Scenario) -> None:
        self.found: set[DroppedCall] = set()
        restore_monitoring()
        for kind in scenario.definition.classes:
            _watch_class(kind)

    def open(self) -> None:
        self._token = _FOUND.set(self.found)

    def close(self) -> None:
        _FOUND.reset(self._token)


@code_cache(maxsize=256)
def _watch_class(kind: type) -> None:
    if not (is_of_package(kind) or program_hooks().is_program(kind)):
        _watch(kind, code_of(kind))


def _watch(kind: type, reachable: ReachableCode) -> None:
    if reachable.late_names:
        _incomplete[kind] = len(sys.modules)
    _ambiguous.update(_resumable_names(reachable.objects.values()))
    for function in reachable.functions:
        lines = linecache.getlines(function.__code__.co_filename, function.__globals__)
        file = source_file("".join(lines))
        _ambiguous.update(file.variables)
        for code in nested_code(function.__code__):
            if _is_resumable(code):
                _ambiguous.add(code.co_name)
            if id(code) not in _sites:
                _sites[id(code)] = _sites_in(code, file)
                monitor(code, sys.monitoring.events.CALL, _on_call)
    for name in _ambiguous.intersection(_disabled):
        for code in _disabled.pop(name):
            monitor(code, sys.monitoring.events.CALL, _on_call)


@code_cache(maxsize=256)
def has_unwatched_calls(kind: type) -> bool:
    """Return whether a class may wait, and Python has no source or no columns for its methods."""
    if is_of_package(kind) or program_hooks().is_program(kind):
        return False
    code = code_of(kind)
    if not any(map(code.may_use, _WAITS)) and not any(_resumable_names(code.functions)):
        return False
    return any(
        not linecache.getlines(one.__code__.co_filename, one.__globals__)
        or all(column is None for *_, column in one.__code__.co_positions())
        for name, one in vars(kind).items()
        if type(one) is FunctionType and not name.startswith("__")  # as `dataclass` generates them
    )


def _resumable_names(objects: Iterable[Any]) -> Iterator[str]:
    """Yield the generators and coroutines among some objects and their methods, even those that a
    library defines or a decorator has made.
    """
    members, kinds = [], {}
    for one in objects:
        if type(one) is FunctionType:
            members.append((one.__name__, one))
        for base in (one if issubclass(type(one), type) else type(one)).__mro__:
            kinds[id(base)] = base
    for kind in kinds.values():
        members += vars(kind).items()
    for name, member in members:
        if type(member) is FunctionType and _is_resumable(member.__code__):
            yield name


def _watch_imported_code() -> None:
    for kind, modules in list(_incomplete.items()):
        if modules != len(sys.modules):
            _incomplete.pop(kind, None)
            _watch(kind, ReachableCode(kind))


def _is_resumable(code: CodeType) -> bool:
    return bool(code.co_flags & _RESUMABLE) and code.co_name != "<genexpr>"


def _sites_in(code: CodeType, file: SourceFile) -> dict[int, CallSite]:
    sites = {}
    for number, (_, line, _, column) in enumerate(code.co_positions()):
        if (line, column) in file.sites:
            sites[number * _INSTRUCTION_BYTES] = file.sites[line, column]
    return sites


def _on_call(code: CodeType, offset: int, callee: Any, _: object) -> object:  # noqa: ANN401 - any callable
    """Look at a call in watched code. Python reports no more calls at a place after `DISABLE`."""
    if _incomplete:
        _watch_imported_code()
    site = _sites[id(code)].get(offset)
    if site is None or site.use is Use.PASSED_ON:
        return sys.monitoring.DISABLE
    if type(callee) is MethodDescriptorType and site.name in _ambiguous:  # such as `table.get`
        return None
    while type(callee) is MethodType or type(callee) is partial:
        callee = callee.__func__ if type(callee) is MethodType else callee.func
    called = callee.__code__ if type(callee) is FunctionType else None
    if callee is Timeout or called is _SLEEP or called is _RECEIVE or called is _ENV_TIMEOUT:
        _note(sys._getframe(1), _WAIT)
    elif called is not None and _is_resumable(called):
        _note(sys._getframe(1), _COROUTINE if called.co_flags & CO_COROUTINE else _GENERATOR)
    elif site.name in _ambiguous or site.is_indirect:
        return None
    elif issubclass(type(callee), _NAMED) and callee.__name__ == site.name:  # not by a property
        _disabled[callee.__name__].append(code)
        return sys.monitoring.DISABLE
    return None


def _note(frame: FrameType | None, why: str) -> None:
    """Note the call that a frame is making, if the frame drops its result. If the frame returns the
    result, its caller decides.
    """
    found, returning = _FOUND.get(), None
    while found is not None and frame is not None:
        site = _sites.get(id(frame.f_code), {}).get(frame.f_lasti)
        if site is None:
            return
        use = site.use
        if returning is not None and returning.co_flags & _RESUMABLE:
            use = site.use_after_waiting
        if returning is not None and site.name in _BUILT_IN and site.name != returning.co_name:
            return
        if use is Use.DROPPED or (use is Use.TAKEN_APART and why == _WAIT):
            file = basename(frame.f_code.co_filename)  # noqa: PTH119 - a loop may get here often
            found.add(DroppedCall(file, site.line, why.format(site.text)))
        if use is not Use.RETURNED:
            return
        returning = frame.f_code
        frame = frame.f_back
