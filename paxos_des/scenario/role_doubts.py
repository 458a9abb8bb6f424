"""Reads the code of node classes for signs that they work together, or that they don't.

A sign only makes `protocol_name` refuse a name and ask the user. It never selects a class.
"""

import re
from collections.abc import Callable
from inspect import isabstract
from itertools import chain, permutations
from keyword import kwlist
from types import CodeType

from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.node.params import default_params
from paxos_des.node.runtime.handlers import handlers_of, has_checks, is_passive
from paxos_des.scenario.own_protocol import Kinds
from paxos_des.scenario.protocol.client_guess import serves_requests
from paxos_des.scenario.protocol.mentions import calls, own_code
from paxos_des.support.code_caches import code_cache
from paxos_des.support.nested_code import nested_code
from paxos_des.support.reachable_code import called_globals


def seem_whole(groups: Kinds) -> bool:
    """Return whether each class may be a protocol by itself."""
    return len(_whole_ones(groups)) == len(groups) and not _all_linked(groups, _addresses)


def seem_unrelated(groups: Kinds) -> bool:
    """Return whether the classes of a file may be several protocols, or variants of one."""
    kinds = [*groups.values()]
    if not any(map(serves_requests, kinds)) and any(
        _is_original(base, kinds) for base in kinds[0].__bases__
    ):
        return True
    if not (seem_whole(groups) and all(map(_may_begin, kinds))):
        return False
    bases = (base for base in kinds[0].__mro__ if base in kinds[1].__mro__)
    if any(issubclass(base, Node) and _has_outcome(base) and _may_begin(base) for base in bases):
        return True
    are_judged = all(serves_requests(one) or calls(one, "learned") for one in kinds)
    return are_judged and not _all_linked(groups, _talks_to)


def _is_original(base: type, kinds: list[type[Node]]) -> bool:
    """Return whether a base class may be a protocol, and all these classes its variants."""
    if not issubclass(base, Node) or base.__name__.startswith("_") or isabstract(base):
        return False
    are_heirs = all(issubclass(kind, base) for kind in kinds)
    add_handlers = all(handlers_of(kind) > handlers_of(base) for kind in kinds)
    return are_heirs and not add_handlers and bool(handlers_of(base)) and _has_outcome(base)


def seem_roles(groups: Kinds) -> bool:
    """Return whether the code links each class to another one."""
    if _all_linked(groups, _addresses):
        return True
    kinds, whole = groups.values(), _whole_ones(groups)
    differ = len(whole) < len(kinds) and (whole or not all(map(_may_begin, kinds)))
    return bool(differ or any(map(is_passive, kinds))) and _all_linked(
        groups, _addresses, _talks_to
    )


def may_need_others(group: str, groups: Kinds, *, is_listed: bool) -> bool:
    """Return whether there is a reason not to run a class alone. `is_listed`: a dict has these
    groups. A test module has many unrelated classes, so a link to just one of them must be strong.
    """
    kind, kinds = groups[group], groups.values()
    if seem_roles(groups) or (is_listed and kind not in _whole_ones(groups)):
        return True
    if any(text.rpartition("-")[0] in groups.keys() - {group} for text in _strings_in(kind)):
        return True
    rest = [one for one in kinds if not _may_begin(one)]
    if len(rest) == len(kinds) - 1 and all(_listens(one) and _has_outcome(one) for one in rest):
        return any(calls(one, "send") for one in kinds)
    return any(_awaited(kind) & _made(one) and _awaited(one) & _made(kind) for one in kinds)


def _whole_ones(groups: Kinds) -> list[type[Node]]:
    """Return the classes that may be protocols. If any serves requests, the others are none."""
    kinds = groups.values()
    return list(filter(serves_requests, kinds)) or list(filter(_has_outcome, kinds))


def _all_linked(groups: Kinds, *links: Callable[[type[Node], str, type[Node]], bool]) -> bool:
    """Return whether each group is at either end of a link. A link gets a class and a group."""
    linked = set()
    for one, other in permutations(groups, 2):
        if any(link(groups[one], other, groups[other]) for link in links):
            linked |= {one, other}
    return len(linked) == len(groups)


def _addresses(kind: type[Node], group: str, _: type[Node]) -> bool:
    return any(text.rstrip("-0123456789") == group for text in _strings_in(kind))


def _talks_to(kind: type[Node], _: str, other: type[Node]) -> bool:
    """Return whether two classes share a question and its response, or one waits for the other."""
    shared = _message_types(kind) & (_message_types(other) | _awaited(other))
    shared -= set(map(_plain, (*default_params(kind), *default_params(other))))
    if len(shared) >= (1 if is_passive(other) else 2):
        return True
    if not (_may_begin(kind) and calls(kind, "send") and _listens(other)) or _may_begin(other):
        return False
    return calls(other, "send") or not (_listens(kind) and _has_outcome(kind))


def _awaited(kind: type[Node]) -> set[str]:
    """Return the types of message that a class names, perhaps in `on_prepare`, but never makes."""
    handled = (_plain(name.removeprefix("on_")) for name in handlers_of(kind) - {*dir(Node)})
    return _message_types(kind).union(handled) - _made(kind)


@code_cache(maxsize=256)
def _made(kind: type[Node]) -> set[str]:
    called = chain.from_iterable(map(called_globals, own_code(kind).functions))
    return {_plain(one.__name__) for one in called if isinstance(one, type)} & _message_types(kind)


def _plain(name: str) -> str:
    return name.replace("_", "").lower()


def _may_begin(kind: type[Node]) -> bool:
    return serves_requests(kind) or (not is_passive(kind) and calls(kind, "send"))


def _listens(kind: type[Node]) -> bool:
    return "on_message" in handlers_of(kind) or calls(kind, "receive")


def _has_outcome(kind: type[Node]) -> bool:
    return has_checks(kind) or serves_requests(kind) or calls(kind, "learned")


@code_cache(maxsize=256)
def _message_types(kind: type[Node]) -> set[str]:
    """Return the names of the classes, and the words, that may stand for messages in a class."""
    used = [one for one in own_code(kind).objects.values() if isinstance(one, type)]
    used = [one for one in used if not is_of_package(one)]
    used = [one for one in used if not issubclass(one, Node | BaseException)]
    words = _strings_in(kind).difference(*map(_strings_in, used))  # not the names of fields
    names = [*(one.__name__ for one in used), *filter(str.isidentifier, words)]
    return set(map(_plain, names))


@code_cache(maxsize=256)
def _strings_in(kind: type) -> set[str]:
    """Return the strings in a class's code, but not the names that Python stores in the class."""
    code = own_code(kind)
    names = {one.__module__ for one in code.classes}
    names.update(*(vars(one).get("__static_attributes__", ()) for one in code.classes))
    parts = (part for function in code.functions for part in nested_code(function.__code__))
    values = [one for part in parts for one in _constants_in(part)]
    values += [one for one in code.objects.values() if type(one) is str and one not in names]
    return {value for value in values if type(value) is str}


def _constants_in(code: CodeType) -> list[object]:
    """Return the constants of some code, without those that pytest has added to its assertions."""
    values = list(code.co_consts)
    values += [item for value in values if type(value) is tuple for item in value]
    if "@pytest_ar" not in code.co_names:
        return values
    added = {*code.co_varnames, *code.co_freevars, *code.co_names, *kwlist}
    words = (one for one in values if type(one) is str)
    return [one for one in words if one not in added and not re.fullmatch(r"py\d+", one)]
