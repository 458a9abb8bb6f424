"""Which clusters the default search runs, and what its report says of them."""

import json
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import msgspec
import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.search import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process")

FOR_THREE = """
from paxos_des import Node

class Member(Node):
    def on_request(self, request):
        assert len(self.nodes) != 5 or self.random.random() < 0.9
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


def test_a_violation_with_five_nodes_is_in_the_first_line_and_its_command_ends_with_it():
    write()

    code, printed, _ = in_process(*SEARCH, "--set", "requests=3")

    assert code == 0
    assert printed.splitlines()[0].endswith("ok with 3 nodes, but violated with 5 nodes")
    five = json.loads(in_process(*SEARCH, "--set", "requests=3", "--json")[1])["five_nodes"]
    words = shlex.split(five["command"])[1:]
    again = json.loads(in_process(*words, "--no-shrink", "--jobs", "1", "--json")[1])
    assert again["violated"] == 1
    assert again["failures"][0]["first_seed"] == again["seeds"][1] - 1
    assert again["failures"][0]["what"] == five["what"]


@pytest.mark.parametrize(
    ("safe", "ending"), [((3, 5), "4 nodes"), ((3,), "5 nodes and with 4 nodes")]
)
def test_a_violation_with_an_even_size_is_advisory_and_reproducible(safe, ending):
    write(f"        assert len(self.nodes) in {safe}\n", FOR_THREE.replace("0.9", "1"))
    search = *SEARCH, "--set", "requests=1", "--seeds", "10"

    code, printed, _ = in_process(*search)

    assert code == 0
    assert printed.splitlines()[0].endswith(f"ok with 3 nodes, but violated with {ending}")
    found = json.loads(in_process(*search, "--json")[1])
    five, four = found["advisory"]
    assert five == found["five_nodes"]
    assert (five["check"] is None) == (5 in safe)
    assert "nodes=4" in four["command"]
    assert in_process(*shlex.split(four["command"])[1:], "--no-shrink", "--jobs", "1")[0] == 1


@pytest.mark.parametrize(("sizes", "code"), [("(3,)", 0), ("3", 0), ("(3, 5)", 1)])
def test_declared_sizes_end_the_further_runs_and_count(sizes, code):
    write(f"    cluster_sizes = {sizes}\n")

    said = in_process(*SEARCH, "--no-shrink", "--max-failures", "1", "--json")

    assert said[0] == code
    assert json.loads(said[1])["five_nodes"] is None


def test_further_runs_change_no_schedule_and_take_a_small_share():
    with_five, without = (
        fuzz(protocol=Echo, seeds=60, **FEW, **more) for more in ({}, {"nodes": 3})
    )

    assert (with_five.behaviours, with_five.steps) == (without.behaviours, without.steps)
    assert 0 < with_five.runs_with_five_nodes <= 60 / 6
    five, four = with_five.advisory_runs[5], with_five.advisory_runs[4]
    assert 0 < four <= 60 / 6
    assert (
        with_five.cluster
        == f"3 nodes; 5 nodes in {five} advisory runs; 4 nodes in {four} advisory runs"
    )
    assert without.cluster == "3 nodes"


def test_faults_of_the_user_are_not_tried_with_five_nodes():
    assert fuzz(protocol=Echo, seeds=20, failed_nodes=2, **FEW).cluster == "3 nodes"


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
    whole = fuzz(protocol="mine.py", seeds=40, **FEW)
    fuzz(protocol="mine.py", seeds=11, folder="out", **FEW)

    continued = fuzz(protocol="mine.py", seeds=40, folder="out", **FEW)

    assert whole.with_five_nodes is not None
    assert (continued.with_five_nodes, continued.cluster) == (whole.with_five_nodes, whole.cluster)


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


@pytest.mark.parametrize(
    ("protocol", "key"), [(Alone, "nodes"), ({"head": Alone, "rest": Echo}, "nodes.head")]
)
def test_a_run_with_a_size_that_the_class_rules_out_names_the_key(protocol, key, recwarn):
    scenario = Scenario(protocol=protocol, requests=1)

    simulate(scenario)
    assert str(recwarn.pop().message).endswith(f"(set {key}=1)")

    simulate(scenario.replace(**{key: 1}))
    simulate(scenario.replace(**{key: 3}))
    fuzz(protocol=protocol, seeds=1, **FEW)
    assert not recwarn


def test_a_sweep_warns_of_such_a_size_once():
    write("    cluster_sizes = (5,)\n")

    printed = in_process("sweep", "mine.py", "--replications", "3", "--jobs", "1")[1]

    assert printed.count("(set nodes=5)") == 1
