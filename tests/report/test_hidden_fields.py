"""A printed value has the protocol's state, without the machinery that surrounds it."""

import importlib
import re
from enum import Enum

import pytest
import simpy

from paxos_des import Node, Scenario, simulate
from paxos_des.report.telling import tell

LIBRARY = """
class Counter:
    def __init__(self):
        self.count, self._term, self._cache = 1, 2, {}

    @property
    def term(self):
        return self._term
"""


class Round:
    def __init__(self, node):
        self.node, self.env, self.send, self.disk = node, node.env, node.send, node.storage
        self.done, self.jobs = node.env.event(), simpy.Store(node.env)
        self.number, self._votes, self.waiting = 3, [], {7: node.env.event()}


def run_of(make):
    class Holder(Node):
        def on_start(self):
            self.set_timer("make", 0.01)

        def on_timer(self, _timer):
            self.wakeup, self.held = self.env.event(), make(self)

    keys = {"nodes": 1, "requests": 0, "horizon": "1s", "stop_when": "horizon"}
    return simulate(Scenario(protocol=Holder, **keys), schedule=())


def printed(make):
    return re.search(r"held = (.*)", run_of(make).explain(node="node-0"))[1]


def test_an_object_is_printed_without_events_and_references_to_its_node():
    expected = "Round(jobs=Store(items=[]), number=3, _votes=[], waiting={7: <Event>})"

    assert printed(Round) == expected


def test_the_page_has_no_events_and_no_references_to_the_node():
    story = tell(run_of(Round))

    _, state = story.states["node-0", None][-1]
    assert re.findall(r"(?m)^\S+", "".join(state)) == ["held.number", "held.jobs", "held.waiting"]


@pytest.fixture
def library(tmp_path, monkeypatch):
    folder = tmp_path / "site-packages"
    folder.mkdir()
    (folder / "counting_library.py").write_text(LIBRARY, encoding="utf-8")
    monkeypatch.syspath_prepend(folder)
    return importlib.import_module("counting_library")


def test_the_private_attributes_of_a_library_are_omitted_also_in_a_subclass(library):
    class Own(library.Counter):
        def __init__(self):
            super().__init__()
            self._own = 4

    assert printed(lambda _: library.Counter()) == "Counter(count=1, _term=2)"
    assert printed(lambda _: Own()) == "Own(count=1, _term=2, _own=4)"


class Outcome(Enum):
    COMMIT, ABORT = 1, 2


class Disagrees(Node):
    def on_start(self):
        self.learned(0, Outcome.COMMIT if self.name == "node-0" else Outcome.ABORT)


def test_a_check_names_a_member_of_an_enum_as_python_does():
    run = simulate(Scenario(protocol=Disagrees, nodes=2, requests=0), schedule=())

    assert re.findall(r"Outcome[^ ,]*", run.first_violation.message) == list(map(str, Outcome))
