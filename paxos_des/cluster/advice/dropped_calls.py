"""Finds the calls of a run that have no effect, because their result is dropped: a `sleep`,
`receive` or `env.timeout` that nobody waits for, and a generator or coroutine that never runs.

The source tells where a result is dropped, and every run tells what is called there. A place that
calls a harmless function by that function's own name is looked at only once, so watching is cheap.

A missing `yield` is detected even if the call goes through a helper, a dispatch table or `getattr`.
It is missed if the result is stored in an attribute or passed to a function, or if the module is
first imported inside a function.
"""

import builtins
import linecache
import sys
from collections import deque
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
from typing import NamedTuple

from simpy import Timeout

from paxos_des.cluster.advice.call_sites import CallSite, SourceFile, Use, source_file
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.node_env.node_environment import NodeEnvironment
from paxos_des.support.code_caches import code_cache
from paxos_des.support.monitoring import monitor
from paxos_des.support.nested_code import nested_code
from paxos_des.support.reachable_code import code_of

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
"""The calls that are watched, by the `id` of their code and the offset of the instruction."""
_watched: list[CodeType] = []  # so that no other code gets the same `id`
_waiting_names = {"sleep", "receive", "timeout"}
"""With those of all generators and coroutines, because an override or a namesake may be one."""


class CallWatch:
    """Notes the dropped calls of one run, between each `open` and `close`."""

    def __init__(self, scenario: Scenario) -> None:
        self.found: set[DroppedCall] = set()
        for kind in scenario.definition.classes:
            _watch(kind)

    def open(self) -> None:
        self._token = _FOUND.set(self.found)

    def close(self) -> None:
        _FOUND.reset(self._token)


@code_cache(maxsize=256)
def _watch(kind: type) -> None:
    if is_of_package(kind) or program_hooks().is_program(kind):
        return
    for function in code_of(kind).functions:
        for code in nested_code(function.__code__):
            if _is_resumable(code):
                _waiting_names.add(code.co_name)
            if id(code) not in _sites:
                lines = linecache.getlines(code.co_filename, function.__globals__)
                _sites[id(code)] = _sites_in(code, source_file("".join(lines)))
                _watched.append(code)
            if _sites[id(code)]:
                monitor(code, sys.monitoring.events.CALL, _on_call)


def _is_resumable(code: CodeType) -> bool:
    return bool(code.co_flags & _RESUMABLE) and code.co_name != "<genexpr>"


def _sites_in(code: CodeType, file: SourceFile) -> dict[int, CallSite]:
    sites = {}
    for number, (_, line, _, column) in enumerate(code.co_positions()):
        if (line, column) in file.sites:
            sites[number * _INSTRUCTION_BYTES] = file.sites[line, column]
    return sites


def _on_call(code: CodeType, offset: int, callee: object, _: object) -> object:
    """Look at a call in watched code. Python reports no more calls at a place after `DISABLE`."""
    site = _sites[id(code)].get(offset)
    if site is None or site.use is Use.PASSED_ON:
        return sys.monitoring.DISABLE
    while type(callee) in (MethodType, partial):
        callee = callee.__func__ if type(callee) is MethodType else callee.func  # type: ignore[attr-defined] # of a `partial`
    called = callee.__code__ if type(callee) is FunctionType else None
    if callee is Timeout or called is _SLEEP or called is _RECEIVE or called is _ENV_TIMEOUT:
        _note(sys._getframe(1), _WAIT)
    elif called is not None and _is_resumable(called):
        _note(sys._getframe(1), _COROUTINE if called.co_flags & CO_COROUTINE else _GENERATOR)
    elif type(callee) in _NAMED and callee.__name__ == site.name not in _waiting_names:  # type: ignore[attr-defined] # they all have one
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
