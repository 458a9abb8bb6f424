"""No run changes a real file, or leaves a setting of the process changed."""

import atexit
import gc
import logging
import os
import re
import signal
import socket
import subprocess
import sys
import warnings
from contextlib import suppress
from functools import partial
from importlib import import_module, invalidate_caches
from importlib.util import find_spec
from multiprocessing import get_all_start_methods
from pathlib import Path

import pytest
from pages import blocks
from programs import outcome, results_of

from paxos_des.errors import NotSimulatedError
from paxos_des.hosting.isolation.real_objects import REAL_OBJECTS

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
    assert simulate(scenario, seed=seed, checks=["no-exceptions"]).verdict == "ok"
del kept[0]
gc.collect()
"""


def content(folder):
    return {one.name: one.is_file() and one.read_bytes() for one in folder.iterdir()}


def attributes(folder):
    return {one.name: (one.stat().st_mode, one.stat().st_mtime_ns) for one in folder.iterdir()}


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The current folder. Its files must stay as they are."""
    (work := tmp_path / "work").mkdir()
    for name in ("state", "state.dir", "issued", "journal", "snapshot", "data"):
        (work / name).write_text("mine")
    monkeypatch.chdir(work)
    monkeypatch.syspath_prepend(tmp_path)
    before, status = content(work), attributes(work)
    yield work
    sys.modules.pop("shared", None)
    gc.collect()
    assert content(work) == before
    assert attributes(work) == status
    assert not (tmp_path / "beside").exists()


def write_shared(folder, source):
    (folder.parent / "shared.py").write_text(source)
    invalidate_caches()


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


def test_a_stored_function_is_found_although_another_reference_has_gone(folder):
    everything = gc.get_objects()
    results_of(lambda _: None)
    del everything
    write_shared(folder, "from os import mkfifo")
    shared = import_module("shared")
    with pytest.raises(NotSimulatedError):
        results_of(lambda _: shared.mkfifo("pipe"))


def test_other_files_cause_no_search_of_all_objects(folder, monkeypatch):
    searches, search = [], REAL_OBJECTS._search
    monkeypatch.setattr(REAL_OBJECTS, "_search", lambda files: searches.append(search(files)))
    with (folder / "state").open("a"):
        for _ in range(4):
            results_of(lambda _: None)
            (folder.parent / "results").write_text("ok")
    assert len(searches) == 1


def test_a_file_that_is_opened_again_with_the_same_descriptor_is_refused(folder):
    for _ in range(2):
        with (folder / "state").open("a") as file, pytest.raises(NotSimulatedError):
            results_of(lambda _, file=file: file.write("x"))


def test_full_collections_wait_until_the_process_has_grown(monkeypatch):
    frees = []
    monkeypatch.setattr("paxos_des.hosting.process.FREE_EVERY", 0)
    monkeypatch.setattr("paxos_des.hosting.process.PROCESS._blocks", 0)
    monkeypatch.setattr("paxos_des.hosting.process.free_remains", lambda: frees.append(None))
    for _ in range(3):
        results_of(lambda _: None)
    assert len(frees) == 1
    ballast = [object() for _ in range(sys.getallocatedblocks() // 3)]
    results_of(lambda _: None)
    del ballast
    assert len(frees) == 2


SQLITE = "import sqlite3; db = sqlite3.connect('../db', isolation_level=None); "
TABLE = SQLITE + "db.execute('create table t(a)'); "
MAP = "import mmap; file = open('state', 'r+b'); db = mmap.mmap(file.fileno(), 0); file.close()\n"
OPENED = {
    "connection": TABLE + "use = lambda: db.execute('insert into t values(1)')",
    "cursor": TABLE + "rows = db.cursor(); use = lambda: rows.execute('drop table t')",
    "subclass": "import sqlite3\nclass Own(sqlite3.Connection): pass\n"
    "db = sqlite3.connect('../db', factory=Own); use = lambda: db.execute('create table t(a)')",
    "attribute": SQLITE + "import types; own = types.SimpleNamespace(db=db)\n"
    "def use(): own.db.execute('create table t(a)')",
    "slot": SQLITE + "\nclass Own: __slots__ = ('db',)\nown = Own(); own.db = db\n"
    "def use(): own.db.execute('create table t(a)')",
    "instance": SQLITE + "\nclass Own: pass\nown = Own(); own.db = db\n"
    "def use(): own.db.execute('create table t(a)')",
    "class": SQLITE + "\nclass Own: db = db\ndef use(): Own.db.execute('create table t(a)')",
    "mmap": MAP + "def use(): db[0] = 1",
    "mmap.write": MAP + "def use(): db.write(b'x')",
    "dbm.dumb": "import dbm.dumb; db = dbm.dumb.open('../db'); db['a'] = 'b'; db.sync()\n"
    "def use(): db['a'] = 'c'",
    **{
        f"dbm.{name}": f"import dbm.{name}; db = dbm.{name}.open('../db', 'c')\n"
        "def use(): db['a'] = 'b'; db.close()"
        for name, module in (("gnu", "_gdbm"), ("ndbm", "_dbm"))
        if find_spec(module)
    },
}


@pytest.mark.parametrize("name", OPENED)
def test_a_database_from_before_the_run_is_not_changed(folder, name):
    write_shared(folder, OPENED[name])
    shared = import_module("shared")
    before, database = content(folder.parent), shared.db
    try:
        if name == "dbm.dumb":  # it opens its files for each call, and the node has none
            assert results_of(lambda _: outcome(shared.use)) == [("FileNotFoundError", 2)]
        else:
            with pytest.raises(NotSimulatedError, match=r"already open.*shared\.py"):
                results_of(lambda _: shared.use())
        assert content(folder.parent) == before
        assert shared.db is database
    finally:
        database.close()
        vars(shared).clear()  # else each later run would search all objects for its owner


@pytest.mark.parametrize("is_sampled", [False, True])
def test_a_collection_in_a_node_runs_only_its_own_finalizers(folder, is_sampled, monkeypatch):
    if is_sampled:  # as if the collection took so long that it might be an endless loop
        monkeypatch.setattr("paxos_des.cluster.guard.guard.STALLED_S", 0)
        monkeypatch.setattr("paxos_des.cluster.guard.watchdog.INTERVAL_S", 0.001)

    class Cycle:
        def __init__(self, path):
            self.path, self.cycle = path, self

        def __del__(self):
            self.path.write_text("finalized")

    def collect(node):
        Cycle(Path("state"))
        gc.collect()
        Cycle(Path(f"left by {node.name}"))
        return {one.name: one.read_text() for one in Path().iterdir()}

    gc.collect()  # what earlier tests have left
    gc.disable()
    try:
        Cycle(users := folder.parent / "users")
        assert results_of(collect, nodes=2) == [{"state": "finalized"}] * 2
    finally:
        gc.enable()
    gc.collect()
    assert users.read_text() == "finalized"


def test_a_node_cannot_send_a_real_signal():
    send = partial(signal.raise_signal, signal.SIGINT)
    with pytest.raises(NotSimulatedError, match="raise_signal"):
        results_of(lambda _: send())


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


def test_a_shared_module_keeps_its_import_path_but_no_function_for_the_exit(folder, monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path[:])
    write_shared(folder, "import atexit, sys; sys.path.append('plugins'); atexit.register(bool)")
    results_of(bool)  # the first run may register functions of the simulator
    before = atexit._ncallbacks()
    results_of(lambda _: import_module("shared"))
    assert (sys.path[-1], atexit._ncallbacks()) == ("plugins", before)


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


def hook(*_):
    pass


ASSIGNED = """sys.stdin sys.stdout sys.stderr sys.excepthook sys.displayhook sys.unraisablehook
sys.breakpointhook sys.dont_write_bytecode sys.pycache_prefix sys.tracebacklimit builtins.print
builtins.input warnings.showwarning warnings.formatwarning logging.raiseExceptions
logging.lastResort threading.excepthook tempfile.tempdir"""
LISTS = "sys.argv sys.meta_path sys.path_hooks gc.callbacks logging.root.filters"
RESTORED = [
    *((name, f"{name} = hook") for name in ASSIGNED.split()),
    *((f"{name}[:]", f"{name}.append(hook)") for name in LISTS.split()),
    ("sys.getswitchinterval()", "sys.setswitchinterval(0.25)"),
    ("sys.get_int_max_str_digits()", "sys.set_int_max_str_digits(999)"),
    ("sys.get_asyncgen_hooks()", "sys.set_asyncgen_hooks(hook, hook)"),
    ("sys.gettrace()", "sys.settrace(hook)"),
    ("sys.getprofile()", "sys.setprofile(hook)"),
    ("gc.get_debug()", "gc.set_debug(gc.DEBUG_UNCOLLECTABLE)"),
    ("csv.field_size_limit()", "csv.field_size_limit(7)"),
    ("decimal.getcontext().prec", "decimal.getcontext().prec = 3"),
    ("tracemalloc.is_tracing()", "tracemalloc.start()"),
    ("locale.setlocale(locale.LC_ALL)", "locale.setlocale(locale.LC_ALL, 'C')"),
    ("os.environ.get('PATH')", "del os.environ['PATH']"),
    ("time.tzname, os.getenv('TZ')", "os.environ['TZ'] = 'ABC3'; time.tzset()"),
    ("logging.root.manager.disable", "logging.disable()"),
    ("logging.root.handlers[:]", "logging.basicConfig(force=True)"),
    ("logging.getLogger('of.node').level", "logging.getLogger('of.node').setLevel(3)"),
    ("logging.getLevelName(3)", "logging.addLevelName(3, 'THREE')"),
    ("logging.getLogRecordFactory()", "logging.setLogRecordFactory(hook)"),
    ("logging.getLoggerClass()", "logging.setLoggerClass(logging.RootLogger)"),
    ("warnings.showwarning", "logging.captureWarnings(True)"),
]
IGNORED = [
    ("gc.isenabled()", "gc.disable()"),
    ("gc.get_freeze_count()", "gc.freeze()"),
    ("os.umask(os.umask(0o22))", "os.umask(0o777)"),
    ("signal.getsignal(signal.SIGTERM)", "signal.signal(signal.SIGTERM, hook)"),
    ("resource.getrlimit(7)", "resource.setrlimit(7, (200, resource.getrlimit(7)[1]))"),
    ("faulthandler.is_enabled()", "faulthandler.disable()"),
]


@pytest.mark.parametrize(("read", "change"), RESTORED + IGNORED)
def test_each_setting_ends_with_the_run(read, change):
    modules = set(re.findall(r"(\w+)\.", read + " " + change)) & sys.stdlib_module_names
    names = {name: pytest.importorskip(name) for name in modules} | {"hook": hook}

    def value():
        with suppress(AttributeError):  # `sys.tracebacklimit`
            return eval(read, names)  # noqa: S307

    before = value()
    [during] = results_of(lambda _: (exec(change, names), value())[1])  # noqa: S102
    assert value() == before
    assert during != before or (read, change) in IGNORED or before == "C"


WRITES = """
import os, tempfile, weakref
from pathlib import Path
from paxos_des import Program

class Cleans:
    def __del__(self): Path("journal").write_text("finalized")

class Writes(Program):
    packages = []
    def main(self):
        self.cleans = Cleans()
        self.cleans.cycle = self.cleans
        weakref.finalize(self.cleans, os.remove, "data")
        Path("state").write_text("simulated")
    def on_request(self, request):
        Path("issued").write_text("simulated")
        os.replace("issued", "snapshot")
        os.utime("snapshot", (1, 1))
        os.chmod("snapshot", 0o600)
        tempfile.NamedTemporaryFile(dir=".").close()
        Path(__file__).with_name("beside").write_text("simulated")
        self.reply(request)

class Fails(Writes):
    def on_request(self, request):
        super().on_request(request)
        assert request.number < 1
"""
SEARCHES = """
import multiprocessing, sys
from hypothesis import given, settings
from paxos_des import Scenario
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sweep import sweep
from paxos_des.testing import assert_safe, runs
from paxos_des import simulate

if __name__ == "__main__":
    multiprocessing.set_start_method(sys.argv[1])
    crash = {"at": "1ms", "crash": "node-0", "duration": "1ms"}
    right = Scenario(protocol="../shared.py:Writes", requests=3, faults=[crash])
    wrong = Scenario(protocol="../shared.py:Fails", requests=3, faults=[crash])
    assert not fuzz(right, range(6), jobs=2).bugs
    assert fuzz(wrong, range(2), jobs=2).bugs
    failure = Failure.of(wrong, simulate(wrong).schedule, "no-exceptions", {})
    replay_failure(shrink(failure).failure)
    assert len(sweep({"drop": [0, 0.1]}, right, replications=2, jobs=2)) == 4
    is_safe = given(run=runs(right))(lambda run: assert_safe(run))
    settings(database=None, derandomize=True, max_examples=5, deadline=None)(is_safe)()
"""


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("start", sorted({"fork", "spawn"} & {*get_all_start_methods()}))
def test_searches_change_no_real_file(folder, monkeypatch, start):
    write_shared(folder, WRITES)
    (folder.parent / "search.py").write_text(SEARCHES)
    monkeypatch.setenv("HYPOTHESIS_STORAGE_DIRECTORY", str(folder.parent / "hypothesis"))
    command = [sys.executable, "../search.py", start]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("example", ["guide", "pysyncobj/snapshots.toml", "raftos/faults.toml"])
@pytest.mark.extras
def test_the_examples_leave_real_files_with_the_same_names(folder, example):
    if example == "guide":
        page = (ROOT / "docs" / "libraries.md").read_text(encoding="utf-8")
        for name, source in zip(("tickets", "adapter"), blocks("python", page), strict=True):
            (folder.parent / f"{name}.py").write_text(source)
        options = ["--protocol", "../adapter.py:Tickets", "--set", "transport=ordered"]
    else:
        if not find_spec(example.partition("/")[0]):
            pytest.skip("the library is not installed")  # `make extras` installs it
        options = [ROOT / "experiments" / example]
    command = [sys.executable, "-m", "paxos_des", "run", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "digest" in done.stdout, done.stderr
    assert "not simulated" not in done.stdout + done.stderr
