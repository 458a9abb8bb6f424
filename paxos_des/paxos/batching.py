"""Batching: the primary puts several commands into one slot, so that they share its messages."""

from collections import deque
from collections.abc import Sequence
from typing import TYPE_CHECKING

from paxos_des.node.runtime.commands import Batch, Command, commands_in
from paxos_des.node.runtime.timers import Timer
from paxos_des.paxos.reconfiguration import change_in

if TYPE_CHECKING:
    from paxos_des.paxos.leader import Leader

BATCH = Timer("batch")


class Batcher:
    """Collects commands until there are `batch_size`, or the first one has waited `batch_wait`.

    A change of acceptors gets a slot of its own, as its slot says when it takes effect.
    """

    def __init__(self, leader: "Leader") -> None:
        self.leader = leader
        self.commands: list[Command] = []

    def add(self, command: Command) -> None:
        leader, settings = self.leader, self.leader.settings
        if change_in(command) or not settings.batch_wait_us:
            leader.proposer.propose(command)
            return
        self.commands.append(command)
        if len(self.commands) == settings.batch_size:
            self.propose()
        elif len(self.commands) == 1:
            leader.set_timer_us(BATCH, settings.batch_wait_us)

    def propose(self) -> None:
        commands = [one for one in self.commands if not self.leader.is_done(one)]
        self.stop()
        if commands:
            self.leader.proposer.propose(_value_of(commands))

    def stop(self) -> None:
        self.commands.clear()
        self.leader.cancel_timer(BATCH)

    def fill(self, first: Command | Batch, waiting: deque[Command | Batch]) -> Command | Batch:
        """Return a value with as many of those as fit that wait behind it for a free slot."""
        commands = commands_in(first)
        while waiting and not (change_in(first) or change_in(waiting[0])):
            if len(commands) + len(commands_in(waiting[0])) > self.leader.settings.batch_size:
                break
            commands += commands_in(waiting.popleft())
        return _value_of([one for one in dict.fromkeys(commands) if not self.leader.is_done(one)])


def _value_of(commands: Sequence[Command]) -> Command | Batch:
    return commands[0] if len(commands) == 1 else Batch(tuple(commands))
