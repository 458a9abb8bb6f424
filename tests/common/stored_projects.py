"""The projects in `tests/releases`: what users stored with each release, and the code they had.

A folder there is one project. Each archive in `recorded` holds several, which a release wrote for
drawn scenarios or for one kind of protocol; `tar xf` unpacks it. Never write these files again.
"""

import shutil
import tarfile
from functools import cache
from pathlib import Path, PurePosixPath

import pytest
from shell import ROOT

from paxos_des import Scenario
from paxos_des.paxos.mutants import mutant_named
from paxos_des.scenario.user_keys import FileKeys

RELEASES = ROOT / "tests" / "releases"


@cache
def project_names():
    """Return names such as `a7d64a43` for a folder, and `92f9d0a2-raft` for part of an archive."""
    folders = {path.name for path in RELEASES.iterdir() if path.is_dir()}
    names = folders - {"recorded", "__pycache__", "__snapshots__"}
    for file in (RELEASES / "recorded").iterdir():
        with tarfile.open(file) as archive:
            for member in archive.getnames():
                names.add(f"{file.name.removesuffix('.tar.xz')}-{PurePosixPath(member).parts[0]}")
    return sorted(names)


def unpack(name, folder):
    """Copy a project into a folder, and return the copy."""
    release, _, part = name.partition("-")
    if not part:
        caches = shutil.ignore_patterns("__pycache__")
        return shutil.copytree(RELEASES / release, folder / release, ignore=caches)
    with tarfile.open(RELEASES / "recorded" / f"{release}.tar.xz") as archive:
        members = [one for one in archive if one.name.startswith(f"{part}/")]
        archive.extractall(folder, members, filter="data")
    return folder / part


def in_projects(*names):
    """Run a test once in each project."""
    return pytest.mark.parametrize("project", names, indirect=True)


def in_every_project(test):
    """Run a test in each project. Of the recorded ones, CI takes the first of each kind."""
    kinds, cases = {"second-bugs"}, []  # each of those needs a search
    for name in project_names():
        kind = name.partition("-")[2]
        marks = pytest.mark.quality if kind and kind in kinds else ()
        cases.append(pytest.param(name, marks=marks))
        kinds.add(kind)
    return in_projects(*cases)(test)


def scenario_of_row(row):
    """Return the scenario of a line of `digests.jsonl`."""
    if "mutant" in row:
        return mutant_named(row["mutant"]).scenario
    scenario = Scenario.load(row["file"]) if "file" in row else Scenario.named(row["preset"])
    return scenario.with_keys(("", FileKeys(row.get("changes", {}))))  # they may be old keys


def stored_files():
    """Return the files of the current project."""
    files = filter(Path.is_file, Path().rglob("*"))
    return sorted(file for file in files if "__pycache__" not in file.parts)


def is_token_file(file):
    return file.suffix == ".token" or file.name in ("token.txt", "tokens.txt")


def is_failure_file(file):
    return file.suffix == ".json" and file.name != "plan.json"


def saved_failures():
    """Yield each failure of the current project: its file, and the argument for `replay`."""
    for file in stored_files():
        if is_failure_file(file):
            yield file.as_posix(), str(file)
        elif is_token_file(file):
            for token in file.read_text(encoding="utf-8").split():
                yield file.as_posix(), token
