"""Which nodes have not learned everything yet, for `stop_when = "learned"`."""

from collections.abc import Callable
from typing import Protocol

from paxos_des.names import NodeId
from paxos_des.sim.events import LearnEvent, RestartEvent
from paxos_des.sim.trace import Trace


class LearningProgress(Protocol):
    """Observes what nodes learn."""

    awaits_answers: bool
    """Whether the run also waits for an answer to each request."""

    def who(self) -> list[NodeId]:
        """Return the nodes that lack something."""


class UnlearnedIndexes:
    """Which nodes lack, since their last restart, an index that any node has learned. Indexes need
    not start at 0 or follow each other.
    """

    awaits_answers = True

    def __init__(
        self, names: tuple[NodeId, ...], trace: Trace, on_change: Callable[[], object]
    ) -> None:
        self._on_change = on_change
        self._all: set[object] = set()
        self._learned: dict[NodeId, set[object]] = {name: set() for name in names}
        trace.observe(LearnEvent, self._on_learn)
        trace.observe(RestartEvent, self._on_restart)

    def who(self) -> list[NodeId]:
        return [name for name, learned in self._learned.items() if len(learned) < len(self._all)]

    def _on_learn(self, entry: LearnEvent) -> None:
        self._all.add(entry.slot)
        self._learned[entry.node].add(entry.slot)
        self._on_change()

    def _on_restart(self, entry: RestartEvent) -> None:
        if entry.node in self._learned:
            self._learned[entry.node].clear()
