"""Removes tombstones, so that a deleted key takes no space."""

from typing import TYPE_CHECKING

import simpy

from .wire import Done, Fence, Invalidate, Remove, Steps

if TYPE_CHECKING:
    from .proposer import Proposer

PAUSE = 0.05
ATTEMPTS = 3


class Collector:
    def __init__(self, node: Proposer) -> None:
        self.node = node
        self.keys = simpy.Store(node.env)
        node.env.process(self.work())

    def schedule(self, key: str) -> None:
        if key not in self.keys.items:
            self.keys.put(key)

    def work(self) -> Steps[None]:
        while True:
            key = yield self.keys.get()
            for _ in range(ATTEMPTS):
                yield self.node.env.timeout(PAUSE)
                if (yield from self.collect(key)):
                    break

    def collect(self, key: str) -> Steps[bool]:
        """Return whether there is nothing left to do for this key."""
        node = self.node
        acceptors, proposers = node.acceptors, node.proposers

        # 1. Every acceptor holds the tombstone.
        changed = yield from node.change(key, lambda value: value, everywhere=True)
        if changed is None:
            return False
        if changed.register.value is not None:
            return True  # written again meanwhile
        ballot = changed.ballot

        # 2. Every proposer moves past it.
        moved = yield from node.ask(
            proposers, len(proposers), lambda call: Invalidate(call, ballot)
        )
        if moved is None:
            return False
        ages = {name: answer.age for name, answer in moved if isinstance(answer, Done)}

        # 3. Every acceptor rejects what is still in flight.
        if not (yield from node.ask(acceptors, len(acceptors), lambda call: Fence(call, ages))):
            return False

        # 4. Nothing depends on the tombstone any more.
        yield from node.ask(acceptors, len(acceptors), lambda call: Remove(call, key, ballot))
        return True
