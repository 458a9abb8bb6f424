"""`client_pool`: one client machine acts as a pool of clients, each with one request at a time.

Requests are sent at the same times, on the same links and to the same nodes as without a pool. Only
the protocol sees the difference: a request that overlaps others has another `client` and `number`.
Messages and trace events keep the machine's name and sequence number.
"""

from collections import Counter, defaultdict, deque

from paxos_des.names import NodeId
from paxos_des.node.runtime.events import CompleteEvent

RequestId = tuple[NodeId, int]


class ClientPool:
    """The pools of all client machines of a run. They survive a machine's crash."""

    def __init__(self, machines: int) -> None:
        self._clients = machines
        self._idle: defaultdict[NodeId, deque[NodeId]] = defaultdict(deque)  # by machine
        self._numbers: Counter[NodeId] = Counter()
        self._aliases: dict[RequestId, RequestId] = {}
        self.origins: dict[RequestId, RequestId] = {}
        """The machine and sequence number behind each alias."""

    @property
    def name_count(self) -> int:
        """How many client names the protocol has seen."""
        return len(self._numbers)

    def alias(self, machine: NodeId, sequence: int) -> RequestId:
        """Return the client and number that the protocol sees. The first call chooses them."""
        if (request := (machine, sequence)) not in self._aliases:
            client = self._take_client(machine)
            alias = self._aliases[request] = client, self._numbers[client]
            self._numbers[client] += 1
            self.origins[alias] = request
        return self._aliases[request]

    def on_complete(self, entry: CompleteEvent) -> None:
        client, _ = self.alias(entry.node, entry.command.sequence)
        self._idle[entry.node].append(client)

    def _take_client(self, machine: NodeId) -> NodeId:
        """Return the client that has been idle longest: it may hold a lock that it must release."""
        if not self._numbers[machine]:
            return machine
        if self._idle[machine]:
            return self._idle[machine].popleft()
        self._clients += 1
        return f"client-{self._clients - 1}"
