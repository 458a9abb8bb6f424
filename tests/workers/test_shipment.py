"""Workers run the code that their client has now, wherever they are and however they started."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.spawn
HELPER = """
import dataclasses, enum, functools, threading, typing
import msgspec

LIMIT = 100
LOCK = threading.Lock()

class Size(enum.Enum):
    SMALL = 1, 2
    def __init__(self, low, high):
        self.high = high

class Base(msgspec.Struct, frozen=True, tag=True):
    number: int
    def __post_init__(self):
        assert isinstance(self, Base)

class Ping(Base, frozen=True, kw_only=True):
    notes: tuple = msgspec.field(default_factory=tuple)

@dataclasses.dataclass(frozen=True, slots=True)
class Pong:
    number: int = 0

class Done(typing.NamedTuple):
    number: int

@functools.lru_cache
def depth(number):
    return number and 1 + depth(number - 1)
"""
SERVER = """
import functools, time
import helper
from helper import Done, Ping, Pong, Size
from paxos_des import Node

def on_done(node, message):
    from late import STEP
    assert helper.depth(message.number) * STEP * Size.SMALL.high < helper.LIMIT

class Server(Node):
    has_bug = reads_clock = False

    def on_request(self, request):
        assert not self.has_bug
        self.learned(0, "same")
        self.send(self.nodes, Ping(request.number))
        self.reply(request, time.time() if self.reads_clock else None)

    def on_message(self, sender, message):
        self.handle(message, sender)

    @functools.singledispatchmethod
    def handle(self, message, sender):
        globals()["on_done"](self, message)

    @handle.register
    def _(self, message: Ping | Pong, sender):
        match message:
            case Ping(number): self.send(sender, Pong(number))
            case Pong(number): self.send(sender, Done(number))
"""
SCRIPT = """
import multiprocessing, sys
from concurrent.futures import ProcessPoolExecutor
from pandas.testing import assert_frame_equal
import helper, server
from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.sweep import sweep

def main():
    multiprocessing.set_start_method(sys.argv[1])
    class Made(server.Server):
        def on_request(self, request):
            super().on_request(request)

    def verdicts(protocol=Made, **where):
        scenario = Scenario(protocol=protocol, requests=3, max_in_flight="all", grace_period="1s")
        vary = {"drop": [0, 0.1]}
        here, there = (sweep(vary, scenario, replications=2, **one) for one in ({}, where))
        assert_frame_equal(here.drop(columns="failure"), there.drop(columns="failure"))
        return set(here.verdict)

    with ProcessPoolExecutor(1) as stays:
        assert verdicts(executor=stays) == {"ok"}
        for name in ("has_bug", "reads_clock"):
            setattr(Made, name, True)
            assert verdicts(executor=stays) == {"violated"}
            delattr(Made, name)
        assert verdicts(executor=stays) == {"ok"}
        assert fuzz(Scenario(protocol=Made, requests=3), range(9), executor=stays).schedules == 9
        helper.LIMIT = 1
        assert verdicts(executor=stays) == verdicts(jobs=2) == {"violated"}
        Acceptor.on_message = lambda *_: None
        try:
            verdicts("multi-paxos", executor=stays)
        except InputError as error:
            print(error)

if __name__ == "__main__":
    main()
"""
SWEEP = ("-m", "paxos_des", "sweep", "--protocol", "server.py:Server", "--vary", "nodes=1:9",
         "--set", "requests=5", "--quick", "--json", "--out", "out")  # fmt: skip


@pytest.fixture
def project(tmp_path):
    files = {"helper": HELPER, "server": SERVER, "late": "STEP = 1", "script": SCRIPT}
    for name, text in files.items():
        (tmp_path / f"{name}.py").write_text(text)
    return tmp_path


def python(folder, *arguments, **environment):
    return subprocess.run(
        [sys.executable, *arguments], cwd=folder, env=os.environ | environment,
        capture_output=True, text=True, check=False,
    )  # fmt: skip


def violated(done):
    assert done.returncode in (0, 1), done.stderr
    assert done.stdout, done.stderr
    return json.loads(done.stdout)["violated"]


def install(project, code):
    """Let the protocol use an installed package, which uses another; return the environment."""
    folder = project / "site-packages"
    folder.mkdir(exist_ok=True)
    (folder / "outer.py").write_text("from inner import VALUE\ndef bug(): return VALUE")
    (folder / "inner.py").write_text(code)
    (project / "server.py").write_text(
        "import outer" + SERVER.replace("self.has_bug", "outer.bug()")
    )
    return {"PYTHONPATH": str(folder)}


@pytest.fixture
def cluster():
    import distributed  # noqa: PLC0415 - only slow tests have it

    with distributed.LocalCluster(
        n_workers=1, threads_per_worker=4, host="127.0.0.1", dashboard_address="127.0.0.1:0"
    ) as found:
        yield found


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_the_start_method_does_not_matter(project, method):
    done = python(project, "script.py", method)

    assert done.returncode == 0, done.stderr
    assert "gives another run in a worker" in done.stdout


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.extras
def test_dask_workers_with_threads_and_without_the_files_run_the_current_code(project, cluster):
    command = (*SWEEP, "--dask", cluster.scheduler_address)
    assert Path.cwd() != project
    assert violated(python(project, *command)) == 0

    (project / "late.py").write_text("STEP = 1000")
    assert violated(python(project, *command)) == 16

    refused = python(project, *command, **install(project, "VALUE = False"))
    assert (refused.returncode, refused.stderr.count("\n")) == (2, 1)
    assert "install the same version" in refused.stderr


@pytest.mark.unbudgeted("main use")
@pytest.mark.extras
def test_a_sweep_says_that_it_waits_for_workers(project, cluster):
    cluster.scale(0)
    command = [sys.executable, *SWEEP, "--dask", cluster.scheduler_address]
    with subprocess.Popen(command, cwd=project, stderr=subprocess.PIPE, text=True) as process:
        told = process.stderr.readline()
        cluster.scale(1)

        assert told.startswith("waiting for workers")
        assert process.wait() == 0


@pytest.mark.unbudgeted("fixed bug")
def test_rows_are_reused_until_an_installed_package_changes(project):
    environment = install(project, "VALUE = False")
    for seed in "12":
        assert violated(python(project, *SWEEP, **environment, PYTHONHASHSEED=seed)) == 0
    assert len(list(project.glob("out/points/*"))) == 8

    assert violated(python(project, *SWEEP, **install(project, "VALUE = True"))) == 16


@pytest.mark.unbudgeted("fixed bug")
def test_rows_are_not_reused_if_a_setting_in_memory_differs(project):
    (project / "late.py").write_text("import os; STEP = int(os.environ['STEP'])")

    assert [violated(python(project, *SWEEP, STEP=step)) for step in ("1", "1000")] == [0, 16]
