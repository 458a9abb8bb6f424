"""Decides whether the code that a failure, a token or a trace names may be imported.

Such a file may come from a stranger, with Python files beside it. So code is imported only if it is
in the user's project or installed, and if its source defines the named class. Nothing is executed
to find that out.
"""

import ast
import logging
import sys
from collections.abc import Iterator
from importlib.machinery import PathFinder
from importlib.util import find_spec
from os.path import isfile
from pathlib import Path

from paxos_des.errors import FailureError, MissingCodeError, describe_input
from paxos_des.scenario.own_protocol import (
    class_names,
    file_named,
    is_loaded,
    outer_name,
    search_in,
)
from paxos_des.scenario.project_layout import (
    import_root,
    package_files,
    project_folders,
    project_root,
)
from paxos_des.support.files import read_bytes, short_path

IMPORTS = logging.getLogger("paxos_des.imports")
"""Tells which files are imported, at the level INFO."""
_REEXPORTS_MAX = 3


class UntrustedCodeError(FailureError):
    """A file names code that runs only if the user allows it."""


def admit_code(protocol: str, where: str, folder: Path | None, *, trust: bool) -> None:
    """Let the loader find a protocol that a file in `folder` names, or raise an
    UntrustedCodeError. With `trust`, any code is admitted.
    """
    names = [name for name in class_names(protocol).values() if not is_loaded(name)]
    files = [_admit(name, where, folder, trust=trust) for name in names]
    for file in dict.fromkeys(filter(None, files)):
        IMPORTS.info("importing %s", _shown(file))


def needs_trust(protocol: str, folder: Path | None) -> bool:
    """Return whether a command needs `--trust` for a failure of the protocol in `folder`."""
    for name in class_names(protocol).values():
        file, start = _locate(name, folder)
        if file is not None and _objection(name, file, start, folder) is not None:
            return True
    return False


def _admit(name: str, where: str, folder: Path | None, *, trust: bool) -> Path | None:
    file, start = _locate(name, folder)
    place, _, path = name.rpartition(":")
    if file is None and start is not None:
        return None  # the loader says that there is no such file
    if place == "__main__":
        problem = f"the class {describe_input(path)} was defined in a notebook or at a prompt"
        raise MissingCodeError.of(problem)
    if file is None and not trust:
        problem = f"cannot find the module {describe_input(place)} from this directory"
        raise MissingCodeError.of(problem)
    if file is not None and not trust and (objection := _objection(name, file, start, folder)):
        if not _may_bind(file, outer_name(name)):
            problem = f"{_shown(file)} has no class {describe_input(path)}"
            raise MissingCodeError.of(problem)
        message = f"{where}: {objection}; to import it anyway, add --trust (in Python: trust=True)"
        raise UntrustedCodeError(message)
    if start is not None and start != Path.cwd():
        search_in(start)
    return file


def _locate(name: str, folder: Path | None) -> tuple[Path | None, Path | None]:
    """Return the source of a class, and the folder where its path starts; a module has none."""
    place = name.rpartition(":")[0]
    if not place.endswith(".py"):
        return _source_of_module(place), None
    for start in (Path.cwd(), *(() if folder is None else (folder, *folder.parents))):
        if isfile(start / place):  # noqa: PTH113 - it takes a name of any length
            return start / place, start
    file = file_named(place)
    return file if isfile(file) else None, Path.cwd()  # noqa: PTH113 - likewise


def _objection(name: str, file: Path, start: Path | None, folder: Path | None) -> str | None:
    """Return why the source of a class is not imported; None if it is."""
    real = file.resolve()
    packages = [] if file.is_symlink() else package_files(real, import_root(real))
    for code in (file, *packages):
        if start is not None and not _is_in_project(code, start, folder):
            beside = "was found only beside or above this file"
            why = "is outside your project" if start == Path.cwd() else beside
            return f"its code {_shown(code)} {why}"
    if not _defines(file, outer_name(name), _REEXPORTS_MAX):
        return f"{_shown(file)} does not define the class {describe_input(outer_name(name))}"
    return None


def _may_bind(file: Path, name: str) -> bool:
    """Return whether any statement in a file could define this name, so that trust may help."""
    try:
        module = ast.parse(read_bytes(file, _shown(file)))
    except (SyntaxError, ValueError):
        return True
    for node in ast.walk(module):
        match node:
            case ast.ClassDef(name=bound) | ast.Name(id=bound, ctx=ast.Store()) if bound == name:
                return True
            case ast.alias() if name == (node.asname or node.name):
                return True
            case ast.Name(id="globals"):
                return True
    return _defines(file, name, _REEXPORTS_MAX)


def _is_in_project(file: Path, start: Path, folder: Path | None) -> bool:
    here, home = Path.cwd(), file.parent.resolve()
    if not here.is_relative_to(start):
        return False  # only the place of the failure leads to it
    # After `fuzz --out found; cd found`, the code is above the current folder.
    is_above = home in here.parents and folder is not None and folder.is_relative_to(here)
    return is_above or home.is_relative_to(project_root(here) or here)


def _source_of_module(name: str) -> Path | None:
    """Return the file of a module. Unlike `find_spec`, it imports none of the packages above."""
    first, *others = parts = name.split(".")
    if not all(parts):
        return None
    if name in sys.modules:
        origin = getattr(sys.modules[name], "__file__", None)
    else:
        try:
            folders = [str(path) for path in (Path.cwd(), *project_folders(Path.cwd()))]
            spec = find_spec(first) or PathFinder.find_spec(first, folders)
        except (ImportError, ValueError):
            return None
        for part in others:
            spec = spec and PathFinder.find_spec(part, list(spec.submodule_search_locations or ()))
        origin = spec and spec.origin
    return Path(origin) if origin and origin.endswith(".py") else None


def _defines(file: Path, name: str, depth: int) -> bool:
    """Return whether a file defines a subclass of this name, has a function make it, or imports it
    from a file in its folder that does.
    """
    try:
        module = ast.parse(read_bytes(file, _shown(file)))
    except (SyntaxError, ValueError) as error:
        # Python cannot run any of such a file, and the loader says what is wrong with it.
        return isinstance(error, SyntaxError) and depth == _REEXPORTS_MAX
    for statement in _at_top_level(module):
        match statement:
            case ast.ClassDef(name=defined, bases=[_, *_]) if defined == name:
                return True
            case ast.Assign(targets=[ast.Name(id=defined)], value=ast.Call() | ast.Name()):
                if defined == name and name[0].isupper() and not name.isupper():
                    return True
            case ast.ImportFrom(module=str(source), names=aliases) if depth:
                beside = file.with_name(f"{source.rpartition('.')[2]}.py")
                names = [one.name for one in aliases if (one.asname or one.name) == name]
                names += [name] if aliases[0].name == "*" else []
                if beside.is_file() and any(_defines(beside, one, depth - 1) for one in names):
                    return True
    return False


def _at_top_level(node: ast.AST) -> Iterator[ast.AST]:
    for child in ast.iter_child_nodes(node):
        yield child
        if isinstance(child, ast.If | ast.Try | ast.ExceptHandler | ast.With):
            yield from _at_top_level(child)


def _shown(file: Path) -> str:
    here = Path.cwd()
    return short_path(file.relative_to(here) if file.is_relative_to(here) else file)
