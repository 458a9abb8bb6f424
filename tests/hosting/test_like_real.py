"""The same programs give the same results and errors on simulated and real files."""

# ruff: noqa: PTH102, PTH104, PTH106, PTH107, PTH123, PTH208, SIM115 - these functions are the subject

import ast
import asyncio
import gzip
import mmap
import operator
import os
import pickle
import sched
import shutil
import sys
import tempfile
import time
import timeit
from importlib import metadata
from pathlib import Path
from random import Random

import pytest
from programs import outcome, results_of

from paxos_des.hosting.stable_set import StableSet

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the errors are those of Linux")


def random_file_calls(_=None):
    found = []
    for seed in range(40):
        os.mkdir(str(seed))
        found += file_calls(Random(seed), str(seed))  # noqa: S311
    return found


def file_calls(random, folder):
    files = [open(f"{folder}/a", "w+b")]

    def path():
        return f"{folder}/" + random.choice(["a", "a", "b", "d", "d/a", "d/d", "a/b/c"])

    def file():
        return random.choice(files[-3:])

    modes = ["rb", "wb", "ab", "xb", "r+b", "w+b", "a+b", "rw"]
    calls = {
        "open": lambda: files.append(open(path(), random.choice(modes), random.choice([0, 16]))),
        "write": lambda: file().write(random.randbytes(random.randrange(24))),
        "read": lambda: file().read(random.randrange(-1, 9)),
        "seek": lambda: file().seek(random.randrange(-2, 30), random.randrange(3)),
        "truncate": lambda: file().truncate(random.randrange(20)),
        "close": lambda: file().close(),
        "fsync": lambda: os.fsync(file()),
        "rename": lambda: os.rename(path(), path()),
        "remove": lambda: os.remove(path()),
        "mkdir": lambda: os.mkdir(path()),
        "rmdir": lambda: os.rmdir(path()),
        "list": lambda: sorted(os.listdir(path())),
        "content": lambda: Path(path()).read_bytes(),
    }
    names = random.choices([*calls, "open", "open", "write", "write"], k=100)
    return [(name, outcome(calls[name])) for name in names] + [one.close() for one in files]


def higher_modules(_=None):
    Path("a/b").mkdir(parents=True)
    Path("a/b/text").write_text("ä\r\nb", encoding="utf-8")
    with (
        tempfile.NamedTemporaryFile(dir="a", delete=False) as file,
        gzip.open(file, "wb") as packed,
    ):
        packed.write(b"snapshot")
    shutil.move(file.name, "a/packed")
    shutil.copytree("a", "c")
    shutil.rmtree("a")
    Path("c/empty").touch()
    names = sorted(map(str, Path().rglob("*")))
    text = Path("c/b/text").read_text(encoding="utf-8")
    return [names, text, gzip.decompress(Path("c/packed").read_bytes())]


def mapped_file(_=None):
    with open("a", "w+b", 0) as file:
        found = [outcome(mmap.mmap, file.fileno(), 0)]
        file.write(b"0123456789")
        with mmap.mmap(file.fileno(), 0) as mapped:
            mapped[-3:], mapped[4] = b"abc", 65
            mapped.write(b"xy")
            os.pwrite(file.fileno(), b"!", 3)
            mapped.resize(5000)
            mapped[4998:] = b"zz"
            found += [mapped.read(9), mapped.size(), outcome(mapped.__setitem__, slice(2), b"a")]
        with mmap.mmap(file.fileno(), 4, access=mmap.ACCESS_READ) as mapped:
            found += [mapped[:], outcome(mapped.write, b"a")]
    return [*found, Path("a").read_bytes()]


@pytest.mark.parametrize("program", [random_file_calls, higher_modules, mapped_file])
def test_files(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    [simulated] = results_of(program)
    assert os.listdir() == []
    assert simulated == program()


async def timers(_=None):
    found, scheduler = [], sched.scheduler()
    for number in range(8):
        asyncio.get_running_loop().call_later(0.01, found.append, number)
    scheduler.enter(0.01, 0, found.append, ("scheduled",))
    for delay in (0.02, 0.01, 1 / 300):
        began = time.monotonic(), timeit.default_timer()
        await asyncio.sleep(delay)
        found += time.monotonic() - began[0] >= delay, timeit.default_timer() - began[1] >= delay
    scheduler.run(blocking=False)
    return found


async def installed_version(_=None):
    return metadata.version("simpy")


async def syntax_error(_=None):
    with pytest.raises(SyntaxError) as error:
        ast.parse("1 +")
    return error.value.msg


@pytest.mark.parametrize("program", [timers, installed_version, syntax_error])
def test_standard_library(program):
    assert results_of(program)[0] == asyncio.run(program())


@pytest.mark.parametrize("change", [operator.isub, operator.ixor, lambda one, _: one.clear()])
def test_a_stable_set_must_not_change_in_a_loop_over_it(change):
    items = StableSet("ab")
    with pytest.raises(RuntimeError, match="changed size"):
        [change(items, {item}) for item in items]


def test_a_stable_set_has_the_elements_of_a_set():
    random, stable, real = Random(0), StableSet(), set()  # noqa: S311
    for name in random.choices(["or_", "and_", "sub", "xor", "ior", "iand", "isub", "ixor"], k=300):
        other, item = set(random.sample("abcdefgh", 4)), random.choice("abcdefgh")
        stable, real = (getattr(operator, name)(one, other) for one in (stable, real))
        change = operator.methodcaller(random.choice(["add", "discard"]), item)
        change(stable), change(real)
        assert stable == real
        assert sorted(stable) == sorted(real)
        assert list(pickle.loads(pickle.dumps(stable))) == list(stable)  # noqa: S301
