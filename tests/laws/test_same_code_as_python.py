"""A protocol runs the code that `python FILE` would run, or a warning names the other file."""

import importlib
import json
import os
import py_compile
import subprocess
import sys
import warnings
from importlib.machinery import PathFinder, SourceFileLoader
from pathlib import Path
from random import Random
from unittest.mock import patch

import pytest
from projects import CODE, CODES, project, write  # noqa: F401 - a fixture
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.scenario import loaded_code
from paxos_des.support.dependencies import DEPENDENCIES
from paxos_des.support.reachable_code import code_of
from paxos_des.support.text import InputWarning
from paxos_des.workers.made_with import made_with

pytestmark = pytest.mark.interpreter
USES_CORD = CODE.format("IS_SAFE or node.name")
IS_SAFE = {"ok": "IS_SAFE = True ", "violated": "IS_SAFE = False"}  # equally long


def python(*words, path="", code=0):
    """Run Python with a directory on `PYTHONPATH`, and return both outputs."""
    folders = filter(None, (path and str(Path(path).resolve()), os.getenv("PYTHONPATH")))
    variables = {"PYTHONPATH": os.pathsep.join(folders), "IPYTHONDIR": str(Path.cwd())}
    done = subprocess.run(
        [sys.executable, *words], capture_output=True, text=True, env=os.environ | variables,
        check=False,
    )  # fmt: skip
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout, done.stderr


def outcome(protocol):
    """Return the verdict and the warnings about input."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        verdict = simulate(Scenario(protocol=protocol, requests=1)).verdict
    found = [one.message.diagnostic for one in caught if issubclass(one.category, InputWarning)]
    kinds = "input-assumption", "stale-code", "foreign-code"
    return verdict, [one.text for one in found if one.kind in kinds]


STANDARD = ["mailbox", "statistics", "sched", "wave", "graphlib", "netrc", "shelve", "tabnanny"]
PLACES = ["models", "libs", "site-packages", "src", "."]
SHAPES = ["{}.py", "{}/__init__.py", "{}/data.txt"]
IMPORTS = [
    "import {0}",
    "{0} = __import__('{0}')",
    "import importlib; {0} = importlib.import_module('{0}'.lower())",
    "from uses_{0} import {0}",
    "def late():\n    import {0}\n    return {0}\nLATE['{0}'] = late",
]
REPORT = """
def origins():
    modules = {name: LATE[name]() if name in LATE else globals()[name] for name in NAMES}
    return {name: module.__file__ for name, module in modules.items()}
"""
INSTALL = "import json, sys; sys.path.append({!r})\n"
AS_SCRIPT = """
import runpy
sys.path.insert(0, {!r})
print(json.dumps(runpy.run_path('models/solo.py')['origins']()))
"""
AS_PROTOCOL = """
from paxos_des import Scenario
Scenario(protocol='models/solo.py')
print(json.dumps(sys.modules['solo'].origins()))
"""


def write_layout(random):
    """Write many modules, each in some places and shapes, and a protocol that imports them."""
    names, lines = [*STANDARD, *(f"part{number}" for number in range(60))], ["LATE = {}"]
    for name in names:
        places = random.sample(PLACES, random.randint(1, 3))
        shapes = [random.choice(SHAPES[:2]), *random.choices(SHAPES, k=2)]
        for place, shape in zip(places, shapes, strict=False):
            write(f"{place}/{shape.format(name)}")
        lines.append(random.choice(IMPORTS).format(name))
        write(f"models/uses_{name}.py", f"import {name}")
    write("models/solo.py", "\n".join([*lines, f"NAMES = {names}", REPORT, CODES["ok"]]))


@pytest.mark.parametrize("seed", range(sized(ci=1, full=40)))
def test_each_import_gets_the_file_that_a_script_would_get(seed):
    write_layout(Random(seed))  # noqa: S311 - it is seeded
    write("pyproject.toml")
    start = INSTALL.format(str(Path("site-packages").resolve()))
    project_last = f"sys.path += {[str(Path(name).resolve()) for name in ('src', '.')]}"
    script = start + project_last + AS_SCRIPT.format(str(Path("models").resolve()))
    expected, _ = python("-P", "-c", script, path="libs")
    printed, warned = python("-P", "-c", start + AS_PROTOCOL, path="libs")

    assert (json.loads(printed), warned) == (json.loads(expected), "")


def test_plain_directories_of_one_name_are_one_package():
    write("src/kit/cord.py", IS_SAFE["violated"])
    write("checks/kit/notes.txt")
    write("checks/solo.py", "from kit.cord import IS_SAFE" + USES_CORD)

    assert outcome("checks/solo.py") == ("violated", [])


@pytest.mark.parametrize("name", ["queue", "random", "simpy", "tarfile", "pytest"])
def test_a_neighbour_that_would_hide_a_dependency_gets_a_warning(name):
    write(f"{name}.py", "raise AssertionError")
    write("quiet.py", CODES["ok"])
    write("solo.py", f"import {name}{CODES['ok']}")

    assert outcome("quiet.py") == ("ok", [])
    verdict, (warning, *_) = outcome("solo.py")
    assert verdict == "unknown"
    assert f"instead of {Path.cwd() / name}.py" in warning


def test_the_hidden_neighbour_is_named_if_the_import_fails():
    write("queue.py", "SIZE = 1")
    write("solo.py", f"from queue import SIZE{CODES['ok']}")

    with pytest.warns(InputWarning, match="rename"), pytest.raises(ValueError, match="SIZE"):
        Scenario(protocol="solo.py")


@pytest.mark.parametrize("file", ["cord.py", "solo.py"])
def test_an_adapter_may_have_the_name_of_its_library(file):
    write("site-packages/cord.py", IS_SAFE["violated"])
    sys.path.append(str(Path("site-packages").resolve()))
    for adapter in ("cord.py", "solo.py"):
        write(adapter, "from cord import IS_SAFE" + USES_CORD)

    verdict, said = outcome(file)
    assert (verdict, bool(said)) == ("violated", file == "solo.py")  # Python would get the adapter


def test_a_neighbour_with_a_standard_name_is_read_as_the_users_code():
    serves = "_, asked = yield node.receive(Request); node.reply(asked)"
    write("sched.py", f"from paxos_des import Request\ndef serve(node):\n    {serves}")
    member = "class Member(paxos_des.Node):\n    def run(self): yield from sched.serve(self)"
    write("solo.py", f"import paxos_des, sched\n{member}")

    assert "sched.py" in made_with(Scenario(protocol="solo.py").protocol)
    assert sys.modules["sched"].serve in code_of(sys.modules["solo"].Member).functions
    with warnings.catch_warnings(action="error"):
        Scenario(protocol=sys.modules["solo"].Member)


def test_a_module_of_a_package_does_not_hide_a_library():
    write("site-packages/cord.py", IS_SAFE["violated"])
    sys.path.append(str(Path("site-packages").resolve()))
    write("kit/__init__.py")
    write("kit/cord.py", IS_SAFE["ok"])
    write("kit/solo.py", "import kit.cord\nfrom cord import IS_SAFE" + USES_CORD)

    assert outcome("kit/solo.py") == ("violated", [])


SEARCH = """
import multiprocessing, sys
from paxos_des import Scenario, simulate
from paxos_des.search.failures.fresh_process import FreshProcess, RunRequest
from paxos_des.sweep import sweep
multiprocessing.set_start_method({!r})
scenario = Scenario(protocol="models/solo.py", requests=1)
fresh = FreshProcess(scenario.protocol)
print(fresh.repeat(RunRequest.of(scenario, seed=0, checks=("agreement",))).check)
fresh.close()
print(*sweep({{"nodes": [3]}}, scenario=scenario, replications=2, jobs=2)["verdict"])
"""


@pytest.mark.quality
@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_other_processes_get_the_same_neighbour(method):
    write("libs/cord.py", IS_SAFE["ok"])
    write("models/cord.py", IS_SAFE["violated"])
    write("models/queue.py", "raise AssertionError")
    write("models/solo.py", CODE.format("__import__('cord').IS_SAFE or node.name"))

    printed, _ = python("-P", "-c", SEARCH.format(method), path="libs")
    assert printed.split() == ["agreement", "violated", "violated"]


ALL_IMPORTS = """
import contextlib, importlib, pkgutil, sys
before = set(sys.modules)
import paxos_des
names = [module.name for module in pkgutil.walk_packages(paxos_des.__path__, "paxos_des.")]
for name in *names, "pyarrow.parquet", "scipy.stats", "matplotlib.pyplot", "distributed":
    with contextlib.suppress(ImportError):
        importlib.import_module(name)
for name in sys.modules.keys() - before:
    if name[0] != "_" and getattr(sys.modules[name], "__file__", None) and "." not in name:
        print(name)
"""


@pytest.mark.quality
def test_the_list_of_dependencies_is_complete():
    assert set(python("-P", "-c", ALL_IMPORTS)[0].split()) - DEPENDENCIES == set()


def write_cached(file, text):
    write(file, text)
    os.utime(file, (1, 1))
    return Path(py_compile.compile(file))


def edit_unnoticed(file, text):
    """Edit a file as within one second, so that Python takes its bytecode for valid."""
    write(file, text)
    os.utime(file, (1, 1))


@pytest.mark.parametrize("importer", ["user", "protocol"])
@pytest.mark.parametrize("is_copy", [False, True])
def test_a_library_keeps_its_loader_and_its_bytecode(importer, is_copy, monkeypatch):
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    cached = write_cached("libs/cord.py", IS_SAFE["ok"])
    os.utime(cached, (2, 2) if is_copy else (2**31, 2**31))  # a copy keeps its old time
    content, compiled, compile_ = cached.read_bytes(), [], SourceFileLoader.source_to_code

    def spy(loader, *arguments, **keywords):
        compiled.append(Path(loader.path).name)
        return compile_(loader, *arguments, **keywords)

    monkeypatch.setattr(SourceFileLoader, "source_to_code", spy)
    sys.path.append(str(Path("libs").resolve()))
    write("solo.py", "from cord import IS_SAFE" + USES_CORD)
    if importer == "user":
        importlib.import_module("cord")

    assert outcome("solo.py") == ("ok", [])
    assert type(sys.modules["cord"].__loader__) is SourceFileLoader
    assert ("cord.py" in compiled, cached.read_bytes()) == (False, content)


LIBRARY_SIZE = 40


def protocol_with_library(way):
    """Run and return a protocol that uses a library whose modules import all earlier ones."""
    lines = [f"import kit.part{number}\n" for number in range(LIBRARY_SIZE)]
    for number in range(LIBRARY_SIZE):
        write(f"libs/kit/part{number}.py", "".join(lines[:number]) + IS_SAFE["ok"])
    write("libs/kit/__init__.py")
    write("solo.py", lines[-1] + CODES["ok"])
    sys.path += str(Path.cwd()), str(Path("libs").resolve())
    protocol = importlib.import_module("solo").Member if way == "class" else way
    assert outcome(protocol) == ("ok", [])
    return protocol


@pytest.mark.parametrize("way", ["solo.py", "solo:Member", "class"])
def test_later_calls_do_little_work_for_each_module_of_a_library(way, monkeypatch):
    monkeypatch.setattr(loaded_code, "_TIMESTAMP_RESOLUTION_S", -1)  # no file is recent
    protocol = protocol_with_library(way)

    with (
        patch.object(loaded_code, "bytes_in", wraps=loaded_code.bytes_in) as read,
        patch.object(loaded_code, "module_source", wraps=loaded_code.module_source) as visit,
        patch.object(PathFinder, "find_spec", wraps=PathFinder.find_spec) as search,
    ):
        assert outcome(protocol) == ("ok", [])

    assert not read.called or sys.platform == "win32"
    assert visit.call_count < 10 * LIBRARY_SIZE  # there are twice as many imports
    assert search.call_count < LIBRARY_SIZE / 2


@pytest.mark.parametrize("way", ["solo.py", "solo:Member", "class"])
@pytest.mark.parametrize("is_in_same_tick", [False, True])
def test_an_edit_of_a_library_is_noticed_although_it_keeps_size_and_time(
    way, is_in_same_tick, monkeypatch
):
    monkeypatch.setattr(loaded_code, "_TIMESTAMP_RESOLUTION_S", 3_600 if is_in_same_tick else -1)
    protocol, stat = protocol_with_library(way), Path.stat
    file = Path(f"libs/kit/part{Random(way).randrange(LIBRARY_SIZE)}.py").resolve()  # noqa: S311
    before = file.stat()
    write(file, file.read_text().replace(*IS_SAFE.values()))
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    if is_in_same_tick:  # even `st_ctime` stays
        monkeypatch.setattr(
            Path, "stat", lambda path, **options: before if path == file else stat(path, **options)
        )

    assert f"{file.name} changed" in outcome(protocol)[1][0]


@pytest.mark.parametrize("folder", ["mine", "my-packages"])
@pytest.mark.parametrize("place", ["", "src", "libs"])
def test_old_bytecode_of_a_helper_never_runs_silently(folder, place, monkeypatch):
    write(f"{folder}/solo.py", "from cord import IS_SAFE" + USES_CORD)
    monkeypatch.chdir(folder)
    sys.path.append(str(Path("libs").resolve()))
    write_cached(file := str(Path(place, "cord.py")), IS_SAFE["ok"])
    edit_unnoticed(file, IS_SAFE["violated"])

    verdict, said = outcome("solo.py")
    if place == "libs":  # Python decides for what lies outside the project
        assert "old bytecode for cord.py" in said[0]
    else:
        assert (verdict, said) == ("violated", [])


@pytest.mark.parametrize("seed", range(sized(ci=4, full=100)))
@pytest.mark.parametrize("way", ["solo.py", "solo:Member", "class"])
def test_after_edits_and_reloads_the_new_code_runs_or_a_warning_says_so(way, seed):
    random, expected = Random(f"{way}{seed}"), "ok"  # noqa: S311 - it is seeded
    chain = ["cord", "rear", "solo"]
    write("cord.py", IS_SAFE[expected])
    write("rear.py", "from cord import IS_SAFE")
    write("solo.py", "from rear import IS_SAFE" + USES_CORD)
    sys.path.insert(0, str(Path.cwd()))
    importlib.import_module(random.choice(chain))

    def run():
        return outcome(importlib.import_module("solo").Member if way == "class" else way)

    for _ in range(5):
        write("cord.py", IS_SAFE[expected := random.choice(list(IS_SAFE))])
        for name in random.sample(chain, random.randint(0, 3)):
            importlib.reload(importlib.import_module(name))
        verdict, said = run()
        assert verdict == expected or said
    for name in chain:
        importlib.reload(importlib.import_module(name))
    assert run() == (expected, [])


def test_reloading_a_helper_is_enough_for_a_named_file():
    write("rear.py", "from cord import IS_SAFE")
    write("solo.py", "from rear import IS_SAFE" + USES_CORD)
    for expected, text in IS_SAFE.items():
        write("cord.py", text)
        if "cord" in sys.modules:
            importlib.reload(sys.modules["cord"])
        assert outcome("solo.py") == (expected, [])


def test_an_edit_of_a_module_that_a_handler_imports_is_noticed():
    write("cord.py", IS_SAFE["ok"])
    write("solo.py", CODE.format("__import__('cord').IS_SAFE or node.name"))
    assert outcome("solo.py") == ("ok", [])
    write("cord.py", IS_SAFE["violated"])

    assert "cord.py changed" in outcome("solo.py")[1][0]


def test_made_with_has_the_hash_of_the_code_in_memory():
    for folder in ("first", "second"):
        write(f"{folder}/solo.py", CODES["ok"])
    first, second = (Scenario(protocol=f"{folder}/solo.py") for folder in ("first", "second"))
    write("second/solo.py", CODES["violated"])

    assert made_with(first.protocol) == made_with(second.protocol)


BEFORE_US = """
import pathlib, time
time.sleep(0.05)  # file times are coarse
for name in "cord", "rear", "solo":
    pathlib.Path(f"{name}.py").touch()
import cord, solo
from paxos_des import Scenario
Scenario(protocol=solo.Member), Scenario(protocol="solo.py")
"""


@pytest.mark.skipif(sys.platform != "linux", reason="others don't say when a process started")
def test_only_a_module_from_before_our_import_may_have_changed():
    write("solo.py", "import cord, rear, older" + CODES["ok"])
    write("older.py")
    warned = python("-c", "import older" + BEFORE_US)[1]

    assert warned.count("may have changed") == warned.count("cord.py may have changed") == 2


@pytest.mark.parametrize("position", [0, None])
def test_a_test_that_gets_the_namesake_of_its_neighbour_is_warned(position):
    for name, code in CODES.items():
        write(f"{name}/solo.py", code)
        sys.path.insert(len(sys.path) if position is None else position, str(Path(name).resolve()))
        kind = importlib.import_module("solo").Member
    test = compile("Scenario(protocol=kind)", Path("violated/test_it.py").resolve(), "eval")

    with pytest.warns(InputWarning, match="which hides"):
        eval(test, {"Scenario": Scenario, "kind": kind})  # noqa: S307 - our own code


SLEEPER = '''
from paxos_des import Node, Request
LIMIT = 1
def slots(): return 1
SLOTS = slots()
class Member(Node):
    def run(self) -> object:
        """Its text
        has two lines."""
        self.learned(0, "start")
        while True:
            yield self.sleep(0.5)
'''
NOTEBOOK = """
import pathlib, time, warnings
from IPython import InteractiveShell
from paxos_des import simulate
from paxos_des.workers.made_with import made_with
cell = InteractiveShell.instance().run_cell
def show():
    import solo
    with warnings.catch_warnings(record=True, action="always") as caught:
        run = simulate("own", protocol=solo.Member, seed=1, requests=2)
    is_warned = any("old code" in str(one.message) for one in caught)
    print(run.verdict, is_warned, made_with(run.scenario.protocol)["solo.py"])
cell("%load_ext autoreload\\n%autoreload 2"), show(), cell("pass")
for old, new in {!r}:
    time.sleep(0.05)
    file = pathlib.Path("solo.py")
    file.write_text(file.read_text().replace(old, new))
    show(), cell("pass"), show()
"""


@pytest.mark.extras
def test_a_function_that_autoreload_has_patched_counts_as_new_code():
    serves = "_, asked = yield self.receive(Request); self.learned(1, asked); self.reply(asked)"
    write("solo.py", SLEEPER)
    edits = [("yield self.sleep(0.5)", serves), ("return 1", "return 2")]
    lines = python("-c", NOTEBOOK.format(edits))[0].splitlines()
    first, edited, patched, _, called_at_import = (line.split() for line in lines)

    assert edited == ["ok", "True", first[2]]
    assert patched[:2] == ["violated", "False"]
    assert patched[2] != first[2]
    assert called_at_import[1] == "True"
