"""Protocols whose nodes hold data that is hard to show."""

from dataclasses import dataclass
from typing import Any

from paxos_des import Node


class Stubborn:
    """An object that cannot be shown."""

    def __repr__(self) -> str:
        raise ValueError


@dataclass
class Link:
    before: "Link | None"


class Odd(Node):
    """Has attributes of all kinds, which change, and fails in the end."""

    def on_start(self) -> None:
        self.count = 0
        self.itself: dict[str, Any] = {}
        self.itself["itself"] = self.itself
        self.chain: Link | None = None
        self.stubborn = Stubborn()
        self.surrogate = "\ud800"
        self.seen: set[tuple[int, str]] = set()
        self.set_timer("next", 0.001)

    def on_timer(self, _: Any) -> None:  # noqa: ANN401
        self.count += 1
        self.chain = Link(self.chain)
        self.surrogate += "x"
        self.seen.add((self.count, self.name))
        assert self.count < 500
        self.set_timer("next", 0.001)


@dataclass(frozen=True)
class Hello:
    number: int


class Greeter(Node):
    """`node-0` fails because of what `node-2` sends, which changes no state."""

    def on_start(self) -> None:
        if self.name != "node-0":
            self.send("node-0", Hello(self.nodes.index(self.name)))

    def on_message(self, _: str, message: Hello) -> None:
        assert message.number != 2


class Idle(Node):
    """Does nothing."""
