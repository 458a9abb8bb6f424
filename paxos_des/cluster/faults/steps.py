"""The *steps* of a run: what a node has handled, and a message that it sends because of that."""

from collections.abc import Callable, Iterable

import msgspec

from paxos_des.names import NodeId
from paxos_des.node.runtime.timers import Timer
from paxos_des.sim.events import DuplicateEvent, SendEvent
from paxos_des.sim.machine import Machine


class SendStep(msgspec.Struct, frozen=True):
    """A message that is about to leave a node.

    `cause` is the message or the `Timer` that the node has handled. It is None for anything else,
    such as the node's start.
    """

    node: NodeId
    cause: object
    targets: tuple[NodeId, ...]
    message: object
    is_early: bool = False  # it leaves before earlier writes are durable
    sender: NodeId = ""  # of the cause, if that is a message


def watch_steps(machines: Iterable[Machine], on_step: Callable[[SendStep], object]) -> None:
    """Call a function just before each message leaves one of the machines, which must not have
    started. This does not change the run.
    """
    for machine in machines:
        _watch(machine, on_step)


def _watch(machine: Machine, on_step: Callable[[SendStep], object]) -> None:
    # A message that waits for the disk leaves when the node may have handled others.
    send, output = machine.transmit, machine.outbox or machine

    def transmit(source: NodeId, targets: tuple[NodeId, ...], message: object) -> None:
        (cause,), sender = output.cause, ""
        if type(cause) is SendEvent or type(cause) is DuplicateEvent:
            cause, sender = cause.message, cause.node
        elif type(cause) is not Timer:
            cause = None
        on_step(SendStep(source, cause, targets, message, machine.is_sending_early, sender))
        send(source, targets, message)

    machine.transmit = transmit
