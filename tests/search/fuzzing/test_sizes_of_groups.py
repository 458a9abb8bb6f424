"""Advisory runs of a protocol with several classes."""

import json
import os
import shlex
from pathlib import Path

import pytest
from shell import in_process

from paxos_des.errors import InputError
from paxos_des.search import fuzz

pytestmark = pytest.mark.usefixtures("no_fresh_process")

SOURCE = """
from paxos_des import Node

class Broker(Node):
    {in_broker}

class Controller(Node):
    def on_start(self):
        count = sum(name.startswith({group!r}) for name in self.nodes)
        assert count != 4, (sorted(self.nodes), self.random.random())

    def on_request(self, request):
        self.reply(request)
"""
NAMES = {"Broker": "Acceptor", "Controller": "Leader", "broker": "acceptor"}
FEW = {"requests": 1, "nemesis": "none"}
SEARCH = "fuzz", "mine.py", "--seeds", "12", "--set", "requests=1", "--set", "nemesis=none"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(group="broker", in_broker="pass", *, as_paxos=False):
    """Write a protocol that fails if a group has four nodes."""
    source = SOURCE.format(group=group, in_broker=in_broker)
    for old, new in NAMES.items() if as_paxos else ():
        source = source.replace(old, new)
    Path("mine.py").write_text(source, encoding="utf-8")
    os.utime("mine.py", (0, 0))  # no search resumes if its file changed after this process started


def search(*settings, jobs=1):
    options = [word for setting in settings for word in ("--set", setting)]
    return json.loads(in_process(*SEARCH, *options, "--jobs", str(jobs), "--json")[1])


def message_of(command):
    """Run a printed command, and return the violation with which it ends."""
    words = shlex.split(command)[1:]
    found = json.loads(in_process(*words, "--no-shrink", "--jobs", "1", "--json")[1])
    (failure,) = found["failures"]
    assert failure["first_seed"] == found["seeds"][1] - 1
    return failure["what"]


@pytest.mark.parametrize("group", ["broker", "controller"])
def test_the_report_names_the_group_that_grew_and_only_strict_mode_fails(group):
    write(group)

    code, printed, _ = in_process(*SEARCH, "--jobs", "1")
    strict_code, strict, _ = in_process(*SEARCH, "--jobs", "1", "--strict")

    assert (code, strict_code) == (0, 1)
    assert printed.splitlines()[0].endswith(f"ok with 3 {group}s, but violated with 4 {group}s")
    assert f"cluster_sizes = (3,) in {group.title()}" in " ".join(printed.split())
    assert f"no-exceptions is violated with 4 {group}s" in " ".join(strict.split())


@pytest.mark.parametrize(
    ("keys", "settings", "groups"),
    [
        ({}, [], ["broker", "controller"]),
        ({}, ["nodes.controller=3"], ["broker"]),
        ({}, ["nodes={controller=1}"], ["broker"]),
        ({"group": "controller"}, ["nodes.broker=2"], ["controller"]),
        ({"as_paxos": True}, ["leaders=2"], ["acceptor"]),
        ({"as_paxos": True, "group": "leader"}, ["acceptors=3"], ["leader"]),
        ({"group": "controller", "in_broker": "cluster_sizes = (1, 2)"}, [], ["controller"]),
        (
            {"group": "controller", "in_broker": "cluster_sizes = 1"},
            ["nodes={broker=2}"],
            ["controller"],
        ),
    ],
)
def test_groups_without_a_size_grow_and_the_command_repeats_the_run(keys, settings, groups):
    write(**keys)

    five, four = search(*settings)["advisory"]

    assert five["groups"] == four["groups"] == groups
    assert (five["group"], four["group"]) == (None, groups[0])
    assert message_of(four["command"]) == four["what"]


@pytest.mark.parametrize(
    "settings", [["nodes={broker=3,controller=3}"], ["nodes.broker=3", "nodes.controller=1"]]
)
def test_sizes_that_the_user_has_set_neither_grow_nor_count_as_untried(settings):
    write()

    found = search(*settings)

    assert found["advisory"] == []
    assert "--set nodes" not in str(found["not_tried"])


@pytest.mark.parametrize("keys", [{}, {"nodes.controller": 2}])
def test_a_report_in_python_has_the_command(keys):
    write()

    report = fuzz(protocol="mine.py", seeds=12, **FEW, **keys)

    command = str(report).partition("to reproduce it: ")[2].splitlines()[0]
    assert message_of(command) == report.advisory_violations[4].message


def test_a_strict_search_in_python_fails_with_the_command():
    write()

    with pytest.raises(Warning, match="with 4 brokers; to reproduce it: ") as raised:
        fuzz(protocol="mine.py", seeds=12, strict=True, **FEW)

    assert "'broker-3'" in message_of(str(raised.value).partition("to reproduce it: ")[2])


@pytest.mark.parametrize(
    ("in_broker", "keys", "untried"),
    [
        ("pass", {}, []),
        ("pass", {"seeds": 2, "nodes.controller": 1}, ["4 brokers or 5 brokers"]),
        ("pass", {"failed_nodes": {"broker": 1}, "nodes.broker": 3}, ["4 controllers or 5"]),
        ("cluster_sizes = (3, 7)", {"nodes.controller": 1}, ["7 brokers"]),
    ],
)
def test_sizes_that_no_run_had_are_listed_as_not_tried(in_broker, keys, untried):
    write("nobody", in_broker)

    report = fuzz(protocol="mine.py", **{"seeds": 12, **FEW, **keys})

    rows = [row for row in report.not_tried if "--set nodes" in row]
    for row, start in zip(rows, untried, strict=True):
        size, plural = start.split()[:2]
        assert row.startswith(start)
        assert row.endswith(f"--set nodes.{plural[:-1]}={size}")


def test_other_processes_grow_the_same_groups():
    write()

    assert (
        search("nodes.controller=3", jobs=2)["advisory"]
        == (search("nodes.controller=3")["advisory"])
    )


def test_a_resumed_search_has_the_advisory_runs_of_a_whole_one():
    write()
    whole = fuzz(protocol="mine.py", seeds=20, **FEW)
    fuzz(protocol="mine.py", seeds=11, folder="out", **FEW)

    resumed = fuzz(protocol="mine.py", seeds=20, folder="out", **FEW)

    assert resumed.before == 11
    assert resumed.advisory_violations == whole.advisory_violations != {}
    assert resumed.cluster == whole.cluster


def test_a_search_with_a_fixed_size_does_not_resume_one_in_which_that_group_grew():
    write()
    fuzz(protocol="mine.py", seeds=12, folder="out", **FEW)

    with pytest.raises(InputError, match="advisory groups"):
        fuzz(protocol="mine.py", seeds=12, folder="out", **FEW, **{"nodes.broker": 3})
