"""How checks compare values, and how their messages show them."""

import msgspec

from paxos_des.runtime.commands import Command

_encode = msgspec.json.Encoder().encode


def json_equal(one: object, other: object) -> bool:
    """Whether two values have the same JSON.

    Python's `==` is not enough: `True == 1`, but `true` is not `1`. Within a run, equal values are
    nearly always the same object, so they are rarely encoded.
    """
    return one is other or (one == other and _encode(one) == _encode(other))


def describe_value(value: object) -> str:
    """Return a value as violation messages show it: `client-0's command 2 ["put","x",1]`."""
    if isinstance(value, Command):
        operation = _encode(value.operation).decode()
        return f"{value.client}'s command {value.sequence} {operation}"
    return repr(value)
