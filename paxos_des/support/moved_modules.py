"""Keeps the import paths of releases: a module that has moved is the same object at both paths."""

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any

MOVED = {
    "_files": "support.files",
    "_lazy": "support.lazy_imports",
    "_processes": "support.child_processes",
    "checks.acceptor_state": "paxos.checks.acceptor_state",
    "checks.ballots": "paxos.checks.ballots",
    "checks.durability": "paxos.checks.durability",
    "checks.proposals": "paxos.checks.proposals",
    "checks.trace_reader": "cluster.trace_reader",
    "checks.votes": "paxos.checks.votes",
    "cluster.failure_repair": "cluster.faults.failure_repair",
    "cluster.fault_injector": "cluster.faults.fault_injector",
    "cluster.nemesis": "cluster.faults.nemesis",
    "cluster.own_node": "node.runtime.runtime",
    "cluster.readable": "hosting.adapter.readable",
    "coverage": "paxos.adapter.coverage",
    "explore": "search.exploring",
    "failure": "search.failures",
    "failure_token": "search.failures.tokens",
    "fuzz": "search.fuzzing",
    "hosting.event_loop": "hosting.loops.event_loop",
    "hosting.file_objects": "hosting.files.file_objects",
    "hosting.file_system": "hosting.files.file_system",
    "hosting.loops.late_awaits": "compat.old_late_awaits",
    "hosting.module_copies": "hosting.imports.module_copies",
    "hosting.packets": "hosting.network.packets",
    "hosting.sockets": "hosting.network.sockets",
    "hosting.standard_library": "hosting.stand_ins.standard_library",
    "mutants": "paxos.mutants",
    "node.runtime.programs": "hosting.hosted_state",
    "paxos.client": "node.runtime.client",
    "paxos.private_names": "compat.old_private_names",
    "plain_data": "node.values",
    "protocol": "scenario.protocol",
    "protocol.reductions": "search.shrinking.reductions",
    "protocol.scenario_space": "search.drawing.scenario_space",
    "report.explanation.dependencies": "report.explanation.ranking",
    "report.explanation.handler_calls": "report.steps.handler_calls",
    "report.explanation.oddities": "report.explanation.findings",
    "report.explanation.waits": "report.steps.waits",
    "report.links": "sim.link_words",
    "report.page.node_state": "paxos.view.node_state",
    "report.page.reader": "report.story.reader",
    "report.page.recorder": "report.story.recorder",
    "report.page.story": "report.story.story",
    "report.tla": "paxos.view.tla",
    "reproduction": "search.fixes.verdict",
    "result": "compat.old_result",
    "run": "compat.old_run",
    "runtime": "node.runtime",
    "scenario.partitions": "scenario.protocol.partitions",
    "scheduled_run": "cluster.scheduled_run",
    "search.failures.verdict": "search.fixes.verdict",
    "search.fuzzing.unused_functions": "cluster.unused_functions",
    "shrink": "search.shrinking",
    "simulation": "cluster",
    "simulation.guard.unwinding": "support.unwinding",
    "sweep.dask_cluster": "workers.dask_cluster",
    "testing.scenario_space": "search.drawing.scenario_space",
    "values": "node.values",
}
"""Today's path of each released one, below `paxos_des`. The modules of a folder move with it,
unless they have an item of their own. `compat.old_imports` has the names of version 0.1.0."""

_PREFIX = "paxos_des."
_FORMER_FOLDERS = {
    "cluster.guard": "simulation.guard",
    "scenario.protocol": "protocol",
    "search.exploring": "explore",
}
"""The folders that have moved, and had modules that have not moved with them."""


def released_path(name: str) -> str:
    """Return the path that was meant. `from old_folder import module` asks for a module below
    today's name of the folder.
    """
    folder, _, module = name.removeprefix(_PREFIX).rpartition(".")
    return f"{_PREFIX}{_FORMER_FOLDERS[folder]}.{module}" if folder in _FORMER_FOLDERS else name


def todays_path(name: str) -> str:
    """Return where a module of this package is today."""
    if (short := released_path(name).removeprefix(_PREFIX)) in MOVED:
        return _PREFIX + MOVED[short]
    folder, _, rest = name.removeprefix(_PREFIX).partition(".")
    return f"{_PREFIX}{MOVED[folder]}.{rest}" if folder in MOVED else name


def with_moved_modules(folder: str, find: Callable[[str], Any]) -> Callable[[str], Any]:
    """Extend the `__getattr__` of a folder. A program may use `paxos_des.simulation` without
    importing it, because the package did.
    """

    def find_moved(name: str) -> Any:  # noqa: ANN401 - any object
        path = f"{folder}.{name}"
        return import_module(path) if path.removeprefix(_PREFIX) in MOVED else find(name)

    return find_moved


class MovedModules:
    """A finder and loader for `sys.meta_path`. It must come first: Python would load a second copy
    of a module from the `__path__` of its folder.
    """

    def find_spec(self, name: str, *_: object, **__: object) -> ModuleSpec | None:
        if not name.startswith(_PREFIX) or (path := todays_path(name)) == name:
            return None
        if (found := find_spec(path)) is None or found.origin is None:
            return None
        spec = ModuleSpec(name, self, origin=found.origin)  # type: ignore[arg-type]
        spec.submodule_search_locations = found.submodule_search_locations
        return spec

    def create_module(self, _: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(todays_path(module.__name__))

    def get_data(self, path: str) -> bytes:
        """Read a file of a folder, for `pkgutil.get_data`."""
        with open(path, "rb") as file:  # noqa: PTH123 - `pathlib` takes long to import
            return file.read()
