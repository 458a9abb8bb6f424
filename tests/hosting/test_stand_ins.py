"""Each call in the table gives the same result in a node as in plain Python.

The table has the stand-ins that the random programs for files and sockets do not call.
"""

# ruff: noqa: S301 - the pickles are our own

import _thread
import asyncio
import atexit
import codecs
import copy
import logging
import marshal
import mmap
import os
import pickle
import runpy
import select
import selectors
import socket
import sqlite3
import sys
import threading
import time
import weakref
from contextlib import ExitStack, closing
from importlib import import_module
from pathlib import Path

import pytest
from programs import outcome, scenario_of

from paxos_des import Program, simulate
from paxos_des.cluster.run import require_simulated

fcntl = pytest.importorskip("fcntl")
pytestmark = [
    pytest.mark.smoke,
    pytest.mark.skipif(sys.platform != "linux", reason="the results are those of Linux"),
]


class Things(ExitStack):
    """Makes what a call needs, and closes it afterwards."""

    def number(self, flags=os.O_RDWR, path="a"):
        Path("a").write_bytes(b"0123456789")
        self.callback(os.close, number := os.open(path, flags))
        return number

    def null(self, mode):
        return self.enter_context(open(os.devnull, mode))  # noqa: PTH123, SIM115

    def mapped(self):
        return self.enter_context(mmap.mmap(self.number(), 0))

    def entry(self):
        self.number()
        return next(self.enter_context(os.scandir()))

    def socket(self):
        """Return one at which three bytes have arrived."""
        one, other = map(self.enter_context, socket.socketpair())
        other.sendmsg([b"a", b"bc"])
        return one

    def database(self, path="base", **options):
        return self.enter_context(closing(sqlite3.connect(path, **options)))


def in_thread(function):
    found, done = [], threading.Event()
    _thread.start_new_thread(lambda: (found.append(function()), done.set()), ())
    done.wait(10)
    return found


def os_lockf(it):
    return [
        outcome(os.lockf, it.number(flags), command, length)
        for flags in (os.O_RDONLY, os.O_WRONLY, os.O_RDWR)
        for command in (os.F_LOCK, os.F_TLOCK, os.F_TEST, os.F_ULOCK, 9)
        for length in (0, -1)
    ]


def mmap_flush(it):
    os.ftruncate(number := it.number(), 2 * mmap.PAGESIZE)
    with mmap.mmap(number, 0) as mapped:
        return [outcome(mapped.flush, *one) for one in ((), (mmap.PAGESIZE,), (0, -1), (1, 1))]


def poll(it):
    one, polled = it.socket(), select.poll()
    found = [outcome(polled.modify, one, select.POLLIN), outcome(polled.register, -1)]
    polled.register(one)
    polled.modify(one, select.POLLIN)
    found += [events for _, events in polled.poll(0)]
    polled.unregister(one)
    return found, polled.poll(0)


def inheritable(it):
    one, number = it.socket(), it.number()
    before = one.get_inheritable(), os.get_inheritable(number)
    one.set_inheritable(True)
    fcntl.fcntl(number, fcntl.F_SETFD, 0)
    return (
        before,
        one.get_inheritable(),
        fcntl.fcntl(one, fcntl.F_GETFD),
        os.get_inheritable(number),
    )


def thread_local(_):
    class Counts(threading.local):
        def __init__(self, first, *, second):
            self.first, self.second = first, second

    local = Counts(1, second=2)
    del local.first
    with pytest.raises(AttributeError):
        del local.first
    return vars(local), hasattr(local, "first"), in_thread(lambda: dict(vars(local)))


def thread_local_with_property(_):
    class Doubles(threading.local):
        half = 0
        whole = property(lambda it: 2 * it.half, lambda it, new: setattr(it, "half", new // 2))

    [local] = in_thread(Doubles)
    local.whole = 6
    return local.whole, vars(local), in_thread(lambda: local.whole)


def nested_lock(_):
    with (lock := threading.RLock()):
        with lock, lock:
            pass
        return in_thread(lambda: lock.acquire(blocking=False))


def dup2(it):
    one, other = it.number(), it.number()
    os.dup2(one, other)
    return os.read(one, 2), os.read(other, 2), os.get_inheritable(other)


def empty_pipe(it):
    reader, writer = os.pipe2(os.O_NONBLOCK)
    it.callback(os.close, writer)
    return it.enter_context(os.fdopen(reader, "rb", 0)).read(1)


def socket_errors(it):
    one = it.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    one.bind(("127.0.0.1", 0))
    return [
        outcome(one.bind, ("127.0.0.1", 0)),
        outcome(one.listen),
        outcome(one.setsockopt, socket.IPPROTO_TCP, socket.TCP_NODELAY, 1),
        outcome(one.getsockopt, socket.IPPROTO_TCP, socket.TCP_NODELAY),
        outcome(one.setsockopt, socket.SOL_SOCKET, socket.SO_LINGER, 1),
    ]


def new_log(_):
    for text in ("first", "second"):
        with closing(logging.FileHandler("log", "w")) as handler:
            handler.stream.write(text)
    return Path("log").read_text()


def condition_of_another_lock(_):
    class Derived(_thread.RLock):
        pass

    with (condition := threading.Condition(Derived())), condition:
        return condition.wait(0.001), condition.notify(), condition._is_owned()


def codec(_):
    def search(name):
        return codecs.lookup("ascii") if name == "own" else None

    codecs.register(search)
    encoded = "a".encode("own")
    codecs.unregister(search)
    with pytest.raises(LookupError):
        "a".encode("own")
    return encoded


def loop_lookups(_):
    async def look_up():
        loop, flags = asyncio.get_running_loop(), socket.NI_NUMERICHOST | socket.NI_NUMERICSERV
        found = await loop.getaddrinfo("127.0.0.1", 7, type=socket.SOCK_DGRAM)
        return found, await loop.getnameinfo(found[0][-1], flags)

    return asyncio.run(look_up())


def sqlite_callbacks(it):
    base, statements = it.database(), []
    base.set_trace_callback(statements.append)
    base.execute("select 1")
    base.set_authorizer(lambda *_: sqlite3.SQLITE_DENY)
    with pytest.raises(sqlite3.DatabaseError, match="not authorized"):
        base.execute("select 1")
    return statements


def sqlite_backup(it):
    base, other, steps = it.database(), it.database("other"), []
    with base:
        base.execute("create table t (x)")
        base.executemany("insert into t values (?)", [(1,), (2,)])
    base.backup(other, pages=1, progress=lambda *step: steps.append(step))
    return steps, other.execute("select x from t").fetchall()


CALLS = {
    "os.chown": lambda it: os.chown(it.entry(), os.getuid(), -1),
    "os.dup2": dup2,
    "os.fchdir": lambda it: os.fchdir(it.number(os.O_RDONLY, ".")),
    "os.fchmod": lambda it: (os.fchmod(it.number(), 0o600), Path("a").stat().st_mode),
    "os.getcwdb": lambda _: os.getcwdb() == os.fsencode(Path.cwd()),  # noqa: PTH109
    "os.getrandom": lambda _: len(os.getrandom(3, flags=os.GRND_NONBLOCK)),
    "os.lockf": os_lockf,
    "os.pipe2": empty_pipe,
    "os.posix_fadvise": lambda it: os.posix_fadvise(it.number(), 0, 0, os.POSIX_FADV_NORMAL),
    "os.readinto": lambda it: os.readinto(it.number(), bytearray(4)),
    "os.set_inheritable": inheritable,
    "os.writev": lambda it: (os.writev(it.number(), [b"a", b"b"]), Path("a").read_bytes()),
    "os.path.expanduser": lambda _: Path("~/a").expanduser() == Path.home() / "a",
    "DirEntry.inode": lambda it: it.entry().inode() == it.entry().stat().st_ino,
    "DirEntry.is_file": lambda it: (it.entry().is_file(), it.entry().is_symlink()),
    "null device, read": lambda it: it.null("r").read(),
    "null device, write": lambda it: it.null("wb").write(b"ab"),
    "logging.FileHandler": new_log,
    "mmap without a file": lambda it: it.enter_context(mmap.mmap(-1, 2))[:],
    "mmap.flush": mmap_flush,
    "mmap.write_byte": lambda it: (it.mapped().write_byte(65), Path("a").read_bytes()),
    "select.poll": poll,
    "select.select": lambda it: [*map(len, select.select([it.number()], [it.socket()], [], 0))],
    "selectors": lambda _: issubclass(selectors.DefaultSelector, selectors.BaseSelector),
    "socket.getblocking": lambda it: (it.socket().getblocking(), it.socket().gettimeout()),
    "socket.recvfrom_into": lambda it: (it.socket().recvfrom_into(data := bytearray(2))[0], data),
    "socket.gethostname": lambda _: type(socket.gethostname()),
    "socket errors": socket_errors,
    "loop.getaddrinfo": loop_lookups,
    "threading.local": thread_local,
    "threading.local, property": thread_local_with_property,
    "threading.RLock": nested_lock,
    "threading.Condition": condition_of_another_lock,
    "threading.enumerate": lambda _: threading.main_thread() in threading.enumerate(),
    "sys._current_frames": lambda _: sys._current_frames()[threading.get_ident()].f_lineno,
    "time.asctime": lambda _: time.asctime(time.gmtime(0)),
    "time.strftime": lambda _: time.strftime("%F %T", time.gmtime(10**9)),
    "time.clock_gettime_ns": lambda _: time.clock_gettime_ns(time.CLOCK_REALTIME) > 10**18,
    "a copy of a function": lambda _: copy.deepcopy(time.time) is time.time,
    "a pickle of a function": lambda _: pickle.loads(pickle.dumps(time.time)) is time.time,
    "atexit.register": lambda _: (atexit.register(bool), atexit.unregister(bool)),
    "codecs.unregister": codec,
    "marshal.dumps": lambda _: outcome(marshal.dumps, [({0: object()},)]),
    "weakref.proxy": lambda _: weakref.proxy(Things, bool).__name__,
    "sqlite3 callbacks": sqlite_callbacks,
    "sqlite3 backup": sqlite_backup,
}


REWRITTEN = [
    "items = {1}; found = items.pop(), len(items), [*items]",
    "found = isinstance({0: 0}.keys() | (), type({1})), isinstance([], type({1}))",
    "found = set.__contains__({1}, 1)",
    "import marshal; part = {1}; found = marshal.loads(marshal.dumps([part, part]))",
    "import mimetypes; mimetypes.suffix_map['.tgz'] += ''; found = mimetypes.suffix_map['.tgz']",
    "import pickle; own = pickle.loads(pickle.dumps(id)); found = own(own) == own(own)",
]
"""These need a hosted module."""


def results_in_node(function, *packages):
    results = []
    members = {"packages": packages, "threads": True, "main": lambda _: results.append(function())}
    require_simulated(run := simulate(scenario_of(type("Host", (Program,), members))))
    assert run.first_violation is None, run.first_violation.message
    return results


@pytest.mark.parametrize("name", CALLS)
def test_a_stand_in_gives_the_result_of_the_real_function(name, tmp_path, monkeypatch):
    def call():
        with Things() as things:
            return CALLS[name](things)

    monkeypatch.chdir(tmp_path)
    simulated = results_in_node(call)
    assert [*tmp_path.iterdir()] == []
    assert simulated == [call()]


@pytest.mark.parametrize("source", REWRITTEN)
def test_rewritten_code_gives_the_result_of_the_original(source, tmp_path, monkeypatch):
    (file := tmp_path / "guest.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    simulated = results_in_node(lambda: import_module("guest").found, "guest")
    assert simulated == [runpy.run_path(str(file))["found"]]
