"""Protocols of one's own: classes of nodes, by the name that scenarios and commands use.

A name is `module:Class` or `file.py:Class`; with several kinds of node, `GROUP=module:Class` for
each, with commas between them.
"""

import linecache
import os
import re
import sys
import threading
from codecs import BOM_UTF8
from collections.abc import Collection, Mapping
from contextlib import redirect_stdout, suppress
from contextvars import ContextVar
from functools import lru_cache, reduce
from importlib import import_module
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from inspect import getattr_static, isfunction
from pathlib import Path
from textwrap import shorten
from types import ModuleType
from typing import Any, NamedTuple

from paxos_des.errors import (
    FailureError,
    ScenarioError,
    describe_input,
    printable,
    raise_if_from_outside,
    short_repr,
)
from paxos_des.names import did_you_mean
from paxos_des.node import Node
from paxos_des.node.runtime.own_methods import (
    calls,
    eventually_of,
    is_list_of_names,
    uses_member,
)
from paxos_des.node.runtime.roster import further_arguments
from paxos_des.scenario.code_versions import version_of
from paxos_des.scenario.loaded_code import LoadedCode
from paxos_des.scenario.parse import BYTES_MAX, reject
from paxos_des.support.deferred_code import signature_of
from paxos_des.support.extras import MissingLibraryError
from paxos_des.support.files import read_bytes
from paxos_des.support.lazy_imports import without_bytecode

Kinds = dict[str, type[Node]]
"""The class of each group of nodes."""

ONLY_GROUP = "node"
"""The group of a protocol with one kind of node."""


_KINDS: dict[str, type[Node]] = {}


def name_of(protocol: object) -> str:
    """Return the name of a protocol that is given as a class, or as a class for each group."""
    if isinstance(protocol, Mapping):
        for group in protocol:
            if not re.fullmatch("[a-z][a-z0-9_]{0,30}", str(group)) or group == "client":
                reject("protocol", group, "a group with a name such as 'worker'")
        names: dict[str, str] = {}
        for group, kind in protocol.items():
            names[group] = _name_of_class(kind, names.values())
        return ",".join(f"{group}={name}" for group, name in names.items())
    return _name_of_class(protocol)


def _name_of_class(kind: object, of_other_groups: Collection[str] = ()) -> str:
    if isinstance(kind, str):
        names = class_names(kind)
        if not any(map(_is_taken_elsewhere, names.values())):
            return kind
        return str(Path.cwd() / kind) if names == {ONLY_GROUP: kind} else name_of(names)
    if not isinstance(kind, type) or not issubclass(kind, Node):
        reject("protocol", kind, "a name, or a subclass of paxos_des.Node")
    module = kind.__module__
    file = getattr(sys.modules.get(module), "__file__", None)
    if file is not None and (module == "__main__" or _is_below(Path(file), module)):
        module = Path(file).name
        with suppress(ValueError):
            module = Path(file).resolve().relative_to(Path.cwd()).as_posix()
    name = base = f"{module}:{kind.__qualname__}"
    number = 1
    home = sys.modules.get(kind.__module__)
    is_defined = home is None or hasattr(home, kind.__qualname__.partition(".")[0])
    is_made = "<locals>" in base or not is_defined
    while (is_made or name in of_other_groups) and _KINDS.get(name, kind) is not kind:
        # A function has made another class before; scenarios may still name that one.
        number += 1
        name = f"{base}#{number}"
    _check_settings(kind)
    _KINDS[name] = kind
    return name


def _is_taken_elsewhere(name: str) -> bool:
    """Return whether a class from another directory has this name, and a file here has it too."""
    here = Path(_place_of(name))
    if name not in _KINDS or here.suffix != ".py" or not here.is_file():
        return False
    return _file_of(_KINDS[name]) not in (None, here.resolve())


def _file_of(kind: type) -> Path | None:
    """Return the file of a class. Its module may have lost its name to another one."""
    modules = [one.__globals__ for one in vars(kind).values() if isfunction(one)]
    modules.append(getattr(sys.modules.get(kind.__module__), "__dict__", {}))
    for names in modules:
        if names.get("__name__") == kind.__module__ and names.get("__file__"):
            return Path(names["__file__"]).resolve()
    return None


class NameOrigin(NamedTuple):
    """What the name of a protocol meant when a scenario got it."""

    directory: str
    names: dict[str, str]  # by group
    given: Kinds  # by name: the classes that were passed as objects

    @classmethod
    def of(cls, protocol: str) -> "NameOrigin | None":
        if not (names := class_names(protocol)):
            return None
        given = {name: _KINDS[name] for name in names.values() if name in _KINDS}
        return cls(os.getcwd(), names, given)  # noqa: PTH109 - it is compared in each run

    def new_name(self) -> str | None:
        """Return another name for the same files, if the old one now leads to different ones."""
        names = {group: self._name_for(name) for group, name in self.names.items()}
        if names == self.names:
            return None
        return names[ONLY_GROUP] if names.keys() == {ONLY_GROUP} else name_of(names)

    def _name_for(self, name: str) -> str:
        given, present = self.given.get(name), _KINDS.get(name)
        if given is present and (given or os.getcwd() == self.directory):  # noqa: PTH109 - as above
            return name
        place, _, path = name.rpartition(":")
        file = _file_of(given) if given else Path(self.directory, place).resolve()
        found = _file_of(present) if present else file_named(place).resolve()
        if file is None or file == found or file.suffix != ".py" or not file.is_file():
            return name
        name = f"{file.as_posix()}:{path}"
        if given:
            _KINDS[name] = given
        return name

    @property
    def redefined(self) -> list[type[Node]]:
        """The given classes whose names now stand for newer classes."""
        return [kind for name, kind in self.given.items() if _KINDS.get(name) is not kind]


def _is_below(file: Path, module: str) -> bool:
    """Return whether a module is in a folder below the current one, from which commands could not
    import it by its name: pytest searches for modules in the folder of each test.
    """
    path, here = file.resolve(), Path.cwd()
    by_name = here / module.replace(".", "/")
    is_found = path in (by_name.with_suffix(".py"), by_name / "__init__.py")
    return path.is_relative_to(here) and not is_found and "site-packages" not in path.parts


def is_bare_file(protocol: str) -> bool:
    """Return whether the name of a protocol is that of a Python file, without a class."""
    return protocol.lower().endswith(".py") and ".py:" not in protocol


def protocol_in(folder: Path, protocol: object) -> object:
    """Return a protocol that a file in this folder names. Relative paths start there."""
    if isinstance(protocol, Mapping):
        return {group: protocol_in(folder, name) for group, name in protocol.items()}
    if isinstance(protocol, str) and is_bare_file(protocol):
        return str(folder / protocol)
    if not isinstance(protocol, str) or ".py:" not in protocol:
        return protocol
    names = class_names(protocol)
    is_one = names == {ONLY_GROUP: protocol.strip()} or (folder / _place_of(protocol)).is_file()
    return str(folder / protocol) if is_one else protocol


def kinds_of(protocol: str) -> Kinds:
    """Return the class of each group of nodes. What is not known yet is imported."""
    names, kinds = class_names(protocol), {}
    for group, name in names.items():
        if (kind := _KINDS.get(name)) is None:
            is_shared = len(names) > 1 and len({*map(_place_of, names.values())}) > 1
            kind = _class_named(name, is_shared=is_shared)
        kinds[group] = kind
    return kinds


_GROUP = re.compile("[a-z][a-z0-9_]{0,30}=")
_CLASS_END = re.compile(r"(:[\w.<>#]+) *, *(?=\w+=)")


def class_names(protocol: str) -> dict[str, str]:
    """Return the name of each group's class, without importing it; none if no class is named.

    A path may contain `=` and commas. `n=3/a.py:A` is a path if that file exists.
    """
    if ":" not in protocol:
        return {}
    groups = _groups_in(protocol)
    if not groups or (len(groups) == 1 and os.path.isfile(file_named(_place_of(protocol)))):  # noqa: PTH113 - never raises
        return {ONLY_GROUP: protocol.strip()}
    return dict(groups)


@lru_cache(maxsize=256)  # each run asks about ten times
def _groups_in(protocol: str) -> tuple[tuple[str, str], ...]:
    parts = _CLASS_END.sub("\\1\0", protocol).split("\0") if _GROUP.match(protocol) else []
    return tuple((group, name.strip()) for group, _, name in (one.partition("=") for one in parts))


def _place_of(name: str) -> str:
    return name.rpartition(":")[0]


def short_name(protocol: str) -> str:
    """Return the name of a protocol for a heading: with several groups, only its classes."""
    if class_names(protocol).keys() <= {ONLY_GROUP}:
        return protocol
    return " and ".join(
        re.split("[:.]", name)[-1].partition("#")[0] for name in class_names(protocol).values()
    )


def search_in(folder: Path) -> None:
    """Search for files of protocols in this folder, if the current one does not have them."""
    _FOLDERS[:] = dict.fromkeys((folder, *_FOLDERS))


def file_named(place: str) -> Path:
    """Return the file that is imported for a path in the name of a protocol."""
    candidates = (folder / place for folder in (Path.cwd(), *_FOLDERS))
    return next(filter(os.path.isfile, candidates), Path(place))


def is_loaded(name: str) -> bool:
    """Return whether this process has the class of this name already."""
    places = ("", name), (str(Path.cwd()), name)
    return name in _KINDS or any(one[:2] in places for one in _IMPORTED)


def folders_searched() -> list[str]:
    return list(map(str, _FOLDERS))


_FOLDERS: list[Path] = []
_IMPORTED: dict[tuple[str, str, bool], tuple[ModuleType, type[Node]]] = {}
"""Classes with their modules: by the folder in which they were asked for, by their names there, and
`is_shared`. The name of a module means the same in any folder."""


def _class_named(name: str, *, is_shared: bool) -> type[Node]:
    place, _, path = name.rpartition(":")
    is_file = place.lower().endswith(".py")
    here = (os.getcwd(), name, is_shared) if is_file else ("", name, False)  # noqa: PTH109 - it is asked for several times in each run
    if here in _IMPORTED:
        module, kind = _IMPORTED[here]
        present = vars(module).get(path, kind)
        if present is kind or not isinstance(present, type):  # a mock is no new definition
            return kind
    else:
        module = module_in_file(place, is_shared=is_shared) if is_file else _import(place)
    kind = _class_in(module, place, path)
    _IMPORTED[here] = module, kind
    return kind


def module_in_file(place: str, *, is_shared: bool = False) -> ModuleType:
    """Import the file that the name of a protocol has. For `is_shared`, see `load_file`."""
    if not place.endswith(".py"):
        reject("protocol", place, "a file whose name ends with .py in lower case: rename it")
    file = file_named(place)
    _require_protocol(place, file)
    _require_own_neighbours(file.resolve(), set())
    return load_file(file, place, is_shared=is_shared)


def _class_in(module: ModuleType, place: str, path: str) -> type[Node]:
    try:
        kind: Any = reduce(getattr, path.split("."), module)
    except AttributeError:
        classes = [
            key
            for key, one in vars(module).items()
            if isinstance(one, type) and issubclass(one, Node)
        ]
        known = ", ".join(one for one in classes if one != Node.__name__) or "none"
        hint = did_you_mean(path, classes)
        if "," in path:
            hint = f" (give each class its group, as in acceptor={place}:A,leader={place}:B)"
        message = f"protocol: {place} has no class {short_repr(path)}{hint}; its nodes are {known}"
        raise ScenarioError(message) from None
    if not isinstance(kind, type) or not issubclass(kind, Node):
        reject("protocol", path, "a subclass of paxos_des.Node")
    _check_settings(kind)
    return kind


def _check_settings(kind: type[Node]) -> None:
    """Refuse invariants and operations that no run could use."""
    version_of(kind)  # it may have changed since it was last checked
    if not isinstance(kind.invariants, list | tuple) or not all(map(isfunction, kind.invariants)):
        reject(f"{kind.__name__}.invariants", kind.invariants, "a list of functions")
    _check_eventually(kind)
    for function in (*kind.invariants, *eventually_of(kind)):
        names = [*signature_of(function).parameters]
        if names[1:] and names[0] == "self":  # its nodes would be the empty `seen`, and all be fine
            where = f"{kind.__name__}.{function.__name__}"
            reject(where, ", ".join(names), "the parameters (nodes) or (nodes, seen), without self")
    marks = getattr(kind, "must_reach", ())
    is_valid = callable(marks) or is_list_of_names(marks)
    if not is_valid and calls(kind, "reached") and not uses_member(kind, "must_reach"):
        reject(f"{kind.__name__}.must_reach", marks, "a list of names")
    if not isinstance(kind.operations, list | tuple):
        try:
            signature_of(kind.operations).bind("random", "client", "number")  # type: ignore[arg-type]
        except (TypeError, ValueError):
            allowed = "a list, or a function of (random, client, number)"
            reject(f"{kind.__name__}.operations", kind.operations, allowed)
    if kind.model is not None and not callable(kind.model):
        reject(f"{kind.__name__}.model", kind.model, "a function")


def _check_eventually(kind: type[Node]) -> None:
    """Refuse what is meant as `Node.eventually`, and is not valid. A method or a constant of this
    name is the class's own.
    """
    found, where = getattr_static(kind, "eventually", ()), f"{kind.__name__}.eventually"
    if isfunction(found) and found.__name__ != "eventually":
        is_meant = [*signature_of(found).parameters][:1] != ["self"]
    else:
        is_meant = isinstance(found, list | set | dict) and bool(found)
        is_meant |= isinstance(found, tuple) and any(map(callable, found))
    if is_meant and not eventually_of(kind) and not uses_member(kind, "eventually"):
        reject(where, getattr(found, "__name__", found), "a list of functions")
    for function in eventually_of(kind):
        try:
            signature_of(function).bind("nodes", *further_arguments(function))
        except TypeError:
            reject(where, function.__name__, "functions of (nodes) or (nodes, seen)")


class _StopImportError(BaseException):
    """Ends the import of a script that runs its own protocol: by then, its classes are defined."""


_LOADING = threading.RLock()
_IS_IMPORTING = ContextVar("is_importing", default=False)
_LOADED: dict[str, LoadedCode] = {}
"""By the name of the module."""
_ADDED: set[Path] = set()
"""The folders from which files were loaded."""


def stop_import() -> None:
    """End the import of a protocol's file, if there is one. It is called before anything is run."""
    if _IS_IMPORTING.get():
        raise _StopImportError


def load_file(
    path: Path, given: str, where: str = "protocol", *, is_shared: bool = False
) -> ModuleType:
    """Import a file as a module, whose neighbours it may import.

    If it `is_shared`, other files of its protocol may import it, and have to get the same classes.
    """
    with _LOADING:  # another thread must not get half of it
        file = path.resolve()
        _ADDED.add(file.parent)
        if str(file.parent) not in sys.path:
            sys.path.append(str(file.parent))
        is_plain = is_shared and _imported_as(file.stem) == file
        return _load_file(file.stem if is_plain else f"{path.stem} ({file})", path, given, where)


def _imported_as(name: str) -> Path | None:
    """Return the file that `import` gets for a name."""
    with suppress(ImportError, ValueError):
        if name.isidentifier() and (spec := find_spec(name)) and spec.origin:
            return Path(spec.origin).resolve()
    return None


def _load_file(name: str, path: Path, given: str, where: str) -> ModuleType:
    if name in sys.modules:
        return sys.modules[name]
    spec = spec_from_file_location(name, path)
    assert spec is not None, path
    assert spec.loader is not None, path
    modules_before = set(sys.modules)
    module = sys.modules[name] = module_from_spec(spec)
    importing = _IS_IMPORTING.set(True)
    try:
        with without_bytecode(), redirect_stdout(sys.stderr):
            spec.loader.exec_module(module)
    except _StopImportError:
        pass
    except (Exception, SystemExit) as error:
        del sys.modules[name]
        raise_if_from_outside(error)
        raise not_imported(given, error, where) from error
    finally:
        _IS_IMPORTING.reset(importing)
    code = LoadedCode(name, modules_before, None if name.isidentifier() else path.resolve())
    if name in _LOADED:
        code.inherit(_LOADED[name])
    _LOADED[name] = code
    return module


def loaded_code(place: str) -> list[LoadedCode]:
    """Return what was imported for a file or module in the name of a protocol."""
    names = [place]
    if _LOADED and place.endswith(".py"):
        names = _module_names(os.getcwd(), place, tuple(_FOLDERS))  # noqa: PTH109 - each run asks
    return [_LOADED[name] for name in names if name in _LOADED]


@lru_cache(maxsize=256)
def _module_names(_directory: str, place: str, _folders: tuple[Path, ...]) -> list[str]:
    """Return the names that `load_file` may give to a file."""
    file = file_named(place).resolve()
    private = f"{Path(place).stem} ({file})"
    return [private, file.stem] if _imported_as(file.stem) in (file, None) else [private]


def unload(code: LoadedCode) -> None:
    """Forget a file, so that the next use of its name imports it again."""
    with _LOADING:
        module = sys.modules.pop(code.name)
        linecache.cache.pop(str(module.__file__), None)
        for key in [key for key, (home, _) in _IMPORTED.items() if home is module]:
            del _IMPORTED[key]
        for name in [name for name, kind in _KINDS.items() if kind.__module__ == code.name]:
            del _KINDS[name]


def _import(name: str) -> ModuleType:
    if str(Path.cwd()) not in sys.path:
        sys.path.append(str(Path.cwd()))
    if name in sys.modules:
        return sys.modules[name]
    try:
        spec = find_spec(name)
        if spec is not None and spec.origin is not None:
            _require_protocol(name, Path(spec.origin))
        modules_before = set(sys.modules)
        with without_bytecode(), redirect_stdout(sys.stderr):
            module = import_module(name)
    except ScenarioError:
        raise
    except (Exception, SystemExit) as error:
        raise_if_from_outside(error)
        raise not_imported(name, error) from error
    _LOADED[name] = LoadedCode(name, modules_before, None)
    return module


def _require_protocol(name: str, path: Path) -> None:
    """Refuse a file that defines no protocol, without running it: a failure file may name any."""
    if not path.is_file():
        message = f"protocol: no such file: {describe_input(name)}"
        raise ScenarioError(message)
    source = _source_of(path, f"protocol: {name}")
    if b"\0" in source:  # Python reads neither UTF-16 nor UTF-32
        message = f"protocol: {name}: expected Python code, got null bytes: save it as UTF-8"
        raise ScenarioError(message)
    beside = re.findall(rb"(?:^|[\r\n])(?:from|import) (\w+)", source)
    files = (path.with_name(f"{module.decode()}.py") for module in beside)
    uses_us = any(b"paxos_des" in _source_of(one, str(one)) for one in files if one.is_file())
    if b"paxos_des" not in source and not uses_us:
        advice = ": wrap your SimPy model in a Node (docs/simpy.md)" if b"simpy" in source else ""
        reject("protocol", name, f"a file that imports paxos_des{advice}")


def _source_of(path: Path, where: str) -> bytes:
    """Return the bytes of a file. Python decodes them, by the encoding that the file declares."""
    try:
        return read_bytes(path, where, BYTES_MAX).removeprefix(BOM_UTF8)
    except FailureError as error:
        raise ScenarioError(str(error)) from None


def _require_own_neighbours(path: Path, seen: set[Path]) -> None:
    """Refuse a file whose imports lead to the folder of an earlier protocol, and not to its own."""
    seen.add(path)
    for name in re.findall(rb"^\s*(?:from|import) (\w+)", path.read_bytes(), re.MULTILINE):
        own = path.with_name(f"{name.decode()}.py")
        if own in seen or not own.is_file():
            continue
        other = _imported_as(own.stem) or own
        if other.parent in _ADDED and other.is_file() and other.read_bytes() != own.read_bytes():
            message = f"protocol: one process cannot import both {other} and {own}: rename one"
            raise ScenarioError(message)
        _require_own_neighbours(own, seen)


def not_imported(name: str, error: BaseException, where: str = "protocol") -> ScenarioError:
    why = printable(shorten(f"{type(error).__name__}: {error}", 400))
    problem = f"{where}: cannot import {describe_input(name)} ({why})"
    package = (error.name or "") if type(error) is ModuleNotFoundError else ""
    is_library = package.isidentifier() and package not in sys.stdlib_module_names
    if is_library and package != name.partition(".")[0]:  # else, the name may be misspelt
        return MissingLibraryError.of(problem, package)
    return ScenarioError(problem)
