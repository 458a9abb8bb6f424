"""Guesses from the code which groups clients should ask, if no class has `on_request`.

A scenario needs its clients before any run. `why_clients_are_missing` in `cluster/contact.py` keeps
a run from passing if a process has waited for requests that the guess has left out.
"""

from abc import ABCMeta
from collections.abc import Iterable, Mapping

from paxos_des.node import Node, Request
from paxos_des.node.runtime.handlers import has_main_process
from paxos_des.scenario.protocol.mentions import calls, likely_calls, own_code, refers_to
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import global_arguments


def has_process(kind: type) -> bool:
    return has_main_process(kind) or calls(kind, "start_process") or _receives(kind)


def groups_receiving_requests(kinds: Mapping[str, type[Node]]) -> tuple[str, ...]:
    """Return the groups that clients could be meant to ask. Among several, the user must choose."""
    open_groups = {group: kind for group, kind in kinds.items() if not _excludes_requests(kind)}
    servers = [kind for kind in open_groups.values() if _takes_requests(kind)]
    if not servers and not any(map(_responds, kinds.values())):
        return ()
    return tuple(group for group, kind in open_groups.items() if _may_be_asked(kind, servers))


@code_cache(maxsize=256)
def _excludes_requests(kind: type) -> bool:
    """Return whether a class calls `receive`, but always for classes other than `Request`."""
    code = own_code(kind)
    waits = [types for one in code.functions for types in global_arguments(one, "receive")]
    is_hidden = "receive" in code.late_names or id(Node.receive) in code.objects
    if is_hidden or not (waits and all(waits)):
        return False
    types = [one for listed in waits for one in listed]
    is_plain = all(isinstance(one, type) and not isinstance(one, ABCMeta) for one in types)
    return is_plain and set(types).isdisjoint(Request.__mro__)


def _may_be_asked(kind: type[Node], servers: list[type[Node]]) -> bool:
    """Return whether a class may serve or relay requests. The `servers` mention `Request`."""
    if not servers:
        return _receives(kind) or _serves_in_process(kind)
    if not _receives(kind):
        return False
    # If the servers send nothing, only clients are left to give this class something to pass on.
    may_relay = likely_calls(kind, "send") and not any(likely_calls(one, "send") for one in servers)
    serves_too = likely_calls(kind, "reply") and all(likely_calls(one, "reply") for one in servers)
    return kind in servers or may_relay or serves_too or _responds(kind, ("redirect", "refuse"))


def serves_requests(kind: type[Node]) -> bool:
    has_handler = kind.on_request is not Node.on_request
    return has_handler or _takes_requests(kind) or _serves_in_process(kind)


def _receives(kind: type) -> bool:
    """Return whether a class mentions `receive`, and can have a process that waits for it."""
    may_wait = hasattr(kind, "run") or any(map(own_code(kind).may_use, ("start_process", "env")))
    return may_wait and calls(kind, "receive")


def _takes_requests(kind: type) -> bool:
    return _receives(kind) and refers_to(kind, Request)


def _serves_in_process(kind: type) -> bool:
    # `run` replaces the handlers, so if it replies without a `receive`, that is in a library.
    return (_receives(kind) or has_main_process(kind)) and _responds(kind)


def _responds(kind: type, ways: Iterable[str] = ("reply", "redirect", "refuse")) -> bool:
    used = {name for name in ways if likely_calls(kind, name)}
    if used != {"refuse"}:
        return bool(used)
    # That may be a flag of the node, as in a participant that refuses to commit.
    functions = own_code(kind).functions
    return any(arguments for one in functions for arguments in global_arguments(one, "refuse"))
