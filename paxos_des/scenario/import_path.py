"""Adds protocols' directories to the import path, and finds imports that reach another project."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import invalidate_caches
from importlib.machinery import all_suffixes
from os.path import realpath
from pathlib import Path
from pkgutil import iter_modules
from typing import NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.scenario.project_layout import (
    all_imports,
    bytes_in,
    is_script,
    package_root,
    project_root,
    source_of_module,
    top_names,
)
from paxos_des.support.dependencies import DEPENDENCIES
from paxos_des.support.source_finder import (
    FALLBACKS,
    NEIGHBOURS,
    add_fallbacks,
    is_installed,
    root_of,
)

REMEDY = (
    "run each project in its own process with the paxos-des command and no other project on "
    "PYTHONPATH, or make each a package with relative imports"
)
RENAME = "this process needs that module, so rename yours"
_HOMES: dict[Path, str] = {}
"""The directories from which files were loaded. Each has the string that we put on `sys.path`,
whose identity tells it from an entry that the user added."""
_ADDED: set[tuple[Path, Path]] = set()
"""Each file with the directories that it has put on `sys.path` itself."""
GROUP_FOLDERS: dict[Path, list[Path]] = {}
"""For a file, the directories of all groups of its protocol."""


class ForeignImport(NamedTuple):
    """An import that gets a library or another project's file instead of the protocol's own."""

    name: str
    own: Path | None  # None if the protocol's project lacks this module
    found: Path
    folder: Path  # where the name of `found` starts
    is_fatal: bool  # two protocols need this name, or it would mix two versions of a package
    remedy: str

    def differs(self) -> bool:
        return self.own is None or bytes_in(self.own) != bytes_in(self.found)

    def __str__(self) -> str:
        why = f"instead of {self.own}" if self.own else "from an earlier protocol's project"
        return f"import {self.name} gets {self.found} {why}: {self.remedy}"


@contextmanager
def script_imports(file: Path, earlier: list[Path]) -> Iterator[None]:
    """Let a file's neighbours win over libraries, as in `python FILE`. After this context, only
    those that its source imports still do. A name that we or an earlier protocol use is left alone.
    """
    home, before = str(file.parent), set(map(realpath, sys.path))
    imports = [one for one in all_imports(file) if one.root == file.parent]
    imported = {name.partition(".")[0] for name, _, _ in imports}
    taken = {name for name, own, _ in imports if own and own.stem in top_names(own)}  # adapters
    for other in earlier:
        if str(other.parent) in sys.path and other.parent != file.parent:
            taken.update(name for name, _, _ in all_imports(other))
    names = imported.union(module.name for module in iter_modules([home])) - taken - {file.stem}
    added = {(name, home) for name in names - DEPENDENCIES if name[0] != "_"} - NEIGHBOURS
    NEIGHBOURS.update(added if is_script(file) else ())
    try:
        yield
    finally:
        NEIGHBOURS.difference_update(pair for pair in added if pair[0] not in imported)
    _ADDED.update((file, Path(entry)) for entry in set(map(realpath, sys.path)) - before)


def extend_path(folder: Path, fallbacks: list[Path], *, is_home: bool = True) -> None:
    entry = _HOMES.setdefault(folder, realpath(folder)) if is_home else str(folder)
    if entry not in sys.path:
        sys.path.append(entry)
    add_fallbacks(fallbacks)
    invalidate_caches()


def require_own_imports(file: Path, earlier: list[Path]) -> None:
    """Refuse a file that needs a different module than an earlier protocol under the same name.
    If only an unused file is in its way, search that file's directory last.
    """
    for foreign in foreign_imports(file):
        entry = str(foreign.folder)
        used = (own for other in earlier for _, own, root in all_imports(other) if root)
        is_ours = entry in sys.path and not _is_on_users_path(foreign.folder)
        if _is_from_python_m(entry) and not file.is_relative_to(entry):
            is_ours = True
        if is_ours and foreign.name not in sys.modules and foreign.found not in used:
            sys.path.remove(entry)
            FALLBACKS.append(entry)
            require_own_imports(file, earlier)
            return
        if foreign.is_fatal and foreign.differs():
            both = f"{foreign.found} and {foreign.own}"
            message = f"protocol: one process cannot import both {both}: {REMEDY}"
            raise ScenarioError(message)


def foreign_imports(file: Path, package: str = "") -> Iterator[ForeignImport]:
    """Yield the imports of a file, at any depth, that Python resolves outside its project."""
    nearby = file.parent, package_root(file)
    for name, own, root in dict.fromkeys(all_imports(file, package)):
        found, top = source_of_module(name, tuple(all_suffixes())), name.partition(".")[0]
        if found is None or found.resolve() in (file, own and own.resolve()):
            continue
        folder = root_of(name, found).resolve()
        is_in_package = name != top or found.name == "__init__.py"
        is_chosen = _is_on_users_path(folder)
        is_in_use = folder in _HOMES or (str(folder) in FALLBACKS and not is_chosen)
        if is_library := is_installed(str(found)):
            is_meant = root == file.parent and is_script(file)
            is_hidden = is_meant and not (own == file and name in top_names(file))
            is_foreign = is_hidden if name == top else own is not None and not is_meant
        elif own is None:
            is_near = folder in (*nearby, *GROUP_FOLDERS.get(file, ()))
            is_foreign = is_in_use and not is_chosen and not is_near
        elif is_chosen and not is_in_use and _is_own_library(folder, file):
            is_foreign = False
        elif own.name == "__init__.py" and not bytes_in(own).strip():
            is_foreign = False  # likewise a test directory
        elif root is None or root in nearby:
            is_foreign = found != file.with_name("__init__.py")  # as for raft/raft.py
        else:  # the user's path may rank the directories of one project
            is_foreign = not is_chosen or project_root(folder) != project_root(file.parent)
        if is_foreign:
            is_fatal = is_in_use and not (is_in_package and is_chosen)
            if is_in_package and root in nearby:
                is_fatal = found.name != "__init__.py"
            is_fatal &= root is not None and own != file and source_of_module(top) is not None
            remedy = RENAME if is_library and name == top else REMEDY
            yield ForeignImport(name, own, found, folder, is_fatal and not is_library, remedy)


def _is_own_library(folder: Path, file: Path) -> bool:
    """Return whether a file asked for a directory, or has it as a plain subdirectory."""
    is_inside = file.parent in folder.parents and project_root(folder) == project_root(file.parent)
    return (file, folder) in _ADDED or (is_inside and not (folder / file.name).exists())


def _is_from_python_m(entry: str) -> bool:
    """Return whether only `python -m paxos_des` has put a directory on the path."""
    is_command = getattr(sys.modules.get("__main__"), "__package__", None) == "paxos_des"
    return is_command and not sys.flags.safe_path and entry == sys.path[0] not in sys.path[1:]


def _is_on_users_path(folder: Path) -> bool:
    ours = _HOMES.get(folder)
    return any(entry is not ours and realpath(entry) == str(folder) for entry in sys.path)
