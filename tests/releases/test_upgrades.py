"""After an upgrade, only a change to the user's code counts as a fix.

In the projects `*-reach-*`, one line is marked `# the bug`. With the environment variable
`UNREACHABLE_BUG`, no run gets to it, as if the upgrade had moved it out of the search's reach.
"""

import json
import re
import runpy
import shlex
import subprocess
import sys
from itertools import product
from pathlib import Path

import pytest
from shell import in_process
from sizes import combined
from stored_projects import in_projects, project_names

from paxos_des.search import Failure, replay_failure, shrink
from paxos_des.search.failures.tokens import token_of
from paxos_des.search.fixes import verdict
from paxos_des.testing import assert_fixed
from paxos_des.workers.made_with import made_with

pytestmark = [
    pytest.mark.unbudgeted("release"),
    pytest.mark.usefixtures("project", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::UserWarning"),
]
LAYOUTS = ("one-file", "two-files", "package", "variant", "hosted")
WITHOUT_HASHES = "66b47dc7"
WITH_TODAYS_RULES = ("f52e58ec", "a2e2134c", "a7d64a43")
WITH_HASHES = (*WITH_TODAYS_RULES, "92f9d0a2", "9f4b1259", "8d1b551b", "9c2dc33c")
LATEST = "f52e58ec-reach-one-file"


def reach_projects(*releases):
    """Run a test for each release and layout; CI uses each of them once."""
    in_ci, cases = combined(releases, LAYOUTS), []
    for pair in product(releases, LAYOUTS):
        marks = () if pair in in_ci else pytest.mark.quality
        cases.append(pytest.param("-reach-".join(pair), marks=marks))
    return in_projects(*cases)


@pytest.fixture(autouse=True)
def _short_searches(monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 40)


@pytest.fixture
def _unreachable_bug(monkeypatch):
    monkeypatch.setenv("UNREACHABLE_BUG", "1")


def saved_file():
    (file,) = Path("found").glob("*.json")
    return str(file)


def saved_token():
    return Path("found/token.txt").read_text(encoding="utf-8").strip()


def run_generated_test():
    (file,) = Path("found").glob("test_*.py")
    (test,) = (one for name, one in runpy.run_path(str(file)).items() if name.startswith("test_"))
    test()


def edit(file, old, new):
    text = Path(file).read_text(encoding="utf-8")
    assert old in text
    Path(file).write_text(text.replace(old, new), encoding="utf-8")


def fix_the_bug():
    for file in Path().rglob("*.py"):
        if line := re.search(".*# the bug\n", file.read_text(encoding="utf-8")):
            edit(file, line[0], "")


def confirm_the_fix(file):
    edit(file, '"found": {', '"found": {"fixed": true, ')


def assert_blames_the_upgrade(*arguments):
    code, printed, told = in_process("replay", *arguments)
    assert (code, "another version" in printed) == (3, True), printed + told


@reach_projects(*WITH_HASHES[:-1], WITHOUT_HASHES)
@pytest.mark.usefixtures("_unreachable_bug")
def test_a_bug_that_is_out_of_reach_is_unknown_in_every_form():
    assert_blames_the_upgrade(saved_file())
    assert "another version" in replay_failure(saved_token()).reason
    with pytest.raises(AssertionError, match="To search for the bug again"):
        run_generated_test()


@reach_projects(*WITH_HASHES[:-1], WITHOUT_HASHES)
def test_the_printed_search_finds_the_bug_again(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("UNREACHABLE_BUG", "1")
        printed = in_process("replay", saved_file())[1]
    (command,) = re.findall("paxos-des (fuzz .*)", printed)
    words = [*shlex.split(command), "--seeds", "0:20", "--no-shrink", "--jobs", "1"]

    done = subprocess.run(
        [sys.executable, "-m", "paxos_des", *words], capture_output=True, text=True, check=False
    )

    assert (done.returncode, "no-exceptions" in done.stdout) == (1, True), done.stderr


@in_projects("9c2dc33c-reach-one-file")
@pytest.mark.usefixtures("_unreachable_bug")
def test_the_printed_search_has_the_faults_that_shrinking_removed():
    printed = in_process("replay", saved_file(), "--exact")[1]

    assert "partition" in printed.partition("paxos-des fuzz")[2]


@in_projects(LATEST)
@pytest.mark.usefixtures("_unreachable_bug")
def test_a_copy_of_an_old_failure_stays_unknown():
    failure = Failure.load(saved_file())
    failure.save("again.json")

    for copy in ("again.json", token_of(failure, 10_000), failure.original, failure.exactly()):
        assert "another version" in replay_failure(copy).reason
    with pytest.raises(AssertionError, match="another version"):
        assert_fixed("found")


@in_projects("9c2dc33c-reach-package")
@pytest.mark.usefixtures("_unreachable_bug")
def test_other_line_ends_and_another_folder_are_no_fix(monkeypatch):
    for file in Path().rglob("*.py"):
        file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))
    file = Path(saved_file()).resolve()
    monkeypatch.chdir("..")

    assert_blames_the_upgrade(str(file), "--trust")


@in_projects(LATEST)
@pytest.mark.usefixtures("_unreachable_bug")
@pytest.mark.parametrize("options", ["--protocol store.py:Store", "--set params={}", "--as-found"])
def test_an_option_that_changes_no_code_is_no_fix(options):
    assert_blames_the_upgrade(saved_file(), *options.split())
    assert_blames_the_upgrade(saved_token(), *options.split())


@in_projects(LATEST)
@pytest.mark.usefixtures("_unreachable_bug")
def test_an_edit_to_the_failure_file_is_no_fix():
    edit(saved_file(), '"requests": 2', '"requests": 3')

    assert_blames_the_upgrade(saved_file())


@in_projects(LATEST)
@pytest.mark.usefixtures("_unreachable_bug")
def test_a_moved_file_is_no_fix_until_it_is_edited():
    Path("store.py").rename("moved.py")
    assert_blames_the_upgrade(saved_file(), "--protocol", "moved.py:Store")
    edit(saved_file(), "store.py:Store", "moved.py:Store")
    assert_blames_the_upgrade(saved_file())

    fix_the_bug()

    run_generated_test()


@in_projects("a7d64a43-reach-two-files")
@pytest.mark.usefixtures("_unreachable_bug")
def test_an_upgrade_of_other_packages_is_no_fix(monkeypatch):
    current = {**made_with("store.py:Store"), "attrs": "25.1.0"}
    monkeypatch.setattr("paxos_des.search.failures.failure.made_with", lambda _: current)
    old = '"attrs": "24.1.0", "numpy": "1.26.0", "simpy": "4.0.0", "python": "CPython 3.10'
    edit(saved_file(), '"python": "CPython 3.11', old)

    assert_blames_the_upgrade(saved_file())


@in_projects(LATEST)
@pytest.mark.usefixtures("_unreachable_bug")
def test_shrink_keeps_a_failure_that_is_out_of_reach(monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.SEARCH_EVENTS", 1_000)
    before = Path(saved_file()).read_bytes()

    code, printed, _ = in_process("shrink", saved_file())

    assert (code, "paxos-des fuzz" in printed, "may be fixed" in printed) == (3, True, False)
    assert Path(saved_file()).read_bytes() == before


@reach_projects(*WITH_TODAYS_RULES)
def test_a_regression_test_passes_after_the_fix():
    fix_the_bug()

    run_generated_test()
    assert in_process("replay", saved_file())[0] == 0


@reach_projects(*WITH_HASHES[len(WITH_TODAYS_RULES) :], WITHOUT_HASHES)
def test_a_file_of_earlier_rules_passes_once_its_owner_confirms_the_fix():
    fix_the_bug()
    with pytest.raises(AssertionError, match='add "fixed": true to "found"'):
        run_generated_test()

    confirm_the_fix(saved_file())

    run_generated_test()


@in_projects("92f9d0a2-reach-one-file")
def test_a_file_of_earlier_rules_passes_after_the_fix_if_it_was_shrunk_again():
    assert in_process("shrink", saved_file())[0] == 0

    fix_the_bug()

    run_generated_test()


@in_projects(LATEST, f"{WITHOUT_HASHES}-reach-one-file")
def test_a_token_passes_once_it_is_a_file_that_confirms_the_fix():
    fix_the_bug()
    replayed = replay_failure(saved_token())
    replayed.failure.save("token.json")
    confirm_the_fix("token.json")

    assert (replayed.verdict, replay_failure("token.json").verdict) == ("unknown", "ok")


@in_projects(LATEST)
def test_a_confirmation_hides_no_bug_and_is_not_inherited_by_a_new_failure():
    confirm_the_fix(saved_file())

    assert in_process("replay", saved_file())[0] == 1
    assert "fixed" not in shrink(Failure.load(saved_file()), runs_max=20).failure.found


@in_projects("a7d64a43")
def test_the_failure_of_a_mutant_passes_with_the_correct_protocol():
    for saved in ("paxos/agreement-6815261ca4.json", Path("paxos/token.txt").read_text().strip()):
        assert in_process("replay", saved, "--protocol", "multi-paxos")[0] == 0


@pytest.mark.parametrize(
    ("project", "folder", "code"),
    [
        pytest.param("a7d64a43", "starter", "forgetful.py", marks=pytest.mark.quality),
        pytest.param("a2e2134c", "starter", "forgetful.py", marks=pytest.mark.quality),
        pytest.param("a2e2134c", "liveness", "no_failover.py", marks=pytest.mark.quality),
        pytest.param("a2e2134c", "adversary", "lowest.py", marks=pytest.mark.quality),
        ("f52e58ec", "starter", "forgetful.py"),
        ("f52e58ec", "liveness", "no_failover.py"),
        ("f52e58ec", "adversary", "lowest.py"),
        ("1768ca70", "starter", "lowest.py"),
        pytest.param("1768ca70", "liveness", "no_failover.py", marks=pytest.mark.quality),
    ],
    indirect=["project"],
)
def test_the_failure_of_the_starter_passes_after_its_fix(folder, code):
    Path(code).write_bytes(Path("multi.py").read_bytes())
    (file,) = Path(folder).glob("*.json")

    assert replay_failure(file).verdict == "ok"


FIXES = {
    "ties": ("self.order[2]", "self.order[random.choice([0])]"),
    "reads": ("self.order[2]", "self.order[0]"),
    "stamps": ("value = self.name", "value, entry._hash = 0, self.name"),
    "cache": ("entry.value = [][0]", "entry._hash = 0"),
    "chain": ("learned(10, self.name)", "learned(10, 'same')"),
    "starts-run": ("1 / 0", "1"),
    "unserved": ("learned(0, self.name)", "learned(0, 1)"),
    "sticky": ("1 / 0", "1"),
    "variant": ("self.storage.clear()", "random.random()"),
}
"""For the projects `*-bug-*`, whose protocols rely on rules that have been corrected."""


@pytest.mark.sampled(every=4)
@in_projects(*(name for name in project_names() if "-bug-" in name))
def test_a_bug_recurs_after_a_comment_and_passes_after_its_confirmed_fix(project):
    edit("p.py", "import random\n", "# A comment\nimport random\n")
    assert replay_failure("failure.json").verdict == "violated"

    edit("p.py", *FIXES[project.partition("-bug-")[2]])
    confirm_the_fix("failure.json")
    if project.endswith("-unserved") and "92f9d0a2" not in project:  # only that one has no clients
        assert replay_failure("failure.json").stuck is not None
        document = json.loads(Path("failure.json").read_text())
        document["found"]["progress"] = "not needed"
        Path("failure.json").write_text(json.dumps(document))

    assert replay_failure("failure.json").verdict == "ok"


@in_projects("72a71c61-edits", "8d1b551b-edits")
def test_an_edit_that_hides_a_bug_from_an_old_rule_is_no_fix():
    edit("mine.py", "pass", "self.storage['format'] = 1")

    for file in ("cleared.json", "groups.json"):
        assert replay_failure(file).verdict == "violated"
