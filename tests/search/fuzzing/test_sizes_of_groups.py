"""The cluster sizes in the default search of a protocol with several classes."""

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
AS_JSON = "--no-shrink", "--json"
SEARCH = "fuzz", "mine.py", "--seeds", "13", "--set", "requests=1", "--set", "nemesis=none"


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
    return json.loads(in_process(*SEARCH, *options, "--jobs", str(jobs), *AS_JSON)[1])


@pytest.mark.parametrize("group", ["broker", "controller"])
def test_the_report_names_the_group_that_grew(group):
    write(group)

    report = fuzz(protocol="mine.py", seeds=13, shrink=False, **FEW)

    assert report.verdict == "violated"
    assert f"The failing runs have 4 {group}s;" in str(report)
    assert f"cluster_sizes = (3,) in {group.title()}" in str(report)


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

    found = search(*settings)

    assert [group for group, sizes in found["cluster"].items() if sizes == [3, 4, 5]] == groups
    (failure,) = found["failures"]
    code, printed, _ = in_process(*shlex.split(failure["command"])[1:])
    assert code == 1
    assert f"{groups[0]}-3" in printed


@pytest.mark.parametrize(
    "settings", [["nodes={broker=3,controller=3}"], ["nodes.broker=3", "nodes.controller=1"]]
)
def test_sizes_that_the_user_has_set_neither_grow_nor_count_as_untried(settings):
    write()

    found = search(*settings)

    assert all(len(sizes) == 1 for sizes in found["cluster"].values())
    assert "--set nodes" not in str(found["not_tried"])


@pytest.mark.parametrize(
    ("in_broker", "keys", "untried"),
    [
        ("pass", {}, []),
        ("pass", {"seeds": 2, "nodes.controller": 1}, ["4 brokers or 5 brokers"]),
        ("cluster_sizes = (3, 7)", {"seeds": 2, "nodes.controller": 1}, ["7 brokers"]),
    ],
)
def test_sizes_that_no_run_had_are_listed_as_not_tried(in_broker, keys, untried):
    write("nobody", in_broker)

    report = fuzz(protocol="mine.py", **{"seeds": 13, **FEW, **keys})

    rows = [row for row in report.not_tried if "--set nodes" in row]
    for row, start in zip(rows, untried, strict=True):
        size, plural = start.split()[:2]
        assert row.startswith(start)
        assert row.endswith(f"--set nodes.{plural[:-1]}={size}")


def test_other_processes_grow_the_same_groups():
    write()

    assert search("nodes.controller=3", jobs=2)["cluster"] == {
        "broker": [3, 4, 5],
        "controller": [3],
    }


def test_a_search_with_a_fixed_size_does_not_resume_one_in_which_that_group_grew():
    write()
    fuzz(protocol="mine.py", seeds=2, folder="out", **FEW)

    with pytest.raises(InputError, match="other sizes"):
        fuzz(protocol="mine.py", seeds=12, folder="out", **FEW, **{"nodes.broker": 3})
