"""What sockets send, and the messages that show it in traces, schedules and pages."""

import json
import keyword
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Literal, NamedTuple

import msgspec

from paxos_des.node.values import to_json
from paxos_des.node.values.classes import SIMPLE

SHOWN_BYTES = 60
_JSON = json.JSONDecoder()
Description = tuple[str, Mapping[str, Any]]
PacketKind = Literal["Connect", "Connected", "Data", "Close", "CloseAtKill", "Reset", "Datagram"]


class Packet(NamedTuple):
    """One call of `send`, or a change of a connection."""

    kind: PacketKind
    source_port: int
    port: int
    data: bytes = b""
    batch: int | None = None  # data of one batch may be joined in a read
    is_remainder: bool = False  # it is a part of a send, and not the first

    @property
    def lane(self) -> tuple[int, ...]:
        """Its connection. All datagrams share one lane."""
        return () if self.kind == "Datagram" else (self.source_port, self.port)


def packet_of(message: object) -> Packet | None:
    packet = getattr(message, "_packet", None)
    return packet if isinstance(packet, Packet) else None


def default_description(data: bytes) -> Description:
    """Describe a JSON object, which may follow its length, by its fields; else show the start."""
    try:
        fields = _JSON.decode(data[data.index(b'{"', 0, 10) :].decode("utf-8", "surrogatepass"))
    except ValueError:
        return "Data", {"size": len(data), "start": repr(data[:SHOWN_BYTES])[2:-1]}
    return fields.pop("type") if isinstance(fields.get("type"), str) else "Data", fields


def message_for(packet: Packet, description: Description) -> object:
    """Return a message with the described type and fields. Its attribute `_packet` is no field."""
    name, fields = description
    message = _message_type(name, tuple(fields))(*map(_shown, fields.values()))
    vars(message)["_packet"] = packet
    return message


def _shown(value: object) -> object:
    if type(value) in SIMPLE:
        return to_json(value) if type(value) is int else value
    return msgspec.to_builtins(to_json(value), enc_hook=lambda one: type(one).__name__)


@lru_cache(maxsize=4096)
def _message_type(name: str, fields: tuple[str, ...]) -> Any:  # noqa: ANN401 - a new class
    names: list[str] = []
    for field in map(_identifier, fields):
        names.append(f"{field}_{len(names)}" if field in names else field)
    # The trace reserves these names for the messages of clients and links.
    is_taken = name in ("Request", "Reply", "Redirect", "ConnectionReset")
    name = _identifier(name) + "_" * is_taken
    size = {} if "wire_size" in names else {"wire_size": property(lambda it: len(it._packet.data))}
    options: dict[str, Any] = {"frozen": True, "dict": True, "tag_field": "type", "tag": name}
    return msgspec.defstruct(name, names, module=__name__, namespace=size, **options)


def _identifier(text: object) -> str:
    name = re.sub(r"\W", "_", str(text), flags=re.ASCII).lstrip("_")
    name = name if name.isidentifier() else f"x{name}"
    return f"{name}_" if keyword.iskeyword(name) or name in ("type", "IDENTITY") else name
