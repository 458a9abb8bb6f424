"""The order of folders, times, locks and permissions, and the files of packages."""

# These calls of files are the subject.
# ruff: noqa: ASYNC240, PTH101, PTH102, PTH104, PTH107, PTH116, PTH123, PTH204, PTH207, PTH208
# ruff: noqa: SIM115

import asyncio
import glob
import importlib.util
import mmap
import os
import struct
import sys
import tarfile
import time
from importlib import import_module, invalidate_caches
from itertools import permutations
from pathlib import Path

import numpy as np
import pytest
from programs import outcome, results_of, scenario_of

from paxos_des import Program, simulate
from paxos_des.errors import NotSimulatedError


def at(second, fault):
    return {"at": f"{second}s", fault: "node-0", "duration": "1ms"}


def listings(node):
    for name in "bca" if not node.now else "":
        Path(name).touch()
    found = os.listdir(), [one.name for one in os.scandir()], glob.glob("*"), next(os.walk("."))[2]
    return {"".join(one) for one in found}


def test_a_folder_has_any_order_and_keeps_it():
    found = set()
    for seed in range(60):
        first, second = results_of(listings, seed=seed, faults=[at(1, "crash")])
        assert first == second
        assert len(first) == 1
        found |= first
    assert found == {*map("".join, permutations("abc"))}


def test_by_default_a_folder_lists_its_oldest_entry_first():
    found = []
    members = {"packages": (), "main": lambda node: found.append(listings(node))}
    simulate(scenario_of(type("Lists", (Program,), members)), schedule=())
    assert found == [{"bca"}]


@pytest.mark.parametrize("fault", ["crash", "power-loss"])
def test_times_are_those_of_the_wall_clock_and_survive_with_permissions(fault):
    async def main(node):
        start = 1_700_000_000
        if not node.now:
            os.mkdir("folder", 0o700)
            Path("set").touch()
            Path("emptied").touch()
            os.utime("set", (start + 70, start + 80))
            await asyncio.sleep(2)
            Path("folder/written").write_text("text")
            Path("emptied").write_text("")
            assert os.path.getmtime("emptied") == pytest.approx(time.time(), abs=1e-6)
            await asyncio.sleep(1)
            os.rename("set", "moved")
        found = map(os.stat, ("moved", "emptied", "folder", "folder/written"))
        return [(one.st_mode & 0o777, *(time - start for time in one[7:])) for one in found]

    faults = [{"at": "1s", "clock-jump": "node-0", "amount": "5s"}, at(4, fault), at(4.5, "crash")]
    expected = [(0o644, 70, 80, 8), (0o644, 0, 7, 7), (0o700, 0, 7, 7), (0o644, 7, 7, 7)]
    assert results_of(main, faults=faults) == [expected] * 3


def test_home_archives_and_the_null_device_work():
    def use(_):
        (home := Path.home() / ".app").mkdir()
        (home / "a").write_text("x")
        with tarfile.open("all.tar", "w") as archive, open(os.devnull, "w") as nowhere:
            archive.add(".app/a")
            nowhere.write("lost")
        with tarfile.open("all.tar") as archive:
            archive.extractall("copy", filter="tar")
            assert not os.path.exists("/proc/self/stat")  # noqa: PTH110
            return archive.getnames(), isinstance(next(os.scandir(home)), os.DirEntry)

    assert results_of(use) == [([".app/a"], True)]


def test_a_flush_of_an_mmap_need_only_write_its_range():
    def flush(node):
        if node.now:
            return Path("a").read_bytes()[:: mmap.PAGESIZE]
        with open("a", "w+b") as file:
            file.truncate(3 * mmap.PAGESIZE)
            with mmap.mmap(file.fileno(), 0) as mapped:
                mapped[:] = b"".join(letter * mmap.PAGESIZE for letter in (b"a", b"b", b"c"))
                return mapped.flush(0, 1)

    assert results_of(flush, faults=[at(1, "power-loss")]) == [None, b"a\0\0"]


def test_a_wipe_takes_times_and_permissions_too():
    def main(node):
        if not node.now:
            os.chmod(".", 0o700)
            Path("file").touch()
        return os.stat(".").st_mode & 0o777

    assert results_of(main, faults=[at(1, "wipe")]) == [0o700, 0o755]


def test_a_lock_ends_with_a_crash_and_waiting_for_one_is_unknown():
    fcntl = pytest.importorskip("fcntl", reason="it is Unix's")

    def lock(flags):
        return outcome(fcntl.flock, os.open("lock", os.O_CREAT), fcntl.LOCK_EX | flags)

    found = results_of(lambda _: [lock(0), lock(fcntl.LOCK_NB)[0]], faults=[at(1, "crash")])
    assert found == [[None, "BlockingIOError"]] * 2
    with pytest.raises(NotSimulatedError, match=r"a blocking flock.*test_file_features"):
        results_of(lambda _: [lock(0), fcntl.flock(open("lock"), fcntl.LOCK_SH)])


@pytest.mark.parametrize(
    ("call", "what"),
    [
        (lambda: (os.chmod("a", 0o444), open("a", "w")), "the path a against its"),
        (lambda: (os.chmod(".", 0o500), os.remove("a")), "the path /node against its"),
        (lambda: os.link("a", "b"), "os.link"),
        (lambda: os.truncate("a", 2**40), "a file of over 2 GiB"),
        (lambda: os.lseek(os.open("a", 0), 0, 3), "a seek with whence=3"),
        (lambda: os.sendfile(os.open("a", 1), os.open("a", 0), 0, 1), "os.sendfile"),
        (lambda: Path("/usr/state").touch(), "the real folder /usr"),
        (lambda: importlib.util.spec_from_file_location("a", "a"), "the module a among its own"),
        (lambda: (sys.path.append("."), os.rename("a", "b7.py"), __import__("b7")), "the module"),
        (lambda: open("/proc/self/stat"), "the real file /proc/self/stat"),
        (lambda: np.zeros(1).tofile(open("a", "wb")), "a file of the node in compiled code"),
    ],
)
def test_what_files_cannot_do_is_unknown_with_its_line(call, what):
    with pytest.raises(NotSimulatedError, match=rf"uses {what}.*test_file_features"):
        results_of(lambda _: (Path("a").touch(), call()))


@pytest.mark.parametrize("use", ["flush", "read", "map", "crash"])
def test_a_write_through_the_buffer_of_an_mmap_is_unknown_before_it_matters(use):
    def main(node):
        assert not node.now
        os.truncate(number := os.open("a", os.O_CREAT | os.O_RDWR), 8 if use == "flush" else 2**20)
        struct.pack_into("i", mapped := mmap.mmap(number, 0), 4, 1)
        {
            "flush": mapped.flush,
            "read": lambda: os.pread(number, 2, 3),
            "map": lambda: mmap.mmap(number, 0),
            "crash": int,
        }[use]()
        used.append(use)

    used = []
    with pytest.raises(NotSimulatedError, match=r"through its buffer.*not simulated$"):
        results_of(main, faults=[at(1, "crash")])
    assert used == ["crash"] * (use == "crash")


HEAD = """
import importlib.resources, os, pkgutil, shutil
from pathlib import Path
HERE = Path(__file__).resolve(strict=True).parent
def value(text): return eval(text)
"""
FILES = {
    "shipped/__init__.py": HEAD,
    "shipped/part.py": "",
    "shipped/data/defaults.txt": "defaults",
    "single.py": HEAD,
    "state": "the user's",
    "notes/private.txt": "the user's",
}


@pytest.fixture(params=["hosted", "shared"])
def value_in(request, tmp_path, monkeypatch):
    """Evaluates a text in a module, in each life of a node. No real file may change."""
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    invalidate_caches()

    def evaluate(module, text, **keys):
        if not (hosted := [module] * (request.param == "hosted")):
            import_module(module)
        return results_of(lambda _: import_module(module).value(text), hosted, **keys)

    yield evaluate
    for name in ("shipped", "single"):
        sys.modules.pop(name, None)
    files = [one for one in tmp_path.rglob("*") if one.is_file()]
    assert {str(one.relative_to(tmp_path)): one.read_text() for one in files} == FILES


@pytest.mark.parametrize(
    ("module", "text", "expected"),
    [
        ("shipped", "(HERE / 'data/../data/defaults.txt').read_text()", "defaults"),
        ("shipped", "(importlib.resources.files(__name__) / 'data').is_dir()", True),
        ("shipped", "(importlib.resources.files(__name__) / 'part.py').read_bytes()", b""),
        ("shipped", "pkgutil.get_data(__name__, 'data/defaults.txt')", b"defaults"),
        ("shipped", "[one.name for one in pkgutil.iter_modules(__path__)]", ["part"]),
        ("shipped", "os.listdir(shutil.copytree(HERE / 'data', 'copy'))", ["defaults.txt"]),
        ("shipped", "(HERE.parent / 'state').exists()", False),
        ("single", "Path(__file__).read_text()", HEAD),
        ("single", "[one.name for one in pkgutil.iter_modules([HERE])]", ["shipped", "single"]),
        ("single", "sorted(os.listdir(HERE))", ["shipped", "single.py"]),
        ("single", "(HERE / 'state').exists(), (HERE / 'notes').exists()", (False, False)),
    ],
)
def test_a_node_reads_the_files_of_packages_and_sees_no_others(value_in, module, text, expected):
    assert value_in(module, text) == [expected]


def test_an_adapter_reads_its_own_source():
    assert results_of(lambda _: Path(__file__).read_text()) == [Path(__file__).read_text()]


@pytest.mark.parametrize(
    ("module", "text"),
    [
        ("single", "(HERE / 'state').read_text()"),
        ("single", "(HERE / 'notes/private.txt').read_text()"),
        ("single", "os.remove(__file__)"),
        ("shipped", "(HERE / 'data/defaults.txt').write_text('changed')"),
        ("shipped", "Path('new').touch(), os.replace('new', HERE / 'part.py')"),
        ("shipped", "(HERE / 'data/new').touch(), os.rename(HERE / 'data', 'moved')"),
        ("shipped", "shutil.rmtree(HERE / 'data')"),
        ("shipped", "os.chmod(__file__, 0o600)"),
    ],
)
def test_other_uses_of_real_files_are_unknown(value_in, module, text):
    with pytest.raises(NotSimulatedError, match="the real file"):
        value_in(module, text)


@pytest.mark.parametrize("module", ["single", "shipped"])
def test_state_next_to_a_module_is_the_nodes_own(value_in, module):
    text = """[
        (file := open(HERE / 'state', 'a+')).write('x'), file.seek(0), os.fsync(file),
        os.fsync(os.open(HERE, os.O_RDONLY)), (file.read(), os.path.exists(__file__)),
    ][-1]"""
    found = value_in(module, text, faults=[at(1, "power-loss")], disk_faults={"lost_names": 1})
    assert found == [("x", True), ("xx", True)]
