"""The step of a node at which a fault begins or ends, as a table says it.

{ node = "node-1", handles = "PreAcceptOk", sends = "Accept" }
"""

from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from paxos_des.node.runtime.commands import Operation, freeze
from paxos_des.scenario import parse
from paxos_des.scenario.parse import Text
from paxos_des.scenario.rules import Table
from paxos_des.sim.choices import canonical_json


class PlainValue(msgspec.Struct, frozen=True):
    """An operation, or the name of a timer. As JSON, `1` and `true` are not equal."""

    json: str

    @property
    def value(self) -> Operation:
        return freeze(self.to_dict())

    def to_dict(self) -> Any:  # noqa: ANN401 - as a file has it
        return msgspec.json.decode(self.json)


def plain_value(found: object, where: str) -> PlainValue:
    try:
        return PlainValue(canonical_json(freeze(found)))
    except ValueError:
        parse.reject(where, found, "a string, an integer, true, false, or a list of these")


AnyValue = parse.WrittenAs[PlainValue, "value", plain_value]


class Trigger(Table, frozen=True):
    """Which steps count. A key that is left out matches every step; `node` then any server."""

    node: Text = ""
    handles: Text = ""
    timer: AnyValue | None = None
    sends: Text = ""
    target: Text = ""
    nth: Annotated[int, Meta(ge=1, le=10**9)] | Literal["every"] = 1

    def __post_init__(self) -> None:
        if not (self.handles or self.timer or self.sends):
            parse.reject("", self.to_dict(), "a table with at least one of handles, timer, sends")
        if self.handles and self.timer:
            parse.reject("", self.to_dict(), "handles or timer: a step has only one cause")
        if self.target and not self.sends:
            parse.reject(
                "", self.to_dict(), "the key 'sends' too: 'to' is the receiver of a message"
            )

    @property
    def types(self) -> tuple[str, ...]:
        """The types of messages that it names."""
        return tuple(filter(None, (self.handles, self.sends)))

    def to_dict(self) -> dict[str, Any]:
        table = super().to_dict()
        if self.nth == 1:
            del table["nth"]
        return {key: value for key, value in table.items() if value != "" or key == "timer"}
