"""A register on a primary, which copies all writes to its backups.

`Register` is correct: only the primary answers requests. In `FastRegister`, all nodes answer reads.
So a client may read an old value. Find such a run:

    paxos-des fuzz --protocol experiments/primary_backup.py:FastRegister --seeds 0:50 \
        --max-failures 1 --out found
    paxos-des show found/*.json
"""

from typing import Any, NamedTuple

from paxos_des import Node, Request

PRIMARY = "node-0"


class Copy(NamedTuple):
    writes: tuple[Request, ...]


def register(state: Any, operation: tuple[Any, ...]) -> tuple[Any, Any]:  # noqa: ANN401
    """Return the new state and the result of an operation."""
    return (state, state) if operation[0] == "read" else (operation[1], None)


class Register(Node):
    """The primary, or a backup."""

    operations = (("write", 1), ("write", 2), ("read",))
    model = register
    nodes_needed = "all"

    def on_start(self) -> None:
        self.writes = self.storage.log("writes")

    def on_request(self, request: Request) -> None:
        if self.name != PRIMARY:
            self.redirect(request, PRIMARY)
        elif request.operation[0] == "read":
            self.reply(request, self.value())
        else:
            if request not in self.writes:  # it may come twice
                self.writes.append(request)
                self.send(self.peers, Copy(tuple(self.writes)))
            self.reply(request)

    def value(self) -> object:
        return self.writes[-1].operation[1] if self.writes else None

    def on_message(self, _: str, copy: Copy) -> None:
        self.writes.extend(copy.writes[len(self.writes) :])


class FastRegister(Register):
    def on_request(self, request: Request) -> None:
        if request.operation[0] == "read":
            self.reply(request, self.value())
        else:
            super().on_request(request)
