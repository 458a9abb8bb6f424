"""Workers are forked where that is safe, and give the results of one job however they start."""

import json
import mmap
import multiprocessing
import subprocess
import sys
import threading

import pytest

from paxos_des.support.start_method import _has_other_native_threads, start_method

PROTOCOL = """
import contextvars, os, struct
import msgspec
import gauge
from paxos_des import Node

HEADER = struct.Struct("!I")
{constant}

class Named(msgspec.StructMeta):
    def label(cls): return cls.__name__

class Hello(msgspec.Struct, metaclass=Named):
    size: int

type Message = Hello

class Server[Value](Node):
    NOTHING = sentinel("NOTHING")

    def on_request(self, request):
        assert LIMIT is not self.NOTHING
        self.send(self.peers, Hello(HEADER.size))
        self.learned(0, Hello.label())
        self.reply(request)

    def on_message(self, sender, message):
        assert isinstance(message, Message.__value__)
        if len(self.peers) > 1 and self.params["is_strict"]:  # the workers' first run omits this
            assert message.size == gauge.SIZE and not os.environ.get("BUG")

    params = {{"is_strict": False}}
"""
SCRIPT = """
import json, multiprocessing, os, pathlib, signal, struct, sys, warnings
sys.path.append("site-packages")
import gauge, server
from paxos_des.sweep import sweep

def results():
    table = sweep(
        {"params.is_strict": [False, True]}, protocol=server.Server, replications=1, horizon="2s",
        diagnose=False, jobs=2, metrics={"pid": lambda _: os.getpid()},
    )
    print(json.dumps([table.verdict[1], bool(table.pid[0] != os.getpid())]))

if __name__ == "__main__":
    warnings.simplefilter("error", DeprecationWarning)
    multiprocessing.set_start_method(sys.argv[1] or None)
    for change in sys.argv[2:]:
        exec(change)
        results()
    assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
"""
PICKLABLE, UNPICKLABLE = "LIMIT = 1", "LIMIT = contextvars.ContextVar('limit')"
EDIT = "file = pathlib.Path('server.py'); file.write_text(file.read_text().replace('!I', '!H'))"


def results(folder, constant, method, *changes, script="script.py", gauge="SIZE = 4"):
    """Return the verdict after each change, and whether workers have made the runs."""
    (folder / "site-packages").mkdir()
    (folder / "site-packages/gauge.py").write_text(gauge)
    (folder / "server.py").write_text(PROTOCOL.format(constant=constant))
    (folder / "script.py").write_text(SCRIPT)
    command = [sys.executable, script, method, *changes]
    done = subprocess.run(
        command, cwd=folder, input=SCRIPT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return [tuple(json.loads(line)) for line in done.stdout.splitlines()]


@pytest.mark.skipif(sys.platform != "linux", reason="other systems never fork")
def test_workers_are_forked_unless_the_process_has_other_threads(monkeypatch):
    monkeypatch.setattr(multiprocessing, "get_start_method", lambda **_: "forkserver")
    assert start_method() == "fork"

    thread = threading.Thread(target=(done := threading.Event()).wait, daemon=True)
    thread.start()
    assert start_method() == "spawn"
    done.set()
    thread.join()


@pytest.mark.unbudgeted("fixed bug")
def test_default_workers_see_the_present_environment(tmp_path):
    found = results(tmp_path, UNPICKLABLE, "", "", "os.environ['BUG'] = '1'")

    assert found == [("ok", True), ("violated", True)]


@pytest.mark.unbudgeted("fixed bug")
def test_spawned_workers_import_the_protocol_unless_it_has_changed(tmp_path):
    changes = "", "server.HEADER = struct.Struct('!H')"
    found = results(tmp_path, UNPICKLABLE, "spawn", *changes, script="-")

    assert found == [("ok", True), ("violated", False)]


@pytest.mark.unbudgeted("fixed bug")
def test_spawned_workers_get_the_code_in_memory_or_leave_the_work(tmp_path):
    found = results(tmp_path, PICKLABLE, "spawn", EDIT, "gauge.SIZE = 5")

    assert found == [("ok", True), ("violated", False)]


@pytest.mark.unbudgeted("fixed bug")
def test_a_constant_that_differs_in_each_process_does_not_stop_spawned_workers(tmp_path):
    gauge = "import time; SIZE = 4; LOADED = time.time()\ndef grow(): globals()['SIZE'] = 5"

    found = results(tmp_path, PICKLABLE, "spawn", "", "gauge.grow()", gauge=gauge)

    assert found == [("ok", True), ("violated", False)]


@pytest.mark.unbudgeted("fixed bug")
def test_a_daemonic_process_continues_without_workers(tmp_path):
    change = "multiprocessing.current_process().daemon = True"

    assert results(tmp_path, PICKLABLE, "", change) == [("ok", False)]


@pytest.mark.skipif(sys.platform != "linux", reason="other systems never fork")
def test_workers_are_spawned_once_openmp_is_loaded(tmp_path):
    (library := tmp_path / "libgomp-a34b3233.so.1.0.0").write_bytes(b"x")

    with library.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ):
        assert _has_other_native_threads()
    assert not _has_other_native_threads()
