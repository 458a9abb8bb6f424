"""How the messages of checks show values."""

import msgspec

from paxos_des.node.runtime.commands import Batch, Command
from paxos_des.node.values.equality import format_recorded

_encode = msgspec.json.Encoder().encode


def describe_value(value: object) -> str:
    """Return a value as violation messages show it: `client-0's command 2 ["put","x",1]`."""
    if isinstance(value, Command):
        operation = _encode(value.operation).decode()
        return f"{value.client}'s command {value.sequence} {operation}"
    if isinstance(value, Batch):
        return f"a batch ({'; '.join(map(describe_value, value.commands))})"
    return format_recorded(value)
