"""How `inbox_rules = "v1"` guesses whether messages wait for the first `receive` of a process.

Failures that were saved with these rules need the same guess for their digests.
"""

from inspect import unwrap
from types import CodeType

from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.support.reachable_code import names_used_by


def opens_inbox(kind: type, process: str) -> bool:
    """Return whether messages wait from the start of the process with this function's name."""
    return _names_receive(kind) or not hasattr(kind, process)


def _names_receive(kind: type) -> bool:
    """Return whether a method of a class has the name `receive`, and that is the one of `Node`."""
    if getattr(kind, "receive", None) is not Node.receive:
        return False
    for base in (one for one in kind.__mro__[:-1] if not is_of_package(one)):
        for member in vars(base).values():
            method = member.fget if isinstance(member, property) else member
            code = getattr(unwrap(method), "__code__", None) if callable(method) else None
            if isinstance(code, CodeType) and "receive" in names_used_by(code):
                return True
    return False
