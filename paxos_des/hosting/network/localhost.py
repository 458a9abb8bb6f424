"""The ports of `localhost`, if nodes share it: see `Program.shares_localhost`."""

import errno
from typing import TYPE_CHECKING
from weakref import ref

from paxos_des.hosting.gaps import gap_unless_caught, os_error
from paxos_des.hosting.hosted_state import HostedState
from paxos_des.hosting.network.host_names import LOOPBACK, Address

if TYPE_CHECKING:
    from paxos_des.hosting.network.sockets import SocketTable


class SharedLocalhost:
    """One node's view. Packets still have the addresses of nodes, so they use the links."""

    def __init__(self, hosted: HostedState, own: str) -> None:
        self._hosted, self._own = hosted, own
        # By type and port: the address and the sockets of the life that has bound it last.
        self._binders = hosted.localhost_ports

    def holder(self, kind: int, port: int) -> "SocketTable | None":
        """Return the sockets of the node that has a port open."""
        table = self._live_binder(kind, port)
        return table if table is not None and (kind, port) in table.bound else None

    def _live_binder(self, kind: int, port: int) -> "SocketTable | None":
        table: SocketTable | None = (
            found[1]() if (found := self._binders.get((kind, port))) else None
        )
        return (
            table if table and table.system.machine.is_up and not table.system.has_ended else None
        )

    def bind(self, table: "SocketTable", kind: int, port: int) -> None:
        if (other := self.holder(kind, port)) is not None:
            advice = "with shares_localhost, give each node its own"
            what = f"port {port} at the same time as {other.system.name} ({advice})"
            raise gap_unless_caught(os_error(errno.EADDRINUSE), what)
        self._binders[kind, port] = self._own, ref(table)

    def route(self, kind: int, target: Address) -> Address:
        """Return where a packet goes. The sender's own kernel refuses a port without a node."""
        table = self._live_binder(kind, target[1]) if target[0] == LOOPBACK else None
        if table is None or table.own == self._own:
            return target
        self._hosted.has_shared_localhost = True
        return table.own, target[1]

    def shown(self, kind: int, peer: Address) -> Address:
        """Return the address of a peer as the library sees it."""
        binder = self._binders.get((kind, peer[1]))
        return (LOOPBACK, peer[1]) if binder and binder[0] == peer[0] else peer
