"""Finds the trace entries that prove a violation."""

from collections.abc import Hashable
from contextlib import suppress

from paxos_des.checks.check import Observers
from paxos_des.node.runtime.commands import commands_in
from paxos_des.node.runtime.events import ApplyEvent
from paxos_des.sim.events import CompleteEvent, LearnEvent


class Evidence:
    """The numbers of the trace entries in which something happened first.

    Kept for every event, they would take half of the memory of a long run. So an ordinary run does
    not call the `observers`, and then nothing is known here: a violation has its own entry as the
    only evidence. `Run.violations` repeats the run with them.
    """

    def __init__(self) -> None:
        self._numbers: dict[tuple[Hashable, ...], int] = {}

    def number_of(self, *fact: Hashable) -> int:
        """Return the number of an entry, or -1 if it is not known.

        There are these facts:

        - `"learn", slot` and `"learn", slot, node`: any leader, or this one, has learned the slot;
        - `"answer", slot`: a client was told that its command is chosen there;
        - `"effect", client, sequence`: a replica has applied this command.
        """
        return self._numbers.get(fact, -1)

    def observers(self) -> Observers:
        return {
            LearnEvent: self._on_learn,
            CompleteEvent: self._on_complete,
            ApplyEvent: self._on_apply,
        }

    def _add(self, number: int, *fact: Hashable) -> None:
        self._numbers.setdefault(fact, number)

    def _on_learn(self, entry: LearnEvent) -> None:
        self._add(entry.index, "learn", entry.slot)
        self._add(entry.index, "learn", entry.slot, entry.node)

    def _on_complete(self, entry: CompleteEvent) -> None:
        with suppress(TypeError):  # a variant may send a list in place of the slot
            self._add(entry.index, "answer", entry.slot)

    def _on_apply(self, entry: ApplyEvent) -> None:
        for command in commands_in(entry.value):
            self._add(entry.index, "effect", command.client, command.sequence)
