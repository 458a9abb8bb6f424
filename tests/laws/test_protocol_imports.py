"""A protocol file is an ordinary module, and naming it always runs its current code."""

import importlib.util
import os
import py_compile
import subprocess
import sys
import time
from pathlib import Path
from random import Random

import pytest
from projects import CODES, project, write  # noqa: F401 - a fixture
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import InputError, Scenario, simulate
from paxos_des.scenario import loader
from paxos_des.search import replay_failure

pytestmark = pytest.mark.usefixtures("few_similar_runs")


def verdict(protocol):
    return simulate(Scenario(protocol=protocol, requests=1)).verdict


def module_of(protocol):
    return Scenario(protocol=protocol).definition.classes[0].__module__


@pytest.mark.parametrize(
    ("file", "module"),
    [("solo.py", "solo"), ("queue.py", "queue-2"), ("simpy.py", "simpy-2"), ("a.b.py", "a-b")],
)
def test_a_file_hides_no_module_and_keeps_its_name_when_edited(file, module):
    for expected, code in CODES.items():
        write(file, f"'''Usage:\nimport solo\n'''{code}")
        assert (verdict(file), module_of(file)) == (expected, module)


@pytest.mark.parametrize("stem", ["part", "kit"])
@pytest.mark.parametrize("start", ["", "from .{} import Member", "from . import {}"])
@pytest.mark.parametrize("line", ["from . import cord", "import kit.cord; kit.cord"])
def test_a_file_in_a_package_is_reloaded(stem, start, line):
    write("src/kit/__init__.py", start.format(stem))
    write("src/kit/cord.py")
    for expected, code in CODES.items():
        write(file := f"src/kit/{stem}.py", line + code)
        assert (verdict(file), module_of(file)) == (expected, f"kit.{stem}")
        assert verdict(f"kit.{stem}:Member") == expected


LAYOUTS = {
    "plain imports": {"__init__": "", "cord": "", "part": "import cord"},
    "no __init__": {"cord": "", "part": "from . import cord"},
}


REFUSED = {
    "absent_library": {"__init__": "import absent_library", "part": ""},
    "it simulates": {"__init__": "import paxos_des; paxos_des.simulate('duel')", "part": ""},
    "cannot import name 'A'": {"__init__": "", "kit": "A = 1", "part": "from kit import A"},
    "circular import|cannot import name": {"cord": "from part import Note", "part": "import cord"},
}


def write_kit(files):
    write("pyproject.toml")
    for stem, text in files.items():
        write(f"kit/{stem}.py", text + CODES["ok"] * (stem == "part"))


@pytest.mark.parametrize("folder", [".", "kit"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_unusual_layouts_load(layout, folder, monkeypatch):
    write_kit(LAYOUTS[layout])
    monkeypatch.chdir(folder)

    assert verdict(str(Path("kit/part.py").relative_to(folder))) == "ok"


@pytest.mark.parametrize("says", REFUSED)
def test_what_python_cannot_import_is_refused(says):
    write_kit(REFUSED[says])

    with pytest.raises(InputError, match=says):
        verdict("kit/part.py")


@pytest.mark.parametrize("protocol", ["kit/part.py", "kit.part:Member"])
@pytest.mark.parametrize("name", ["statistics", "logging", "tabnanny"])
def test_a_module_of_a_package_hides_nothing_of_python(name, protocol):
    write_kit({"__init__": "", name: "raise AssertionError", "part": f"import {name}"})

    assert verdict(protocol) == "ok"


def test_a_python_behind_a_symbolic_link_knows_its_own_modules(tmp_path_factory, monkeypatch):
    write_kit({"__init__": "", "logging": "raise AssertionError", "part": "import logging"})
    link = tmp_path_factory.mktemp("versions") / "python"
    link.symlink_to(sys.base_prefix)
    monkeypatch.setenv("PYTHONHOME", str(link))
    script = "import paxos_des; assert paxos_des.simulate('own', protocol='kit/part.py').ok"

    subprocess.run([sys.executable, "-c", script], check=True)


def test_importing_and_running_add_no_finder():
    write("solo.py", CODES["ok"])
    script = (
        "import sys; before = sys.meta_path.copy(); import paxos_des\n"
        "assert sys.meta_path == before\n"
        "paxos_des.simulate('own', protocol='solo.py', requests=1)\n"
        "assert sys.meta_path == before"
    )

    subprocess.run([sys.executable, "-c", script], check=True)


@pytest.mark.parametrize("stem", ["part", "kit"])
@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("1 / 0", "ZeroDivisionError"),
        ("from .cord import A", "cannot import name 'A'"),
        ("from .absent import A", "kit.absent"),
    ],
)
def test_an_import_error_is_the_one_that_python_would_raise(stem, line, says):
    write("kit/__init__.py")
    write("kit/cord.py")
    write(file := f"kit/{stem}.py", f"from . import cord\n{line}{CODES['ok']}")
    with pytest.raises(InputError, match=says):
        verdict(file)

    write(file, CODES["ok"])
    assert verdict(file) == "ok"


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("seed", range(sized(ci=12, full=300)))
def test_edits_imports_and_reloads_never_run_the_wrong_code(seed):
    choose = Random(seed).choice  # noqa: S311 - it is seeded
    name = choose(["solo", "kit.solo"])
    file, module, expected, imported = name.replace(".", "/") + ".py", None, "ok", None
    write("kit/__init__.py")
    write(file, CODES[expected])
    sys.path.insert(0, str(Path.cwd()))
    for _ in range(20):
        match choose(["edit", "name", "name", "import"]):
            case "edit":
                write(file, CODES[expected := "ok" if expected != "ok" else "violated"])
            case "name":
                assert verdict(file) == expected
            case "import":
                module = importlib.reload(importlib.import_module(name))
                imported = expected
        if module is not None:
            assert verdict(module.Member) == imported


@pytest.mark.parametrize("files", [("solo.py", "heir.py"), ("heir.py", "solo.py")])
def test_a_subclass_in_another_file_follows_an_edit(files):
    write("heir.py", "from solo import Member\nclass Variant(Member): ...")
    for expected, code in CODES.items():
        write("solo.py", code)
        assert list(map(verdict, files)) == [expected] * 2


@pytest.mark.parametrize("modified_s", [1, 2**32 - 1])
@pytest.mark.parametrize("name", ["solo", "kit.solo", "loose.solo"])
def test_only_an_edit_replaces_a_module_that_the_user_imported(name, modified_s, monkeypatch):
    write("kit/__init__.py", "from .solo import Member")
    write(file := name.replace(".", "/") + ".py", CODES["ok"])
    sys.path.insert(0, str(Path.cwd()))
    module = importlib.import_module(name)
    module.value = lambda node: node.name
    os.utime(file, (modified_s, modified_s))
    monkeypatch.setattr(loader, "STARTED_S", time.time() + 0.01)  # the files are older

    assert Scenario(protocol=file).definition.classes == (module.Member,)
    assert verdict(file) == "violated"
    write(file, CODES["ok"].replace("the same", "all same"))
    os.utime(file, (modified_s, modified_s))
    assert verdict(file) == "ok"


@pytest.mark.parametrize("files", [("solo.py", "heir.py"), ("heir.py",)])
def test_an_edit_between_the_users_import_and_the_first_run_is_noticed(files):
    write("solo.py", CODES["ok"])
    write("heir.py", "from solo import Member")
    sys.path.insert(0, str(Path.cwd()))
    importlib.import_module("heir")
    write("solo.py", CODES["violated"])
    os.utime("solo.py", (1, 1))

    assert set(map(verdict, files)) == {"violated"}


def test_a_script_that_simulates_shares_its_classes_with_the_other_groups():
    write("rear.py", f"{CODES['ok']}import paxos_des; paxos_des.simulate('duel')")
    write("fore.py", "import rear\nclass Member(rear.Member): ...")
    kinds = Scenario(protocol="rear=rear.py:Member,fore=fore.py:Member").definition.kinds

    assert issubclass(kinds["fore"], kinds["rear"])


def test_a_fix_in_an_imported_file_is_reproducible_although_it_pickles():
    write("solo.py", CODES["violated"])
    sys.path.insert(0, str(Path.cwd()))
    importlib.import_module("solo")
    simulate(Scenario(protocol="solo.py", requests=1, disks="on")).save("failure.json")
    write("solo.py", CODES["ok"])

    assert replay_failure("failure.json").verdict == "ok"


def test_a_class_that_the_user_passes_is_tested_as_it_is():
    write("solo.py", CODES["violated"])
    sys.path.insert(0, str(Path.cwd()))
    kind = importlib.import_module("solo").Member
    write("solo.py", CODES["ok"])

    assert [verdict(kind), verdict("solo.py"), verdict(kind)] == ["violated", "ok", "violated"]


def test_a_script_that_simulates_can_still_be_imported_whole():
    script = "import paxos_des\nrun = paxos_des.simulate('own', protocol=Member, requests=1)"
    write("solo.py", CODES["ok"] + script)

    assert verdict("solo.py") == "ok"
    assert importlib.import_module("solo").run.ok


@pytest.mark.parametrize("is_reversed", [False, True])
@pytest.mark.parametrize(
    ("prefix", "base"),
    [("", "rear"), (".", "rear"), ("kit.", "rear"), (".", "kit"), ("kit.", "kit")],
)
def test_the_files_of_a_package_share_their_classes(is_reversed, base, prefix):
    write("kit/__init__.py")
    write(f"kit/{base}.py", CODES["ok"])
    write("kit/fore.py", f"from {prefix}{base} import Member as Base\nclass Member(Base): ...")
    names = {stem: f"kit/{stem}.py:Member" for stem in sorted(["fore", base], reverse=is_reversed)}
    kinds = Scenario(protocol=names).definition.kinds

    assert issubclass(kinds["fore"], kinds[base])


@pytest.mark.parametrize("package", ["", "kit"])
def test_two_packages_of_one_name_are_never_mixed(package):
    for name, code in CODES.items():
        write(f"{name}/kit/__init__.py")
        write(f"{name}/kit/rear.py", code)
        write(f"{name}/kit/part.py", f"from {package}.rear import Member")

    assert verdict("ok/kit/part.py") == "ok"
    if package:
        assert_refuses("its own process", in_process("run", "violated/kit/part.py"))
    else:
        assert verdict("violated/kit/part.py") == "violated"


def test_an_import_by_a_variable_never_gets_the_module_of_another_project():
    for folder, code in CODES.items():
        write(f"{folder}/cord.py", code)
        write(
            f"{folder}/front.py",
            "import importlib\nNAME = 'cord'\n"
            "class Front(importlib.import_module(NAME).Member): ...\n"
            "import paxos_des",
        )

    assert verdict("ok/front.py") == "ok"
    with pytest.raises(InputError, match="import cord gets"):
        verdict("violated/front.py")


def test_an_old_copy_of_a_package_does_not_take_its_name():
    for folder, expected in (("old/kit", "ok"), ("kit", "violated")):
        write(f"{folder}/__init__.py", CODES[expected])
        write(f"{folder}/part.py", "from . import Member")
    sys.path.insert(0, str(Path.cwd()))

    assert [verdict("old/kit/part.py"), verdict("kit.part:Member")] == ["ok", "violated"]


def test_a_neighbour_wins_over_a_file_in_the_current_directory():
    write("first/solo.py", CODES["ok"])
    write("rear.py", CODES["violated"])
    write("second/rear.py", CODES["ok"])
    write("second/heir.py", "from rear import Member")

    assert [verdict("first/solo.py"), verdict("second/heir.py")] == ["ok", "ok"]


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.parametrize("line", ["", "from .. import cord"])
def test_a_package_above_the_project_runs_only_with_trust(line, monkeypatch):
    write("solo.py", CODES["violated"])
    simulate(Scenario(protocol="solo.py")).save("failure.json")
    Path("solo.py").unlink()
    for file in ("__init__.py", "cord.py", "inner/__init__.py"):
        write(f"outer/{file}")
    write("outer/inner/solo.py", line + CODES["violated"])
    monkeypatch.chdir("outer/inner")

    code, _, said = in_process("replay", "../../failure.json")
    assert (code, "--trust" in said) == (2, True)
    assert "outer" not in sys.modules
    assert in_process("replay", "../../failure.json", "--trust")[0] == 1


@pytest.mark.parametrize("call", ["append(", "insert(0, "])
def test_a_file_that_extends_the_import_path_gets_what_it_asks_for(call):
    write("src/rear.py", CODES["ok"])
    write("vendor/rear.py", CODES["violated"])
    extend = f"import sys\nsys.path.{call}{str(Path('vendor').resolve())!r})"
    write("models/heir.py", f"{extend}\nfrom rear import Member")

    assert verdict("models/heir.py") == "violated"


def test_a_test_imports_its_own_neighbour_although_another_was_named():
    for name, code in CODES.items():
        write(f"{name}/solo.py", code)
    write("ok/test_one.py", "import paxos_des; paxos_des.Scenario(protocol='ok/solo.py')")
    write("violated/test_two.py", "import solo\ndef test(): assert 'violated' in solo.__file__")

    subprocess.run([sys.executable, "-m", "pytest"], check=True)


@pytest.mark.parametrize("file", ["solo.py", "heir.py"])
@pytest.mark.parametrize("way", ["spec", "pytest"])
def test_a_module_from_another_loader_is_not_assumed_to_be_current(way, file):
    write("solo.py" if way == "spec" else "test_solo.py", CODES["ok"])
    sys.path.insert(0, str(Path.cwd()))
    if way == "spec":
        spec = importlib.util.spec_from_file_location("solo", Path("solo.py").resolve())
        module = sys.modules["solo"] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
    else:
        module = importlib.import_module("test_solo")  # pytest rewrites files of such a name
    write(module.__file__, CODES["violated"])

    write("heir.py", f"from {module.__name__} import Member")

    assert verdict(module.__file__ if file == "solo.py" else file) == "violated"


@pytest.mark.parametrize("is_reloaded", [False, True])
@pytest.mark.parametrize("file", ["solo.py", "heir.py"])
def test_old_bytecode_with_the_same_timestamp_and_size_never_runs(file, is_reloaded, monkeypatch):
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    sys.path.insert(0, str(Path.cwd()))
    write("heir.py", "from solo import Member")
    for expected, code in CODES.items():
        write("solo.py", code.ljust(1000))
        os.utime("solo.py", (1, 1))
        if is_reloaded:
            importlib.reload(importlib.import_module("solo"))
        elif expected == "ok":
            py_compile.compile("solo.py")

    assert verdict(file) == "violated"
