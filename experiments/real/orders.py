"""Lets the servers repeat what the parent's fault injector does to links, clocks and disks."""

from collections.abc import Callable
from typing import Any, NamedTuple

from experiments.real.codec import Codec
from experiments.real.log_file import LogFile
from paxos_des.cluster.cluster import Cluster
from paxos_des.sim.events import InvokeEvent

_EVERY_SERVER = "*"


class _Order(NamedTuple):
    server: str
    function: int  # its index in `Orders._functions`
    arguments: tuple[Any, ...]
    keywords: dict[str, Any]


class Orders:
    """Logs the parent's calls of some methods. A server repeats them on its copy of the cluster
    before it handles anything else.
    """

    def __init__(self, cluster: Cluster, codec: Codec) -> None:
        self._cluster = cluster
        self._log = LogFile[_Order](codec)
        self._functions: list[Callable[..., object]] = []
        self._server: str | None = None  # None in the parent
        self.are_new = False  # whether the servers should be woken up
        self._mirror(_EVERY_SERVER, cluster.network, "set_faults", "set_cut")
        self._mirror(_EVERY_SERVER, self, "_end_warm_up", "_add_alias")
        for name in cluster.roster.names:
            machine = cluster.machines[name]
            self._mirror(name, machine, "fail", "heal", "slow")
            self._mirror(name, machine.disk, "slow_by")
            if machine.clock is not None:
                self._mirror(name, machine.clock, "step", "set_rate")
        cluster.on_load(self._end_warm_up)
        if cluster.roster.client_pool is not None:
            cluster.trace.observe(InvokeEvent, self._add_alias)

    def _mirror(self, server: str, owner: object, *methods: str) -> None:
        for method in methods:
            setattr(owner, method, self._logged(server, getattr(owner, method)))

    def _logged(self, server: str, function: Callable[..., object]) -> Callable[..., object]:
        index = len(self._functions)
        self._functions.append(function)

        def call(*arguments: object, **keywords: object) -> object:
            if self._server is None:
                self._log.append(_Order(server, index, arguments, keywords))
                self._log.position = self._log.size  # a later fork inherits the effect
                self.are_new |= server != _EVERY_SERVER  # only these can affect a timer
            return function(*arguments, **keywords)

        return call

    def obey(self, server: str) -> None:
        """In a server's process, carry out the new orders."""
        self._server = server
        for order in self._log.read():
            if order.server in (server, _EVERY_SERVER):
                self._functions[order.function](*order.arguments, **order.keywords)

    def close(self) -> None:
        self._log.close()

    def _end_warm_up(self) -> None:
        self._cluster.network.is_lossless = False

    def _add_alias(self, event: InvokeEvent) -> None:
        """Note the name and number under which a client pool has sent a request."""
        pool, request = self._cluster.roster.client_pool, (event.node, event.command.sequence)
        assert pool is not None, event
        pool._aliases[request], pool.origins[event.known_as] = event.known_as, request
