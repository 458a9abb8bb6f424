"""No run changes a real file, or leaves a setting of the process changed."""

import gc
import logging
import os
import socket
import subprocess
import sys
import warnings
from importlib import import_module, invalidate_caches
from importlib.util import find_spec
from pathlib import Path

import pytest
from pages import blocks
from programs import results_of

from paxos_des.errors import NotSimulatedError

ROOT = Path(__file__).parents[2]
FINALIZERS = """
import atexit, dbm.dumb, gc, os, shelve, tempfile, weakref
from paxos_des import Program, Scenario, simulate
def rest():
    try: yield
    finally: os.remove("state")
class Cleans:
    def __del__(self): open("state", "w").close()
class Node(Program):
    packages = []
    def main(self):
        self.all = shelve.Shelf(dbm.dumb.open("state")), rest(), Cleans()
        self.all[0]["term"] = next(self.all[1])
        weakref.finalize(self, os.remove, "state")
        atexit.register(os.remove, "state")
        if len(kept) < 3: kept.append(self.all)
kept, own = [], tempfile.TemporaryDirectory(dir=".")
crash = {"at": "1ms", "crash": "node-0", "duration": "1ms"}
scenario = Scenario(protocol=Node, requests=0, faults=[crash], horizon="1s", stop_when="horizon")
for seed in range(10):
    assert simulate(scenario, seed=seed).verdict == "ok"
del kept[0]
gc.collect()
"""


def content(folder):
    return {one.name: one.is_file() and one.read_bytes() for one in folder.iterdir()}


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The current folder. Its files must stay as they are."""
    (work := tmp_path / "work").mkdir()
    for name in ("state", "state.dir", "issued", "journal", "snapshot", "data"):
        (work / name).write_text("mine")
    monkeypatch.chdir(work)
    monkeypatch.syspath_prepend(tmp_path)
    before = content(work)
    yield work
    sys.modules.pop("shared", None)
    gc.collect()
    assert content(work) == before


def write_shared(folder, source):
    (folder.parent / "shared.py").write_text(source)
    invalidate_caches()


@pytest.mark.slow
@pytest.mark.usefixtures("folder")
def test_finalizers_have_no_effect_up_to_the_exit():
    done = subprocess.run([sys.executable, "-c", FINALIZERS], capture_output=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    "source",
    [
        "from os import mkfifo\ndef use(): mkfifo('pipe')",
        "import os\ndef use(link=os.symlink): link('state', 'link')",
        "import os\nclass A: make = os.mkfifo\ndef use(): A.make('pipe')",
        "from os import write, open\nfd = open('state', 1)\ndef use(): write(fd, b'x')",
        "file = open('state', 'a')\ndef use(): print('x', file=file)",
        "import ctypes\nunlink = ctypes.CDLL(None).unlink\ndef use(): unlink(b'state')",
    ],
)
def test_what_a_shared_module_has_stored_is_refused(folder, source):
    write_shared(folder, source)
    shared = import_module("shared")
    with pytest.raises(NotSimulatedError, match=r"shared\.py"):
        results_of(lambda _: shared.use())
    if hasattr(shared, "file"):
        shared.file.close()
    if hasattr(shared, "fd"):
        os.close(shared.fd)


def test_a_function_that_was_imported_by_name_is_simulated(folder):
    write_shared(folder, "from os import truncate")
    shared = import_module("shared")

    def empty(_):
        Path("state").write_text("simulated")
        shared.truncate("state", 3)
        return Path("state").read_text()

    assert results_of(empty) == ["sim"]
    assert shared.truncate is os.truncate


@pytest.mark.parametrize("source", ["open('state', 'w')", "import os; os.mkfifo('pipe')"])
def test_the_import_of_a_shared_module_changes_no_file(folder, source):
    write_shared(folder, source)
    with pytest.raises(NotSimulatedError, match=r"shared\.py, line 1"):
        results_of(lambda _: import_module("shared"))


def test_settings_end_with_the_run():
    def read():
        numbers = sys.getrecursionlimit(), gc.get_threshold(), socket.getdefaulttimeout()
        return numbers, dict(os.environ), logging.root.level, sys.path[:], warnings.filters[:]

    def change(_):
        sys.setrecursionlimit(4321)
        gc.set_threshold(77)
        socket.setdefaulttimeout(3)
        os.environ["SET_BY_A_NODE"] = "yes"
        logging.root.setLevel(7)
        sys.path.append("nowhere")
        warnings.simplefilter("once")
        return read()

    before = read()
    [during] = results_of(change)
    assert all(one != other for one, other in zip(before, during, strict=True))
    assert read() == before


@pytest.mark.slow
@pytest.mark.parametrize("example", ["guide", "pysyncobj/snapshots.toml", "raftos/faults.toml"])
def test_the_examples_leave_real_files_with_the_same_names(folder, example):
    if example == "guide":
        page = (ROOT / "docs" / "libraries.md").read_text(encoding="utf-8")
        for name, source in zip(("tickets", "adapter"), blocks("python", page), strict=True):
            (folder.parent / f"{name}.py").write_text(source)
        options = ["--protocol", "../adapter.py:Tickets", "--set", "transport=ordered"]
    else:
        if not find_spec(example.partition("/")[0]):
            pytest.skip("the library is not installed")
        options = [ROOT / "experiments" / example]
    command = [sys.executable, "-m", "paxos_des", "run", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "digest" in done.stdout, done.stderr
    assert "not simulated" not in done.stdout + done.stderr
