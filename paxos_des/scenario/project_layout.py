"""Finds a file's package, its project, its imports and its functions, without running them."""

import ast
import sys
import warnings
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from os.path import exists, isfile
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
        is_marked = any(exists(f"{candidate}/{mark}") for mark in _ROOT_MARKS)  # noqa: PTH110 - quick
        if is_marked and candidate != Path.home():
            return candidate
    return None


def current_project() -> Path:
    """Return the project that contains the current directory, or else that directory."""
    return project_root(Path.cwd()) or Path.cwd()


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
    root, project = package_root(file), current_project()
    if not file.is_relative_to(project) or root not in project.parents[1:]:
        return root
    is_needed = any(own and start in (None, root) for _, own, start in all_imports(file))
    return root if is_needed else file.parent


def package_files(file: Path, root: Path) -> list[Path]:
    """Return the `__init__.py` of each package between `root` and a file."""
    files = (root / folder / "__init__.py" for folder in file.relative_to(root).parents[:-1])
    return list(filter(Path.is_file, files))


def is_script(file: Path) -> bool:
    """Return whether `python FILE` could run a file, because it doesn't import its own package."""
    packages = {"", *file.parent.relative_to(package_root(file)).parts[:1]}
    return packages.isdisjoint(top_names(file))


def top_names(file: Path) -> set[str]:
    """Return the first part of each name that a file imports; it is empty for a relative one."""
    return {name.partition(".")[0] for name in imported_names(bytes_in(file)) or ()}


def all_imports(start: Path, package: str = "") -> Iterator[Import]:
    """Yield the imports of a file, and of the project's files that it imports at any depth."""
    roots = start.parent, package_root(start), *project_folders(start.parent)
    if "" in top_names(start):
        roots = *roots[1:], start.parent  # it would import its neighbours relatively
    files, packages = [start], {start: package}
    for file in files:
        for name in imported_names(bytes_in(file)) or ():
            if is_of_package(name):
                continue
            found, root = _locate(name, file, list(dict.fromkeys((*roots, file.parent))))
            absolute = name
            with suppress(ImportError):
                absolute = resolve_name(name, packages[file])
            yield Import(absolute, found, root)
            if found is not None and found not in packages:
                files.append(found)
                is_package = found.stem == "__init__"
                packages[found] = absolute if is_package else absolute.rpartition(".")[0]


def _locate(name: str, importer: Path, roots: list[Path]) -> tuple[Path | None, Path | None]:
    """Return the project's file for an imported name, and where an absolute name starts."""
    parts, level = name.lstrip(".").split("."), len(name) - len(name.lstrip("."))
    roots = roots[:1] if parts[0] in sys.stdlib_module_names else roots
    for root in importer.parents[level - 1 : level] if level else roots:
        if (found := module_file(root.joinpath(*parts))) not in (None, importer):
            return found, None if level else root
    return None, None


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
    has_calls = b"import_module" in source or b"__import__" in source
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
                ast.Name("import_module" | "__import__") | ast.Attribute(attr="import_module"),
                [ast.Constant(str(name))],
            ):
                names.append(name)
            case ast.If(ast.Name("TYPE_CHECKING") | ast.Attribute(attr="TYPE_CHECKING")):
                nodes += node.orelse
            case ast.If(ast.Compare() as test) if ast.unparse(test) in _MAIN_GUARDS:
                nodes += node.orelse
            case _ if has_calls or not isinstance(node, ast.expr):
                nodes += ast.iter_child_nodes(node)
    return names


def function_texts(source: bytes) -> dict[tuple[str, ...], str]:
    """Return the text of each function by its path, and all other code under the empty path."""
    texts: dict[tuple[str, ...], str] = defaultdict(str)
    waiting = [(tuple[str, ...](), node) for node in ast.parse(source).body]
    for path, node in waiting:
        if isinstance(node, ast.ClassDef):
            waiting += [((*path, node.name), member) for member in node.body]
            node.body = []
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            texts[*path, node.name] += ast.unparse(node) + "\n"
            node.name, node.body = f"{node.name} ", []  # so that it doesn't look like a call
        texts[()] += f"{path} {ast.unparse(node)}\n"
    return texts


def bytes_in(file: Path) -> bytes:
    """Return the bytes of a file, which may have been deleted since it was imported."""
    return file.read_bytes() if isfile(file) else b""  # noqa: PTH113 - never raises


def module_file(path: Path) -> Path | None:
    """Return the source of the package or module at a path without a suffix."""
    return next(filter(isfile, (path / "__init__.py", Path(f"{path}.py"))), None)


def source_of_module(name: str, suffixes: tuple[str, ...] = (".py",)) -> Path | None:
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
    return Path(origin) if origin and origin.endswith(suffixes) else None
