"""Finds what a program has patched in a library, which a spawned worker imports unpatched.

The client and the worker each describe the functions and constants of the libraries that the
protocol uses. Private names are left out, because they often hold caches and counters.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Collection, Mapping
from types import FunctionType, LazyImportType, ModuleType

from paxos_des.node import Node
from paxos_des.node.values.identity import written_members

type Settings = dict[str, str]
"""Descriptions of values, by their dotted names."""

_PLAIN = (type(None), bool, int, float, str, bytes)
_PROTOCOL_MODULES = ("paxos_des.paxos.", f"{Node.__module__}.")
"""The parts of this package that are a protocol's code, rather than the simulator's."""
_CLOCK_TICK_S = 1
"""A library may record the time in whole seconds."""
_DESCRIBE = f"""
import importlib, json, sys
from {__name__} import library_settings
packages = [importlib.import_module(name).__name__.partition(".")[0] for name in sys.argv[1:]]
print("\\n" + json.dumps(library_settings(packages, ())))
"""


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


def changed_setting(here: Settings, there: Settings) -> str | None:
    """Return a name with different values. A module that only one process has loaded is ignored,
    and so is a value that differs after each import, as NumPy's record of the time does.
    """
    changed = [name for name in here if there.get(name, here[name]) != here[name]]
    if not changed:
        return None
    modules = sorted({name.rpartition(".")[0] for name in changed})
    first = _after_import(modules)
    time.sleep(_CLOCK_TICK_S)
    second = _after_import(modules)
    return next((name for name in changed if first.get(name) == second.get(name)), None)


def _after_import(modules: list[str]) -> Settings:
    """Describe some modules as a new process imports them. The result is empty if it cannot."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run(  # noqa: S603 - this Python
        [sys.executable, "-c", _DESCRIBE, *modules],
        env=environment,
        capture_output=True,
        check=False,
    )
    return {} if done.returncode else dict(json.loads(done.stdout.splitlines()[-1]))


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
