"""The parent process: an ordinary simulation that keeps pace with the wall clock.

It runs the clients, the faults, the checks and the metrics. Its servers' machines are stand-ins:
they run no node, and turn a start into a fork, a crash into SIGKILL and a pause into SIGSTOP.
"""

import gc
import os
from contextlib import ExitStack, closing
from functools import partial
from itertools import count

from experiments.real.codec import Codec
from experiments.real.log_file import LogFile
from experiments.real.orders import Orders
from experiments.real.processes import Children
from experiments.real.reports import TraceMerger
from experiments.real.server import CPU_LIMIT_SIGNAL, Files, Server, Shared
from experiments.real.transport import Datagram, Transport
from experiments.real.wall_clock import Lag, WallClock
from paxos_des import InputError
from paxos_des.cluster.cluster import Cluster
from paxos_des.node import Write
from paxos_des.scenario.protocol.expected_reports import may_recover
from paxos_des.sim.machine import Machine
from paxos_des.sim.storage import When

POLL_US = 10_000
"""How often the parent reads the servers' reports, at least."""
_EVENTS_PER_START = 2**32
"""Each start of a server numbers its events in a range of its own, above those of the parent."""
_REPLACED = ("start", "crash", "pause", "resume")


class RealCluster:
    """Moves the servers of a cluster that has yet to start into processes. `cleanup` ends them."""

    def __init__(self, cluster: Cluster, cleanup: ExitStack) -> None:
        self.cluster, self._env = cluster, cluster.env
        self.lag = Lag()
        self._codec, self._clock, self._merger = Codec(), WallClock(), TraceMerger(cluster)
        gc.freeze()  # a full garbage collection would stall a process for tens of milliseconds
        cleanup.callback(gc.unfreeze)
        self._transport = cleanup.enter_context(closing(Transport(cluster, self._codec)))
        self._transport.open()
        self._orders = cleanup.enter_context(closing(Orders(cluster, self._codec)))
        self._files: dict[str, Files] = {}  # of the servers that have a process
        cleanup.callback(self._close_files)
        self._children = cleanup.enter_context(closing(Children()))
        self._durable: dict[str, list[Write]] = {}  # what was in the files of earlier processes
        self._starts = count(1)
        self._is_paced = False
        self._due_us = 0  # when the parent's current work was due
        for name in cluster.roster.names:
            self._make_stand_in(cluster.machines[name])
        cluster.on_load(self._skip_eventually)

    def count_drops(self) -> int:
        """Return how many datagrams the full socket of a live process has lost."""
        return self._merger.drops + self._transport.count_drops()

    def _skip_eventually(self) -> None:
        """Keep the protocol's `eventually` functions from seeing the stand-ins."""
        if (watch := self.cluster.eventually) is not None:
            watch._functions.clear()
            self.cluster.eventually = self.cluster.stop_condition.is_decided = None

    # Keeping pace.

    def _begin_pacing(self, _: None) -> None:
        self._clock.start()
        self._pace(None)

    def _pace(self, _: None) -> None:
        """Wait until a call is due or a response arrives, and let the simulation catch up."""
        env, clock = self._env, self._clock
        self._transport.send()
        if self._orders.are_new:
            self._orders.are_new = False
            self._transport.wake(self._children)
        self.lag.note_work(clock.now_us() - self._due_us)
        # The call for a given microsecond is made only once that microsecond is over.
        wake_us = min(env._queue[0][0] + 1, env.now + POLL_US)
        arrived = self._transport.receive(wake_us - clock.now_us())
        if (late_us := clock.now_us() - wake_us) >= 0:
            self.lag.note_wake_up(late_us)
        ended = self._children.reap()
        now_us = self._read_reports()
        self._due_us = min(wake_us, now_us)
        self.lag.note_work(now_us - self._due_us)  # the run may end before the next round
        for datagram in arrived:
            due_us = max(datagram.due_us, env.now)
            env.call_in_order(due_us, env.next_arrival(), self._deliver, datagram)
        for name, code in ended.items():  # after its reports, which may say why
            env.call_at(now_us, partial(_raise_for_exit, name), code)
        env.call_in_order(now_us, env.next_arrival(), self._pace, None)

    def _deliver(self, datagram: Datagram) -> None:
        client = self.cluster.machines[datagram.target]
        client.receive_late(self._merger.as_traced(datagram.envelope))

    def _read_reports(self) -> int:
        """Return a time up to which the causes of every report that was read have been read too."""
        now_us = self._clock.now_us()
        for files in self._files.values():
            for report in files.reports.read():
                self._merger.put(report)
        return now_us

    def _merge_reports(self) -> None:
        """Add what the servers have done so far to the trace, before the event of a fault."""
        self._merger.add_until(self._read_reports())

    # The stand-ins.

    def _make_stand_in(self, machine: Machine) -> None:
        durable = self._durable[machine.name] = []
        for method in _REPLACED:
            setattr(machine, method, partial(getattr(self, f"_{method}"), machine))
        vars(machine.stable_storage)["recover"] = durable.copy

    def _start(self, machine: Machine) -> None:
        machine.handle = lambda _: None
        if not self._is_paced:  # a call that `extend` schedules would wait for the warm start
            self._is_paced = True
            self._env.call_in_order(0, self._env.next_arrival(), self._begin_pacing, None)
        if machine.is_idle or machine._has_started:
            return
        machine._has_started = True
        _require_passive_constructor(machine)
        self._files[machine.name] = Files(LogFile(self._codec), LogFile(self._codec))
        first_index = next(self._starts) * _EVENTS_PER_START
        reader, writer = os.pipe()
        with open(reader, "rb") as started:  # noqa: PTH123 - a pipe has no path
            try:
                self._children.fork(
                    machine.name, partial(self._serve, machine, first_index, writer)
                )
            finally:
                os.close(writer)
            # Before the clock starts, the server would never report back.
            if machine.crashes and self._clock.now_us() >= 0 and self._limits_faults_by_recovery():
                started.read()
                self._merge_reports()

    def _limits_faults_by_recovery(self) -> bool:
        """Return whether the next fault depends on whether a restarted node begins a recovery."""
        injector = self.cluster.fault_injector
        if injector is None or injector.bound is None:
            return False
        return self.cluster.roster.has_recovery or may_recover(self.cluster.scenario.definition)

    def _serve(self, machine: Machine, first_index: int, started: int) -> None:
        """In the fork, turn the stand-in back into a machine, and run it."""
        for method in _REPLACED:
            delattr(machine, method)
        machine.handle = machine.processes.main.handle
        shared = Shared(self.cluster, self._clock, self._transport, self._orders)
        server = Server(shared, machine, self._files[machine.name])
        server.run(first_index, partial(os.close, started))

    def _crash(self, machine: Machine, when: When = "now") -> None:
        if when == "now" and machine.name in self._files:
            self._children.kill(machine.name)
            self._merge_reports()
            self._recover(machine.name)
        Machine.crash(machine, when)

    def _pause(self, machine: Machine) -> None:
        self._children.stop(machine.name)
        self._merge_reports()
        Machine.pause(machine)

    def _resume(self, machine: Machine) -> None:
        self._children.resume(machine.name)
        Machine.resume(machine)

    def _recover(self, name: str) -> None:
        """Read a killed server's disk, without the writes of a step that it has not reported."""
        with closing(self._files.pop(name)) as files:
            for batch in files.disk.read(until=self._merger.disk_bytes.pop(name, 0)):
                self._durable[name] += batch

    def _close_files(self) -> None:
        for files in self._files.values():
            files.close()


def _require_passive_constructor(machine: Machine) -> None:
    """Refuse a Paxos role that acts in `__init__`, which has run in the parent."""
    storage = machine.stable_storage
    if machine.timers._running or (storage is not None and storage.used_us >= 0):
        kind = type(machine.node).__name__
        message = f"a real run cannot write or set timers in {kind}.__init__: use on_start"
        raise InputError(message)


def _raise_for_exit(name: str, code: int) -> None:
    if code == -CPU_LIMIT_SIGNAL:
        message = f"a real run cannot continue, because {name} has exceeded handler_cpu_limit"
        raise InputError(message)
    how = f"was killed by signal {-code}" if code < 0 else f"exited with {code}"
    message = f"the process of {name} {how}"
    raise ChildProcessError(message)
