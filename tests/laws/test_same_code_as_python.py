"""A protocol runs the code that `python FILE` would run, or it is refused."""

import importlib
import json
import os
import py_compile
import runpy
import subprocess
import sys
import warnings
from importlib.machinery import SourceFileLoader
from pathlib import Path
from random import Random

import pytest
from projects import CODE, CODES, project, write  # noqa: F401 - a fixture
from sizes import sized

from paxos_des import InputError, Scenario, simulate
from paxos_des.support.diagnostic_kinds import InputWarning
from paxos_des.support.reachable_code import code_of
from paxos_des.workers.made_with import made_with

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
    kinds = "input-assumption", "foreign-code"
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


@pytest.mark.parametrize("name", ["queue", "random", "simpy", "pytest"])
@pytest.mark.parametrize("line", ["import {}", "from {} import SIZE", "def late(): import {}"])
def test_a_neighbour_that_a_loaded_library_hides_is_refused(name, line):
    importlib.import_module(name)
    write(f"{name}.py", "raise AssertionError")
    write("quiet.py", f"{name} = []  # no import of {name}{CODES['ok']}")
    write("solo.py", line.format(name) + CODES["ok"])

    assert outcome("quiet.py") == ("ok", [])
    with pytest.raises(InputError, match=f"instead of .*{name}.py: rename your file"):
        outcome("solo.py")


@pytest.mark.parametrize("after", ["", "\nsys.path.pop()"])
def test_a_directory_that_a_protocol_appends_comes_before_the_project(after):
    write("cord.py", IS_SAFE["ok"])
    write("libs/cord.py", IS_SAFE["violated"])
    imports = "import sys\nsys.path.append('libs')\nfrom cord import IS_SAFE"
    write("models/solo.py", imports + after + USES_CORD)

    assert outcome("models/solo.py") == ("violated", [])


def test_an_adapter_may_have_the_name_of_its_library():
    write("site-packages/cord.py", IS_SAFE["violated"])
    sys.path.append(str(Path("site-packages").resolve()))
    write("cord.py", "from cord import IS_SAFE" + USES_CORD)

    assert outcome("cord.py") == ("violated", [])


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
from paxos_des import InputError, Scenario, simulate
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
@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_other_processes_get_the_same_neighbour(method):
    write("libs/cord.py", IS_SAFE["ok"])
    write("models/cord.py", IS_SAFE["violated"])
    write("models/queue.py", "raise AssertionError")
    write("models/solo.py", CODE.format("__import__('cord').IS_SAFE or node.name"))

    printed, _ = python("-P", "-c", SEARCH.format(method), path="libs")
    assert printed.split() == ["agreement", "violated", "violated"]


def write_cached(file, text):
    write(file, text)
    os.utime(file, (1, 1))
    return Path(py_compile.compile(file))


def edit_unnoticed(file, text):
    """Edit a file as within one second, so that Python takes its bytecode for valid."""
    write(file, text)
    os.utime(file, (1, 1))


@pytest.mark.parametrize("importer", ["user", "protocol"])
def test_a_library_keeps_its_loader_and_its_bytecode(importer, monkeypatch):
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    cached = write_cached("libs/cord.py", IS_SAFE["ok"])
    os.utime(cached, (2**31, 2**31))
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


@pytest.mark.parametrize("way", ["solo.py", "solo:Member"])
@pytest.mark.parametrize("line", ["from kit.rear import IS_SAFE", "from kit import (\nIS_SAFE)"])
def test_an_edit_of_a_helper_is_noticed_although_it_keeps_size_and_time(way, line):
    write("libs/kit/__init__.py", "from .rear import IS_SAFE")
    write("libs/kit/rear.py", "from . import (\ncord)\nIS_SAFE = cord.IS_SAFE")
    write_cached("libs/kit/cord.py", IS_SAFE["ok"])
    write("solo.py", line + USES_CORD)
    sys.path.append(str(Path("libs").resolve()))

    for expected in ("ok", "violated", "ok"):
        edit_unnoticed("libs/kit/cord.py", IS_SAFE[expected])
        assert outcome(way) == (expected, [])


@pytest.mark.parametrize("folder", ["mine", "my-packages"])
@pytest.mark.parametrize("place", ["", "src", "libs"])
def test_old_bytecode_of_a_helper_never_runs(folder, place, monkeypatch):
    write(f"{folder}/solo.py", "from cord import IS_SAFE" + USES_CORD)
    monkeypatch.chdir(folder)
    sys.path.append(str(Path("libs").resolve()))
    write_cached(file := str(Path(place, "cord.py")), IS_SAFE["ok"])
    edit_unnoticed(file, IS_SAFE["violated"])

    assert outcome("solo.py") == ("violated", [])


@pytest.mark.parametrize("seed", range(sized(ci=4, full=100)))
@pytest.mark.parametrize("way", ["solo.py", "solo:Member"])
def test_after_edits_and_reloads_the_new_code_runs(way, seed, monkeypatch):
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    random, expected = Random(f"{way}{seed}"), "ok"  # noqa: S311 - it is seeded
    chain = ["cord", "rear", "solo"]
    write("cord.py", IS_SAFE[expected])
    write("rear.py", "from cord import IS_SAFE")
    write("solo.py", "from rear import IS_SAFE" + USES_CORD)
    sys.path.insert(0, str(Path.cwd()))
    importlib.import_module(random.choice(chain))

    for _ in range(5):
        write("cord.py", IS_SAFE[expected := random.choice(list(IS_SAFE))])
        for name in random.sample(chain, random.randint(0, 3)):
            importlib.reload(importlib.import_module(name))
        assert outcome(way) == (expected, [])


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

    assert outcome("solo.py") == ("violated", [])


def test_made_with_has_the_hash_of_the_code_in_memory():
    for folder in ("first", "second"):
        write(f"{folder}/solo.py", CODES["ok"])
    first, second = (Scenario(protocol=f"{folder}/solo.py") for folder in ("first", "second"))
    write("second/solo.py", CODES["violated"])

    assert made_with(first.protocol) == made_with(second.protocol)


@pytest.mark.parametrize("position", [0, None])
@pytest.mark.parametrize("passed", ["solo.Member", "'solo:Member'"])
def test_a_test_that_gets_the_namesake_of_its_neighbour_never_runs_it(position, passed):
    for name, code in CODES.items():
        write(f"{name}/solo.py", code)
        sys.path.insert(len(sys.path) if position is None else position, str(Path(name).resolve()))
        importlib.import_module("solo")
    test = f"import paxos_des, solo\nscenario = paxos_des.Scenario(protocol={passed}, requests=1)"
    write("violated/test_it.py", test)

    if (position, passed) == (0, "'solo:Member'"):  # the name leads to the neighbour
        assert simulate(runpy.run_path("violated/test_it.py")["scenario"]).verdict == "violated"
    else:
        with pytest.raises(InputError, match=r"import solo gets .*ok"):
            runpy.run_path("violated/test_it.py")


def import_cord(monkeypatch, *, has_bytecode=True, name="cord"):
    """Save a correct protocol and its helper, and import the helper as the user."""
    monkeypatch.setattr(sys, "dont_write_bytecode", not has_bytecode)
    write(name.replace(".", "/") + ".py", IS_SAFE["ok"] + "\ndef is_safe(): return IS_SAFE")
    write("solo.py", f"import {name} as cord" + CODE.format("cord.is_safe() or node.name"))
    sys.path.insert(0, str(Path.cwd()))
    return importlib.import_module(name)


@pytest.mark.parametrize("has_bytecode", [False, True])
@pytest.mark.parametrize("patch", [{"IS_SAFE": False}, {"is_safe": lambda: False}])
def test_a_patch_of_a_helper_that_was_just_saved_is_never_lost(patch, has_bytecode, monkeypatch):
    vars(import_cord(monkeypatch, has_bytecode=has_bytecode)).update(patch)

    if "IS_SAFE" in patch and not has_bytecode:  # an edit would look the same
        with pytest.raises(InputError, match=r"cord\.IS_SAFE differs"):
            outcome("solo.py")
    else:
        assert outcome("solo.py") == ("violated", [])
        write("solo.py", Path("solo.py").read_text() + "# edited")
        assert outcome("solo.py") == ("violated", [])


@pytest.mark.parametrize("name", ["cord", "kit.cord"])
@pytest.mark.parametrize("names_first", [False, True])
def test_a_reload_makes_the_users_module_the_current_one(name, names_first, monkeypatch):
    write("kit/__init__.py")
    cord = import_cord(monkeypatch, name=name)
    for _ in range(2):
        outcome("solo.py")
        write(cord.__file__, Path(cord.__file__).read_text() + "\n")
        if names_first:
            assert outcome("solo.py") == ("ok", [])

        assert importlib.reload(cord) is sys.modules[name] is cord
        cord.IS_SAFE = False
        assert outcome("solo.py") == ("violated", [])


@pytest.mark.parametrize("is_imported", [False, True])
def test_a_deleted_helper_is_missed(is_imported):
    write("cord.py", IS_SAFE["ok"])
    write("rear.py", "from cord import IS_SAFE")
    write("solo.py", "from rear import IS_SAFE" + USES_CORD)
    sys.path.insert(0, str(Path.cwd()))
    if is_imported:
        importlib.import_module("rear")
    assert outcome("solo.py") == ("ok", [])
    Path("cord.py").unlink()

    with pytest.raises(InputError, match="No module named 'cord'"):
        outcome("solo.py")


@pytest.mark.parametrize("is_passed", [False, True])
def test_a_module_name_means_the_project_in_the_current_directory(is_passed, monkeypatch):
    for name, code in CODES.items():
        write(f"{name}/solo.py", code)
    monkeypatch.chdir("ok")
    first = Scenario(protocol="solo:Member", requests=1)
    if is_passed:
        Scenario(protocol=first.definition.classes[0])
    monkeypatch.chdir("../violated")

    assert outcome("solo:Member") == ("violated", [])
    assert simulate(first).verdict == "ok"


@pytest.mark.parametrize(("name", "command"), [("secrets", "run"), ("queue", "fuzz")])
def test_a_neighbour_cannot_replace_a_library_that_a_command_imports_later(name, command):
    write(f"{name}.py", IS_SAFE["ok"])
    write("solo.py", f"from {name} import IS_SAFE" + USES_CORD)

    assert "rename your file" in python("-P", "-m", "paxos_des", command, "solo.py", code=2)[1]


SLEEPER = '''
from paxos_des import Node, Request
class Member(Node):
    def run(self) -> object:
        """Its text
        has two lines."""
        self.learned(0, "start")
        while True:
            yield self.sleep(0.5)
'''
NOTEBOOK = """
import pathlib, time
from IPython import InteractiveShell
from paxos_des import simulate
from paxos_des.workers.made_with import made_with
cell = InteractiveShell.instance().run_cell
def show():
    import solo
    run = simulate("own", protocol=solo.Member, seed=1, requests=2)
    print(run.verdict, made_with(run.scenario.protocol)["solo.py"])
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
    edits = [("yield self.sleep(0.5)", serves)]
    lines = python("-c", NOTEBOOK.format(edits))[0].splitlines()
    first, edited, patched = (line.split() for line in lines)

    assert edited == first
    assert first[0] != patched[0] == "violated"
    assert patched[1] != first[1]


NOT_IMPORTS = [
    '"""To plot the results, import them in html form."""',
    "from os import path as html",
    "from simpy import events; html = 'import html'",
    "from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    import html",
    "if __name__ == '__main__':\n    from html import escape",
    "import importlib; importlib.import_module('os'); FORMAT = 'html'",
    "import kit.html\nfrom kit import html",
]


@pytest.mark.parametrize("text", NOT_IMPORTS)
def test_a_neighbour_that_is_not_imported_is_not_hidden(text):
    write("html.py", "raise AssertionError")
    write("kit/html.py")
    write("solo.py", text + CODES["violated"])

    assert outcome("solo.py") == ("violated", [])


@pytest.mark.parametrize("text", ["if True:\n    import html", "if True:\n    from html import *"])
def test_a_conditional_import_that_has_run_is_guarded(text):
    write("html.py", "TITLE = 1")
    write("solo.py", text + CODES["ok"])

    with pytest.raises(InputError, match="import html gets"):
        outcome("solo.py")


@pytest.mark.parametrize(
    ("imports", "neighbour"), [("from kit import types", "LEVEL = 1"), ("", "import logging")]
)
def test_a_module_of_a_package_without_init_hides_no_library(imports, neighbour):
    write("kit/types.py")
    write("kit/logging.py", neighbour)
    write("kit/solo.py", f"import logging\n{imports}\nlogging.getLogger(){CODES['violated']}")

    assert outcome("kit/solo.py") == ("violated", [])


def test_a_callback_keeps_the_code_of_its_run():
    write("solo.py", CODES["ok"])
    classes = []

    def edit(cluster):
        write("solo.py", CODES["violated"])
        classes.extend(
            (*cluster.protocol.classes, *Scenario(protocol="solo.py").definition.classes)
        )

    simulate(Scenario(protocol="solo.py", requests=1), extend=edit)

    assert classes[0] is classes[1]
    assert outcome("solo.py") == ("violated", [])
