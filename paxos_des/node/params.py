"""The settings that a class of nodes declares in `params`, and that a scenario may change."""

from collections.abc import Mapping
from contextvars import ContextVar
from typing import Any

from paxos_des.node.values import copy_of
from paxos_des.support.code_caches import code_cache
from paxos_des.support.nested_calls import call_variable

GIVEN_PARAMS: ContextVar[Mapping[str, Any]] = ContextVar("GIVEN_PARAMS")
"""Those of the scenario, while a node is made. So even `__init__` sees them, whoever calls it."""
UNREAD_PARAMS = call_variable("UNREAD_PARAMS", set[str]())
"""The names of those that a user has set, and that no node has read yet."""


def _reading(method: Any, *, is_by_name: bool = False) -> Any:  # noqa: ANN401 - of a dict
    def read(params: dict[Any, Any], *arguments: Any) -> Any:  # noqa: ANN401 - likewise
        unread = UNREAD_PARAMS.get(set())
        unread.difference_update(arguments[:1] if is_by_name else dict.keys(params))
        if not unread:
            params.__class__ = _Params
        return method(params, *arguments)

    return read


class _Params(dict[str, Any]):
    """Like any dict, also in its copies. An object of `dict` itself cannot change its class."""

    __slots__ = ()
    COPIED_AS = dict

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self.items()),)


class _WatchedParams(_Params):
    """Removes the names that are read from `UNREAD_PARAMS`, until that is empty."""

    __slots__ = ()
    __getitem__, get, pop, setdefault = (
        _reading(one, is_by_name=True)
        for one in (dict.__getitem__, dict.get, dict.pop, dict.setdefault)
    )
    __iter__, keys, values, items, copy = map(
        _reading, (dict.__iter__, dict.keys, dict.values, dict.items, dict.copy)
    )


@code_cache(maxsize=1024)
def has_params(kind: Any) -> bool:  # noqa: ANN401 - any class
    """Whether a class declares params, rather than using the name for something else."""
    return isinstance(getattr(kind, "params", None), Mapping)


def default_params(kind: type) -> dict[str, Any]:
    """Return the params of a class and of its base classes."""
    tables = [vars(one).get("params") for one in reversed(kind.__mro__)] if has_params(kind) else []
    return {name: one[name] for one in tables if isinstance(one, Mapping) for name in one}


def params_of_class(kind: type, given: Mapping[str, Any]) -> dict[str, Any]:
    params = {}
    for name, default in default_params(kind).items():
        value = copy_of(given.get(name, default), f"params.{name}")
        # A file has no tuples or frozendicts, and may say 1 for 1.0.
        is_converted = type(default) in (tuple, frozendict, float)
        params[name] = type(default)(value) if is_converted else value
    return params


def params_of_new_node(kind: type) -> dict[str, Any]:
    params = params_of_class(kind, GIVEN_PARAMS.get({}))
    return _WatchedParams(params) if UNREAD_PARAMS.get(None) else params
