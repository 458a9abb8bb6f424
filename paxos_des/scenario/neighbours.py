"""Finds the user's files that a protocol imports, and those that another module hides.

Python has one module per name, so a second project's `import messages` gets the first project's.
"""

import ast
import re
import sys
import warnings
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from importlib.util import resolve_name
from itertools import accumulate
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from paxos_des.scenario.project_layout import (
    bytes_in,
    imported_file,
    module_file,
    module_root,
    project_root,
    root_of,
)
from paxos_des.support.installed import is_installed

CHOSEN: set[tuple[Path, Path]] = set()
"""Each protocol file with the directories that it has put on `sys.path` itself."""
_MODULE = re.compile(r"(?!paxos_des\b)\w+(\.\w+)*")
_DYNAMIC = ("import_module", "__import__")


class Hidden(NamedTuple):
    """A name under which Python imports another file than the protocol's own."""

    name: str
    own: Path
    found: Path

    def matters(self) -> bool:
        return self.own.exists() and bytes_in(self.own) != bytes_in(self.found)

    def __str__(self) -> str:
        is_library = is_installed(str(self.found))
        remedy = "rename your file" if is_library else "run each project in its own process"
        return f"import {self.name} gets {self.found} instead of {self.own}: {remedy}"


def used_files(file: Path, root: Path) -> dict[str, Path]:
    """Return, by module name, the user's files that a file imports, directly or not, now or in a
    function. Of two files with one name, that in `root` counts, or else the nearer one.
    """
    folders = [Path(entry).resolve() for entry in sys.path if not is_installed(f"{entry}/")]
    folders.sort(key=lambda folder: ((file, folder) not in CHOSEN, -_nearness(folder, file)))
    package = ".".join(file.relative_to(root).parent.parts)
    names = [f"{package}.{file.stem}", *_imports_of(file, package)]  # its package is imported too
    found: dict[str, Path | None] = {}
    for imported in names:  # the list grows
        for name in accumulate(imported.split("."), "{}.{}".format):
            if name in found or not _MODULE.fullmatch(name):
                continue
            paths = (folder.joinpath(*name.split(".")) for folder in (root, *folders))
            source = found[name] = next(filter(None, map(module_file, paths)), None)
            if source is not None:
                package = name if source.stem == "__init__" else name.rpartition(".")[0]
                names += _imports_of(source, package)
    return {name: source for name, source in found.items() if source}


def _imports_of(file: Path, package: str) -> Iterator[str]:
    """Yield the names that a file imports, except under an `if` that its module has skipped."""
    for name, variable in _import_statements(bytes_in(file)):
        modules = sys.modules.copy().values() if variable else ()
        spaces = (vars(module) for module in modules if type(module) is ModuleType)
        has_run = [variable in space for space in spaces if space.get("__file__") == str(file)]
        is_adapter = not package and name.partition(".")[0] == file.stem  # it means the library
        if (any(has_run) or not has_run) and not is_adapter:
            with suppress(ImportError):  # a relative import outside of a package
                yield resolve_name(name, package)


@lru_cache(maxsize=256)
def _import_statements(source: bytes) -> list[tuple[str, str]]:
    """Return each imported name; if it is directly under a top-level `if`, with its variable."""
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(source)
    except SyntaxError, ValueError, RecursionError:  # its import will say so
        return [
            (name.decode(), "")
            for name in re.findall(rb"(?m)^(?:lazy )?(?:from|import) (\w+)", source)
        ]
    optional = {line for top in tree.body if isinstance(top, ast.If) for line in top.body}
    found = []
    for node in ast.walk(tree):
        match node:
            case ast.Import(aliases) | ast.ImportFrom(_, aliases):
                module = "." * getattr(node, "level", 0) + (getattr(node, "module", "") or "")
                for alias in aliases:
                    name = f"{module}.{alias.name}" if module.strip(".") else module + alias.name
                    variable = alias.asname or alias.name.partition(".")[0].strip("*")
                    found.append((name, variable if node in optional else ""))
            case ast.Call(ast.Name(call) | ast.Attribute(_, call), [what, *_]) if call in _DYNAMIC:
                scope = what if isinstance(what, ast.Constant) else tree  # it may be any string
                values = (getattr(one, "value", None) for one in ast.walk(scope))
                found += [(one.rstrip("."), "") for one in values if type(one) is str]
    return found


def _nearness(folder: Path, file: Path) -> int:
    return sum(map(file.is_relative_to, (folder, *folder.parents)))


def hidden_imports(names: Mapping[str, Any]) -> list[Hidden]:
    """Return the `hidden_files` of the module that has these globals."""
    file = str(names.get("__file__"))
    if not file.endswith(".py") or is_installed(file):
        return []
    hidden = _remembered(file, names.get("__package__"), (len(sys.modules), *sys.path))
    return list(filter(Hidden.matters, hidden))


@lru_cache(maxsize=64)  # each run asks
def _remembered(file: str, package: str | None, _imports: object) -> list[Hidden]:
    return list(hidden_files(Path(file).resolve(), module_root(file, package)))


def hidden_files(file: Path, root: Path) -> Iterator[Hidden]:
    """Yield the used files in whose place Python imports a library or another project's file."""
    used, package = used_files(file, root), file.relative_to(root).parent.parts
    own_files = {file, *(own.resolve() for own in used.values())}
    imports = {name for own in own_files for name, _ in _import_statements(bytes_in(own))}
    is_regular = package and (root / package[0] / "__init__.py").exists()
    if is_regular and not any(name.split(".")[0] == package[0] for name in imports):
        # Relative imports stay within the package, whatever has taken its name.
        used = {name: own for name, own in used.items() if name.split(".")[0] != package[0]}
    homes = (root_of(name, own) / name.split(".")[0] for name, own in used.items())
    is_script = not any(map(file.is_relative_to, homes))  # a package needs no `__init__.py`
    path = [Path(entry).resolve() for entry in sys.path]
    for name, own in used.items():
        found = imported_file(name)
        if found is None or found in own_files or (file, root_of(name, found)) in CHOSEN:
            continue
        ours, theirs = root_of(name, own), root_of(name, found)
        if is_installed(str(found)):  # in a package, an absolute import means the library
            is_hidden = ours == root and (is_script or name.split(".")[0] in package[:1])
            is_hidden &= (name, "") not in _import_statements(bytes_in(own))  # it wraps the library
        elif root in (ours, theirs) or (file, ours) in CHOSEN:
            is_hidden = theirs != root
        elif ours == file.parent and ".".join((*package, name)) in sys.modules:
            is_hidden = False  # it was imported as a part of its package
        else:  # the user may rank the directories of one project
            is_ranked = theirs in path[: path.index(ours)]
            is_chosen = is_ranked and project_root(theirs) == project_root(ours)
            is_hidden = _nearness(ours, file) > _nearness(theirs, file) and not is_chosen
        if is_hidden:
            yield Hidden(name, own, found)
