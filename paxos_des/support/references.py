"""The variables and attributes that a function names, read from its instructions."""

import dis
import gc
from collections.abc import Callable, Iterator, Mapping
from enum import Enum, auto
from inspect import CO_VARARGS, getattr_static, unwrap
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple


class Unresolved(Enum):
    """Stands for a value that is not known before the code runs."""

    ANYTHING = auto()
    IMPORTED = auto()  # it is built in, or comes from a module that may not be loaded yet


class Reference(NamedTuple):
    """A variable, or an attribute of its `owner`. Any other expression has no name."""

    name: str
    value: object = Unresolved.ANYTHING
    owner: "Reference | None" = None

    def stands_for(self, target: type | FunctionType) -> bool:
        is_imported = self.value is Unresolved.IMPORTED and self.name == target.__name__
        return self.value is target or is_imported


_NAMELESS = Reference("")
_VARIABLE_LOADS = ("LOAD_FAST", "LOAD_DEREF", "STORE_FAST_LOAD_FAST")
_SKIPPED = ("EXTENDED_ARG", "PRECALL", "PUSH_NULL")


def references(
    code: CodeType, globals_: Mapping[str, object], variables: Mapping[str, object]
) -> Iterator[tuple[dis.Instruction, Reference]]:
    """Yield each instruction with what it names. `variables` are the known local ones.

    An object is known by its class. So `type(self)` is the same as `self`.
    """
    known = dict(variables)
    before = last = _NAMELESS
    for step in dis.get_instructions(code):
        if step.opname in _SKIPPED:
            continue
        names = step.argval if isinstance(step.argval, tuple) else (step.argval,)
        if step.opname.startswith("STORE_FAST") and last.value is Unresolved.IMPORTED:
            known[names[0]] = Unresolved.IMPORTED
        found = _NAMELESS
        if step.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
            found = _variable(step.argval, globals_.get(step.argval, Unresolved.IMPORTED))
        elif step.opname in ("IMPORT_NAME", "IMPORT_FROM"):
            found = Reference(step.argval, Unresolved.IMPORTED)
        elif step.opname.startswith(_VARIABLE_LOADS):
            found = _variable(names[-1], known.get(names[-1]))
        elif step.opname.endswith(("_ATTR", "_METHOD")):
            found = last if step.argval == "__class__" else _attribute(last, step.argval)
        elif step.opname == "LOAD_CONST" and before.name == "getattr":
            found = _attribute(last, str(step.argval))
        elif step.opname == "CALL" and before.name == "type":
            found = last
        yield step, found
        before, last = last, found


def _variable(name: str, value: object) -> Reference:
    return Reference(name) if value is None else Reference(name, value)  # None may be replaced


def _attribute(owner: Reference, name: str) -> Reference:
    value: object = None
    if owner.value is Unresolved.IMPORTED:
        value = Unresolved.IMPORTED
    elif type(owner.value) is ModuleType:
        value = vars(owner.value).get(name, Unresolved.IMPORTED)
    elif issubclass(type(owner.value), type):
        member = getattr_static(owner.value, name, None)
        value = None if hasattr(type(member), "__get__") else member
    return _variable(name, value)._replace(owner=owner)


def outer_variables(function: FunctionType) -> dict[str, object]:
    """Return the variables that a function shares with an outer one."""
    variables = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        variables[name] = next(iter(gc.get_referents(cell)), None)  # a cell may be empty
    return variables


def undecorated(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return the function behind decorators that pass on `*arguments`, even without `wraps`."""
    seen = [function := unwrap(function)]
    while type(function) is FunctionType and function.__code__.co_flags & CO_VARARGS:
        held = (one for one in outer_variables(function).values() if type(one) is FunctionType)
        inner = [one for one in map(unwrap, held) if one not in seen]
        if len(inner) != 1:
            break
        seen.append(function := inner[0])
    return function
