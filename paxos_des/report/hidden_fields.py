"""The fields that a report omits when it prints an object, because they are no protocol state.

Snapshots still contain them, so a step that changes such a field is not taken to be idle.
"""

import sys
from collections.abc import Mapping
from types import FunctionType, MethodType

from paxos_des.node import Node
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.storage import Storage
from paxos_des.report.simpy_state import SIMPY_MACHINERY
from paxos_des.support.code_caches import code_cache
from paxos_des.support.installed import is_installed

_MACHINERY = (Node, Runtime, Storage, *SIMPY_MACHINERY)


def hidden_fields(kind: type, fields: Mapping[str, object], own_package: str) -> frozenset[str]:
    """Return the fields that hold SimPy's machinery, refer back to the node, or are private to a
    library. The classes of `own_package` count as the user's, even if it is installed.
    """
    hidden = set()
    for name, value in fields.items():
        owner = value.__self__ if type(value) is MethodType else value
        is_private = name.startswith("_") and _is_private_to_library(kind, name, own_package)
        if is_private or issubclass(type(owner), _MACHINERY):
            hidden.add(name)
    return frozenset(hidden)


@code_cache(maxsize=1024)
def _is_private_to_library(kind: type, name: str, own_package: str) -> bool:
    """Return whether an attribute belongs to an installed class, which may be a base of the user's.
    An attribute such as `_term` is public if the class has a property `term`.
    """
    public = name.lstrip("_")
    if any(isinstance(vars(base).get(public), property) for base in kind.__mro__):
        return False
    if _is_of_library(kind, own_package):
        return True
    for base in kind.__mro__:
        if _is_of_library(base, own_package):
            for member in vars(base).values():
                if isinstance(member, FunctionType) and name in member.__code__.co_names:
                    return True
    return False


def _is_of_library(kind: type, own_package: str) -> bool:
    file = getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
    return kind.__module__.partition(".")[0] != own_package and is_installed(file)
