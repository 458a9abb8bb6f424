"""A library sees Linux on Windows too. Here, a Linux pretends; `make windows` does without that."""

import ctypes
import ntpath
import os
import select
import sys
from importlib import import_module
from pathlib import Path
from types import ModuleType

import pytest
from programs import results_of

from paxos_des.errors import NotSimulatedError
from paxos_des.hosting import time_functions
from paxos_des.hosting.files.file_paths import _parts_of
from paxos_des.hosting.isolation.real_objects import _open_files
from paxos_des.hosting.linux_names import real_path, simulated_path
from paxos_des.hosting.linux_views import VIEWS, make_views, path_functions
from paxos_des.hosting.stand_ins.standard_library import SIMULATED
from paxos_des.search import Failure

GUESTS = Path(__file__).parent / "guests"
SNAPSHOT = Path(__file__).parents[2] / "experiments" / "pysyncobj" / "partial-snapshot.json"


@pytest.fixture
def pretend(monkeypatch):
    """Return a function that makes this process look like one on Windows."""

    def change():
        _parts_of.cache_clear()
        for name, view in make_views(SIMULATED).items():
            monkeypatch.setitem(VIEWS, name, view)
        monkeypatch.setattr(sys, "platform", "win32")
        monkeypatch.setattr(os, "linesep", "\r\n")
        monkeypatch.setattr(os, "O_BINARY", 0x8000, raising=False)
        monkeypatch.setattr(ctypes, "windll", None, raising=False)
        monkeypatch.setitem(sys.modules, "msvcrt", ModuleType("msvcrt"))
        monkeypatch.delattr(select, "POLLIN", raising=False)
        monkeypatch.delattr(os, "O_DIRECTORY", raising=False)
        monkeypatch.delitem(time_functions._OTHERS, "CLOCK_MONOTONIC_RAW", raising=False)

    yield change
    _parts_of.cache_clear()


def test_a_library_gets_the_answers_of_linux(pretend, monkeypatch):
    monkeypatch.syspath_prepend(GUESTS)

    def ask(_):
        return import_module("system_questions").answers()

    on_linux = results_of(ask, ["system_questions"])
    pretend()
    assert results_of(ask, ["system_questions"]) == on_linux


def test_pysyncobj_keeps_its_digest(pretend):
    failure = Failure.load(SNAPSHOT, trust=True)
    on_linux = failure.replay().digest
    pretend()
    assert failure.replay().digest == on_linux


@pytest.mark.parametrize(
    ("source", "what"), [("import os; os.absent", "os.absent"), ("import absent", "module absent")]
)
def test_what_only_linux_may_have_is_no_bug(source, what, pretend, monkeypatch, tmp_path):
    (tmp_path / "lacking.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    results_of(lambda _: None)
    monkeypatch.setattr(sys, "stdlib_module_names", sys.stdlib_module_names | {"absent"})
    pretend()
    with pytest.raises(NotSimulatedError, match=f"{what} on Windows"):
        results_of(lambda _: import_module("lacking"), ["lacking"])


def test_backslashes_separate_folders_only_on_windows(pretend):
    def write(_):
        Path("a").mkdir()
        Path("a\\b").touch()
        return Path("a/b").exists()

    assert results_of(write) == [sys.platform == "win32"]
    pretend()
    assert results_of(write) == [True]


def test_open_files_are_found_without_a_list_and_captured_output_is_left_out(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    with (tmp_path / "data").open("w") as data, (tmp_path / "output").open("w") as output:
        real = os.fstat
        monkeypatch.setattr(os, "fstat", lambda one: real(output.fileno() if one == 1 else one))
        found = _open_files()
        assert (data.fileno() in found, output.fileno() in found) == (True, False)


@pytest.mark.parametrize(
    ("given", "simulated", "real"),
    [("C:\\a\\b", "/C:/a/b", "C:/a/b"), ("C:", "/C:", "C:/"), ("\\tmp\\a:b", *["/tmp/a:b"] * 2)],  # noqa: S108
)
def test_a_drive_is_a_folder_of_the_root(given, simulated, real, monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    assert (simulated_path(given), real_path(simulated)) == (simulated, real)


def test_the_functions_of_os_path_return_slashes(monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    functions = path_functions()[ntpath.__name__]
    assert functions["join"]("a\\b", Path("c")) == "a/b/c"
    assert functions["dirname"](b"C:\\a\\b.py") == b"/C:/a"
    assert functions["relpath"]("\\a\\b", start="\\a") == "b"
