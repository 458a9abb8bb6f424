"""No tool replaces a file that another search or the user has written, unless the user names it.
A search that finds the same failure again adds no file.
"""

import json
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random

import pytest
from failures import duel_failure
from fuzzing import shrink_nothing
from saving_tools import FOUND, NAME, NAMING_TOOLS, SEARCHES, TESTS, quick_tools  # noqa: F401
from shell import in_process

from paxos_des.search import Failure, shrink
from paxos_des.search.failures.failure import MADE_WITH
from paxos_des.search.failures.free_files import save_in_free_file
from paxos_des.search.failures.tokens import token_of

pytestmark = pytest.mark.usefixtures("quick_tools")
FUZZ = "fuzz", "--protocol", NAME, "--set=requests=0", "--seeds=0:1", "--jobs=1", "--json"


def contents():
    files = (one for one in FOUND.rglob("*") if one.suffix in (".json", ".html", ".py"))
    return {file: file.read_bytes() for file in files}


def edit(file, part, key, value):
    document = json.loads(file.read_text())
    document[part][key] = value
    file.write_text(json.dumps(document))


def leave_only_page(file):
    file.unlink()
    file.with_suffix(".html").write_text("mine")


CHANGES = (
    lambda file: edit(file, "scenario", "horizon", "77s"),
    lambda file: edit(file, "found", "progress", "not needed"),
    lambda file: edit(file, "violation", "what", "another bug"),
    lambda file: file.write_text(file.read_text()[:-9]),
    lambda file: file.write_text('{"format": "paxos-des-failure", "version": 1}'),
    lambda file: file.write_text('{"format": "paxos-des-failure", "version": 99}'),
    leave_only_page,
)


def assert_keeps_other_files(tool):
    random = Random(tool)  # noqa: S311 - seeded
    assert NAMING_TOOLS[tool]()
    failures = sorted(FOUND.rglob("*.json"))
    for file in failures:
        random.choice(CHANGES)(file)
    for file in [*FOUND.glob("*.html"), *FOUND.glob("*.py")]:
        file.write_text("# mine")
    before = contents()

    assert NAMING_TOOLS[tool]()

    after = contents()
    assert before.items() < after.items()
    new = {file for file in after.keys() - before.keys() if file.suffix == ".json"}
    assert new == {file.with_stem(f"{file.stem}-2") for file in failures}


def assert_repetition_changes_nothing(tool):
    assert NAMING_TOOLS[tool]()
    for file in contents():
        file.write_text(file.read_text() + "\n")
    before = contents()

    assert NAMING_TOOLS[tool]()

    assert contents() == before != {}


@pytest.mark.parametrize("tool", SEARCHES)
def test_a_search_keeps_the_files_that_have_its_names(tool):
    assert_keeps_other_files(tool)


@pytest.mark.parametrize("tool", TESTS)
def test_a_test_keeps_the_files_that_have_its_names(tool):
    assert_keeps_other_files(tool)


@pytest.mark.parametrize("tool", SEARCHES)
def test_a_search_that_finds_the_same_failure_changes_nothing(tool):
    assert_repetition_changes_nothing(tool)


@pytest.mark.parametrize("tool", TESTS)
def test_a_test_that_finds_the_same_failure_changes_nothing(tool):
    assert_repetition_changes_nothing(tool)


@pytest.mark.parametrize("seed", range(3))
def test_each_of_many_failures_with_one_name_keeps_one_file(seed):
    FOUND.mkdir()
    random, files = Random(seed), {}  # noqa: S311 - seeded
    for _ in range(10):
        number, before = random.randrange(4), contents()
        failure = replace(duel_failure(), schedule=duel_failure().schedule[number:])

        file = save_in_free_file(failure, FOUND / "bug.json")

        assert files.setdefault(number, file) == file
        assert Failure.load(file).schedule == failure.schedule
        assert before.items() <= contents().items()
        if random.random() < 0.3:
            random.choice(CHANGES)(files.pop(number))


def test_the_same_failure_of_edited_code_keeps_its_file_and_gets_a_new_page():
    assert NAMING_TOOLS["explore"]()
    (file,) = FOUND.glob("*.json")
    edit(file, "found", MADE_WITH, {"obvious_bugs.py": "#0"})
    before = contents()
    page = file.with_suffix(".html")
    page.write_bytes(page.read_bytes() + b"the old code")

    assert NAMING_TOOLS["explore"]()

    assert contents() == before


@pytest.mark.parametrize("is_changed", [False, True])
def test_a_resumed_search_replaces_its_unshrunk_failure_unless_that_was_changed(
    is_changed, monkeypatch
):
    def file_of(*options):
        printed = in_process(*FUZZ, f"--out={FOUND}", *options)[1]
        return Path(json.loads(printed)["failures"][0]["file"])

    first = file_of("--no-shrink")
    if is_changed:
        edit(first, "found", "progress", "not needed")
    before = first.read_bytes()
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", partial(shrink, runs_max=3))

    second = file_of()

    assert (second != first, first.read_bytes() == before) == (is_changed, is_changed)


def test_shrinking_a_token_keeps_the_file_with_its_default_name(monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.shrink_failure", shrink_nothing)
    Path("agreement.json").write_text("mine")

    printed = in_process("shrink", token_of(duel_failure(), 10_000), "--json")[1]

    assert json.loads(printed)["file"] == "agreement-2.json"
    assert Path("agreement.json").read_text() == "mine"
