"""Functions that give another result in each run, and that simulated code must not call.

While a user's protocol runs, they are replaced in their own modules, and in the user's modules that
import them by name. Only calls from the user's modules fail. A `Program` may call them,
as it gets simulated results.
"""

import os
import random
import re
import secrets
import sys
import time
import uuid
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager
from functools import lru_cache, wraps
from types import FunctionType, ModuleType
from typing import Any

from paxos_des.errors import refuse
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.user_code import user_modules
from paxos_des.support.signals import IN_SIGNAL_HANDLER

DIFFERS = "gives another result in each run"
_RANDOM = "self.random, which the seed of the run determines"
_CLOCK = "self.now, the simulated time in seconds"
_UUIDS = tuple(name for name in vars(uuid) if re.fullmatch(r"uuid(?![35])\d+", name))
"""Those of versions 3 and 5 are hashes of their arguments."""
_FORBIDDEN: tuple[tuple[ModuleType, tuple[str, ...], str], ...] = (
    (random, tuple(random.__all__), _RANDOM),
    (secrets, tuple(secrets.__all__), _RANDOM),
    (uuid, _UUIDS, "uuid.UUID(int=self.random.getrandbits(128))"),
    (os, ("urandom", "getrandom"), "self.random.randbytes"),
    (
        time,
        ("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns",
         "localtime", "gmtime", "ctime"),
        _CLOCK,
    ),
    (time, ("sleep",), "self.set_timer"),
)  # fmt: skip

Replacement = tuple[dict[str, Any], dict[str, Any]]
"""The names of a module, and what replaces some of them."""
_CALLERS: list[set[int]] = []
"""For each protocol that runs, the ids of the names of its modules."""


@contextmanager
def forbidden_calls(replacements: Sequence[Replacement]) -> Iterator[None]:
    """Replace the forbidden functions for a time."""
    for names, guards in replacements[len(_FORBIDDEN) :]:
        for name, guard in tuple(guards.items()):
            if _original(names.get(name)) is not guard.__wrapped__:  # the user has changed it since
                guards.pop(name, None)
    # A `Program` counts the references to a function, so they must not change.
    replaced = [
        (names, name, guard.__wrapped__)
        for names, guards in replacements
        for name, guard in guards.items()
    ]
    for names, guards in replacements:
        names.update(guards)
    _CALLERS.append(callers := {id(names) for names, _ in replacements[len(_FORBIDDEN) :]})
    try:
        yield
    finally:
        _CALLERS.remove(callers)
        for names, name, function in replaced:
            names[name] = function


def replacements_for(protocol: str) -> tuple[Replacement, ...]:
    """Return what to replace while a protocol runs; nothing if it is part of this package."""
    modules = list(map(vars, user_modules(protocol).values()))
    if not modules:
        return ()
    found: list[Replacement] = []
    guards: dict[int, Any] = {}
    for module, functions, instead in _FORBIDDEN:
        replaced = {}
        for name in functions:
            function = _original(getattr(module, name, None))
            if callable(function) and not isinstance(function, type):
                make = _guarded if isinstance(function, Hashable) else _guarded.__wrapped__
                guard = make(function, module, name, instead)
                replaced[name] = guards[id(function)] = guard
        found.append((vars(module), replaced))
    return (*found, *_imported_by_name(modules, guards))


def _imported_by_name(
    modules: list[dict[str, Any]], guards: dict[int, Any]
) -> Iterator[Replacement]:
    """Yield what to replace in each module. `guards` are by the id of their function.

    Most values are ruled out without `id`, which is slow once a `Program` has added its audit hook.
    """
    guarded = (guard.__wrapped__ for guard in guards.values())
    plain_functions = {function for function in guarded if type(function) is FunctionType}
    for names in modules:
        stored = {}
        for name, value in names.items():
            if type(value) is FunctionType and value not in plain_functions:
                continue
            if callable(value) and type(value) is not type and id(value) in guards:
                stored[name] = guards[id(value)]
        yield names, stored


def _original(function: Any) -> Any:  # noqa: ANN401
    while getattr(function, "is_replacement", False) is True:  # of a run in another thread
        function = function.__wrapped__
    return function


@lru_cache(maxsize=256)  # for the same count
def _guarded(function: Any, module: ModuleType, name: str, instead: str) -> Callable[..., Any]:  # noqa: ANN401
    """Return a function that does the same, but raises an error if one of `_CALLERS` calls it."""
    real = (function,)  # a `Program` replaces no function in a tuple

    @wraps(function)
    def guard(*arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - as the function has them
        if (activity := program_hooks().activity()) in ("running", "ending"):
            return getattr(vars(module)[name], "simulated", real[0])(*arguments, **options)
        is_allowed = activity == "importing" or IN_SIGNAL_HANDLER.get()
        is_allowed = is_allowed or (name == "uuid8" and _has_all_blocks(*arguments, **options))
        caller = id(sys._getframe(1).f_globals)
        if not is_allowed and any(caller in callers for callers in _CALLERS):
            message = f"{module.__name__}.{name} {DIFFERS}: use {instead}"
            refuse(RuntimeError(message))
        return real[0](*arguments, **options)

    vars(guard)["is_replacement"] = True
    return guard


def _has_all_blocks(a: object = None, b: object = None, c: object = None) -> bool:
    """Whether `uuid8` draws nothing with these arguments."""
    return None not in (a, b, c)
