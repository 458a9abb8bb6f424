"""How checks show values, and compare them without their data."""

import re
from collections.abc import Iterable

from paxos_des.node.runtime.commands import Batch, Command
from paxos_des.node.values.equality import CONTENT, value_key
from paxos_des.node.values.requests import describe_request, request_in_data
from paxos_des.node.values.shared_parts import is_compact


def describe_value(value: object) -> str:  # noqa: C901 - one case for each kind
    """Return a recorded value as Python shows the original, `Commit(transaction=1)`, but each
    request in it as `client-0 #2 put x 1`.
    """
    if isinstance(value, Command):
        return describe_request(value.client, value.sequence, value.operation)
    if asked := request_in_data(value):
        return describe_request(*asked, describe_value)
    match value:
        case Batch(commands):
            text = f"a batch ({'; '.join(map(describe_value, commands))})"
        case {"$type": "$shared", "value": whole}:
            text = describe_value(whole)
        case {"$type": "$part"}:
            text = "…"
        case {"$type": "set", "items": list(items)} if items:
            text = f"{{{', '.join(map(describe_value, items))}}}"
        case {"$type": "sentinel", "member": str(member), "of": _}:
            text = member
        case {"$type": str(name), "member": str(member), **rest} if not rest:
            text = f"{name}.{member}"
        case {"$type": str(name), **fields}:
            parts = (f"{field}={describe_value(part)}" for field, part in fields.items())
            text = f"{name}({', '.join(parts).removeprefix(f'{CONTENT}=')})"
        case dict() | frozendict():
            parts = (f"{key!r}: {describe_value(part)}" for key, part in value.items())
            text = f"{{{', '.join(parts)}}}"
        case list():
            text = f"[{', '.join(map(describe_value, value))}]"
        case _:
            text = repr(value)
    return text


def describe_ballot(ballot: object) -> str:
    """Describe a recorded ballot. A trace stores tuples as lists, and ballots are rarely lists."""
    if isinstance(ballot, list):
        return f"({', '.join(map(describe_ballot, ballot))})"
    return describe_value(ballot)


def describe_different(one: object, other: object) -> tuple[str, str]:
    """Describe two unequal values. If they would read the same, as a `Request` and a tuple of its
    fields do, return their JSON.
    """
    first, second = describe_value(one), describe_value(other)
    if first == second and is_compact(one):
        return first, f"{second} with a different inner part"
    if first == second:
        return value_key(one).decode(), value_key(other).decode()
    return first, second


def words_in(value: object) -> set[str]:
    """Return the words in a recorded value, apart from those with digits, which are data."""
    return {word for word in re.findall(r"\w+", repr(value)) if not re.search(r"\d", word)}


def words_of_data(operations: Iterable[object]) -> set[str]:
    """Return the words in the arguments of operations. A result may repeat any of them."""
    arguments = [one[1:] if isinstance(one, tuple) else one for one in operations]
    return words_in(arguments) - {"None"}
