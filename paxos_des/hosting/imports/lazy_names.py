"""Keeps the lazy imports of a node's modules its own, even if an invariant uses them first.

Python resolves a lazy import with the `__import__` among the built-in names of the code that has
declared it, and stores the result in the module. From outside the node, that `__import__` finds the
node's copies and loads none. The lazy import is put back before the node runs again.
"""

# ruff: noqa: ANN401 - arguments are passed on

import builtins
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import resolve_name
from types import CodeType, FunctionType, LazyImportType, ModuleType, SimpleNamespace
from typing import Any

from paxos_des.hosting.aliases import attributes_of
from paxos_des.hosting.imports.code_cache import LAZY_MARK
from paxos_des.hosting.imports.unimported import preview, refuse_unimported
from paxos_des.hosting.life import RUNNING, NodeLife
from paxos_des.hosting.patches import patch

_BUILTINS = vars(builtins)
_IMPORT_SYSTEM = vars(import_module("importlib._bootstrap"))
_LOAD_SUBMODULE = "_find_and_load_lazy_submodule"
_GUARDED: dict[tuple[str, ...], None] = {}
"""The packages for which `_load_submodule` is in place."""


def _load_submodule(real: Any, packages: tuple[str, ...], name: str, *further: Any) -> Any:
    """After `lazy import a.b`, Python loads `b` when any code reads that attribute of `a`."""
    if (RUNNING.system or RUNNING.importer) is None and name.partition(".")[0] in packages:
        refuse_unimported("a node", name)
    return real(name, *further)


class _Builtins(dict[str, Any]):
    """The built-in names of the moment, with another `__import__` outside of nodes."""

    def __init__(self, import_outside: Callable[..., Any]) -> None:
        self._import_outside = import_outside

    def __missing__(self, name: str) -> Any:
        if name == "__import__" and (RUNNING.system or RUNNING.importer) is None:
            return self._import_outside
        return _BUILTINS[name]


class LazyNames:
    """Those of one life of a node."""

    def __init__(
        self,
        system: NodeLife,
        spec_of: Callable[[str, tuple[str, ...]], ModuleSpec | None],
        code_of: Callable[[str], CodeType],
    ) -> None:
        self._system, self._spec_of, self._code_of = system, spec_of, code_of
        self.namespaces: list[dict[str, Any]] = []  # of the modules that have lazy imports
        self._unresolved: list[tuple[dict[str, Any], str, object]] | None = None  # see `put_back`
        self._submodules: set[str] = set()  # as in `lazy import a.b`
        self._placeholders: list[tuple[dict[str, Any], str]] = []

    def execute(self, code: CodeType, names: dict[str, Any]) -> None:
        """Run the code of a module."""
        if LAZY_MARK not in code.co_names:
            exec(code, names)  # noqa: S102 - this is an import
            return
        self.namespaces.append(names)
        self._submodules.update(name for name in code.co_names if "." in name)
        self._guard_submodules()
        # Only the top level gets these built-in names. The module's functions keep the fast ones.
        names["__builtins__"] = _Builtins(self._import_outside)
        run = FunctionType(code, names)
        names["__builtins__"] = _BUILTINS
        run()

    def add_placeholders(self, originals: Iterable[str]) -> None:
        """Stand in for lazy submodules that code outside of nodes has imported too. Python would
        take them for loaded, and raise an AttributeError.
        """
        for name in self._submodules.intersection(originals):
            parent, _, last = name.rpartition(".")
            if (names := attributes_of(self._system.own_modules.get(parent))) and last not in names:
                names[last] = preview(self._system.name, name, None)
                self._placeholders.append((names, last))

    def put_back(self) -> None:
        """Make lazy again what was resolved from outside since the node last ran."""
        self._guard_submodules()
        while self._placeholders:
            names, name = self._placeholders.pop()
            del names[name]
        for names, name, unresolved in self._unresolved or ():
            if names.get(name, unresolved) is not unresolved:
                names[name] = unresolved
                # Code that Python has adapted to the resolved value notices only a change of keys.
                names["__put_back__"] = None
                del names["__put_back__"]
        self._unresolved = None

    def _guard_submodules(self) -> None:
        if (packages := self._system.packages) not in _GUARDED:
            patch(_GUARDED, {packages: None})
            guarded = partial(_load_submodule, _IMPORT_SYSTEM[_LOAD_SUBMODULE], packages)
            patch(_IMPORT_SYSTEM, {_LOAD_SUBMODULE: guarded})

    def _import_outside(
        self, name: str, names: Any = None, _: Any = None, fromlist: Any = (), level: int = 0
    ) -> Any:
        if self._unresolved is None:
            self._unresolved = [
                (namespace, variable, value)
                for namespace in self.namespaces
                for variable, value in namespace.items()
                if type(value) is LazyImportType
            ]
        name = resolve_name("." * level + name, names["__package__"]) if level else name
        if not self._system.hosts(name):
            return self._system.time if name == "time" else __import__(name, fromlist=fromlist)
        if not fromlist:
            return self._module(name.partition(".")[0])
        return SimpleNamespace({part: self._part(name, part) for part in fromlist})

    def _module(self, name: str) -> ModuleType:
        if name in self._system.own_modules:
            return self._system.own_modules[name]
        spec, parent = self._find(name), name.rpartition(".")[0]
        is_alone = not parent or parent in self._system.own_modules  # no other module runs first
        file, code = str(spec and spec.origin), None
        if is_alone and file.endswith(".py"):
            with suppress(SyntaxError):  # the node reports it, if it gets there
                code = self._code_of(file)
        return preview(self._system.name, name, code)

    def _part(self, name: str, part: str) -> Any:
        module, whole = self._module(name), f"{name}.{part}"
        names = attributes_of(module)
        is_bound = part in names and type(names[part]) is not LazyImportType
        if not is_bound and (whole in self._system.own_modules or self._find(whole)):
            return self._module(whole)
        return getattr(module, part)

    def _find(self, name: str) -> ModuleSpec | None:
        if not (parent := name.rpartition(".")[0]):
            return self._spec_of(name, tuple(sys.path))
        folders = attributes_of(self._system.own_modules.get(parent)).get("__path__")
        return self._spec_of(name, tuple(folders)) if folders else None
