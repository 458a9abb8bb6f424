"""A module of a release can be imported at its path, and is the same object as today's."""

import shutil
import subprocess
import sys
import warnings
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from pkgutil import resolve_name

import pytest

import paxos_des
from paxos_des.support.moved_modules import MOVED

PACKAGE = Path(paxos_des.__file__).parent
_, _, LISTED = Path(__file__).with_name("released_modules.txt").read_text("utf-8").partition("\n")
RELEASED = [f"paxos_des.{name}" for name in LISTED.split()]


def name_of_file(module):
    path = Path(module.__file__).relative_to(PACKAGE.parent).with_suffix("")
    return ".".join(path.parts).removesuffix(".__init__")


def test_each_is_loaded_once_and_without_a_warning():
    with warnings.catch_warnings(action="error"):
        modules = [import_module(name) for name in RELEASED]

    assert [one for one in modules if one is not sys.modules[name_of_file(one)]] == []
    assert [one for one in modules if one.__spec__.name != name_of_file(one)] == []


def test_each_can_be_imported_from_its_folder():
    for name in RELEASED:
        folder, _, module = name.rpartition(".")
        found = getattr(__import__(folder, fromlist=[module]), module)
        assert found is import_module(name), name


def test_the_table_has_only_released_paths():
    assert {f"paxos_des.{name}" for name in MOVED} <= set(RELEASED)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("fuzz.fuzz:fuzz", "search:fuzz"),
        ("explore:explore", "search:explore"),
        ("shrink.shrink:shrink", "search:shrink"),
        ("failure:Failure", "search:Failure"),
        ("reproduction:replay_failure", "search:replay_failure"),
        ("mutants:MUTANTS", "paxos:MUTANTS"),
        ("simulation:Simulation", "cluster.simulation:Simulation"),
        ("sweep.plot:plot", "sweep:plot_metric"),
        ("sweep.figures.panel:plot", "sweep:plot_metric"),
        ("fuzz.strategies:Attempt", "cluster.attempt:Attempt"),
        ("sweep.provenance:provenance", "sweep:provenance_of"),
    ],
)
def test_old_and_new_paths_give_the_same_object(old, new):
    assert resolve_name(f"paxos_des.{old}") is resolve_name(f"paxos_des.{new}")


def test_a_module_that_never_was_is_not_found():
    assert find_spec("paxos_des.fuzz.nothing") is None
    with pytest.raises(ModuleNotFoundError, match=r"'paxos_des\.fuzz\.nothing'"):
        import_module("paxos_des.fuzz.nothing")


@pytest.mark.unbudgeted("release")
@pytest.mark.parametrize(
    "program",
    [
        "from paxos_des.failure import Failure",
        "import paxos_des.fuzz.strategies.pct; paxos_des.fuzz.strategies.pct.PctStrategy",
        "from paxos_des import mutants; mutants.paxos_2009.BUGS",
        "import paxos_des; paxos_des.simulate; paxos_des.simulation.run.Run",
        "from paxos_des.simulation.guard import unwinding; unwinding.Unwinding",
        "from paxos_des.simulation import *; Simulation",
        "import paxos_des.paxos.multi_paxos; paxos_des.cluster.nemesis.Nemesis",
        "import pkgutil; assert pkgutil.get_data('paxos_des.failure', 'px1-dictionary.json')",
        "from paxos_des.protocol import ballot; ballot.Ballot",
        "import pickle; pickle.loads(b'cpaxos_des.runtime.timers\\nTimer\\n.')",
    ],
)
def test_it_may_be_the_first_import_where_git_has_left_the_old_folders(program, tmp_path):
    shutil.copytree(PACKAGE, tmp_path / "paxos_des")
    for name in ("failure", "fuzz/strategies", "mutants", "protocol", "runtime", "simulation"):
        (tmp_path / "paxos_des" / name / "__pycache__").mkdir(parents=True, exist_ok=True)

    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, check=True)


@pytest.mark.parametrize("door", ["", ".search", ".testing", ".sweep", ".paxos", ".checks"])
def test_a_front_door_has_and_lists_its_names(door):
    package = import_module(f"paxos_des{door}")

    assert all(hasattr(package, name) and name in dir(package) for name in package.__all__)
    assert set(" ".join(package._HOMES.values()).split()) <= set(package.__all__)
