"""A server's process: a fork of the parent, in which only that server's `Machine` runs."""

import signal
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any, NamedTuple

from experiments.real.log_file import LogFile
from experiments.real.orders import Orders
from experiments.real.reports import Report
from experiments.real.transport import Transport
from experiments.real.wall_clock import WallClock
from paxos_des import InputError, PromiseMade, VoteCast
from paxos_des.cluster.cluster import Cluster
from paxos_des.errors import RunawayError
from paxos_des.node import Write
from paxos_des.node.runtime.vote_reports import VoteRecorder
from paxos_des.node.values import copy_of
from paxos_des.sim.environment import ARRIVALS
from paxos_des.sim.machine import Machine

CPU_LIMIT_SIGNAL = signal.SIGVTALRM
"""It kills a server whose step exceeds `handler_cpu_limit`."""


class Shared(NamedTuple):
    """What a server inherits from the parent."""

    cluster: Cluster
    clock: WallClock
    transport: Transport
    orders: Orders


class Files(NamedTuple):
    """What one process of a server writes."""

    disk: LogFile[list[Write]]
    reports: LogFile[Report]

    def close(self) -> None:
        self.disk.close()
        self.reports.close()


class Server:
    """Runs a node from one start until it is killed."""

    def __init__(self, shared: Shared, machine: Machine, files: Files) -> None:
        self._cluster, self._clock, self._transport, self._orders = shared
        self._env, self._trace = self._cluster.env, self._cluster.trace
        self._machine = machine
        self._disk, self._reports = files
        self._drops = 0

    def run(self, first_index: int, on_started: Callable[[], object]) -> None:
        """Serve, and return only after reporting an error. Events count from `first_index`."""
        try:
            self._take_over(first_index)
            self._start()
            on_started()
            while True:
                self._step()
        except RunawayError:  # the node has exceeded a limit, and its events say so
            self._report(InputError(f"a real run cannot continue {self._machine.name}"))
        except (InputError, OSError) as error:
            self._trace.block.clear()  # it may be what could not be serialized
            self._report(error)
        except Exception as error:  # noqa: BLE001 - the parent prints it
            self._trace.block.clear()
            self._report(ChildProcessError(f"{self._machine.name} has ended with {error!r}"))

    def _take_over(self, first_index: int) -> None:
        """Drop the parent's clients, faults and checks, and connect the node to the real world."""
        trace, roster, machine = self._trace, self._cluster.roster, self._machine
        self._env.clear()
        self._env._is_running = False  # the parent has forked in the middle of its run
        trace.block.clear()
        trace.send_observers.clear()
        trace.observers.clear()
        trace.observers.default_factory = list
        trace.is_recording, trace.events = True, first_index
        vars(trace)["flush"] = lambda: None  # `_report` takes the events
        roster.invariants = {}
        roster.after_event = roster.on_started = roster.on_action = None
        roster._vote_recorder = _UnrankedVotes(roster.names)
        machine.on_change = lambda _: None
        machine.trace_each_delivery()
        self._transport.attach(machine.name)
        storage = machine.stable_storage
        assert storage is not None, machine.name
        storage.crashes_when = "now"
        # With a delay of 1 µs, the fsync follows in the next step, after any early messages.
        vars(storage.disk).update(_choose_delay=lambda *_: 1, _keep=self._fsync)
        storage.disk._is_open = True
        signal.signal(CPU_LIMIT_SIGNAL, signal.SIG_DFL)

    def _fsync(self, fsync: Any) -> None:  # noqa: ANN401 - a private class of `Disk`
        self._disk.append(fsync.batch.records)
        self._disk.sync()

    def _start(self) -> None:
        restarted_us = self._env.now
        self._clock.await_start()
        self._receive(0, not_before_us=restarted_us)  # the others came while the node was down
        self._drops = self._transport.count_drops()
        self._begin_step()
        self._machine._has_started = False
        self._machine.start()
        self._orders.obey(self._machine.name)
        self._end_step()

    def _step(self) -> None:
        """Wait for a message or a timer, and handle everything that is due."""
        env, queue = self._env, self._env._queue
        self._receive(queue[0][0] - self._clock.now_us() if queue else None)
        self._begin_step()
        self._orders.obey(self._machine.name)
        env.run(env.now + 1)
        self._end_step()

    def _receive(self, timeout_us: int | None, not_before_us: int = 0) -> None:
        env = self._env
        for due_us, _, envelope in self._transport.receive(timeout_us):
            if due_us >= not_before_us:
                heappush(env._queue, (due_us, env.next_arrival(), self._machine.receive, envelope))

    def _begin_step(self) -> None:
        """Advance the node to the wall clock. All that is overdue happens now, timers first."""
        env, queue = self._env, self._env._queue
        signal.setitimer(signal.ITIMER_VIRTUAL, self._cluster.scenario.handler_cpu_limit_us / 1e6)
        now_us = env._now = max(self._clock.now_us(), env.now)
        overdue = []
        while queue and queue[0][0] < now_us:
            overdue.append(heappop(queue))
        for _, order, function, argument in overdue:
            place = env.next_arrival() if order >= ARRIVALS else env.next_order()
            heappush(queue, (now_us, place, function, argument))

    def _end_step(self) -> None:
        self._report()
        self._transport.send(late_us=max(self._clock.now_us() - self._env.now, 0))

    def _report(self, error: Exception | None = None) -> None:
        events, drops = self._trace.block, self._transport.count_drops()
        if events or error or drops > self._drops:
            time_us = events[0].time_us if events else self._env.now
            self._reports.append(
                Report(
                    self._machine.name, time_us, events, self._disk.size, drops - self._drops, error
                )
            )
            events.clear()
            self._drops = drops


class _UnrankedVotes(VoteRecorder):
    """Validates promises and votes. Only the parent sees all ballots, so it ranks them."""

    def record(self, report: PromiseMade | VoteCast) -> Any:  # noqa: ANN401 - not the recorded form
        super().record(report)
        return copy_of(report)
