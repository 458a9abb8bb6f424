"""How diagrams name the messages and the writes of a protocol."""

# ruff: noqa: ARG002 - a default does not need all that an override may need

from collections.abc import Mapping
from typing import Any, ClassVar, NamedTuple

from paxos_des.node.values.requests import command_of
from paxos_des.report.value_text import (
    Text,
    describe_data,
    describe_name,
    format_value,
    shortened,
    truncate,
)
from paxos_des.sim.describe import stored_item

Entry = Mapping[str, Any]


class Caption(NamedTuple):
    """How a page shows a message."""

    on_arrow: str
    """What follows its type there."""
    beside: str
    slot: int | None = None


class Wording:
    """The words for any protocol: all fields, by their names."""

    signs: ClassVar[Mapping[str, str]] = {}
    """What the further letters mean that `effect` returns."""
    effects: ClassVar[tuple[str, ...]] = ("durable",)
    """The events that `effect` describes."""
    bookkeeping: ClassVar[tuple[str, ...]] = ("requests",)
    """Stored items that have no effect until a node restarts."""

    def fields(self, message: object) -> str:
        """Return what a message says."""
        items = message.items() if isinstance(message, dict) else ()
        return ", ".join(
            f"{name}={describe_data(one)}" if name else describe_name(one)
            for name, one in items
            if name != "type"
        )

    def field(self, name: str, value: object) -> str:
        return format_value(value) if command_of(value) else describe_name(value)

    def caption(self, message: Mapping[str, Any]) -> Caption:
        return Caption("", self.fields(message))

    def proposed(self, data: object) -> tuple[object, ...]:
        """Return the value whose colour a message or a stored item has, if there is one."""
        return ()

    def is_heartbeat(self, entry: Entry) -> bool:
        """Whether short diagrams leave out this message or timer."""
        return False

    def effect(self, entry: Entry) -> tuple[str, Text]:
        """Return the letter for what a node did, which may be empty, and the words."""
        if "says" in entry:  # see `Readable`
            return "", (shortened(entry["says"]),)
        item = truncate(stored_item({key: entry[key] for key in ("item", "key") if key in entry}))
        if entry.get("deleted"):
            return "", (f"deletes {item}",)
        return "", (f"stores {item}", f" = {describe_data(entry.get('value'))}")
