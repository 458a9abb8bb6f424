"""What servers report, and how the parent merges it into one trace.

A server works in steps. It reports all events of a step at once, before any of the step's messages
leave. A step that a kill interrupts before its report has therefore affected no other node, and the
parent also discards its writes. The checks thus see everything that a node's next start relies on.
"""

from heapq import heappop, heappush
from itertools import count
from typing import NamedTuple

from msgspec.structs import astuple, replace

from paxos_des import InputError, PromiseMade, VoteCast
from paxos_des.cluster.cluster import Cluster
from paxos_des.sim import events
from paxos_des.sim.events import SendEvent, TraceEvent


class Report(NamedTuple):
    """One step of a server."""

    server: str
    time_us: int  # when the step began
    events: list[TraceEvent]
    disk_bytes: int  # the size of the server's file after the step
    drops: int  # how many datagrams its full socket has lost since the last report
    error: Exception | None = None  # why the process ends


class TraceMerger:
    """Adds reports to the parent's trace in the order of their times, so that the usual checks and
    metrics see them.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._waiting: list[tuple[int, int, Report]] = []  # a heap
        self._numbers = count()
        self._send_indexes: dict[int, int] = {}  # in the trace, by the index that the server used
        self.disk_bytes: dict[str, int] = {}  # by server, as last reported
        self.drops = 0

    def put(self, report: Report) -> None:
        """Add a report when the parent's simulated time reaches it."""
        env = self._cluster.env
        heappush(self._waiting, (report.time_us, next(self._numbers), report))
        env.call_at(max(report.time_us, env.now), self.add_until, report.time_us)

    def add_until(self, until_us: int) -> None:
        while self._waiting and self._waiting[0][0] <= until_us:
            *_, report = heappop(self._waiting)
            self.disk_bytes[report.server] = report.disk_bytes
            self.drops += report.drops
            for event in report.events:
                self._add(event)
            # After a violation, the verdict is more useful than the error.
            if report.error is not None and not self._cluster.env.has_stopped:
                raise report.error

    def as_traced(self, envelope: SendEvent) -> SendEvent:
        """Return a server's message with the index that it has in the trace."""
        return replace(envelope, index=self._send_indexes[envelope.index])

    def _add(self, event: TraceEvent) -> None:
        cluster = self._cluster
        machine = cluster.machines[event.node]
        if isinstance(event, events.DeliverEvent | events.DropEvent | events.DuplicateEvent):
            index = self._send_indexes.get(event.message_id, event.message_id)  # or a client's
            event = replace(event, message_id=index)
        match event:
            case events.FailEvent() | events.HealEvent():
                pass  # the parent has recorded the fault itself
            case SendEvent():
                self._add_send(event)
            case events.DurableEvent():
                machine.report_durable(((event.item, event.key, event.value, event.deleted),))
                storage = machine.stable_storage
                if storage is not None and storage.crashes_when != "now":
                    storage._crash_soon()  # a signal cannot hit the write any more precisely
            case events.EmitEvent(what=PromiseMade() | VoteCast() as vote):
                machine.record_emitted(self._ranked(vote))
            case events.EmitEvent():
                machine.record_emitted(event.what)
            case events.RecoveringEvent() | events.RecoveredEvent():
                machine.set_recovering(is_recovering=isinstance(event, events.RecoveringEvent))
            case _:
                if isinstance(event, events.LearnEvent):
                    self._note_learned(event)
                _, _, *fields = astuple(event)
                cluster.trace.add(type(event), cluster.env.now, *fields)

    def _ranked(self, vote: PromiseMade | VoteCast) -> object:
        try:
            return self._cluster.roster.vote_recorder.record(vote)
        except TypeError as error:
            message = f"a real run cannot compare the ballots of different nodes: {error}"
            raise InputError(message) from None

    def _note_learned(self, event: events.LearnEvent) -> None:
        roster = self._cluster.roster
        roster.learned[event.node].setdefault(event.slot, event.value)
        roster.has_logs |= type(event.slot) is not int
        if roster.first_learned_us is None:
            roster.first_learned_us = self._cluster.env.now

    def _add_send(self, event: SendEvent) -> None:
        """Do the bookkeeping of `Network.send`."""
        trace, network = self._cluster.trace, self._cluster.network
        self._send_indexes[event.index] = trace.events
        event = replace(event, index=trace.events, time_us=self._cluster.env.now)
        trace.events += 1
        if trace.is_recording:
            trace.block.append(event)
        if isinstance(event, events.DuplicateEvent):
            return
        network.sent_by_type[type(event.message)] += len(event.to)
        for target in event.to:  # otherwise, a restarted server would repeat its random delays
            outcomes = network._outcomes[event.node][target] or network._refill(event.node, target)
            outcomes.pop()
        for observer in trace.send_observers + trace.observers[type(event.message)]:
            observer(event)
