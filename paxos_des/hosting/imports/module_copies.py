"""The modules of hosted packages, of which each life of a node has its own copies."""

# ruff: noqa: ANN401 - arguments are passed on

import ast
import builtins
import marshal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from itertools import repeat
from traceback import walk_stack
from types import CodeType, ModuleType
from typing import Any, NoReturn

from paxos_des.errors import refuse
from paxos_des.hosting.aliases import attributes_of
from paxos_des.hosting.callers import is_foreign
from paxos_des.hosting.files.file_system import FileSystem
from paxos_des.hosting.gaps import do_nothing, gap, gap_unless_caught
from paxos_des.hosting.imports.code_cache import compiled
from paxos_des.hosting.imports.lazy_names import LazyNames
from paxos_des.hosting.imports.rewriting import HELPERS, is_rewritten
from paxos_des.hosting.imports.stable_ids import StableIds, node_id
from paxos_des.hosting.isolation.shared_packages import dependency_of, named_by, watch
from paxos_des.hosting.life import RUNNING, NodeLife, outside_node
from paxos_des.hosting.linux_names import CLOCKS
from paxos_des.hosting.linux_views import VIEWS, import_view
from paxos_des.hosting.threads.stalls import EveryLine
from paxos_des.hosting.threads.threads import Strand, Threads

_OF_IMPORTS = {"ImportError", "ModuleNotFoundError"}
_GENERAL = {"Exception", "BaseException"}
_BUILTINS = vars(builtins)
# All code has the same built-in names. Rewritten code also runs outside of nodes, and after a run.
_BUILTINS.update(HELPERS, __stalling__=(), __stall__=do_nothing, __spin__=do_nothing)


@lru_cache(maxsize=4096)
def _spec_of(name: str, folders: tuple[str, ...]) -> ModuleSpec | None:
    path = list(folders) if "." in name else None
    return next(filter(None, (finder.find_spec(name, path) for finder in sys.meta_path)), None)


@lru_cache(maxsize=4096)
def _code_of(file: str, _node: str, has_threads: bool) -> CodeType:  # noqa: FBT001
    """Python adapts code to the classes that it meets, so nodes that share it slow each other."""
    code: CodeType = marshal.loads(compiled(file, has_threads)[0])  # noqa: S302 - our own
    return code


def _names_in(*nodes: ast.AST) -> set[str]:
    return {one.id for node in nodes for one in ast.walk(node) if isinstance(one, ast.Name)}


def _caught_by(node: ast.Try | ast.With) -> set[str]:
    """Return the names of the exceptions after which the code goes on."""
    if isinstance(node, ast.With):
        return _names_in(*(item for item in node.items if "suppress" in ast.unparse(item)))
    handlers = (one for one in node.handlers if not isinstance(one.body[-1], ast.Raise))
    return _names_in(*(handler.type or ast.Name("BaseException") for handler in handlers))


@lru_cache(maxsize=256)
def _optional_lines(file: str) -> frozenset[int]:
    lines: set[int] = set()
    for node in ast.walk(ast.parse(SourceFileLoader("", file).get_data(file))):
        if isinstance(node, ast.Try | ast.With):
            caught = _caught_by(node)
            for line in node.body:
                # A handler for all errors around other code is no way to do without the module.
                is_import = isinstance(line, ast.Import | ast.ImportFrom)
                if caught & _OF_IMPORTS or (is_import and caught & _GENERAL):
                    lines.update(range(line.lineno, (line.end_lineno or 0) + 1))
    return frozenset(lines)


def _is_import_optional() -> bool:
    """Whether a hosted module among the callers catches the ImportError."""
    return any(
        is_rewritten(one)
        and one.f_code.co_filename == one.f_globals.get("__file__")
        and line in outside_node(_optional_lines, one.f_code.co_filename)
        for one, line in walk_stack(sys._getframe())
    )


class ModuleCopies:
    """They are in `sys.modules` while their node runs, so `import` and `pickle` find them."""

    def __init__(self, system: NodeLife) -> None:
        self._system = system
        self._copies = system.own_modules
        self._originals: dict[str, ModuleType] = {}
        self._known = -1  # the size of `sys.modules` when the originals were looked for
        vars(system.time).update(CLOCKS if VIEWS else {})
        self._stalling: set[str] = set()
        self.ids, self._real_import = StableIds(system.pid), builtins.__import__
        self._other_builtins: dict[str, Any] = {"__import__": self._import}  # the hidden ones
        if (threads := system.owned[Threads]).is_enabled:
            self._other_builtins.update(__stall__=threads.stall, __spin__=threads.spin)
            self._other_builtins.update(__stalling__=self._stalling, id=node_id)
        self._loading: dict[str, Strand | None] = {}  # modules, each with the thread that runs it
        self.lazy_names = LazyNames(system, _spec_of, lambda file: _code_of(file, "", False))  # noqa: FBT003
        self.left_out: list[str] = []  # compiled modules
        self.script: ModuleType | None = None
        self._other_argv: list[str] = []  # the script's or the real one, whichever is hidden
        for name in named_by(system.kind):
            self.note_import(name)

    def show(self) -> None:
        modules = sys.modules
        if len(modules) != self._known:
            self._known = len(modules)
            packages = self._system.packages
            names = list(modules) if modules.keys() & packages else []
            names = [name for name in names if name.startswith(packages)]  # `hosts` is slower
            self._originals = {name: modules[name] for name in names if self._system.hosts(name)}
        for name in self._originals:
            modules.pop(name, None)
        modules.update(self._copies)
        self._swap()
        if self.lazy_names.namespaces:
            self.lazy_names.put_back()

    def hide(self) -> None:
        [*map(sys.modules.pop, self._copies, repeat(None))]  # faster than a loop
        sys.modules.update(self._originals)
        self._swap()
        if self.lazy_names.namespaces:
            self.lazy_names.add_placeholders(self._originals)

    def _swap(self) -> None:
        hidden = self._other_builtins
        for name, value in hidden.items():
            hidden[name], _BUILTINS[name] = _BUILTINS[name], value
        if self.script is not None:
            sys.argv, self._other_argv = self._other_argv, sys.argv

    def load(self, name: str) -> ModuleType:
        """Import a module of a hosted package."""
        parent, _, last = name.rpartition(".")
        package = (sys.modules.get(parent) or import_module(parent)) if parent else None
        if name in sys.modules:
            return sys.modules[name]
        folders = tuple(getattr(package, "__path__", ()) if parent else sys.path)
        spec, code = self._find(name, folders), None
        if spec.origin is not None:
            if not spec.origin.endswith(".py"):
                self._refuse_compiled(name)
            if name.partition(".")[0] in self._system.hosted.copied:  # stalls would change the run
                code = outside_node(_code_of, spec.origin, self._system.name, False)  # noqa: FBT003
            else:
                code = self.code_of(spec.origin)
        module = self._copies[name] = sys.modules[name] = ModuleType(name)
        vars(module).update(vars(outside_node(module_from_spec, spec)))
        vars(module)["__ids__"] = self.ids
        self._loading[name] = self._system.owned[Threads].current
        try:
            if code is not None:
                self.lazy_names.execute(code, vars(module))
        except BaseException:
            del self._copies[name], sys.modules[name]
            raise
        finally:
            del self._loading[name]
        module = self._copies[name] = sys.modules[name]  # a module may replace itself
        if parent:
            setattr(package, last, module)
        return module

    def is_loading_in_other_thread(self) -> bool:
        current = self._system.owned[Threads].current
        return any(thread is not current for thread in self._loading.values())

    def has_submodule(self, name: str) -> bool:
        folders = getattr(import_module(name.rpartition(".")[0]), "__path__", ())
        return outside_node(_spec_of, name, tuple(folders)) is not None

    def find_script(self, name: str) -> ModuleSpec | None:
        """Return the source that `python -m` would run, and import the packages above it."""
        spec, folders = None, tuple(sys.path)
        for part in (*name.split("."), "__main__"):
            if spec is not None:
                if spec.submodule_search_locations is None:
                    return spec if spec.name == name and str(spec.origin).endswith(".py") else None
                folders = tuple(import_module(spec.name).__path__)
            spec = outside_node(_spec_of, f"{spec.name}.{part}" if spec else part, folders)
            if spec is None:
                return None
        return spec if spec and str(spec.origin).endswith("__main__.py") else None

    def begin_script(self, spec: ModuleSpec, arguments: list[str]) -> ModuleType:
        """Give this life its own `__main__`, which is still empty, and its own `sys.argv`."""
        self.hide()
        module = self.script = self._copies["__main__"] = ModuleType("__main__")
        names = {"__spec__": spec, "__loader__": spec.loader, "__package__": spec.parent}
        vars(module).update(names, __file__=spec.origin, __ids__=self.ids)
        self._system.packages, self._known = (*self._system.packages, "__main__"), -1
        self._other_argv = [str(spec.origin), *arguments]
        self.show()
        return module

    def code_of(self, file: str) -> CodeType:
        """Return the rewritten code of a file, and choose the lines at which it may stall."""
        system, threads = self._system, self._system.owned[Threads]
        code = outside_node(_code_of, file, system.name, threads.is_enabled)
        if threads.is_enabled and threads.stall_max_us:
            lines = outside_node(compiled, file, threads.is_enabled)[1]
            system.hosted.may_stall |= bool(lines)
            self._stalling.update(system.machine.choices.stalling_lines(system.name, lines))
        return code

    @contextmanager
    def halted(self) -> Iterator[None]:
        """Let no statement of a library with threads run: not in `except`, nor in `finally`."""
        _BUILTINS["__stalling__"] = EveryLine()
        try:
            yield
        finally:
            _BUILTINS["__stalling__"] = ()

    def _refuse_compiled(self, name: str) -> NoReturn:
        """Leave the module out if the library can do without it. It cannot be copied."""
        if not _is_import_optional():
            advice = f"to share it, remove {name.partition('.')[0]} from packages"
            gap(f"a copy of the compiled module {name} ({advice})")
        self.left_out.append(name)
        message = f"No module named {name!r}"
        refuse(ModuleNotFoundError(message, name=name))

    def require_found(self, name: str) -> None:
        """Refuse a shared module that does not exist. Libraries try such imports in each life."""
        if (package := name.partition(".")[0]) not in sys.modules:
            if self._system.owned[FileSystem].has_module(package):
                gap(f"the module {package} among its own files")
            self._find(package, tuple(sys.path))

    def _find(self, name: str, folders: tuple[str, ...]) -> ModuleSpec:
        spec = outside_node(_spec_of, name, folders)
        if spec is None:
            error = ModuleNotFoundError(f"No module named {name!r}", name=name)
            if VIEWS and name in sys.stdlib_module_names:  # Linux may have it
                gap_unless_caught(error, f"the module {name} on Windows")
            refuse(error)
        return spec

    def clear(self) -> None:
        """Remove all global names, so that code which still runs cannot reach real files."""
        for names in map(attributes_of, self._copies.values()):
            if names.get("__ids__") is self.ids:
                names.clear()
                names.update(__ids__=self.ids, open=None)

    def note_import(self, name: str, *, is_new: bool = False) -> None:
        """Watch a shared package that the node has imported."""
        package, imported = dependency_of(name), self._system.hosted.imported
        if package and (is_new or package not in imported) and package not in self._system.packages:
            imported.add(package)
            watch(package, has_grown=is_new)

    def _import(
        self,
        name: str,
        globals: Any = None,  # noqa: A002
        locals: Any = None,  # noqa: A002
        fromlist: Any = (),
        level: int = 0,
    ) -> ModuleType:
        """Stand for `__import__`."""
        if RUNNING.system is not self._system:
            return self._real_import(name, globals, locals, fromlist, level)
        names = globals or sys._getframe(1).f_globals
        if "__ids__" in names:
            module = self._import_for_copy(name, globals, fromlist, level)
        else:
            module = self._real_import(name, globals, locals, fromlist, level)
        if level or name in self._copies:
            return module
        if dependency_of(name) and is_foreign(str(names.get("__name__"))):
            self.note_import(name)
        return module

    def _import_for_copy(self, name: str, globals: Any, fromlist: Any, level: int) -> ModuleType:  # noqa: A002
        """Avoid the real `__import__`, which is slow even if it has nothing to load."""
        threads = self._system.owned[Threads]
        if VIEWS and not level and (view := import_view(name, fromlist)) is not None:
            return view
        if self._loading and threads.alive and {*self._loading.values()} != {threads.current}:
            self._wait_for_import(name)
        is_relative = level == 1 and globals
        module = sys.modules.get(f"{globals.get('__package__')}.{name}" if is_relative else name)
        is_found = type(module) is ModuleType and (not level or (is_relative and fromlist))
        if not (module and is_found) or (
            "__path__" in module.__dict__ if fromlist else "." in name
        ):
            module = self._real_import(name, globals, None, fromlist, level)
        return self._system.time if name == "time" and module is time else module

    def _wait_for_import(self, name: str) -> None:
        """Let a thread that wants a module wait for the one that runs it, as Python does."""
        threads = self._system.owned[Threads]
        me = threads.current

        def is_complete() -> bool:
            return all(
                thread is me or not f"{name}.".startswith(f"{other}.")
                for other, thread in self._loading.items()
            )

        # One that imports something itself may be what the other waits for.
        while me is not None and me not in self._loading.values() and not is_complete():
            threads.wait("an import", None, is_complete, needs_news=False)
