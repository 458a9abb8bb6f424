"""With several projects in one process, a verdict is about the named code, or we say otherwise."""

import importlib.util
import json
import runpy
import subprocess
import sys
import warnings
from pathlib import Path
from random import Random

import pytest
from projects import CODE, CODES, project, write  # noqa: F401 - a fixture
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import InputError, Scenario, simulate
from paxos_des.search import Failure, replay_failure
from paxos_des.search.failures.shell_commands import file_command
from paxos_des.support.diagnostic_kinds import InputWarning

pytestmark = [
    pytest.mark.usefixtures("few_similar_runs", "no_fresh_process"),
]

LAYOUTS = {
    "flat": {"solo": "import cord", "cord": None},
    "one line": {"solo": "if True: import os, \\\n cord", "cord": None},
    "by name": {"solo": "import importlib; cord = importlib.import_module('cord')", "cord": None},
    "indirect": {"solo": "from rear import cord", "rear": "import cord", "cord": None},
    "folder": {"solo": "from kit import cord", "kit/cord": None},
    "re-export": {
        "solo": "import kit as cord",
        "kit/__init__": "from .cord import *",
        "kit/cord": None,
    },
    "root": {"models/solo": "import cord", "cord": None},
    "package": {"kit/solo": "import kit.cord as cord", "kit/__init__": "", "kit/cord": None},
    "in __init__": {"kit/solo": "import kit as cord", "kit/__init__": None},
    "relative": {"kit/solo": "from . import cord", "kit/__init__": "", "kit/cord": None},
    "relative, no __init__": {"kit/solo": "from . import cord", "kit/cord": None},
}
"""The protocol's file comes first. None stands for the helper that decides the verdict."""


def write_project(folder, expected, layout="flat"):
    """Return the protocol's file. If no verdict is expected, the helper is missing."""
    write(f"{folder}/pyproject.toml")
    for stem, text in LAYOUTS[layout].items():
        code = CODE.format("cord.VERDICT == 'ok' or node.name") if stem.endswith("solo") else ""
        if text is not None:
            write(f"{folder}/{stem}.py", text + code)
        elif expected:
            write(f"{folder}/{stem}.py", f"VERDICT = {expected!r}")
    return f"{folder}/{next(iter(LAYOUTS[layout]))}.py"


def run(protocol):
    return simulate(Scenario(protocol=protocol, requests=1))


def outcome(protocol):
    """Return the verdict, or else the error or warning."""
    try:
        with warnings.catch_warnings(action="error"):
            return run(protocol).verdict
    except (InputError, InputWarning) as error:
        return str(error)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("seed", range(sized(ci=5, full=50)))
@pytest.mark.parametrize("layout", LAYOUTS)
def test_no_project_silently_gets_the_verdict_of_another(layout, seed):
    choose, seen = Random(f"{layout}{seed}").choice, set()  # noqa: S311 - it is seeded
    if reference := choose([None, None, *CODES]):
        write_project("reference", reference, layout)
        sys.path.insert(0, str(Path("reference").resolve()))
        seen.add(reference)
    for number in range(4):
        seen.add(expected := choose(list(CODES)))
        got = outcome(write_project(f"student{number}", expected, layout))
        if len(seen) == 1 or layout == "relative":
            assert got == expected
        else:
            assert got == expected or "its own process" in got
    if not reference:
        assert outcome(write_project("incomplete", None, layout)) not in CODES


def class_imported_by_script(folder, *, name, clears):
    """Import a student's class as a grading script would, with or without Python's own `import`."""
    sys.path.insert(0, str(Path(folder).resolve()))
    for known in ("solo", "cord") * clears:
        sys.modules.pop(known, None)
    if name == "solo":
        return importlib.import_module(name).Member
    spec = importlib.util.spec_from_file_location(name, Path(folder, "solo.py").resolve())
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    sys.path.pop(0)
    return module.Member


STUDENTS_TEST = "if False: import solo\nran = simulate(Scenario(protocol=kind, requests=1))"


@pytest.mark.parametrize("seed", range(sized(ci=3, full=30)))
@pytest.mark.parametrize("name", ["solo", "solo_{}"])
@pytest.mark.parametrize("clears", [False, True])
@pytest.mark.parametrize("imports_all_first", [False, True])
def test_a_class_that_the_user_imports_gets_no_ok_from_another(
    name, clears, imports_all_first, seed
):
    expected = Random(seed).sample([*CODES] * 2, 4)  # noqa: S311
    folders = [f"student{number}" for number in range(4)]
    for folder, verdict in zip(folders, expected, strict=True):
        file = write_project(folder, verdict)
        # Python cannot pickle a class whose module has been replaced.
        write(file, Path(file).read_text().replace("pickle.dumps(Note())", "0"))
    classes = (
        class_imported_by_script(one, name=name.format(one), clears=clears) for one in folders
    )
    if imports_all_first:
        classes = list(classes)

    for kind, folder, verdict in zip(classes, folders, expected, strict=True):
        write(test := f"{folder}/test_solo.py", STUDENTS_TEST)
        try:
            with warnings.catch_warnings(action="ignore"):
                got = runpy.run_path(
                    test, {"simulate": simulate, "Scenario": Scenario, "kind": kind}
                )["ran"].verdict
        except InputError as error:
            got = "refused" if "its own process" in str(error) else error
        is_alone = (clears or folder == folders[0]) and not imports_all_first
        assert got == verdict or (got != "ok" and not is_alone)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("stem", ["solo", "solo_{}"])
def test_a_second_students_test_never_passes_with_the_firsts_helper(stem):
    code = "from cord import IS_SAFE" + CODE.format("IS_SAFE or node.name")
    for student, expected in (("ann", "ok"), ("bob", "violated")):
        name = stem.format(student)
        write(f"{student}/cord.py", f"IS_SAFE = {expected == 'ok'}")
        write(f"{student}/{name}.py", code)
        test = "def test(): assert simulate('own', protocol=Member, requests=1).verdict == 'ok'"
        imports = f"from paxos_des import simulate\nfrom {name} import Member"
        write(f"{student}/test_{student}.py", f"{imports}\n{test}")

    command = sys.executable, "-m", "pytest", "-q"
    printed = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    assert "1 failed, 1 passed" in printed
    assert "FAILED bob" in printed


def test_a_neighbour_wins_over_the_users_path():
    write_project("reference", "ok")
    sys.path.insert(0, str(Path("reference").resolve()))

    assert outcome(write_project("student", "violated")) == "violated"
    assert "its own process" in outcome("reference/solo.py")


def test_equal_helpers_are_shared_only_while_they_are_equal():
    assert [outcome(write_project(name, "ok")) for name in ("first", "second")] == ["ok", "ok"]
    assert outcome(write_project("second", "violated")) == "violated"


@pytest.mark.parametrize("helper", ["cord", "rope/cord"])
def test_an_absolute_import_in_a_package_does_not_mean_its_namesake_there(helper):
    name = helper.replace("/", ".")
    write("pyproject.toml")
    for folder in ("rope", "kit", "kit/rope"):
        write(f"{folder}/__init__.py")
    write(f"{helper}.py", "VERDICT = 'violated'")
    write(f"kit/{helper}.py", "VERDICT = 'ok'")
    imports = f"import {name} as cord\nfrom .{name} import VERDICT"
    write("kit/solo.py", imports + CODE.format("cord.VERDICT == 'ok' or node.name"))
    sys.path.insert(0, str(Path.cwd()))

    assert outcome("kit/solo.py") == "violated"


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_file_that_nothing_imports_blocks_nothing(layout):
    for folder in ("first", "second"):
        write_project(folder, "ok", layout)
        write(f"{folder}/other.py", f"TEXT = 'a; import cord, kit'{CODES['ok']}")
        assert outcome(f"{folder}/other.py") == "ok"

    assert outcome(write_project("third", "violated", layout)) == "violated"


def test_a_file_that_a_handler_will_import_is_guarded_too():
    write_project("first", "ok")
    write("first/solo.py", f"def later(): import cord{CODES['ok']}")
    Scenario(protocol="first/solo.py")

    assert outcome(write_project("second", "violated")) == "violated"
    assert "its own process" in outcome("first/solo.py")


def write_failure(folder, expected, name="solo.py:Member"):
    """Write a failure as a search in this folder would, and code that now has some verdict."""
    write("template.py", CODES["violated"])
    run("template.py").save("template.json")
    write(f"{folder}/solo.py", CODES[expected])
    file = f"{folder}/found/bug.json"
    write(file, Path("template.json").read_text().replace("template.py:Member", name))
    return file


@pytest.mark.parametrize("seed", range(sized(ci=6, full=100)))
@pytest.mark.parametrize("name", ["solo.py:Member", "solo:Member"])
@pytest.mark.filterwarnings("ignore:.*the name also fits")
def test_each_failure_finds_the_code_of_its_own_folder(name, seed, monkeypatch):
    random = Random(seed)  # noqa: S311 - it is seeded
    folders = random.sample([".", "first", "second", "first/inner"], 3)
    verdicts = ["ok", "violated", random.choice(list(CODES))]
    files = [
        Path(write_failure(*pair, name)).resolve() for pair in zip(folders, verdicts, strict=True)
    ]
    monkeypatch.chdir(random.choice([".", *folders]))
    failures = [Failure.load(file, trust=True) for file in files]

    for failure, file, expected in zip(failures, files, verdicts, strict=True):
        assert failure.replay().verdict == expected
        failure.save(file)
        assert json.loads(file.read_text())["protocol"] == name
        failure.save(copy := random.choice(files).with_name("copy.json"))
        assert Failure.load(copy, trust=True).replay().verdict == expected


def test_a_failure_without_code_does_not_borrow_that_of_another():
    Failure.load(write_failure("first", "ok"), trust=True)
    file = write_failure("second", "violated")
    Path("second/solo.py").unlink()

    with pytest.raises(InputError, match="no such file"):
        Failure.load(file, trust=True)


@pytest.mark.parametrize("name", ["solo.py:Member", "solo:Member"])
@pytest.mark.parametrize("folder", ["received", "../received"])
def test_received_code_needs_trust_although_the_user_has_that_name(folder, name, monkeypatch):
    write("mine/solo.py", CODES["ok"])
    monkeypatch.chdir("mine")
    file = write_failure(folder, "violated", name)
    write(f"{folder}/solo.py", f"open('imported', 'w').close(){CODES['violated']}")

    assert in_process("replay", file, "--protocol", name)[0] == 0
    said = in_process("replay", file)
    if folder == "received":
        assert_refuses("--trust", said)
    else:
        assert (said[0], "--trust" in said[2]) == (0, True)
    assert not Path("imported").exists()
    assert in_process("replay", file, "--trust")[0] == 1
    assert "--trust" in file_command("show", file, Failure.load(file, trust=True).scenario.protocol)


def test_a_failure_of_an_imported_class_keeps_it_when_saved_beside_a_namesake():
    write("solo.py", CODES["violated"])
    write("other/solo.py", CODES["ok"])
    sys.path.insert(0, str(Path.cwd()))
    run(importlib.import_module("solo").Member).save("other/bug.json")

    assert Failure.load("other/bug.json").replay().verdict == "violated"


@pytest.mark.parametrize("neighbour", ["other.py", "solo.py"])
def test_a_script_outside_the_current_folder_finds_its_failure(neighbour, monkeypatch):
    script = (
        "if __name__ == '__main__':\n"
        "    run(Member).save('bug.json')\n"
        "    verdict = Failure.load('bug.json').replay().verdict"
    )
    write("src/solo.py", CODES["violated"] + script)
    write(f"results/{neighbour}", CODES["ok"])
    monkeypatch.chdir("results")
    names = runpy.run_path("../src/solo.py", {"run": run, "Failure": Failure}, "__main__")

    assert names["verdict"] == "violated"
    assert json.loads(Path("bug.json").read_text())["protocol"].endswith("src/solo.py:Member")


def record_origin(file, rules):
    """Give a failure the hash of the buggy `solo.py`, and the rules of some release."""
    document = json.loads(Path(file).read_text().replace("template.py", "solo.py"))
    document["scenario"]["rules"] = rules
    write(file, json.dumps(document))


@pytest.mark.parametrize("mark", ["pyproject.toml", "README"])
@pytest.mark.parametrize("is_importable", [False, True])
def test_a_module_above_the_project_never_runs_without_trust(mark, is_importable, monkeypatch):
    write("solo.py", f"open('imported', 'w').close(){CODES['ok']}")
    write(f"mine/{mark}")
    monkeypatch.chdir("mine")
    file = write_failure(".", "violated", "solo:Member")
    Path("lib").mkdir()
    Path("solo.py").rename("lib/solo.py")
    if is_importable:
        sys.path.insert(0, str(Path("lib").resolve()))

    assert in_process("replay", file)[0] == (1 if is_importable else 2)
    assert not Path("imported").exists()


@pytest.mark.parametrize("rules", [2, 3])
@pytest.mark.parametrize("name", ["solo.py:Member", "solo:Member"])
@pytest.mark.parametrize(("folder", "current"), [(".", "inner"), ("inner", ".")])
@pytest.mark.parametrize("recorded", ["own", "current", "neither"])
def test_a_failure_chooses_between_two_files_by_its_record_or_warns(
    rules, name, folder, current, recorded, monkeypatch
):
    file = Path(write_failure(folder, "violated" if recorded == "own" else "ok", name)).resolve()
    record_origin(file, rules)
    write(f"{current}/solo.py", CODES["violated"] + ("" if recorded == "current" else "# edited"))
    monkeypatch.chdir(current)
    sys.path.insert(0, str(Path.cwd()))
    with warnings.catch_warnings(record=True, action="always") as said:
        verdict = Failure.load(file, trust=True).replay().verdict

    may_start_here = (rules, current) == (2, "inner")
    if recorded == "own" and not may_start_here:
        assert (verdict, said) == ("violated", [])
    elif recorded == "neither" and rules == 3 and ".py" in name:
        assert (verdict, said) == ("ok", [])
    else:
        assert "also fits" in str(said[0].message)
    if rules == 2 and (recorded == "current" or may_start_here):
        assert verdict == "violated"


def test_a_helper_from_another_project_confirms_no_fix():
    file = write_failure("student", "violated")
    write_project("student", "violated")
    write_project("reference", "ok")
    run("reference/solo.py")

    with pytest.raises(InputError, match="import cord gets"):
        replay_failure(Failure.load(file, trust=True))


@pytest.mark.parametrize("expected", CODES)
@pytest.mark.parametrize("way", ["shim", "nested shim", "adds its path", "groups"])
def test_one_project_is_not_taken_for_two(way, expected):
    protocol, helper = write_project("mine", expected), f"VERDICT = {expected!r}"
    if "shim" in way:
        target = "rear" if way == "shim" else "kit.cord"
        write(f"mine/{target.replace('.', '/')}.py", helper)
        write("mine/cord.py", f"import sys, {target}\nsys.modules[__name__] = {target}")
    elif way == "groups":
        write("other/heir.py", "import paxos_des, solo, cord\nclass Heir(solo.Member): ...")
        protocol = f"rear={protocol}:Member,fore=other/heir.py:Heir"
    else:
        library = str(Path("lib").resolve())
        write("mine/cord.py")
        write(f"{library}/cord.py", helper)
        code = Path(protocol).read_text()
        write(protocol, f"import sys\nsys.path.insert(0, {library!r})\n{code}")

    assert outcome(protocol) == expected


def test_a_relative_import_does_not_take_the_plain_name():
    assert outcome(write_project("first", "ok", "relative")) == "ok"
    assert outcome(write_project("second", "violated")) == "violated"


def test_an_unused_file_of_an_earlier_project_is_not_taken_for_a_library():
    write("first/queue.py", "raise AssertionError")
    write("second/other.py", f"import queue{CODES['ok']}")

    assert [outcome(write_project("first", "ok")), outcome("second/other.py")] == ["ok", "ok"]
