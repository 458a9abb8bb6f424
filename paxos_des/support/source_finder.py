"""Finds the modules of protocols, and notes the source from which each user module is imported.

Any other module gets the spec, the loader and the bytecode that Python would give it.
"""

import os
import sys
import sysconfig
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from itertools import count, pairwise, takewhile
from os.path import abspath, realpath
from pathlib import Path
from types import ModuleType
from typing import Any

from paxos_des.errors import INSTALLED
from paxos_des.support.lazy_imports import without_bytecode
from paxos_des.support.process_start import process_start_s

STARTED_AT_S = process_start_s()
FALLBACKS: list[str] = []
"""The project directories to search after all of `sys.path`, the latest project's first."""
NEIGHBOURS: set[tuple[str, str]] = set()
"""The modules that win over a library of their name, each with its entry on `sys.path`."""
_PYTHONPATH = os.getenv("PYTHONPATH")
_INSTALLED = (
    *(sysconfig.get_path(name) + os.sep for name in ("stdlib", "platstdlib", "purelib", "platlib")),
    str(Path(__file__).parents[1]) + os.sep,
)
_MOMENTS = count()


@dataclass
class Execution:
    """When a module last ran its file, and what the file contained then, if that is known."""

    source: bytes | None
    is_reload: bool = False
    moment: int = field(default_factory=_MOMENTS.__next__)


class UncachedLoader(SourceFileLoader):
    """Always compiles the source."""

    def path_stats(self, path: str) -> dict[str, int]:
        raise OSError(path)  # Python then neither reads nor writes bytecode


class SourceFinder:
    """Stands in for `PathFinder`, unless another import hook has come between the two."""

    def install(self) -> None:
        sys.meta_path.insert([*sys.meta_path, PathFinder].index(PathFinder), self)
        sys.meta_path.append(FallbackFinder)
        is_recent = False  # true from the module that is importing us: these were only just read
        for module in sys.modules.copy().values():
            spec = vars(module).get("__spec__") if type(module) is ModuleType else None
            is_recent |= getattr(spec, "_initializing", False)
            if isinstance(spec, ModuleSpec) and not is_installed(spec.origin or ""):
                vars(spec)["execution"] = Execution(_source_of(spec) if is_recent else None)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if (self, PathFinder) not in pairwise(sys.meta_path):
            return None
        homes = [entry for entry in sys.path if (name, str(entry)) in NEIGHBOURS]
        spec = PathFinder.find_spec(name, _script_path(homes) if homes else path, target)
        is_namespace = spec and spec.origin is None and path is None and not homes
        if is_namespace and PathFinder.find_spec(name, FALLBACKS):  # PEP 420 searches on
            spec = PathFinder.find_spec(name, list(dict.fromkeys((*sys.path, *FALLBACKS))))
            if spec and spec.origin is None:  # Python would search `sys.path` alone for its parts
                spec.submodule_search_locations = list(spec.submodule_search_locations or ())
        return with_source(spec, is_reload=target is not None)


class FallbackFinder:
    """Searches `FALLBACKS` for a module that no other finder has."""

    @staticmethod
    def find_spec(name: str, path: object, target: object = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, FALLBACKS) if path is None else None
        return with_source(spec, is_reload=target is not None)


def add_fallbacks(folders: Iterable[object], neighbours: Iterable[Sequence[str]] = ()) -> None:
    FALLBACKS[:] = dict.fromkeys((*map(str, folders), *FALLBACKS))
    NEIGHBOURS.update((name, home) for name, home in neighbours)


def _script_path(homes: list[str]) -> list[str]:
    """Return `sys.path` as a script would have it: only what code has inserted comes earlier."""
    inserted = list(takewhile(lambda entry: Path(entry) != Path(os.__file__).parent, sys.path))
    for entry in map(abspath, _PYTHONPATH.split(os.pathsep) if _PYTHONPATH else ()):
        with suppress(ValueError):
            inserted.remove(entry)
    return [*inserted, *homes, *sys.path]


def with_source(spec: ModuleSpec | None, *, is_reload: bool = False) -> ModuleSpec | None:
    """Note the source of a module. Neither a reload nor a protocol's project runs old bytecode."""
    if spec and spec.origin and (source := _source_of(spec)) is not None:
        vars(spec)["execution"] = Execution(source, is_reload)
        folders = root_of(spec.name, Path(spec.origin)), Path(spec.origin).parent
        is_own = any(realpath(folder) in FALLBACKS for folder in folders if FALLBACKS)
        if (is_reload or is_own) and has_old_bytecode(spec):
            spec.loader = UncachedLoader(spec.name, spec.origin)
    return spec


def root_of(name: str, file: Path) -> Path:
    """Return the directory from which a module's dotted name leads to its file."""
    return file.parents[: name.count(".") + (file.stem == "__init__") + 1][-1]


@cache  # each variant of a scenario asks for all modules
def is_installed(file: str) -> bool:
    """Whether a file is part of Python, of an installed package, or of this package."""
    return file.startswith(_INSTALLED) or INSTALLED.search(file) is not None


def is_standard(module: str) -> bool:
    """Return whether a module is Python's. A user's `mailbox.py` has only such a name."""
    if (top := module.partition(".")[0]) not in sys.stdlib_module_names:
        return False
    if top not in sys.modules:
        return all(name != top for name, _ in NEIGHBOURS)
    file = getattr(sys.modules[top], "__file__", None) or ""
    return not file.endswith(".py") or is_installed(file)


def _source_of(spec: ModuleSpec) -> bytes | None:
    loader: Any = spec.loader
    if type(loader) in (SourceFileLoader, UncachedLoader) and not is_installed(loader.path):
        with suppress(OSError):
            return bytes(loader.get_data(loader.path))
    return None


def has_old_bytecode(spec: ModuleSpec | None) -> bool:
    """Return whether Python overlooks an edit, because it kept the file's size and second."""
    if not (spec and spec.cached and type(loader := spec.loader) is SourceFileLoader):
        return False
    try:
        source, cached = Path(loader.path).stat(), Path(spec.cached).stat()
        is_copy = cached.st_ctime > cached.st_mtime + 1  # `st_ctime` then dates the copy
        is_newer = max(source.st_mtime, 0 if is_copy else source.st_ctime) >= cached.st_mtime
        second = (int(source.st_mtime) % 2**32).to_bytes(4, "little")
        if not is_newer or loader.get_data(spec.cached)[8:12] != second:  # see PEP 552
            return False
        with without_bytecode():
            return loader.get_code(loader.name) != UncachedLoader("", loader.path).get_code("")
    except (OSError, EOFError, SyntaxError, ValueError) as error:
        return not isinstance(error, OSError)  # without bytecode, the import explains the error
