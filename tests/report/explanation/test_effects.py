"""A counterexample lists effects as data, and attributes each to the right step."""

import re
from dataclasses import dataclass, replace
from itertools import product
from typing import NamedTuple

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Accepted, Acceptor
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.explanation.tables import rounds_table
from paxos_des.report.value_text import describe_data


class Lease(NamedTuple):
    holder: object
    epoch: object
    note: object


def run_of(protocol, **keys):
    usual = {"requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    return simulate(Scenario(protocol=protocol, **usual | keys), schedule=())


def test_short_values_are_written_as_python_writes_them():
    for first, second in product(("a", "1", "it's", 1, None, (), ("b",)), repeat=2):
        value = Lease([first], {first: second}, {second})
        assert describe_data(value) == repr(value)


class Renews(Node):
    def on_start(self):
        self.lease = Lease("alice", 1, "unrelated")
        self.set_timer("renew", 0.001)

    def on_timer(self, _):
        self.lease = self.lease._replace(epoch=2)
        raise ValueError(self.lease.holder)


def test_a_record_shows_the_fields_that_change_or_that_the_violation_mentions():
    change = "lease: Lease(holder='alice', epoch=1, …) → Lease(holder='alice', epoch=2, …)"

    assert f"  {change}\n" in run_of(Renews, nodes=1).explain()


class Offer(NamedTuple):
    value: str


class TakesFirstOffer(Node):
    def run(self):
        self.send(self.name, Offer("first"))
        self.send(self.name, Offer("second"))
        offers = []
        while len(offers) < 2:
            offers.append((yield self.receive(Offer))[1])
        self.learned(0, offers[0].value)
        self.learned(0, "other")


def test_a_message_held_in_a_local_variable_is_named_even_without_its_step():
    run = run_of(TakesFirstOffer, nodes=1)
    assert "run's offers[0] = Offer(value='first')" in run.explain()
    assert run.explain().count("` is ") == 1

    assert re.search(
        r"offers = \[Offer\(value='first'.*changed in #\d by the Offer", run.explain(causes=1)
    )


class Ticks(Node):
    def on_start(self):
        self.set_timer("tick", 0.1)

    def on_timer(self, _):
        self.set_timer("tick", 0.1)

    def on_request(self, request):
        pass


def test_a_stall_shows_a_timer_as_a_step_and_does_not_also_count_it():
    text = run_of(Ticks, nodes=1, requests=1, liveness_deadline="800ms").explain()

    assert "tick fires  (repeats without progress)" in text
    assert not re.findall(r"\d+ times", text)


class DeletesVoteLate(Acceptor):
    def on_restart(self):
        super().on_restart()
        self.votes.pop(0, None)


class DeletesPromiseLate(Acceptor):
    def on_restart(self):
        super().on_restart()
        self.storage.pop("promised", None)


class DeletesVoteEarly(Acceptor):
    def on_restart(self):
        self.votes.pop(0, None)
        super().on_restart()


PAXOS = {"acceptors": 3, "leaders": 1, "requests": 1, "disks": "on", "horizon": "90ms"}


@pytest.mark.parametrize("fsync", ["0us", "1ms"])
@pytest.mark.parametrize("kind", [DeletesVoteLate, DeletesPromiseLate, DeletesVoteEarly])
def test_a_record_that_a_later_restart_misses_is_traced_to_its_deletion(kind, fsync):
    faults = [{"at": at, "crash": "acceptor-0", "duration": "1ms"} for at in ("30ms", "60ms")]
    run = run_of(kind, **PAXOS, faults=faults, fsync=fsync)
    found = re.search(r"had already dropped (\S+) in #(\d+), at 31 ms", run.explain())

    assert run.first_violation.check == "durability"
    assert bool(found) == (run.first_violation.time_us > 60_000) == (kind is not DeletesVoteEarly)
    assert not found or f"del {found[1]}" in run.explain(int(found[2]))


class SendsEarly(Acceptor):
    def send(self, to, message):
        super().send(to, message, waits=type(message) is not Accepted)


@pytest.mark.parametrize(("kind", "cell"), [(SendsEarly, "vote sent"), ("multi-paxos", "promise")])
def test_the_table_shows_a_vote_that_was_sent_but_is_not_durable(kind, cell):
    faults = [{"at": "5500us", "crash": "acceptor-0"}]
    run = run_of(kind, **PAXOS, faults=faults, fsync="1ms")

    assert re.match(rf"\(1, 0\) +{cell} +client-0", rounds_table(explanation_of(run).story)[1])
    assert ("(before its writes are durable)" in run.explain(node="acceptor-0")) == (
        kind is SendsEarly
    )


class ChangesMany(Node):
    def on_start(self):
        self.table = dict.fromkeys(range(10), 0)
        self.set_timer("go", 0.001)

    def on_timer(self, _):
        self.table = dict.fromkeys(range(10), 1)
        self.a = self.b = self.c = self.d = self.e = self.f = self.g = 1
        raise ValueError


def test_an_attribute_whose_changes_are_shown_in_part_is_not_listed_as_another():
    assert re.search(r"also changes .*more of table", run_of(ChangesMany, nodes=1).explain())


@dataclass(frozen=True)
class Content:
    data: str
    version: int
    owner: str = "unchanged owner"


@dataclass(frozen=True)
class Vote:
    ballot: tuple
    content: Content


@dataclass(frozen=True)
class Register:
    promised: tuple
    accepted: Vote


class ReplacesRegister(Node):
    def run(self):
        old = Register((1, "a"), Vote((0, "unchanged ballot"), Content("x", 1)))
        self.registers = {"k": old}
        yield self.sleep(0.01)
        accepted = replace(old.accepted, content=Content("y", 1))
        self.registers["k"] = Register((2, "a"), accepted)
        raise RuntimeError


def test_of_a_nested_value_only_the_fields_that_change_are_shown():
    run = run_of(ReplacesRegister, nodes=1)

    for text in (run.explain(causes=1), run.explain(node="node-0").partition("\n#3")[2]):
        assert re.findall(r"registers\['k'\](\S*): (.*?) → ", text) == [
            (".promised", "(1, 'a')"), (".accepted.content.data", "'x'"),
        ]  # fmt: skip
        assert "unchanged" not in text
