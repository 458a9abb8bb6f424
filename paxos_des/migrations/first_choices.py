"""Scenario values that only files of version 0.1.0 need.

With `transport = "first-come"`, datagrams and timers due in the same microsecond are handled in
creation order. `"shuffled"` randomises their order.

The `disk_faults` keys `corrupt`, `fsync_fails` and `misdirected` are, respectively, the
probabilities that a crash corrupts a record, an fsync fails, and an fsync writes to the wrong
location.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from paxos_des.names import NodeId
from paxos_des.sim.choices import Kind, Name, probability_threshold, stream_id
from paxos_des.sim.disk import Disk, DiskFaultModel, WriteBatch, batch_name
from paxos_des.sim.environment import ARRIVALS
from paxos_des.sim.events import SendEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import Link, Network, Receiver
from paxos_des.sim.storage import StableStorage

if TYPE_CHECKING:
    from paxos_des.scenario.rules import DiskFaults

_RANKS = 2**16


class FirstComeNetwork(Network):
    """In one microsecond, messages and timers are handled in the order in which they were made."""

    _rank = 0

    def connect(self, receivers: Mapping[NodeId, Receiver]) -> None:
        super().connect(receivers)
        self.draw_anew(singly=True)
        next_order = self.env.next_order
        self.env.next_arrival = lambda: next_order() + self._rank * ARRIVALS

    def _schedule(self, link: Link, envelope: SendEvent, delay_us: int, **_: bool) -> None:
        # Readers of the trace cannot infer this order, so each message gets a `deliver` event.
        super()._schedule(link, envelope, delay_us, is_late=True)
        self._rank = 0


class ShuffledNetwork(FirstComeNetwork):
    """Messages that arrive in the same microsecond are handled in the order of random ranks."""

    def _choose_delay(self, link: Link, kind: Kind, number: int, name: Name) -> int:
        tie: Kind = "tie" if kind == "delay" else "duplicate-tie"
        random = self.choices.random
        drawn = 0 if random is None else random.bits(stream_id(tie, link.place), number) % _RANKS
        self._rank = self.choices.answer(tie, link.place, name, drawn, 0, range(_RANKS))
        return super()._choose_delay(link, kind, number, name)


NETWORKS = {"datagram": Network, "first-come": FirstComeNetwork, "shuffled": ShuffledNetwork}


class UnreliableDisk(Disk):
    """Each fsync may fail or be misdirected, and each crash may corrupt a record."""

    faults: "DiskFaults"

    @classmethod
    def install(cls, storage: StableStorage, model: DiskFaultModel, faults: "DiskFaults") -> Disk:
        """Replace a disk that has not been used yet."""
        old = storage.disk
        disk = storage.disk = cls(old._env, old._choices, old.node, model, old.on_durable)
        disk.on_failed, disk.faults = old.on_failed, faults
        return disk

    def crash(self) -> None:
        super().crash()
        name = (f'{{"crash":"{self.node}"}}', self._crashes)
        self.corrupt(self._choose_record("corrupt", self.faults.corrupt, self._crashes, name))

    def _choose_delay(self, number: int, batch: WriteBatch) -> int:
        choices, place, delay_us = self._choices, self._place, self._default_us
        name = choices.name_next(place, batch, batch_name)
        below = probability_threshold(self.faults.fsync_fails)
        if choices.happens("fsync-fails", place, number, below, name):
            self.fail_next()
        if not batch.is_rewrite and (
            back := self._choose_record("misdirected", self.faults.misdirected, number, name)
        ):
            self.misdirect_next_write(back)
        if choices.random is not None:
            delay_us = self._delays.sample(choices.random.bits(self._stream, number))
        return int(choices.answer("fsync", place, name, delay_us, self._default_us))

    def _choose_record(self, kind: Kind, probability: float, number: int, name: Name) -> int:
        """Return which record is damaged, counted from the end; 0 for none."""
        random, stream = self._choices.random, stream_id(kind, self._place)
        drawn, size = 0, len(self._records)
        if random and size and random.bits(stream, 2 * number) < probability_threshold(probability):
            drawn = 1 + random.bits(stream, 2 * number + 1) % size
        return int(self._choices.answer(kind, self._place, name, drawn, 0, range(size + 1)))


def use_disk(machine: Machine, model: DiskFaultModel, faults: "DiskFaults") -> Disk:
    disk = machine.use_disk(model)
    if faults.corrupt or faults.fsync_fails or faults.misdirected:
        assert machine.stable_storage is not None, machine.name
        return UnreliableDisk.install(machine.stable_storage, model, faults)
    return disk
