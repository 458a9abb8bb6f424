"""A snapshot is reused only while a new one would be the same."""

from collections import OrderedDict, deque
from dataclasses import dataclass
from types import SimpleNamespace

import pytest
import simpy

from paxos_des.report.change_probe import ChangeProbe
from paxos_des.report.snapshots import Copier, is_same

pytestmark = pytest.mark.smoke


@dataclass
class Plain:
    x: int = 0


@dataclass(slots=True)
class Slotted:
    x: int = 0


def probe_and_snapshot(value):
    copier = Copier(has_private=True)
    copier.probe = ChangeProbe()
    snapshot = copier.copy({"nested": (value,)})
    copier.probe.start()
    return copier.probe, snapshot


CHANGES = [
    (list, lambda it: it.append(1)),
    (set, lambda it: it.add(1)),
    (bytearray, lambda it: it.append(1)),
    (lambda: [[1], []], lambda it: it[1].append(it[0].pop())),
    (lambda: {"a": 1}, lambda it: it.update(a=True)),
    (lambda: {"a": 1}, lambda it: it.update(b=it.pop("a"))),
    (lambda: OrderedDict(a=1, b=1), lambda it: it.move_to_end("a")),
    (lambda: deque([1, 2]), deque.rotate),
    (Plain, lambda it: setattr(it, "x", 1)),
    (Plain, lambda it: setattr(it, "__dict__", {"x": 1})),
    (Slotted, lambda it: setattr(it, "x", 1)),
    (Slotted, lambda it: delattr(it, "x")),
    (SimpleNamespace, lambda it: setattr(it, "x", 1)),
    (lambda: simpy.Store(simpy.Environment()), lambda it: it.put(1)),
    (lambda: simpy.Resource(simpy.Environment()), lambda it: it.request()),
    (lambda: simpy.Environment().timeout(0), lambda it: it.env.run()),
]


@pytest.mark.parametrize(("make", "change"), CHANGES)
def test_every_change_that_a_snapshot_shows_is_noticed(make, change):
    value = make()
    probe, before = probe_and_snapshot(value)
    change(value)

    assert not is_same(before, probe_and_snapshot(value)[1])
    assert not probe.is_unchanged()


def test_ordinary_state_needs_no_new_snapshot():
    probe, _ = probe_and_snapshot([Plain(), Slotted(), {1: {2}}, simpy.Store(simpy.Environment())])

    assert probe.is_unchanged()
