"""A cheap proof that a client history is linearizable, built while the run goes on.

The proof is an order of all operations: that in which replicas apply the commands. A command takes
its place in this order as late as possible, when it or a later one is answered. A read may also
have its place wherever its result is right between its invocation and its completion, because the
primary answers reads under a lease from its own state.

If every result is right in this order, the history is linearizable. If one is not, nothing is
proved: another order may exist, and a search must decide.
"""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from typing import Any

from paxos_des.checks.linearizability.models import (
    Action,
    Model,
    apply,
    changes_nothing,
    parse_operation,
)
from paxos_des.checks.replicas import CommandId
from paxos_des.node.runtime.commands import commands_in
from paxos_des.node.runtime.events import ApplyEvent
from paxos_des.node.values import same_value
from paxos_des.sim.events import CompleteEvent, InvokeEvent


@dataclass(slots=True)
class _Open:
    """An operation that may still take its place. `results` are those that it can have: of a read,
    one for each value since its invocation; of a change, one when it has taken its place.
    """

    key: str
    action: Action
    is_applied: bool = False
    results: list[Any] = field(default_factory=list)


class LinearizationWitness:
    """The proof up to now: it `holds` while the history is proved linearizable."""

    def __init__(self, model: Model) -> None:
        self.holds = not callable(model)  # replicas execute only our own models
        self._model = model
        self._states: dict[str, Any] = defaultdict(tuple if model == "list" else lambda: None)
        self._open: dict[CommandId, _Open] = {}
        self._reads: dict[str, dict[CommandId, _Open]] = defaultdict(dict)
        # The changes that a replica has applied, and that have not taken their places.
        self._applied = deque[_Open]()
        self._next_slot = 0

    def on_invoke(self, entry: InvokeEvent) -> None:
        command = entry.command
        command_id = (command.client, command.sequence)
        if self.holds and command_id not in self._open:
            it = self._open[command_id] = _Open(*parse_operation(self._model, command.operation))
            if changes_nothing(it.action):
                it.results.append(apply(self._states[it.key], it.action)[1])
                self._reads[it.key][command_id] = it

    def on_apply(self, entry: ApplyEvent) -> None:
        """Add a slot when the first replica applies it."""
        if entry.slot != self._next_slot:
            # If all replicas skipped a slot, the order is not known.
            self.holds = self.holds and entry.slot < self._next_slot
            return
        self._next_slot += 1
        for command in commands_in(entry.value):
            it = self._open.get((command.client, command.sequence))
            if it is not None and not it.is_applied and not changes_nothing(it.action):
                it.is_applied = True
                self._applied.append(it)

    def on_complete(self, entry: CompleteEvent) -> None:
        command_id = (entry.command.client, entry.command.sequence)
        it = self._open.get(command_id)
        if it is None or not self.holds or entry.outcome == "info":
            return  # if its outcome is unknown, it may still take effect
        if entry.outcome == "ok":
            while not any(same_value(result, entry.result) for result in it.results):
                if not self._applied:
                    self.holds = False
                    return
                self._place(self._applied.popleft())
        elif it.is_applied:
            self.holds = False  # it has failed, so it must not take effect
        del self._open[command_id]
        self._reads[it.key].pop(command_id, None)

    def on_given_up(self, command_id: CommandId) -> None:
        """Let an operation take its place now if a replica has applied it, and else never."""
        it = self._open.pop(command_id, None)
        if it is not None:
            while it.is_applied and not it.results:
                self._place(self._applied.popleft())
            self._reads[it.key].pop(command_id, None)

    def _place(self, it: _Open) -> None:
        """Let the next change take effect."""
        self._states[it.key], result = apply(self._states[it.key], it.action)
        it.results = [result]
        for read in self._reads[it.key].values():
            read.results.append(apply(self._states[it.key], read.action)[1])
