"""Disks of tests, and writes of no meaning."""

from collections.abc import Iterable

from paxos_des.node import Write
from paxos_des.sim.choices import (
    Choice,
    ChoiceKey,
    ChoiceSource,
    Kind,
    RecordChoices,
    canonical_json,
)
from paxos_des.sim.delays import Constant
from paxos_des.sim.disk import CorruptDisk, Disk, DiskFaultModel, WriteBatch
from paxos_des.sim.environment import DeterministicEnvironment

NODE = "acceptor-0"


def notes(*numbers: int) -> list[Write]:
    """Return a write for each number."""
    return [(("notes", number, "", False),) for number in numbers]


class Desk:
    """A disk, and what it reported."""

    def __init__(
        self,
        model: DiskFaultModel | int = 0,
        *,
        seed: int | None = None,
        schedule: Iterable[Choice] = (),
        remember: RecordChoices = "nothing",
    ) -> None:
        self.env = DeterministicEnvironment()
        self.choices = ChoiceSource(seed, schedule, remember=remember)
        self.done: list[tuple[int, list[Write]]] = []
        self.batches: list[WriteBatch] = []
        self.failed: list[int] = []
        if isinstance(model, int):
            model = DiskFaultModel(fsync=Constant(model))
        self.disk = Disk(self.env, self.choices, NODE, model, self._record)
        self.disk.on_failed = self._fail

    def _record(self, batch: WriteBatch) -> None:
        self.batches.append(batch)
        self.done.append((self.env.now, batch.records))

    def _fail(self) -> None:
        self.failed.append(self.env.now)
        self.disk.crash()

    @property
    def acknowledged(self) -> list[Write]:
        return [record for _, records in self.done for record in records]

    def append(self, *numbers: int) -> None:
        for record in notes(*numbers):
            self.disk.append(record)

    def until(self, at_us: int) -> None:
        """Run up to that instant, with all calls that are due then."""
        self.env.call_at(at_us, lambda _: self.env.stop(), None)
        self.env.run()

    def restart(self) -> list[Write] | CorruptDisk:
        self.disk.crash()
        return self.disk.recover()


def of_crash(kind: Kind, answer: int, copy: int = 1) -> Choice:
    return Choice(ChoiceKey(kind, (NODE,), canonical_json({"crash": NODE}), copy), answer)


def of_append(kind: Kind, number: int, answer: int, copy: int = 1) -> Choice:
    what = {"append": {"item": "notes", "key": number}}
    return Choice(ChoiceKey(kind, (NODE,), canonical_json(what), copy), answer)
