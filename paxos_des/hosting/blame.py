"""Recognises exceptions that a library would not have raised in plain Python."""

import dis
import gc
import re
from collections.abc import Container
from itertools import chain, pairwise
from traceback import walk_tb
from types import FrameType, FunctionType, ModuleType

from paxos_des.errors import NotSimulatedError
from paxos_des.hosting.callers import causes_of, raised_at
from paxos_des.hosting.gaps import gap_behind, gap_error
from paxos_des.hosting.imports.rewriting import is_rewritten
from paxos_des.hosting.stable_set import StableSet
from paxos_des.hosting.system import System
from paxos_des.node import Node
from paxos_des.support.own_errors import own_error

_OF_REAL_CLOCK = re.compile(r"type=date(time)?_(future|past)")
_DEPTH = 3
"""A set counts as used by a call if so many references lead to it from the local variables."""


def _has_stable_set(frame: FrameType) -> bool:
    values = list(frame.f_locals.values())
    for _ in range(_DEPTH):
        if any(type(one) is StableSet for one in values):
            return True
        skipped = type, ModuleType, FunctionType
        values = gc.get_referents(*(one for one in values if not issubclass(type(one), skipped)))
    return any(type(one) is StableSet for one in values)


def _needs_real_set(frame: FrameType) -> bool:
    """Whether code that was not rewritten has `is set`, and a set for which that is false."""
    if "set" not in frame.f_code.co_names or is_rewritten(frame):
        return False
    steps = pairwise(dis.get_instructions(frame.f_code))
    has_test = any(one.argval == "set" and then.opname == "IS_OP" for one, then in steps)
    return has_test and _has_stable_set(frame)


def _missing_module(error: BaseException, left_out: list[str]) -> str | None:
    """Return the compiled module that was left out, if an error is about a name that it gives."""
    if isinstance(error, AttributeError) and isinstance(error.obj, ModuleType):
        module = error.obj.__name__
    elif isinstance(error, ImportError):
        module = error.name or ""
    else:
        return None
    return next((name for name in left_out if f"{name}.".startswith(f"{module}.")), None)


def _real_thing(error: BaseException) -> str | None:
    """Return what compiled code has missed, by the error that follows."""
    kind, text = type(error), str(error.args[:1])
    if kind is OSError and "FILE*" in text:  # of NumPy
        return "a file of the node in compiled code"
    if kind.__module__.startswith("pydantic_core") and _OF_REAL_CLOCK.search(str(error)):
        return "a type of pydantic that reads the real clock"
    return None


def _cause_of(error: BaseException, system: System, adapters: Container[str]) -> str | None:
    if name := _missing_module(error, system.modules.left_out):
        return f"a copy of the compiled module {name} (without it: {error})"
    if what := _real_thing(error):
        return what
    if isinstance(error, ImportCycleError) and system.modules.is_loading_in_other_thread():
        # Python takes all simulated threads for one, and so sees a cycle where it should wait.
        return "a lazy import in two threads at once"
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    for frame in frames[-1:]:
        name, file = (frame.f_globals.get(key, "") for key in ("__name__", "__file__"))
        is_original = file == frame.f_code.co_filename and not is_rewritten(frame)
        if is_original and system.hosts(name) and name not in adapters:
            advice = "add the module that imports it to packages"
            return f"a copy of {name} that all nodes share ({advice})"
    asked = [frame.f_locals.values() for frame in frames if frame.f_code.co_name == "find_class"]
    texts = (one for one in chain(error.args, *asked) if isinstance(one, str))
    is_named = any(StableSet.__module__ in text for text in texts)
    if is_named or any(map(_needs_real_set, frames)):
        return "a set of a hosted package where only the exact class `set` will do"
    return None


def gap_of_hosting(error: BaseException, program: Node, system: System) -> NotSimulatedError | None:
    """Return what ends the run without a verdict, if the error is no bug of the library."""
    if known := own_error(error) or gap_behind(error):
        return known
    adapters = {base.__module__ for base in type(program).__mro__}
    for one in causes_of(error):
        if what := _cause_of(one, system, adapters):
            return gap_error(program.name, what, raised_at(one)[1])
    return None
