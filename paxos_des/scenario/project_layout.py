"""Finds a file's package and project, and the file of a module, without running them."""

import re
import sys
from importlib.machinery import PathFinder
from importlib.util import find_spec
from os.path import exists, isfile
from pathlib import Path

_ROOT_MARKS = (".git", "pyproject.toml")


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


def package_files(file: Path) -> list[Path]:
    """Return the `__init__.py` of each package around a file, from the inside out."""
    files, project = [], project_root(file.parent)
    for folder in file.parents if "." not in file.stem else ():
        if not (folder.name.isidentifier() and isfile(folder / "__init__.py")):  # noqa: PTH113 - never raises
            break
        files.append(folder / "__init__.py")
        if folder == project:
            break
    return files


def root_of(name: str, file: Path) -> Path:
    """Return the directory from which a module's dotted name leads to its file."""
    return file.parents[: name.count(".") + (file.stem == "__init__") + 1][-1]


def module_root(file: str, package: str | None) -> Path:
    """Return the same for a module's `__file__` and `__package__`, whatever it is called now."""
    return Path(file).resolve().parents[: package.count(".") + 2 if package else 1][-1]


def package_file(name: str) -> str:
    """Return the `__init__.py` in a directory if it has a `PROTOCOL`, or else the name."""
    file = Path(name, "__init__.py")
    has_protocol = isfile(file) and re.search(rb"\bPROTOCOL\b", bytes_in(file))  # noqa: PTH113 - never raises
    return file.as_posix() if name and has_protocol else name


def bytes_in(file: Path) -> bytes:
    """Return the bytes of a file, which may have been deleted since it was imported."""
    return file.read_bytes() if isfile(file) else b""  # noqa: PTH113 - never raises


def module_file(path: Path) -> Path | None:
    """Return the source of the package or module at a path without a suffix."""
    return next(filter(isfile, (path / "__init__.py", Path(f"{path}.py"))), None)


def file_of(module: object) -> Path | None:
    file = getattr(module, "__file__", None)
    return Path(file).resolve() if isinstance(file, str) else None


def imported_file(name: str, path: list[str] | None = None) -> Path | None:
    """Return the file that `import` gets, or would get from another `sys.path` in a new process.
    Unlike `find_spec`, this imports none of the packages above it.
    """
    first, *others = name.split(".")
    if not (first and all(others)):
        return None
    if path is None and name in sys.modules:
        return file_of(sys.modules[name])
    try:
        spec = find_spec(first) if path is None else PathFinder.find_spec(first, path)
    except ImportError, ValueError:
        return None
    for part in others:
        spec = spec and PathFinder.find_spec(part, list(spec.submodule_search_locations or ()))
    return Path(spec.origin).resolve() if spec and spec.has_location and spec.origin else None
