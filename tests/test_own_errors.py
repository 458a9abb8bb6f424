"""An error of the simulator is never a finding, and a wrong call of the simulator always is."""

import asyncio
import heapq
import io
import json
import logging
import os
import random
import socket
import sqlite3
import threading
import time
from dataclasses import dataclass
from functools import reduce
from pathlib import Path

import pytest
from hypothesis import given, settings
from planted import plant
from programs import scenario_of
from shell import in_process

from paxos_des import InputError, Node, NotSimulatedError, Program, Scenario, simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.hosting.files.file_system import FileSystem
from paxos_des.hosting.program_clock import ProgramClock
from paxos_des.hosting.stable_set import StableSet
from paxos_des.node.storage import Storage
from paxos_des.search import explore, fuzz
from paxos_des.sim.machine import Machine
from paxos_des.sim.trace import Trace
from paxos_des.testing import assert_safe, runs, scenarios

pytestmark = pytest.mark.own_errors

OURS = "internal error of paxos_des, not a bug of the protocol: "
FAULTS = {
    "raise TypeError('planted')": "TypeError",
    "assert self is None, 'planted'": "planted",
    "self.no_such_attribute": "AttributeError",
    "no_such_name": "NameError",
    "len(5)": "TypeError",
    "{}['key']": "KeyError",
}


@dataclass(frozen=True)
class Hello:
    value: object = 0


class Greets(Node):
    def on_request(self, request):
        self.send(self.peers, Hello())
        self.storage["asked"] = True
        self.learned(0, "hello")
        self.reply(request)

    def on_message(self, sender, message):
        pass


class Writes(Program):
    packages = ()

    def on_request(self, request):
        Path("state").write_bytes(b"x")
        self.reply(request)


GREETS, WRITES = Scenario(protocol=Greets, requests=1), Scenario(protocol=Writes, requests=1)
PLACES = {
    "sim, in a call of a node": (Trace.add_write, GREETS),
    "sim, outside the nodes": (Machine.receive, GREETS),
    "sim, with our Paxos": (Machine.set_timer, Scenario.named("duel")),
    "node": (Storage.__setitem__, GREETS),
    "hosting, at the start": (ProgramClock.__init__, WRITES),
    "hosting, in a call of a library": (FileSystem.write, WRITES),
}


def assert_ours(run, function):
    assert (run.verdict, run.violations) == ("unknown", ()), run.violations
    assert run.gap.startswith(OURS)
    assert run.gap.endswith(f", in {function.__name__})")


@pytest.mark.parametrize("place", PLACES)
def test_a_planted_fault_ends_as_unknown_and_blames_no_node(place, monkeypatch):
    function, scenario = PLACES[place]
    assert simulate(scenario).verdict == "ok"

    for fault, text in FAULTS.items():
        with monkeypatch.context() as patch:
            plant(patch, function, fault)
            run = simulate(scenario)

            assert_ours(run, function)
            assert text in run.gap
            assert "node-" not in run.gap


@pytest.mark.parametrize(
    ("function", "fault", "scenario"),
    [
        (Program.on_start, "self.no_such_method()", WRITES),
        (FileSystem.write, "self.pread(fd)", WRITES),
        (FileSystem.change, "__import__('struct').pack('B', 999)", WRITES),
        (FileSystem.change, "bytes([255]).decode()", WRITES),
        (Trace.add_write, "self.add_write(time_us, node, write)", GREETS),
    ],
)
def test_a_slip_beside_the_users_values_is_ours(function, fault, scenario, monkeypatch):
    plant(monkeypatch, function, fault)

    assert_ours(simulate(scenario), function)


def write():
    Path("state").write_bytes(b"x")


def log_it():
    try:
        write()
    except Exception:
        logging.getLogger("library").exception("cannot write")


def wrap_it():
    try:
        write()
    except Exception as error:
        raise LookupError from error


async def in_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.to_thread(write))


@pytest.mark.parametrize(
    ("main", "members"),
    [
        (lambda _: log_it(), {}),
        (lambda _: wrap_it(), {}),
        (lambda _: in_group(), {}),
        (lambda _: threading.Thread(target=write).start(), {"threads": True}),
        (lambda _: asyncio.get_event_loop().call_soon(write), {"tolerated": [Exception]}),
    ],
    ids=["logged", "wrapped", "in a group", "in a thread", "tolerated"],
)
def test_a_library_cannot_make_our_error_its_own(main, members, monkeypatch):
    scenario = scenario_of(type("Host", (Program,), {"packages": (), "main": main, **members}))
    assert simulate(scenario).gap is None
    plant(monkeypatch, FileSystem.write, "len(5)")

    assert_ours(simulate(scenario), FileSystem.write)


def test_our_error_violates_no_invariant(monkeypatch):
    def reads_storage(nodes):
        nodes[0].storage["asked"] = False

    watched = type("Watched", (Greets,), {"invariants": [reads_storage]})
    plant(monkeypatch, Storage.__setitem__, "len(5)")

    assert_ours(simulate(GREETS.replace(protocol=watched)), Storage.__setitem__)


@pytest.mark.parametrize(
    "use",
    [
        lambda: fuzz(GREETS, seeds=range(3), jobs=1),
        lambda: explore(GREETS),
        lambda: assert_safe(simulate(GREETS)),
    ],
    ids=["fuzz", "explore", "assertion"],
)
def test_what_judges_runs_raises_our_error(use, monkeypatch):
    plant(monkeypatch, Storage.__setitem__, "len(5)")

    with pytest.raises(NotSimulatedError, match=OURS):
        use()


@pytest.mark.parametrize("function", [Trace.add_write, Machine.receive, Cluster.start])
@pytest.mark.parametrize(
    "command",
    ["run duel --html page.html", "fuzz duel --seeds 0:5 --jobs 1 --out found"],
)
def test_commands_exit_with_3_and_save_no_failure(command, function, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    plant(monkeypatch, function, "raise AssertionError('planted')")

    code, printed, told = in_process(*command.split())

    assert (code, f"{OURS}planted" in printed + told) == (3, True), printed + told
    assert list(tmp_path.rglob("*.json")) == []


def test_a_saved_failure_is_unknown_while_the_simulator_fails(monkeypatch):
    file = Path(__file__).with_name("releases") / "9d8db074/paxos/agreement-6815261ca4.json"
    plant(monkeypatch, Machine.set_timer, "len(5)")

    code, printed, _ = in_process("replay", str(file), "--json")

    assert (code, json.loads(printed)["reason"].startswith(OURS)) == (3, True)


def sleeps(node, seconds):
    yield node.sleep(seconds)


def test_our_error_is_not_thrown_into_a_process(monkeypatch):
    def on_start(node):
        node.start_process(sleeps(node, 1))

    scenario = Scenario(protocol=type("Sleeps", (Node,), {"on_start": on_start}), requests=0)
    plant(monkeypatch, Machine.set_timer, "len(timer)")

    assert_ours(simulate(scenario), Machine.set_timer)


def closed_file():
    with Path("state").open("w", encoding="utf-8") as file:
        return file


def recurs(node):
    node.cancel_timer("retry")
    recurs(node)


WRONG_CALLS = [
    recurs,
    lambda node: node.send(node.peers, Hello(reduce(lambda it, _: [it], range(5_000), []))),
    lambda node: node.send("nobody", Hello()),
    lambda node: node.send(5, Hello()),
    lambda node: node.send([["node-1"]], Hello()),
    lambda node: node.send(node.peers, "text"),
    lambda node: node.send(node.peers, Hello(object())),
    lambda node: node.set_timer("retry", "soon"),
    lambda node: node.set_timer("retry", None),
    lambda node: node.set_timer("retry", float("inf")),
    lambda node: node.set_timer_us("retry", 1.5, 2.5),
    lambda node: node.start_process(sleeps(node, "soon")),
    lambda node: node.interrupt_process([]),
    lambda node: node.learned(-1, "value"),
    lambda node: node.reply("request"),
    lambda node: node.storage.popitem(),
    lambda node: node.storage.map("votes").popitem(),
    lambda node: (log := node.storage.log("heap")).append([]) or heapq.heappop(log).clear(),
    lambda node: node.storage.setdefault("list", []).append(object()),
    lambda node: setattr(node, "host", "localhost") or node.cancel_timer("retry"),
    lambda node: setattr(node, "on_timer", None) or node.set_timer("retry", 0),
    lambda node: Greets().send(node.peers, Hello()),
    lambda node: node.storage["missing"],
    lambda node: node.storage.log("entries")[3],
    lambda node: node.storage.map("votes").pop(3),
]
WRONG_CALLS_OF_LIBRARIES = [
    lambda: Path("missing").read_bytes(),
    lambda: io.open("state", "rw"),  # noqa: SIM115, UP020
    lambda: os.write(os.open("state", os.O_CREAT | os.O_WRONLY), "text"),
    lambda: os.fsync(closed_file()),
    lambda: sqlite3.connect("base").executescript("begin; begin"),
    lambda: os.stat(None),  # noqa: PTH116
    lambda: socket.socket().bind(("", "80")),
    lambda: socket.socket().connect("node-0"),
    lambda: socket.socket(type=socket.SOCK_DGRAM).sendto("text", ("node-0", 1)),
    lambda: random.choice([]),  # noqa: S311
    lambda: sqlite3.connect("base").execute("no statement"),
    lambda: sqlite3.connect("base").execute(None),
    lambda: threading.Lock().release(),
    lambda: threading.local().missing,
    lambda: StableSet().pop(),
    lambda: StableSet().union(5),
    lambda: asyncio.get_event_loop().call_soon(int, "text"),
    lambda: asyncio.get_event_loop().call_later("soon", int),
    lambda: __import__("no_such_module"),
]


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize(
    ("base", "members"),
    [
        *((Node, {"on_start": call}) for call in WRONG_CALLS),
        *((Program, {"main": lambda _, it=call: it()}) for call in WRONG_CALLS_OF_LIBRARIES),
        (Node, {"on_start": lambda: None}),
        (Node, {"on_start": lambda it: it.send(it.peers, Hello()), "on_message": lambda _: None}),
        (Node, {"timer_loops": [sleeps]}),
        (Program, {"main": lambda node: setattr(node, "tick", 0)}),
        (Program, {"main": lambda: None}),
        (Program, {"main": lambda node: node.learned(-1, "value")}),
    ],
)
def test_a_wrong_call_stays_the_bug_of_its_caller(base, members):
    kind = type("Wrong", (base,), {"packages": (), **members})

    run = simulate(Scenario(protocol=kind, requests=0, transport="ordered"))

    assert (run.verdicts["no-exceptions"], run.gap) == ("violated", None)
    assert "handler that returns nothing" not in run.first_violation.message


@pytest.mark.parametrize(
    "thread",
    [
        lambda _: threading.Thread(target=lambda: None, args=(1,)),
        lambda _: threading.Thread(target=int, args=("text",)),
        lambda _: threading.Thread(target=3),
        lambda _: threading.Thread(target=time.sleep, args=("soon",)),
        lambda _: threading.Timer(0, divmod, (1,)),
        lambda node: threading.Thread(target=node.learned, args=(1,)),
    ],
)
def test_so_does_the_wrong_call_of_a_thread(thread):
    members = {"packages": (), "threads": True, "main": lambda node: thread(node).start()}

    run = simulate(Scenario(protocol=type("Wrong", (Program,), members), horizon="1s"))

    assert (run.verdicts["no-exceptions"], run.gap) == ("violated", None)


def test_hypothesis_does_not_shrink_our_error(monkeypatch):
    seeds = set()
    monkeypatch.setattr(Machine, "seeds", seeds, raising=False)
    plant(monkeypatch, Machine.receive, "self.seeds.add(self.network.choices.origin[0]); oops")

    @settings(max_examples=20, database=None)
    @given(runs(scenarios(protocol=Greets, requests=2)))
    def test(run):
        assert_safe(run)

    with pytest.raises(NotSimulatedError, match=OURS):
        test()
    seeds.discard(0)  # of the runs that measure the time scale
    assert len(seeds) == 1  # the first run in the search of one example


def test_a_model_that_returns_no_pair_is_wrong_input():
    kind = type("Wrong", (Greets,), {"model": staticmethod(lambda _state, _operation: None)})

    with pytest.raises(InputError, match="expected a pair, got None;"):
        simulate(GREETS.replace(protocol=kind))


def test_a_module_of_the_user_may_have_the_name_of_one_of_python():
    names = {"__name__": "sched", "__file__": "sched.py"}
    exec("def on_start(self): len(5)", names)  # noqa: S102

    run = simulate(Scenario(protocol=type("Named", (Node,), {"on_start": names["on_start"]})))

    assert (run.verdict, run.gap) == ("violated", None)
