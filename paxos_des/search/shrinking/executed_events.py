"""Turns a failing run into a script: see `event_script`."""

from collections.abc import Callable
from functools import partial

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.simulation import Simulation
from paxos_des.names import NodeId
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.event_script import EventName, copy_numbers, name_of_event
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.disk import WriteBatch
from paxos_des.sim.events import (
    CrashEvent,
    DeliverEvent,
    DuplicateEvent,
    RestartEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
)
from paxos_des.sim.trace import Trace


def executed_events(failure: Failure) -> list[EventName]:
    """Replay a failure, and return the names of the events that happened, in order."""
    choices = ChoiceSource(None, failure.schedule)
    with Simulation(failure.scenario, choices, Trace("digest"), (failure.check,)) as simulation:
        recorder = _EventRecorder(simulation.cluster)
        simulation.run()
        simulation.trace.flush()
        return recorder.names()


class _EventRecorder:
    """Observes what nodes handle. In a timed run, that is not the order of the queue: a pump or a
    pause holds messages back, and an fsync may take no time.
    """

    def __init__(self, cluster: Cluster) -> None:
        # Before each crash is a place for the fsync that it interrupted.
        self._happened: list[EventName | DeliverEvent | None] = []
        self._interrupted: dict[NodeId, tuple[int, WriteBatch]] = {}
        self._restarted: set[NodeId] = set()  # since their last crash
        self._sent: dict[int, SendEvent] = {}
        self._disks = {name: one.disk for name, one in cluster.machines.items() if one.disk}
        for machine in cluster.machines.values():
            machine.trace_each_delivery()
        for name, disk in self._disks.items():
            disk.on_durable = partial(self._on_fsync, name, disk.on_durable)
        trace = cluster.trace
        trace.block_observers.append(self._on_block)
        trace.observe(DeliverEvent, self._happened.append)
        trace.observe(TimerEvent, self._on_timer)
        trace.observe(CrashEvent, self._on_crash)
        trace.observe(RestartEvent, self._on_restart)

    def names(self) -> list[EventName]:
        for node in self._disks:
            self._add_interrupted(node)
        copies = copy_numbers(
            ((event.index, target), event.node, target, event.message)
            for event in self._sent.values()
            if type(event) is SendEvent
            for target in event.to
        )
        names: list[EventName] = []
        delivered: dict[tuple[int, NodeId], int] = {}
        for event in self._happened:
            if isinstance(event, EventName):
                names.append(event)
            elif event is not None:
                sent, node = self._sent[event.message_id], event.node
                index = sent.message_id if isinstance(sent, DuplicateEvent) else sent.index
                name = name_of_event("deliver", node, sent.node, sent.message)
                before = delivered.setdefault((index, node), len(names))
                again = int(before != len(names))
                if again:
                    names[before] = names[before]._replace(action="double")
                names.append(name._replace(copy=copies[index, node], again=again))
        return names

    def _on_block(self, events: list[TraceEvent]) -> None:
        self._sent |= {event.index: event for event in events if isinstance(event, SendEvent)}

    def _on_timer(self, event: TimerEvent) -> None:
        self._happened.append(name_of_event("timer", event.node, "", event.timer))

    def _on_fsync(
        self, node: NodeId, go_on: Callable[[WriteBatch], object], batch: WriteBatch
    ) -> None:
        self._happened.append(name_of_event("fsync", node, "", batch))
        go_on(batch)

    def _on_crash(self, event: CrashEvent) -> None:
        self._add_interrupted(event.node)
        self._restarted.discard(event.node)
        batch = self._disks[event.node].batch_in_flight
        if batch is not None:
            self._interrupted[event.node] = len(self._happened), batch
        self._happened += (None, EventName("crash", event.node))

    def _on_restart(self, event: RestartEvent) -> None:
        self._restarted.add(event.node)
        self._happened.append(EventName("restart", event.node))

    def _add_interrupted(self, node: NodeId) -> None:
        """Add the fsync that the last crash interrupted, if the restart has found its data. With
        controlled scheduling, an fsync either completes or does not.
        """
        found = self._interrupted.pop(node, None)
        if found and node in self._restarted and self._disks[node].unacknowledged:
            place, batch = found
            self._happened[place] = name_of_event("fsync", node, "", batch)
