"""Finds a file's package, its project and the files that it imports, without running them."""

import re
import sys
from collections.abc import Iterator
from os.path import isfile
from pathlib import Path

from paxos_des.names import is_of_package

_ROOT_MARKS = (".git", "pyproject.toml")
_LONG_STRING = re.compile(r"(\"{3}|'{3}).*?\1", re.DOTALL)  # a docstring may show how to import
_IMPORT = re.compile(
    r"(?:^|[\r\n;])[ \t]*(?:from +([\w.]+) +)?import\b *(\([^)]*\)|[^\r\n;#]*)",
)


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
    is_needed = any(start in (None, root) for _, start in all_imports(file))
    return root if is_needed else file.parent


def package_files(file: Path, root: Path) -> list[Path]:
    """Return the `__init__.py` of each package between `root` and a file."""
    files = (root / folder / "__init__.py" for folder in file.relative_to(root).parents[:-1])
    return list(filter(Path.is_file, files))


def imported_files(file: Path) -> Iterator[tuple[Path, Path | None]]:
    """Yield the project's files that a file's import statements name. Each comes with the directory
    from which its name starts, or with None if the import is relative.
    """
    roots = file.parent, package_root(file), *project_folders(file.parent)
    for name in imported_names(file):
        parts = name.lstrip(".").split(".")
        level = len(name) - len(name.lstrip("."))
        if not level and (parts[0] in sys.stdlib_module_names or is_of_package(name)):
            continue
        for root in file.parents[level - 1 : level] if level else roots:
            path = root.joinpath(*parts)
            if found := next(filter(isfile, (path / "__init__.py", Path(f"{path}.py"))), None):
                yield found, None if level else root
                break


def all_imports(start: Path) -> Iterator[tuple[Path, Path | None]]:
    """Like `imported_files`, but also yield what those files import."""
    files = [start]
    for file in files:
        for imported, root in imported_files(file):
            yield imported, root
            if imported not in files:
                files.append(imported)


def imported_names(file: Path) -> Iterator[str]:
    """Yield the dotted names in a file's import statements: `a` and `a.b` for `from a import b`."""
    source = file.read_bytes().decode("utf-8-sig", "replace")
    for module, members in _IMPORT.findall(_LONG_STRING.sub("", source)):
        if module:
            yield module
        prefix = f"{module}." if module.strip(".") else module
        for member in re.findall(r"(?:^|[(,\n])\s*([\w.]+)", members):
            yield prefix + member
