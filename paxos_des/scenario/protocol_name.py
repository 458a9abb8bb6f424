"""The key `protocol`. A file alone, such as `mine.py`, names its protocol if it has only one.

A file name is enough if the file defines only one node class, one subclass each of `Acceptor` and
`Leader`, or the roles of one protocol, which become its groups. A base class is not counted if it
is abstract, has no handlers, or has a name starting with `_`. Nor is a base of all the roles,
unless it gives the checks something to judge.
"""

import re
from inspect import isabstract
from itertools import permutations
from types import ModuleType

from paxos_des.errors import ScenarioError
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.node.runtime.own_methods import calls, eventually_of, serves_requests
from paxos_des.scenario.own_protocol import class_names, is_bare_file, module_in_file, name_of
from paxos_des.scenario.parse import WrittenAs, text
from paxos_des.scenario.protocols import DEFAULT_PROTOCOL, protocol_named
from paxos_des.support.shell_words import quote_word, with_slashes

_SUPPORTING_ROLES = frozenset(("Acceptor", "Learner", "Follower", "Backup", "Participant"))
"""A class with one of these names is not a protocol on its own."""
_WORD = "[A-Z][a-z]+"


def protocol_name(found: object, where: str) -> str:
    """Return the name of a protocol: that of a class, or of a class for each group of nodes."""
    if isinstance(found, str) and is_bare_file(found):
        found = _protocol_in_file(found, where)
    if isinstance(found, str) and ":" not in found:
        return text(found, where)
    return with_slashes(name_of(found))  # the name is saved, and has to work on other systems


AnyProtocol = WrittenAs[str, "text", protocol_name]


def _protocol_in_file(file: str, where: str) -> str:
    """Import a file, and return the name of its only class, its roles of Paxos or its groups."""
    classes = _node_classes(module_in_file(file))
    if not classes:
        message = f"{where}: {file} has no subclass of paxos_des.Node"
        raise ScenarioError(message)
    first, *others = classes
    if not others:
        return f"{file}:{first}"
    paxos = protocol_named(DEFAULT_PROTOCOL)
    by_role = {paxos.role_of(kind): name for name, kind in classes.items()}
    if None not in by_role and len(by_role) == len(classes):
        return ",".join(sorted(f"{role}={file}:{name}" for role, name in by_role.items()))
    advice = f"name one, as in {file}:{first}"
    roles = _roles_of(classes)
    groups = {_group_name(role): name for role, name in roles.items()}
    if len(chosen := groups if None in by_role else by_role) > 1:
        together = ",".join(f"{group}={file}:{name}" for group, name in chosen.items())
        is_whole = by_role.keys() == {None} and len(class_names(together)) == len(roles)
        kinds = {role: classes[name] for role, name in roles.items()}
        bases = [kind for kind in classes.values() if kind not in kinds.values()]
        if is_whole and _are_roles(kinds) and all(_only_helps(base, kinds) for base in bases):
            return together
        option = f"--protocol {quote_word(together)}"
        advice = f"for a group of nodes of each kind, use {option} (or {advice})"
    message = f"{where}: {file} has the classes {', '.join(classes)}: {advice}"
    raise ScenarioError(message)


def _are_roles(classes: dict[str, type[Node]]) -> bool:
    """Return whether some classes are clearly parts of one protocol. A cluster that mixed
    alternatives would give false violations, so any doubt counts against them.
    """
    for name, other in permutations(classes, 2):
        words = re.findall(_WORD, name)
        if any(word in other for word in (name, *words)):  # as in Acceptor and BuggyAcceptor
            return False
    if sum(kind.on_request is not Node.on_request for kind in classes.values()) > 1:
        return False
    match [kind for name, kind in classes.items() if name not in _SUPPORTING_ROLES]:
        case [] | [_]:
            return True
        case [first, second]:
            shared = set(first.__mro__).intersection(second.__mro__)
            if any(issubclass(base, Node) and not is_of_package(base) for base in shared):
                return False
            return sum(map(_has_outcome, classes.values())) == 1
    return False


def _has_outcome(kind: type[Node]) -> bool:
    """Return whether a class gives the checks something to judge, as each whole protocol does."""
    has_checks = bool(kind.invariants or eventually_of(kind))
    return has_checks or serves_requests(kind) or calls(kind, "learned")


def _only_helps(base: type[Node], roles: dict[str, type[Node]]) -> bool:
    """Return whether a class holds code that all roles share, and is no protocol by itself."""
    return all(issubclass(kind, base) for kind in roles.values()) and not _has_outcome(base)


def _roles_of(classes: dict[str, type[Node]]) -> dict[str, str]:
    """Return the names of the classes that no other one extends, by role.

    The words that all names share are no part of a role: `PaxosLeader` and `PaxosAcceptor` have the
    roles `Leader` and `Acceptor`. Since `StrictVoter` and `LaxVoter` are probably alternatives,
    this applies only to the word `Node`, or if it reveals a supporting role.
    """
    bases = {base for kind in classes.values() for base in kind.__mro__[1:]}
    words = {name: re.split("(?=[A-Z])", name) for name in classes if classes[name] not in bases}
    in_all = set.intersection(*map(set, words.values()))
    shared = {word for word in in_all if re.fullmatch(_WORD, word)}
    roles = {}
    for name, parts in words.items():
        roles["".join(word for word in parts if word not in shared)] = name
    is_clear = shared == {"Node"} or not _SUPPORTING_ROLES.isdisjoint(roles)
    if is_clear and "" not in roles and len(roles) == len(words):
        return roles
    return {name: name for name in words}


def _group_name(role: str) -> str:
    group = role.lower().strip("_")
    return "own_client" if group == "client" else group  # that name is taken


def _node_classes(module: ModuleType) -> dict[str, type[Node]]:
    """Return the user's classes of nodes that a module defines; if it defines none, those that it
    imports. A base class is left out if no node could be made of it alone.
    """
    names: dict[type[Node], str] = {}
    for name, value in vars(module).items():
        if isinstance(value, type) and issubclass(value, Node) and not is_of_package(value):
            names.setdefault(value, name)
    defined = [kind for kind in names if kind.__module__ == module.__name__]
    bases = {base for kind in names for base in kind.__mro__[1:]}
    return {
        names[kind]: kind
        for kind in defined or names
        if not (kind in bases and _is_incomplete(kind))
    }


def _is_incomplete(kind: type[Node]) -> bool:
    """Return whether a class is private, is abstract, or has no handler."""
    handlers = [name for name in dir(kind) if name == "run" or name.startswith("on_")]
    has_handler = any(getattr(kind, name) is not getattr(Node, name, None) for name in handlers)
    return kind.__name__.startswith("_") or isabstract(kind) or not has_handler
