"""Finds what a program has patched in a library, which a spawned worker imports unpatched.

The client and the worker each describe the functions and constants of the libraries that the
protocol uses. Private names are left out, because they often hold caches and counters.
"""

import linecache
import re
import sys
from collections.abc import Collection, Mapping
from itertools import chain
from types import FunctionType, LazyImportType, ModuleType

from paxos_des.node import Node
from paxos_des.node.values.identity import written_members
from paxos_des.support.installed import is_installed

type Settings = dict[str, str]
"""Descriptions of values, by their dotted names."""

_PLAIN = (type(None), bool, int, float, str, bytes)
_DATA = (*_PLAIN, dict, list, tuple)
_PROTOCOL_MODULES = ("paxos_des.paxos.", f"{Node.__module__}.")
"""The parts of this package that are a protocol's code, rather than the simulator's."""


def library_settings(packages: Collection[str], used_names: Collection[str]) -> Settings:
    """Describe the loaded modules of some packages. The state of the standard library differs in
    each process, so only its functions count, and only if they are among the `used_names`.
    """
    settings = {}
    for module_name, module in sys.modules.copy().items():
        package = module_name.partition(".")[0]
        if type(module) is not ModuleType or package.startswith("_"):
            continue
        if package == "paxos_des":
            if not f"{module_name}.".startswith(_PROTOCOL_MODULES):
                continue
        elif package not in packages:
            continue
        members = _public(vars(module))
        if package in sys.stdlib_module_names:
            names = members.keys() & used_names
            members = {name: members[name] for name in names if callable(members[name])}
        for name, value in members.items():
            is_defined_here = issubclass(type(value), type) and value.__module__ == module_name
            text = _describe_class(value) if is_defined_here else _describe(value)
            settings[f"{module_name}.{name}"] = text
    return settings


def without_unmentioned(settings: Settings) -> Settings:
    """Omit the constants that no code of the user mentions, and so cannot have patched. A library
    may compute one anew in each process, as NumPy does with the time of its import.
    """
    files = {getattr(module, "__file__", None) or "" for module in sys.modules.copy().values()}
    files.update(linecache.cache)  # it has the cells of a notebook
    lines = (linecache.getlines(file) for file in files if _is_users_source(file))
    words = set(re.findall(r"\w+", "".join(chain.from_iterable(lines))))

    def is_kept(name: str) -> bool:
        module, _, member = name.rpartition(".")
        return member in words or type(vars(sys.modules[module])[member]) not in _DATA

    return {name: text for name, text in settings.items() if is_kept(name)}


def _is_users_source(file: str) -> bool:
    return (file.endswith(".py") or file in linecache.cache) and not is_installed(file)


def changed_setting(here: Settings, there: Settings) -> str | None:
    """Return a name with different values. A module that only one process has loaded is ignored."""
    return next((name for name in here if there.get(name, here[name]) != here[name]), None)


def _public(members: Mapping[str, object]) -> dict[str, object]:
    found = {}
    for name, value in written_members(members).items():
        is_private = name.startswith("_") and type(value) is not FunctionType
        if not is_private and type(value) is not LazyImportType:
            found[name] = value
    return found


def _describe_class(kind: object) -> str:
    members = _public(vars(kind))
    return repr(sorted((name, _describe(value)) for name, value in members.items()))


def _describe(value: object) -> str:
    if type(value) is FunctionType:
        return f"{value.__code__.co_filename}:{value.__code__.co_firstlineno}"
    if type(value) in _PLAIN:
        return ascii(value)
    if type(value) is dict:
        return ascii([item for item in value.items() if {*map(type, item)} <= {*_PLAIN}])
    if type(value) is list or type(value) is tuple:
        return ascii([item for item in value if type(item) in _PLAIN])
    return type(value).__qualname__
