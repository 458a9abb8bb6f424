"""The key `protocol`. A file alone, such as `mine.py`, names its protocol if it has only one.

A file name is enough if the file defines only one node class, one subclass each of `Acceptor` and
`Leader`, or the roles of one protocol, which become its groups. A base class is not counted if it
is abstract, has no handlers, or has a name starting with `_`. Nor is a base of all the roles,
unless it gives the checks something to judge.

A subclass of one of those roles replaces that role, and the protocol keeps its other roles. If
those are unclear, the class is refused.
"""

import re
import sys
from collections.abc import Collection, Iterator, Mapping
from inspect import isabstract
from itertools import permutations
from pathlib import Path
from types import ModuleType

from paxos_des.errors import ScenarioError
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.node.runtime.own_methods import calls, serves_requests
from paxos_des.scenario.own_protocol import (
    ONLY_GROUP,
    Kinds,
    NameOrigin,
    class_names,
    is_bare_file,
    module_in_file,
    name_of,
    path_from_here,
)
from paxos_des.scenario.parse import WrittenAs, located, text
from paxos_des.scenario.protocols import DEFAULT_PROTOCOL, definition_of, protocol_named
from paxos_des.support.shell_words import quote_word, with_slashes

_SUPPORTING_ROLES = frozenset(("Acceptor", "Learner", "Follower", "Backup", "Participant"))
"""A class with one of these names is not a protocol on its own."""
_GROUP = re.compile("[a-z][a-z0-9_]{0,30}")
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
        message = located(
            where, f"cannot find a protocol: {file} has no subclass of paxos_des.Node"
        )
        raise ScenarioError(message)
    first, *others = classes
    if not others:
        return f"{file}:{first}"
    paxos = protocol_named(DEFAULT_PROTOCOL)
    by_role = {paxos.role_of(kind): name for name, kind in classes.items()}
    if None not in by_role and len(by_role) == len(classes):
        return ",".join(sorted(f"{role}={file}:{name}" for role, name in by_role.items()))
    names = {kind: f"{file}:{name}" for name, kind in classes.items()}
    if groups := _groups_among(classes):
        return _name_of_groups(groups, names)
    advice = f"name one, as in {file}:{first}"
    chosen = {_group_name(role): name for role, name in _roles_of(classes).items()}
    for roles in filter(None, (_possible_roles(kind, is_object=False) for kind in names)):
        if {*roles.values()} <= names.keys():  # a subclass keeps the group of its base
            chosen = {group: names[kind].rpartition(":")[2] for group, kind in roles.items()}
    if variants := [kind for kind in names if _protocol_around(kind)]:
        advice = f"name one to replace its role, as in {names[variants[0]]}"
    elif len(listed := chosen if None in by_role else by_role) > 1:
        together = ",".join(f"{group}={file}:{name}" for group, name in listed.items())
        option = f"--protocol {quote_word(together)}"
        advice = f"for a group of nodes of each kind, use {option} (or {advice})"
    message = located(
        where, f"cannot choose: {file} has the classes {', '.join(classes)}: {advice}"
    )
    raise ScenarioError(message)


def whole_protocol(name: str) -> str:
    """Return the name of a class with the other roles of its protocol, if it extends one role.
    Refuse it if those roles are unclear. As `node=CLASS`, it is meant to run alone.
    """
    if class_names(name) != {ONLY_GROUP: name.strip()}:
        return name
    kind = definition_of(name).kinds.get(ONLY_GROUP)
    if kind is None:
        return name
    if groups := _declared_around(kind) or _protocol_around(kind):
        return _name_of_groups(groups, {kind: name})
    origin = NameOrigin.of(name)
    is_object = bool(origin and origin.given)
    if groups := _roles_beside(kind) or _possible_roles(kind, is_object=is_object):
        option = f"--protocol {quote_word(_name_of_groups(groups, {kind: name}))}"
        message = (
            f"protocol: cannot tell which classes run beside {kind.__name__}; "
            f"list them, as in {option} (or set nodes=3 to run it alone)"
        )
        raise ScenarioError(message)
    return name


def _declared_around(kind: type[Node]) -> Kinds:
    """Return the dict of groups that lists a base of a class, with the class in that role. Return
    none if the base's module has no such dict, or different ones.
    """
    for base, module in _bases_of(kind):
        declared = filter(_is_protocol, vars(module).values())
        found = [groups for groups in declared if base in groups.values()]
        if found and all(groups == found[0] for groups in found):
            return {group: kind if role is base else role for group, role in found[0].items()}
    return {}


def _is_protocol(groups: object) -> bool:
    """Return whether a value is a dict of several roles, rather than a table of alternatives."""
    if type(groups) is not dict or len(groups) <= 1:
        return False
    if not all(isinstance(kind, type) and issubclass(kind, Node) for kind in groups.values()):
        return False
    if any(issubclass(kind, other) for kind, other in permutations(groups.values(), 2)):
        return False
    has_names = all(isinstance(name, str) and _GROUP.fullmatch(name) for name in groups)
    return has_names and not all(map(_has_outcome, groups.values()))


def _roles_beside(kind: type[Node]) -> Kinds:
    """Return the protocol that a class and its neighbours may form. In a test module, those of a
    whole protocol belong to other tests.
    """
    return {} if _is_in_test(kind) and _has_outcome(kind) else _with_other_roles([kind])


def _is_in_test(kind: type[Node]) -> bool:
    return kind.__module__.rpartition(".")[2].startswith("test_")


def _may_serve_alone(kind: type[Node]) -> bool:
    """Return whether a class responds to requests, rather than only passing them on."""
    passes_on = calls(kind, "redirect") or calls(kind, "send")
    return serves_requests(kind) and (calls(kind, "reply") or not passes_on)


def _possible_roles(kind: type[Node], *, is_object: bool) -> Kinds:
    """Return the classes beside a base of a class that may be other roles, with the class itself.
    A test module has many unrelated classes, so its own are not counted. A script's or a notebook's
    count only if one other class gives the checks something to judge, and this one does not.
    """
    paxos = protocol_named(DEFAULT_PROTOCOL)
    for base, module in _bases_of(kind):
        is_beside = is_object and module.__name__ == kind.__module__
        if is_beside and (_is_in_test(kind) or _has_outcome(kind)):
            continue
        found = _original_classes(module).items()
        classes = {name: one for name, one in found if not paxos.role_of(one)}
        roles = {role: classes[one] for role, one in _roles_of(classes).items()}
        if is_beside and sum(map(_has_outcome, roles.values())) != 1:
            continue
        extended = [one for one in roles.values() if issubclass(kind, one)]
        all_serve = all(map(_may_serve_alone, roles.values()))
        are_alternatives = all_serve and _SUPPORTING_ROLES.isdisjoint(roles)
        if len(roles) > 1 and extended == [base] and not are_alternatives:
            return {_group_name(role): kind if one is base else one for role, one in roles.items()}
    return {}


def _groups_among(classes: dict[str, type[Node]], seen: Collection[ModuleType] = ()) -> Kinds:
    """Return the protocol that a module's classes make up, alone or with the roles they extend."""
    own, completed = _clear_groups(classes), _with_other_roles([*classes.values()], seen)
    return completed if len(completed) > len(own) else own


def _with_other_roles(variants: list[type[Node]], seen: Collection[ModuleType] = ()) -> Kinds:
    """Return the protocol in which each class replaces a different role; none if there is none."""
    for base, module in _bases_of(variants[0]) if variants else ():
        classes = _original_classes(module)
        if module in seen or variants[0] in classes.values():
            continue
        groups = _groups_among(classes, (*seen, module))
        if base in groups.values():
            replaced = {
                group: kind
                for group, role in groups.items()
                for kind in variants
                if issubclass(kind, role)
            }
            is_one_each = len(replaced) == len(variants) and {*replaced.values()} == {*variants}
            return groups | replaced if is_one_each else {}
    return {}


def _protocol_around(kind: type[Node]) -> Kinds:
    """Return the protocol of which a class replaces a role; none if the class may be whole."""
    groups = _with_other_roles([kind])
    if any(group.capitalize() in _SUPPORTING_ROLES for group in groups):
        return groups
    # The classes beside a variant are often unrelated.
    is_beside = sum(one.__module__ == kind.__module__ for one in groups.values()) > 1
    return {} if is_beside else groups


def _bases_of(kind: type[Node]) -> Iterator[tuple[type[Node], ModuleType]]:
    """Yield the user's node classes that a class extends, the nearest first, with their modules."""
    for base in kind.__mro__[1:]:
        module = sys.modules.get(base.__module__)
        if module is not None and issubclass(base, Node) and not is_of_package(base):
            yield base, module


def _original_classes(module: ModuleType) -> dict[str, type[Node]]:
    """Return a module's node classes without the variants that it defines of them."""
    classes = _node_classes(module)
    bases = {base for kind in classes.values() for base in kind.__mro__[1:]} & {*classes.values()}
    leaves = [kind for kind in classes.values() if kind not in bases]
    roles = tuple(base for base in bases if not all(issubclass(kind, base) for kind in leaves))
    return {name: kind for name, kind in classes.items() if not {*kind.__mro__[1:]} & {*roles}}


def _clear_groups(classes: dict[str, type[Node]]) -> Kinds:
    """Return the group of each role; none unless the classes clearly make up one protocol."""
    if len(classes) <= 1 or any(map(protocol_named(DEFAULT_PROTOCOL).role_of, classes.values())):
        return {}
    roles = {role: classes[name] for role, name in _roles_of(classes).items()}
    groups = {_group_name(role): kind for role, kind in roles.items()}
    is_whole = 1 < len(groups) == len(roles) and all(map(_GROUP.fullmatch, groups))
    bases = [kind for kind in classes.values() if kind not in roles.values()]
    is_clear = is_whole and _are_roles(roles) and all(_only_helps(base, roles) for base in bases)
    return groups if is_clear else {}


def _name_of_groups(groups: Kinds, names: Mapping[type[Node], str]) -> str:
    """Return the name of a protocol, given the `names` of some classes. If those name a file, so do
    the others, because their modules can be imported only from its directory.
    """
    known, name = next(iter(names.items()))
    place, origin = name.rpartition(":")[0], NameOrigin.of(name)
    named: dict[str, object] = {}
    for group, kind in groups.items():
        file = Path(getattr(sys.modules.get(kind.__module__), "__file__", None) or "")
        is_local_file = file.suffix == ".py" and "site-packages" not in file.parts
        if kind in names:
            named[group] = names[kind]
        elif origin and origin.given:  # passed as an object
            named[group] = kind
        elif kind.__module__ == known.__module__:
            named[group] = f"{place}:{kind.__qualname__}"
        elif place.endswith(".py") and is_local_file:
            named[group] = f"{path_from_here(file.resolve())}:{kind.__qualname__}"
        else:
            named[group] = kind
    return name_of(named)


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
    has_checks = bool(kind.invariants or kind.eventually)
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
    in_all = set.intersection(*map(set, words.values())) if words else set()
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
