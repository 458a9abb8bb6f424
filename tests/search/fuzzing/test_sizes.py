"""Which clusters the default search runs, and what its report says of them."""

import json
import shlex
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec
import pytest
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.search import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process")

FOR_THREE = """
from paxos_des import Node

class Member(Node):
    def on_request(self, request):
        assert len(self.nodes) != 5 or self.random.random() < 0.5
        self.reply(request)
"""
FEW = {"requests": 3, "nemesis": "none"}
SEARCH = ("fuzz", "mine.py", "--seeds", "40", "--jobs", "1", "--set", "nemesis=none")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(more="", source=FOR_THREE):
    Path("mine.py").write_text(source + more, encoding="utf-8")


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


class Alone(Echo):
    cluster_sizes = (1,)


class Several(Node):
    cluster_sizes = (2, 4, 5)


@pytest.mark.parametrize(
    ("safe", "failing"), [((3, 5), "4 nodes"), ((3, 4), "5 nodes"), ((3,), "4 or 5 nodes")]
)
def test_a_violation_with_another_size_fails_and_shows_the_declaration(safe, failing):
    write(f"        assert len(self.nodes) in {safe}\n", FOR_THREE.replace("0.5", "1"))
    search = *SEARCH, "--set", "requests=1", "--seeds", "11", "--no-shrink"

    code, printed, _ = in_process(*search)

    assert code == 1
    assert f"The failing runs have {failing};" in " ".join(printed.split())
    assert "cluster_sizes = (3,) in Member" in " ".join(printed.split())
    (failure,) = json.loads(in_process(*search, "--json")[1])["failures"]
    assert in_process(*shlex.split(failure["command"])[1:])[0] == 1


def test_a_bug_of_every_size_is_not_blamed_on_a_size():
    write("        assert False\n")

    report = fuzz(protocol="mine.py", seeds=11, shrink=False, **FEW)

    assert (report.violated, report.size_advice) == (11, None)


CHANCY = """
from paxos_des import Node

class Member(Node):
    def on_start(self):
        if self.name == "node-0":
            assert not self.chance("bug", 0.1)

    def on_request(self, request):
        self.reply(request)
"""


def test_a_size_is_not_blamed_if_the_same_schedule_fails_with_the_usual_one():
    write(source=CHANCY)
    blamed = []
    for first in range(0, 60, 10):
        seeds = range(first, first + 10)
        report = fuzz(protocol="mine.py", seeds=seeds, max_failures=1, shrink=False, **FEW)
        if report.bugs and len(report.bugs[0].failure.scenario.groups["node"]) > 3:
            blamed.append(report.size_advice)

    assert set(blamed) == {None}


@pytest.mark.parametrize(("sizes", "code"), [("(3,)", 0), ("3", 0), ("(3, 5)", 1)])
def test_declared_sizes_replace_the_default_ones(sizes, code):
    write(f"    cluster_sizes = {sizes}\n")

    assert in_process(*SEARCH, "--no-shrink", "--max-failures", "1")[0] == code


@pytest.mark.parametrize(
    ("keys", "cluster"),
    [({}, "3, 4 or 5 nodes"), ({"failed_nodes": 1}, "3, 4 or 5 nodes"), ({"nodes": 3}, "3 nodes")],
)
def test_a_search_has_three_sizes_unless_the_user_sets_one(keys, cluster):
    assert fuzz(protocol=Echo, seeds=11, **FEW, **keys).cluster == cluster


@pytest.mark.parametrize(
    ("keys", "cluster"),
    [
        ({}, "1 front; 2, 4 or 5 backs"),
        ({"nodes.back": 3}, "1 front, 3 backs"),
        ({"nodes": {"front": 2, "back": 2}}, "2 fronts, 2 backs"),
    ],
)
def test_each_group_has_its_declared_sizes_unless_the_user_sets_others(keys, cluster):
    assert (
        fuzz(protocol={"front": Alone, "back": Several}, seeds=50, **FEW, **keys).cluster == cluster
    )


def test_the_command_of_a_bug_repeats_it_with_the_declared_size():
    write("    cluster_sizes = (5,)\n")

    found = json.loads(in_process(*SEARCH, "--no-shrink", "--max-failures", "1", "--json")[1])

    assert in_process(*shlex.split(found["failures"][0]["command"])[1:])[0] == 1


def test_the_result_does_not_depend_on_where_a_search_was_continued():
    write()
    search = partial(fuzz, protocol="mine.py", shrink=False, **FEW)
    whole = search(seeds=40)
    search(seeds=10, folder="out")

    continued = search(seeds=40, folder="out")

    assert whole.size_advice is not None
    assert (continued.size_advice, continued.sizes) == (whole.size_advice, whole.sizes)


class Packet(NamedTuple):
    inside: object


class Entry(NamedTuple):
    number: int


class Refusal(NamedTuple):
    why: str


@dataclass(frozen=True)
class Message:
    number: int


@dataclass(frozen=True)
class Ack(Message):
    pass


class Ping(msgspec.Struct, frozen=True):
    number: int


class Pong(msgspec.Struct, frozen=True):
    number: int


class Wrapping(Echo):
    def on_start(self):
        self.entries = [Entry(1)]
        self.send(self.peers, Packet(Ping(1)))

    def on_message(self, sender, message):
        if message.inside.number > 1:
            self.send(sender, Packet((Ack(1), Pong(1), Refusal("late"))))


def test_only_types_of_which_no_run_has_an_object_are_named_as_never_sent():
    assert fuzz(protocol=Wrapping, seeds=2, **FEW).never_sent == ("Ack", "Pong", "Refusal")


def test_a_report_of_paxos_has_its_cluster_and_the_messages_that_were_never_sent():
    report = fuzz("duel", 2)

    assert report.cluster == "3 acceptors, 2 leaders"
    assert "Renew" in report.never_sent
    assert "Accept" not in report.never_sent


@pytest.mark.parametrize(("sizes", "first"), [((5, 3), 5), ({5, 7}, 5), (range(2, 9), 2), (4, 4)])
def test_a_scenario_has_the_first_declared_size_unless_the_user_sets_one(sizes, first):
    kind = type("Sized", (Echo,), {"cluster_sizes": sizes, "__module__": __name__})

    assert len(Scenario(protocol=kind).groups["node"]) == first
    assert len(Scenario(protocol=Echo).replace(protocol=kind).groups["node"]) == first
    assert len(Scenario(protocol=Echo, nodes=3).replace(protocol=kind).groups["node"]) == 3


def test_the_size_of_one_group_leaves_the_declared_size_of_another():
    scenario = Scenario(protocol={"leader": Alone, "acceptor": Echo}, acceptors=5)

    assert dict(scenario.nodes.groups) == {"leader": 1, "acceptor": 5}
