"""Narrows a simulated history with what the nodes have sent, so that a short search explains it.

The network mixes the answers to concurrent requests, and a request that has timed out may or may
not have taken effect, so the clients' view alone can leave too many orders to try. In a narrower
history, operations have shorter intervals, and some with unknown outcome never take effect. Any
order that explains it also explains the real one. If there is none, that proves nothing: a reply
that no client has received cannot make a history wrong.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from paxos_des.checks.linearizability.log_order import LogOrder
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.node.values import same_value
from paxos_des.sim.events import CompleteEvent, InvokeEvent, SendEvent


@dataclass(slots=True)
class TracedOperation:
    """The trace entries of an operation."""

    invoke: InvokeEvent
    complete: CompleteEvent | None = None
    """Its outcome is `info` only if operations end when they time out."""
    replies: tuple[SendEvent, ...] = ()  # that were sent before it completed
    is_refused: bool = False  # by some node; another one may still have executed it

    def as_seen(self) -> ClientOperation:
        """Return what its client knows."""
        invoke, complete = self.invoke, self.complete
        command = invoke.command
        asked = command.client, command.sequence, command.operation, invoke.index
        if complete is None:
            return ClientOperation(*asked)
        if complete.outcome == "ok":
            return ClientOperation(*asked, complete.index, complete.result)
        return ClientOperation(*asked, given_up=complete.index)

    def until_answered(self, *, with_lost: bool) -> ClientOperation:
        """Return it as if it had completed when a node first sent its result. `with_lost` also
        counts a reply that never reached the client.
        """
        it = self.as_seen()
        for reply in self.replies:
            result = reply.message.result
            if it.completed is not None:
                if reply is self.replies[-1] or same_value(result, it.result):
                    return replace(it, completed=reply.index)
            elif with_lost and (it.given_up is None or reply.index <= it.given_up):
                return replace(it, completed=reply.index, result=result, given_up=None)
        return it


def likely_histories(
    history: Sequence[TracedOperation], log: LogOrder
) -> Iterator[list[ClientOperation]]:
    """Yield histories in which each reply completes its request, the narrowest one first."""
    answered = [one.until_answered(with_lost=True) for one in history]
    if logged := log.narrow(answered):
        yield logged
    yield (certain := [it for it in answered if it.completed is not None])
    pairs = zip(answered, history, strict=True)
    unrefused = [it for it, one in pairs if it.completed is not None or not one.is_refused]
    if len(unrefused) > len(certain):
        yield unrefused


def cautious_histories(
    history: Sequence[TracedOperation], log: LogOrder
) -> Iterator[list[ClientOperation]]:
    """Yield histories that trust only the replies that clients have received."""
    answered = [one.until_answered(with_lost=False) for one in history]
    if logged := log.narrow(answered):
        yield logged
    yield answered
