"""A library for Linux, which asks about its system in the usual ways."""

# ruff: noqa: PLC0415, PTH100, PTH103, PTH105, PTH110, PTH112, PTH113, PTH118, PTH119, PTH120, PTH207

import asyncio
import ctypes
import errno
import fcntl
import glob
import locale
import mmap
import os
import os.path
import platform
import select
import shutil
import socket
import sqlite3
import sys
import tempfile
import time
from contextlib import closing
from os.path import join
from pathlib import Path


def names():
    try:
        import msvcrt
    except ImportError:
        msvcrt = None
    return [
        *(sys.platform, os.name, platform.system(), os.sep, os.path.sep, os.linesep, os.devnull),
        *(hasattr(ctypes, "windll"), hasattr(os, "O_BINARY"), msvcrt is None),
        *(socket.errno.EWOULDBLOCK == errno.EAGAIN, "POLLIN" in vars(select)),
        time.clock_gettime(time.CLOCK_MONOTONIC_RAW) == time.monotonic(),
        type(locale.getpreferredencoding()).__name__,
    ]


def paths():
    os.makedirs(join("data", "old"))
    (Path("data") / "old" / "text").write_text("é\n")
    shutil.copy2("data/old/text", "data/copy")
    number, temporary = tempfile.mkstemp(dir="data")
    os.close(number)
    os.replace(temporary, "data/new")
    found = [
        *(os.path.isfile("data/copy"), os.path.isdir("data"), Path("data/new").exists()),
        *(os.path.abspath("data"), os.path.basename(Path("data/copy").resolve())),
        *(sorted(glob.glob("data/*")), [folder for folder, _, _ in os.walk("data")]),
        Path("data/copy").read_bytes().hex(),
        Path(join(os.path.dirname(__file__), "system_questions.py")).read_text()[:12],
    ]
    shutil.rmtree("data")
    return [*found, os.path.exists("data")]


def descriptors():
    number = os.open("log", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC)
    fcntl.flock(number, fcntl.LOCK_EX | fcntl.LOCK_NB)
    os.pwrite(number, b"abcd", 0)
    with mmap.mmap(number, 0) as mapped:
        mapped[:1] = b"x"
        mapped.resize(5)
        mapped.flush()
    os.fdatasync(number)
    os.fsync(os.open(".", os.O_RDONLY | os.O_DIRECTORY))
    reader, writer = os.pipe()
    fcntl.fcntl(reader, fcntl.F_SETFL, fcntl.fcntl(reader, fcntl.F_GETFL) | os.O_NONBLOCK)
    poll = select.poll()
    poll.register(reader, select.POLLIN)
    os.write(writer, b"!")
    return [os.pread(number, 9, 0).hex(), os.get_blocking(reader), poll.poll(0)[0][1]]


def sockets():
    one, other = socket.socketpair()
    with one.makefile("w") as text:
        text.write("é\n")
    found = [other.recv(9, socket.MSG_DONTWAIT).hex()]
    with socket.create_server(("", 80)) as server:
        found.append(server.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR))
        try:
            socket.socket().bind(("", 80))
        except OSError as error:
            found += [error.errno == errno.EADDRINUSE, error.strerror]
    return found


def database():
    with closing(sqlite3.connect(Path("base").absolute())) as base:
        base.executescript("create table t (x); insert into t values (7)")
        return [*base.execute("select x from t").fetchone(), os.path.exists("base")]


async def serve():
    async with await asyncio.start_server(print, port=81, host="localhost") as server:
        return server.sockets[0].getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR)


def answers():
    return [names(), paths(), descriptors(), sockets()]
