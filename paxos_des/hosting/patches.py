"""Changes classes, modules and objects that all nodes share, until the run ends."""

# ruff: noqa: ANN401 - members of any class

import ctypes
import gc
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from paxos_des.hosting.aliases import Alias

C_FUNCTION: Any = vars(ctypes)["_CFuncPtr"]
"""Its `__call__` reaches a function of C also in a node: see `real_objects`."""
_TYPE_MODIFIED = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("PyType_Modified", ctypes.pythonapi))
_IMMUTABLE = 1 << 8  # a flag of classes that are written in C
_FLAGS_OFFSET = object.__basicsize__ + 19 * ctypes.sizeof(ctypes.c_void_p)  # of `tp_flags`
ABSENT = sentinel("ABSENT")
_UNDO = ExitStack()


def patch(owner: Any, members: Mapping[Any, object]) -> None:
    """Set attributes of a class, a module or another object, or items of a dict."""
    names = owner if type(owner) is dict else vars(owner)
    _UNDO.callback(set_members, owner, {name: names.get(name, ABSENT) for name in members})
    set_members(owner, members)


def patch_alias(alias: Alias, value: object) -> None:
    """Replace a stored value. If other code assigns another one meanwhile, that stays."""
    _UNDO.callback(alias.swap, value, alias.read())
    alias.write(value)


def undo_patches() -> None:
    _UNDO.close()


def set_members(owner: Any, members: Mapping[Any, object]) -> None:
    if not isinstance(owner, type):
        _set_items(owner if type(owner) is dict else vars(owner), members)
    elif owner.__flags__ & _IMMUTABLE and "__init__" in members:
        _set_slots(owner, members)
    elif owner.__flags__ & _IMMUTABLE:
        _set_items(gc.get_referents(vars(owner))[0], members)
        C_FUNCTION.__call__(_TYPE_MODIFIED, owner)  # Python caches the attributes of classes
    else:
        for name, value in members.items():
            delattr(owner, name) if value is ABSENT else setattr(owner, name, value)


def _set_slots(owner: type, members: Mapping[Any, object]) -> None:
    """Make a compiled class mutable for a moment. Only `setattr` changes what a call of it runs."""
    flags = ctypes.c_ulong.from_address(id(owner) + _FLAGS_OFFSET)
    assert flags.value == owner.__flags__, "this Python lays out its classes differently"
    flags.value &= ~_IMMUTABLE
    try:
        set_members(owner, members)
    finally:
        flags.value |= _IMMUTABLE


def _set_items(names: dict[Any, Any], members: Mapping[Any, object]) -> None:
    for name, value in members.items():
        if value is ABSENT:
            names.pop(name, None)
        else:
            names[name] = value
