"""Finds the new name of a class or a parameter that a failure names, and the code no longer has.

A name is followed only if a single match is possible. If there are several candidates, or the new
name may have been there before, that match is the only one with which the saved violation recurs.
"""

import json
import re
import sys
from collections.abc import Iterator, Mapping
from itertools import filterfalse
from pathlib import Path
from typing import Any, NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.migrations.rule_versions import paths_start_at_folder
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.node.params import default_params
from paxos_des.scenario.loader import load_module
from paxos_des.scenario.node_params import Params, check_params
from paxos_des.scenario.own_protocol import class_names, map_names, module_in_file
from paxos_des.scenario.project_layout import bytes_in
from paxos_des.scenario.protocols import definition_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.edits import has_edited_code, with_code
from paxos_des.search.failures.saved_scenario import checked_protocol
from paxos_des.search.failures.searched import BEFORE_VARYING
from paxos_des.search.failures.trust import CodeRecord, admit_code, classes_instead_of

DECLARED_PARAMS = "declared params"
"""In `found`, the names of all params that the protocol had, if the scenario sets any."""
DECLARED_CLASSES = "declared classes"
"""In `found`, the names of all node classes that the modules of the protocol had."""

type Document = Mapping[str, Any]


class Renamed(NamedTuple):
    """The content of a failure file with current names."""

    document: Document
    notes: tuple[str, ...] = ()  # one for each new name
    is_guess: bool = False
    """The old name may have been moved or removed, and the new one be unrelated."""


def notes_on_names(scenario: Scenario) -> dict[str, list[str]]:
    """Return what `found` needs to tell a new name from one that was always there."""
    classes = scenario.definition.classes
    notes = {DECLARED_PARAMS: _declared_by(classes)} if scenario.params else {}
    names: set[str] = set()
    for kind in filterfalse(is_of_package, classes):
        variables = getattr(sys.modules.get(kind.__module__), "__dict__", {})
        names.update(name for name, value in variables.items() if _is_users_node(value))
    return notes | ({DECLARED_CLASSES: sorted(names)} if names else {})


def _is_users_node(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Node) and not is_of_package(value)


def _declared_by(classes: tuple[type, ...]) -> list[str]:
    return sorted({name for kind in classes for name in default_params(kind)})


def with_new_names(
    document: Document, code: Document, where: str, folder: Path | None, *, trust: bool
) -> Iterator[Renamed]:
    """Yield the document with each way in which its code may have been renamed. What the user has
    named, in `code` or by editing the file, is taken as it is.
    """
    keys, made_with = document["scenario"], document["found"].get("made with")
    protocol = checked_protocol(keys, where)
    if protocol != document["protocol"] or (not code and has_edited_code(made_with, keys)):
        return
    record = CodeRecord(made_with, starts_at_folder=paths_start_at_folder(keys))
    candidates = [Renamed(document)]
    if "protocol" not in code:
        candidates = list(_with_new_classes(document, where, folder, record, trust=trust))
    for candidate in candidates:
        if "params" in code:
            yield candidate
        else:
            local = admit_code(candidate.document["protocol"], where, folder, record, trust=trust)
            yield from _with_new_params(candidate, local)


def _with_new_classes(
    document: Document, where: str, folder: Path | None, record: CodeRecord, *, trust: bool
) -> Iterator[Renamed]:
    """Yield the document with each node class that may have replaced a missing one, or as it is if
    none is missing. Yield nothing if several are.

    The class's file is imported only if the failure could have named one of its classes instead.
    """
    protocol, missing = document["protocol"], {}
    for name in class_names(protocol).values():
        if (defined := classes_instead_of(name, folder)) is not None:
            missing[name] = defined
    if not missing:
        yield Renamed(document)
        return
    (name, defined), *others = missing.items()
    if others or not defined:
        return
    place, _, old = name.rpartition(":")
    local = admit_code(f"{place}:{defined[0]}", where, folder, record, trust=trust)
    local_place = local.rpartition(":")[0]
    module = module_in_file(local_place) if place.endswith(".py") else load_module(local_place)
    before = document["found"].get(DECLARED_CLASSES)
    may_have_moved = _may_have_moved(old, Path(str(module.__file__)))
    for new in defined:
        new_name = f"{place}:{new}"
        is_guess = may_have_moved or not isinstance(before, list) or new in before
        if _is_users_node(vars(module).get(new)) and new_name not in class_names(protocol).values():
            renamed = _with_class(protocol, name, new_name)
            note = f"the class {old} is now {new}"
            yield Renamed(with_code(document, {"protocol": renamed}), (note,), is_guess)


def _with_class(protocol: str, old: str, new: str) -> str:
    return map_names(protocol, lambda name: new if name == old else name)


def _may_have_moved(name: str, file: Path) -> bool:
    """Return whether a file near the old one defines a class of this name."""
    definition = re.compile(rb"^class %b\b" % re.escape(name.encode()), re.MULTILINE)
    for folder in {file.parent, Path.cwd()}:
        for other in (*folder.glob("*.py"), *folder.glob("*/*.py")):
            if other.is_file() and definition.search(bytes_in(other)):
                return True
    return False


def _with_new_params(given: Renamed, protocol: str) -> Iterator[Renamed]:
    """Yield a document with each parameter that may have replaced a missing one, or as it is if
    none is missing. Yield nothing if several are. `protocol` must have been admitted.
    """
    document, classes = given.document, definition_of(protocol).classes
    params, declared = document["scenario"].get("params"), _declared_by(classes)
    missing = [name for name in params if name not in declared] if isinstance(params, dict) else []
    if not missing:
        yield given
        return
    old, *others = missing
    before = document["found"].get(DECLARED_PARAMS)
    if others:
        return
    for new in declared:
        if new in params or (isinstance(before, list) and new in before):
            continue
        try:
            check_params(Params(((new, json.dumps(params[old])),)), classes)
        except ScenarioError:  # it takes another kind of value
            continue
        notes = (*given.notes, f"the parameter {old} is now {new}")
        is_guess = given.is_guess or not isinstance(before, list)
        yield Renamed(_with_param_name(document, old, new), notes, is_guess)


def _with_param_name(document: Document, old: str, new: str) -> Document:
    def renamed(params: Mapping[str, Any]) -> dict[str, Any]:
        return {new if name == old else name: value for name, value in params.items()}

    found = dict(document["found"])
    keys = found.get(BEFORE_VARYING)
    if isinstance(keys, dict) and isinstance(keys.get("params"), dict):
        found[BEFORE_VARYING] = keys | {"params": renamed(keys["params"])}
    params = renamed(document["scenario"]["params"])
    return with_code({**document, "found": found}, {"params": params})
