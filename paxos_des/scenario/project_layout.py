"""Finds a file's package, its project and the files that it imports, without running them."""

import ast
import sys
import warnings
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from os.path import isfile
from pathlib import Path
from typing import NamedTuple

from paxos_des.names import is_of_package

_ROOT_MARKS = (".git", "pyproject.toml")
_MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")


class Import(NamedTuple):
    """A dotted name in an import statement, and the project's file of that name."""

    name: str
    file: Path | None
    root: Path | None  # where the name starts; None if it is relative, or there is no file


def project_root(folder: Path) -> Path | None:
    """Return the nearest directory with `.git` or `pyproject.toml`, other than the home."""
    for candidate in (folder, *folder.parents):
        if any((candidate / mark).exists() for mark in _ROOT_MARKS) and candidate != Path.home():
            return candidate
    return None


def project_folders(folder: Path) -> list[Path]:
    """Return where a test runner or an editable install would find imports from this directory."""
    roots = dict.fromkeys(filter(None, (project_root(folder), Path.cwd())))
    return [path for root in roots for path in (root / "src", root) if path.is_dir()]


def package_root(file: Path) -> Path:
    """Return the directory above a file's outermost package, or else the file's own directory."""
    folder, project = file.parent, project_root(file.parent)
    while folder.name.isidentifier() and (folder / "__init__.py").is_file():
        if folder == project:
            return folder.parent
        folder = folder.parent
    return folder


def import_root(file: Path) -> Path:
    """Like `package_root`, but ignore a package that reaches beyond the current project, unless the
    file imports from that package.
    """
    root, project = package_root(file), project_root(Path.cwd()) or Path.cwd()
    if not file.is_relative_to(project) or root not in project.parents[1:]:
        return root
    is_needed = any(own and start in (None, root) for _, own, start in all_imports(file))
    return root if is_needed else file.parent


def package_files(file: Path, root: Path) -> list[Path]:
    """Return the `__init__.py` of each package between `root` and a file."""
    files = (root / folder / "__init__.py" for folder in file.relative_to(root).parents[:-1])
    return list(filter(Path.is_file, files))


def direct_imports(file: Path, package: str, start: Path) -> Iterator[Import]:
    """Yield the imports of a file in a package, which runs as part of the protocol in `start`."""
    roots = start.parent, package_root(start), *project_folders(start.parent), file.parent
    if any(name.startswith(".") for name in imported_names(bytes_in(start)) or ()):
        roots = (*roots[1:], start.parent)  # it would import its neighbours relatively
    for name in imported_names(bytes_in(file)) or ():
        parts = name.lstrip(".").split(".")
        level, absolute = len(name) - len(name.lstrip(".")), name
        if not level and (parts[0] in sys.stdlib_module_names or is_of_package(name)):
            continue
        with suppress(ImportError):
            absolute = resolve_name(name, package)
        for root in file.parents[level - 1 : level] if level else roots:
            if (found := module_file(root.joinpath(*parts))) not in (None, file):
                yield Import(absolute, found, None if level else root)
                break
        else:
            yield Import(absolute, None, None)


def all_imports(start: Path, package: str = "") -> Iterator[Import]:
    """Yield the imports of a file, and of the project's files that it imports at any depth."""
    files, packages = [start], {start: package}
    for file in files:
        for imported in direct_imports(file, packages[file], start):
            yield imported
            name, found, _ = imported
            if found is not None and found not in packages:
                files.append(found)
                packages[found] = name if found.stem == "__init__" else name.rpartition(".")[0]


@lru_cache(maxsize=1024)
def imported_names(source: bytes) -> list[str] | None:
    """Return the dotted names that some code imports, such as `a` and `a.b` for `from a import b`,
    or None if it is not valid Python.
    """
    try:
        with warnings.catch_warnings(action="ignore"):  # the import itself shows them
            nodes: list[ast.AST] = [ast.parse(source)]
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return None
    names: list[str] = []
    for node in nodes:
        match node:
            case ast.Import():
                for alias in node.names:
                    names += alias.name.partition(".")[0], alias.name
            case ast.ImportFrom():
                module = "." * node.level + (node.module or "")
                prefix = f"{module}." if node.module else module
                names += module, *(prefix + alias.name for alias in node.names)
            case ast.Call(
                ast.Name("import_module") | ast.Attribute(attr="import_module"),
                [ast.Constant(str(name))],
            ):
                names.append(name)
            case ast.If(ast.Name("TYPE_CHECKING") | ast.Attribute(attr="TYPE_CHECKING")):
                nodes += node.orelse
            case ast.If(ast.Compare() as test) if ast.unparse(test) in _MAIN_GUARDS:
                nodes += node.orelse
            case _:
                nodes += ast.iter_child_nodes(node)
    return names


def bytes_in(file: Path) -> bytes:
    """Return the bytes of a file, which may have been deleted since it was imported."""
    return file.read_bytes() if isfile(file) else b""  # noqa: PTH113 - never raises


def module_file(path: Path) -> Path | None:
    """Return the source of the package or module at a path without a suffix."""
    return next(filter(isfile, (path / "__init__.py", Path(f"{path}.py"))), None)


def source_of_module(name: str) -> Path | None:
    """Return the file of a module. Unlike `find_spec`, it imports none of the packages above."""
    first, *others = parts = name.split(".")
    if not all(parts):
        return None
    origin = getattr(module := sys.modules.get(name), "__file__", None)
    if getattr(module, "__name__", None) != name:  # a shim may have put another module in its place
        try:
            folders = [str(path) for path in (Path.cwd(), *project_folders(Path.cwd()))]
            spec = PathFinder.find_spec(first) if module else find_spec(first)
            spec = spec or PathFinder.find_spec(first, folders)
        except (ImportError, ValueError):
            return None
        for part in others:
            spec = spec and PathFinder.find_spec(part, list(spec.submodule_search_locations or ()))
        origin = spec.origin if spec else origin
    return Path(origin) if origin and origin.endswith(".py") else None
