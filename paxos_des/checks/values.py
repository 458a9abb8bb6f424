"""How checks compare values, and how their messages show them."""

import msgspec

from paxos_des.runtime.commands import Command
from paxos_des.values.equality import format_recorded, same_value

_encode = msgspec.json.Encoder().encode


json_equal = same_value


def describe_value(value: object) -> str:
    """Return a value as violation messages show it: `client-0's command 2 ["put","x",1]`."""
    if isinstance(value, Command):
        operation = _encode(value.operation).decode()
        return f"{value.client}'s command {value.sequence} {operation}"
    return format_recorded(value)
