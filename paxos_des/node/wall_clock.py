"""The attribute `Node.wall_clock`, which gives way to a user's attribute of the same name."""

import dis
from functools import lru_cache
from inspect import unwrap
from itertools import pairwise
from types import CodeType
from typing import Any

NAME = "wall_clock"


class WallClock:
    """Reads the clock like a property. But a node can assign the name, or inherit it from a later
    base class; a class that assigns or annotates it does not have it before.
    """

    def __get__(self, node: Any, kind: Any) -> float:  # noqa: ANN401 - any node
        heir = _inheriting_from(kind)
        if heir is not None:
            found: float = getattr(super(heir, kind if node is None else node), NAME)
            return found
        if node is None:
            return self  # type: ignore[return-value] # as for a property
        return float(node.host.wall_us() / 1_000_000)


@lru_cache(maxsize=1024)
def _inheriting_from(kind: type) -> Any:  # noqa: ANN401 - a class
    """Return `Node` if a class uses the name for something of its own, or else None."""
    node = next(one for one in kind.__mro__ if isinstance(vars(one).get(NAME), WallClock))
    later = kind.__mro__[kind.__mro__.index(node) + 1 :]
    is_own = any(NAME in vars(one) for one in later) or any(map(_sets_name, kind.__mro__))
    return node if is_own else None


def _sets_name(kind: type) -> bool:
    codes = (getattr(unwrap(one), "__code__", None) for one in vars(kind).values() if callable(one))
    return NAME in vars(kind).get("__annotations__", ()) or any(map(_assigns, filter(None, codes)))


def _assigns(code: CodeType) -> bool:
    """Whether a method assigns the name on its first argument."""
    for load, store in pairwise(dis.get_instructions(code) if NAME in code.co_names else ()):
        owner = load.argval[-1:] if isinstance(load.argval, tuple) else (load.argval,)
        if (store.opname, store.argval, owner) == ("STORE_ATTR", NAME, code.co_varnames[:1]):
            return True
    return False
