"""How diagrams name the messages and the writes of a protocol."""

# ruff: noqa: ARG002 - a default does not need all that an override may need

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, NamedTuple

from paxos_des.node.values.requests import command_of
from paxos_des.report.snapshots import ObjectCopy, opened
from paxos_des.report.value_text import (
    KnownTexts,
    Text,
    describe_data,
    describe_name,
    format_value,
    message_type,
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
            f"{name}={self._describe(one)}" if name else describe_name(one)
            for name, one in items
            if name != "type"
        )

    def whole(self, message: object) -> str:
        """Return the type of a message, and its fields."""
        kind, fields = message_type(message), self.fields(message)
        return f"{kind} ({fields})".removesuffix(" ()") if " " in kind else f"{kind}({fields})"

    def _describe(self, value: object) -> str:
        return describe_data(value)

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
        return "", (f"stores {item}", f" = {self._describe(entry.get('value'))}")


class GivenWording(Wording):
    """Shows messages and writes as the nodes made them. The trace has lists in place of tuples."""

    def __init__(self, entries: Sequence[Entry], given: Mapping[int, object]) -> None:
        self._given = given  # by the index of an entry
        self._known = KnownTexts()  # a message and its parts appear in many rows
        self._indexes = {
            id(entry["message"]): entry.get("message_id", entry["index"])
            for entry in entries
            if "message" in entry
        }

    def _describe(self, value: object) -> str:
        return describe_data(value, known=self._known)

    def fields(self, message: object) -> str:
        given = opened(self._given.get(self._indexes.get(id(message), -1)))
        return super().fields(given.fields if type(given) is ObjectCopy else message)

    def effect(self, entry: Entry) -> tuple[str, Text]:
        value = self._given.get(entry["index"], entry.get("value"))
        return super().effect({**entry, "value": value})
