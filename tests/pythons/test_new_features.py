"""What recent versions of Python have added or reworded gets the right verdict."""

import contextvars
import errno
import math
import mmap
import multiprocessing
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time
import uuid
import warnings
from importlib import import_module
from pathlib import Path

import pytest
from programs import outcome, results_of, scenario_of

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.hosting import program


def run_of(main, base=Program, **members):
    name = "main" if base is Program else "on_start"
    return simulate(scenario_of(type("Host", (base,), {"packages": (), name: main, **members})))


def test_a_program_can_compute_with_whole_numbers():
    assert results_of(lambda _: (math.isqrt(10), math.comb(5, 2))) == [(3, 10)]


def test_later_runs_of_a_program_do_not_search_the_heap(monkeypatch):
    for _ in range(2):
        run_of(lambda _: None)
    searches = []
    monkeypatch.setattr("paxos_des.hosting.aliases._referrers", lambda _: searches.append(1) or [])

    assert (run_of(lambda _: None).verdict, searches) == ("ok", [])


def rate(_):
    start = time.monotonic()
    return 1 / (time.monotonic() - start)


def rate_in_ns(_):
    start = time.time_ns()
    return 1 // (time.time_ns() - start)


def rate_of_sum(node):
    start = time.perf_counter()
    node.times = [time.perf_counter() - start]
    return len(node.times) / sum(node.times)


def rate_in_place(_):
    found, start = 1, time.time()
    elapsed = time.time() - start
    found /= elapsed


def share(node):
    return time.monotonic() / len(node.peers)


def mean(node):
    node.since, weight = time.time(), 0.0
    return 5 / weight


def turn(node):
    node.since, node.alive = time.time(), 0
    return 5 % node.alive


@pytest.mark.parametrize("main", [rate, rate_in_ns, rate_of_sum, rate_in_place])
def test_a_division_by_the_time_that_code_takes_passes(main):
    assert run_of(main).verdict == "ok"


@pytest.mark.parametrize("main", [share, turn, mean])
def test_another_division_by_zero_beside_a_clock_is_violated(main):
    assert "ZeroDivisionError" in run_of(main).first_violation.message


@pytest.mark.parametrize("name", [f"uuid{version}" for version in (1, 4, 6, 7, 8)])
def test_only_a_program_can_draw_a_uuid(name):
    def draw(_):
        return getattr(uuid, name)()

    assert f"uuid.{name} gives another result" in run_of(draw, Node).first_violation.message
    assert results_of(draw, seed=1) == results_of(draw, seed=1)


def test_a_node_can_make_a_uuid_of_its_own_numbers():
    assert run_of(lambda node: node.emit(uuid.uuid8(1, 2, c=3)), Node).violations == ()


def copies():
    Path("old").mkdir()
    Path("old/state").write_text("x")
    Path("old").copy("new", preserve_metadata=True)
    Path("new/state").move("moved").copy_into("new")
    shutil.copy2("moved", "copied")
    return {str(one): one.is_file() and one.read_text() for one in Path().rglob("*")}


def reads_into():
    Path("state").write_text("abc")
    buffer, number = bytearray(2), os.open("state", os.O_RDONLY)
    return os.readinto(number, buffer), buffer, os.close(number)


def has_context():
    variable, found = contextvars.ContextVar("variable", default=0), []
    variable.set(1)
    context = contextvars.copy_context()
    thread = threading.Thread(target=lambda: found.append(variable.get()), context=context)
    thread.start()
    thread.join()
    return found


def flushes():
    Path("state").write_text("abc")
    with Path("state").open("r+b") as file, mmap.mmap(file.fileno(), 3) as mapped:
        return mapped.flush(flags=mmap.MS_SYNC)


@pytest.mark.parametrize("function", [copies, reads_into, has_context, flushes])
def test_a_new_function_does_what_the_real_one_does(function, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    found = []

    run = run_of(lambda _: found.append(function()), threads=True)

    assert (found, run.gap, run.violations) == ([function()], None, ())


def test_copy_file_range_fails_in_the_way_that_lets_shutil_go_on():
    def copy(node):  # not each build of Python has the function
        return outcome(node._started_system().files.copy_file_range, 0, 1, 1)

    assert results_of(copy) == [("OSError", errno.EXDEV)]


ANNOTATED = """
from dataclasses import dataclass
from typing import NamedTuple
import msgspec
from paxos_des import Node

@dataclass(frozen=True)
class Hello:
    value: OnlyForTypes

class Quick(msgspec.Struct):
    value: OnlyForTypes

class Plain(NamedTuple):
    value: OnlyForTypes

def holds(nodes: list[OnlyForTypes], seen: OnlyForTypes): pass

class Greets(Node):
    invariants = [holds]
    state: OnlyForTypes

    def on_request(self, request: OnlyForTypes):
        self.send(self.peers, Hello(self.wall_clock))
        self.send(self.peers, Quick(Plain(1)))
        self.learned(0, "hello")
        self.reply(request)

    def on_message(self, sender, message: OnlyForTypes): pass
"""
LAZY = """
lazy import random
lazy import helper
from paxos_des import Node, Program

class Greets(Node):
    def on_request(self, request):
        self.reply(request, helper.answer())

class Shares(Program):
    packages = ["helper"]

    def main(self):
        helper.answer()
"""


def paxos_des(folder, source, command):
    (folder / "mine.py").write_text(source, encoding="utf-8")
    (folder / "helper.py").write_text("def answer(): return 1\n", encoding="utf-8")
    arguments = [sys.executable, "-m", "paxos_des", *command.split()]
    done = subprocess.run(arguments, cwd=folder, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("source", [ANNOTATED, LAZY], ids=["annotations", "lazy imports"])
def test_what_python_leaves_for_later_reaches_the_workers(source, tmp_path):
    command = "fuzz --protocol mine.py:Greets --set requests=2 --seeds 0:4 --jobs 2"

    code, output = paxos_des(tmp_path, source, command)

    assert code == 0, output


def test_an_adapter_cannot_share_its_library_by_a_lazy_import(tmp_path):
    code, output = paxos_des(tmp_path, LAZY, "run --protocol node=mine.py:Shares")

    assert (code, "all nodes would share helper" in output) == (2, True), output


def test_a_library_can_import_submodules_and_names_lazily(tmp_path, monkeypatch):
    (tmp_path / "later").mkdir()
    (tmp_path / "later/__init__.py").write_text("NAME = 1")
    (tmp_path / "later/part.py").write_text("SIZE = 2")
    (tmp_path / "later/user.py").write_text(
        "lazy from . import NAME, part\nlazy from wsgiref import util\n"
        "def read(): return NAME, part.SIZE, util.__name__, hasattr(__import__('later'), 'none')"
    )
    monkeypatch.syspath_prepend(tmp_path)

    found = results_of(lambda _: import_module("later.user").read(), ["later"])

    assert found == [(1, 2, "wsgiref.util", False)]


@pytest.mark.parametrize(("is_newer", "is_worker"), [(True, False), (True, True), (False, False)])
def test_a_program_says_once_that_its_python_is_not_tested(is_newer, is_worker, monkeypatch):
    monkeypatch.setattr(program, "NEWEST_TESTED_PYTHON", (3, sys.version_info.minor - is_newer))
    monkeypatch.setattr(program, "parent_process", lambda: multiprocessing if is_worker else None)
    program._warn_of_new_python.cache_clear()

    with warnings.catch_warnings(record=True, action="always") as caught:
        simulate(Scenario.named("duel"))
        assert caught == []
        for _ in range(2):
            run_of(lambda _: None)

    told = [one for one in caught if "is tested up to Python" in str(one.message)]
    assert len(told) == (is_newer and not is_worker)


def test_samples_of_a_density_estimate_follow_the_seed():
    def draw(node):
        node.emit(statistics.kde_random([1.0, 2.0], h=0.1)())

    for base in (Node, Program):
        assert run_of(draw, base).digest == run_of(draw, base).digest


def test_two_threads_that_first_use_a_lazy_name_together_are_not_blamed(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "slow_limits.py").write_text("import time\ntime.sleep(0.1)\nLIMIT = 1")
    (tmp_path / "racers.py").write_text(
        "import threading\nlazy from slow_limits import LIMIT\n"
        "for _ in range(2): threading.Thread(target=lambda: LIMIT).start()"
    )

    run = run_of(
        lambda _: import_module("racers"), packages=["racers", "slow_limits"], threads=True
    )

    assert (run.verdict, run.first_violation) == ("unknown", None)


def test_the_nodes_of_a_program_agree_on_a_sentinel_of_their_library(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "marks.py").write_text("FIRST, SECOND = sentinel('NOOP'), sentinel('NOOP')")

    class Marker(Program):
        packages = ("marks",)

        def main(self):
            self.learned(0, frozendict(mark=import_module("marks").SECOND))

    assert simulate(scenario_of(Marker, nodes=2)).verdicts["agreement"] == "ok"
