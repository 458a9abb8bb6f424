"""The user's code that a class or a function can call, in any function, helper object or module.

A name in that code shows only what may happen. What does happen is for a run to show.
"""

import dis
import gc
import sys
from collections.abc import Callable, Hashable, Iterator
from functools import cached_property, lru_cache, partial, partialmethod
from types import BuiltinFunctionType, CellType, CodeType, FunctionType, MethodType, ModuleType

from paxos_des.errors import INSTALLED
from paxos_des.names import is_of_package
from paxos_des.program_hooks import program_hooks

_HOLDERS = (
    tuple, list, dict, set, frozenset, CellType, MethodType, staticmethod, classmethod, property,
    cached_property, partial, partialmethod,
)  # fmt: skip


class ReachableCode:
    """What a class or function refers to, directly or not. Libraries are not followed.

    Attributes
    ----------
    objects
        The functions, classes and values, by their `id`. Those of Python's modules are left out.
    functions, classes
        Those that the user has written.
    """

    def __init__(self, root: object, *, follows_classes: bool = True) -> None:
        self._follows_classes = follows_classes
        homes = root.__mro__ if isinstance(root, type) else (root,)
        self._packages = {_package_of(getattr(one, "__module__", None)) for one in homes}
        self._packages -= {"paxos_des", *sys.stdlib_module_names}
        self._names: set[str] = set()
        self._imports_late = False  # a function imports a user's module, which may not be loaded
        self.objects: dict[int, object] = {}
        self.functions: list[FunctionType] = []
        self.classes: list[type] = []
        waiting = [root]
        while waiting:
            one = waiting.pop()
            if id(one) not in self.objects:
                self.objects[id(one)] = one
                waiting += self._parts_of(one)
        # Each new reference to a function such as `open` makes a `Program` search all objects.
        self.objects = {key: one for key, one in self.objects.items() if not _is_of_python(one)}
        if isinstance(root, type) and program_hooks().is_program(root):
            self._imports_late = False  # it imports the library that it hosts

    def may_use(self, name: str) -> bool:
        """Return whether the code has this name anywhere, even for something else."""
        return self._imports_late or name in self._names

    def loads(self, target: Callable[..., object]) -> bool:
        """Return whether the code loads a function or class of a module, under any name."""
        if id(target) not in self.objects and target.__name__ not in self._names:
            return False
        for function in self.functions:
            value = None
            for step in _instructions_of(function.__code__):
                if step.opname == "LOAD_GLOBAL":
                    value = function.__globals__.get(step.argval)
                elif step.opname == "LOAD_DEREF":
                    value = outer_value(function, step.argval)
                elif step.opname == "IMPORT_FROM" and step.argval == target.__name__:
                    return True
                elif step.opname in ("LOAD_ATTR", "LOAD_METHOD") and type(value) is ModuleType:
                    value = getattr(value, step.argval, None)
                else:
                    value = None
                if value is target:
                    return True
        return False

    def _is_users(self, module: object) -> bool:
        package = _package_of(module)
        if package in self._packages:
            return True
        file = getattr(sys.modules.get(package), "__file__", None) or ""
        is_of_python = package in sys.stdlib_module_names
        return not (is_of_python or is_of_package(package) or INSTALLED.search(file))

    def _parts_of(self, one: object) -> list[object]:
        if type(one) is FunctionType:
            return self._parts_of_function(one)
        if issubclass(type(one), type) and isinstance(one, type):  # a proxy may fake `__class__`
            if not (self._follows_classes and self._is_users(one.__module__)):
                return []
            self.classes.append(one)
            return [*one.__bases__, *vars(one).values()]
        is_wrapper = hasattr(type(one), "cache_info")  # of `functools.cache`
        if is_wrapper or issubclass(type(one), _HOLDERS) or self._is_users(type(one).__module__):
            return [type(one), *gc.get_referents(one)]
        return []

    def _parts_of_function(self, function: FunctionType) -> list[object]:
        parts: list[object] = [vars(function), function.__closure__]  # as of a decorator
        if not self._is_users(function.__globals__.get("__name__")):
            return parts
        self.functions.append(function)
        names = names_used_by(function.__code__)
        self._names.update(names)
        modules = self._imported_by(function)
        tables = [function.__globals__, *(vars(one) for one in modules)]
        for table in tables:  # it grows by the modules that the function names
            for value in (table[name] for name in names if name in table):
                if type(value) is not ModuleType:
                    parts.append(value)
                elif value not in modules:
                    modules.append(value)
                    tables.append(vars(value))
        return [*parts, function.__defaults__, function.__kwdefaults__]

    def _imported_by(self, function: FunctionType) -> list[ModuleType]:
        """Return the loaded modules that a function imports in its body."""
        operations = b"".join(code.co_code[::2] for code in nested_code(function.__code__))
        if dis.opmap["IMPORT_NAME"] not in operations:  # `dis` is slow
            return []
        steps = _instructions_of(function.__code__)
        names = [step.argval for step in steps if step.opname == "IMPORT_NAME"]
        self._imports_late |= any(map(self._is_users, names))
        return [sys.modules[name] for name in names if sys.modules.get(name)]


_remembered = lru_cache(maxsize=256)(ReachableCode)


def code_of(root: object) -> ReachableCode:
    return _remembered(root) if isinstance(root, Hashable) else ReachableCode(root)


def outer_value(function: FunctionType, name: str) -> object:
    """Return the value of a variable that a function shares with an outer one, or None."""
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    return next(iter(gc.get_referents(cells.get(name))), None)  # a cell may be empty


def names_used_by(code: CodeType) -> list[str]:
    """Return the attributes and global names in a function, and in those that it defines."""
    return [name for one in nested_code(code) for name in one.co_names]


def _instructions_of(code: CodeType) -> Iterator[dis.Instruction]:
    for one in nested_code(code):
        yield from (step for step in dis.get_instructions(one) if step.opname != "EXTENDED_ARG")


def nested_code(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of a function, and of the functions that it defines."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested_code(constant)


def _is_of_python(one: object) -> bool:
    is_code = issubclass(type(one), FunctionType | BuiltinFunctionType | type)
    return is_code and _package_of(getattr(one, "__module__", None)) in sys.stdlib_module_names


def _package_of(module: object) -> str:
    return str(module).partition(".")[0]
