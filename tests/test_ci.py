"""Every test is in a tier, and CI reports every stage that fails."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from argparse import ArgumentParser
from collections import defaultdict

import pytest
from pages import ROOT

OPTIONS = ArgumentParser(exit_on_error=False)
OPTIONS.add_argument("paths", nargs="*")
OPTIONS.add_argument("-m", dest="markers")
OPTIONS.add_argument("--ignore", action="append", default=[])
# These select nothing. Any other option is refused, as it might.
OPTIONS.add_argument("-q", action="store_true")
OPTIONS.add_argument("--jobs")
(STAGES,) = map(str.split, re.findall(r"(?m)^stages=\((.*)\)$", (ROOT / ".ci/run").read_text()))
COLLECT = """
import json, sys, pytest

class Plugin:
    def pytest_collection_finish(self, session):
        tests = [[one.nodeid, [mark.name for mark in one.iter_markers()]] for one in session.items]
        print(json.dumps(tests))

sys.exit(pytest.main(["--collect-only", "-qqq", "--snapshot-warn-unused", "tests"], [Plugin()]))
"""


def calls_of_pytest(targets):
    """Return the arguments of each call of pytest in some targets of the Makefile."""
    command = ["make", "--dry-run", *targets]
    printed = subprocess.check_output(
        command, cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True
    )
    calls = re.findall(r"python -m pytest (.*)", printed.replace("\\\n", ""))
    return [OPTIONS.parse_intermixed_args(shlex.split(call)) for call in calls]


def is_selected(call, path, markers):
    def is_in(places):
        return any(path.is_relative_to(ROOT / place) for place in places)

    marked = defaultdict(bool, dict.fromkeys(markers, True))
    is_marked = eval(call.markers or "True", {}, marked)  # noqa: S307 - our own Makefile
    return (
        path.match("test_*.py")
        and is_marked
        and is_in(call.paths or ["tests"])
        and not is_in(call.ignore)
    )


@pytest.fixture(scope="module")
def kinds():
    """One test for each file and set of markers."""
    printed = subprocess.check_output([sys.executable, "-c", COLLECT], cwd=ROOT, text=True)
    (tests,) = re.findall(r"(?m)^\[\[.*", printed)
    return {
        (ROOT / name.partition("::")[0], frozenset(markers)): name
        for name, markers in json.loads(tests)
    }


def selected(kinds, *targets):
    calls = calls_of_pytest(targets)
    return {name for kind, name in kinds.items() if any(is_selected(one, *kind) for one in calls)}


def marked(kinds, *markers):
    return {name for (_, own), name in kinds.items() if not own.isdisjoint(markers)}


@pytest.mark.unbudgeted("fixed bug")
def test_ci_runs_every_test_that_is_not_marked_for_a_later_tier(kinds):
    assert selected(kinds, *STAGES) == {*kinds.values()} - marked(kinds, "quality", "nightly")
    assert selected(kinds, "quality") == marked(kinds, "quality") != set()
    assert selected(kinds, "real-time") == marked(kinds, "nightly") != set()


def test_the_cases_of_a_sampled_test_are_split_between_ci_and_quality(kinds):
    assert set() < marked(kinds, "sampled") & marked(kinds, "quality") < marked(kinds, "sampled")


def test_ci_repeats_the_tests_that_start_workers_with_spawn(kinds):
    expected = marked(kinds, "spawn") - marked(kinds, "quality", "nightly", "extras")

    assert selected(kinds, "spawn") == expected != set()


def test_make_test_has_tests_of_every_package_and_of_the_main_uses(kinds):
    packages = {file.parent.name for file in ROOT.glob("paxos_des/*/__init__.py")}

    tested = {re.split("/|::", name)[1] for name in selected(kinds, "test")}

    assert tested >= {*packages, "test_main_uses.py"}


MAKEFILE = """
test browser:
	@echo ran $@; $(if $(filter $@,$(FAILING)),false)
slow:
	@echo ran $@; echo "cost:    9.0 CPU-s  cheap"
spawn:
	@echo ran $@; echo "cost:   10.0 CPU-s  costly"
"""


@pytest.fixture
def run_ci(tmp_path):
    """Run the real script with a Makefile in which the stages named in FAILING fail."""
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "Makefile").write_text(MAKEFILE)
    for browser in ("chromium", "firefox-esr"):
        (tmp_path / browser).touch(0o755)  # so that it is not installed

    def run(*stages, **variables):
        environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", **variables}
        command = ["timeout", "120", tmp_path / ".ci/run", *stages]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    return run


def test_a_failed_test_stage_ends_the_run(run_ci):
    done = run_ci(FAILING="test")

    assert (done.returncode, re.findall(r"ran (\w+)", done.stdout)) == (1, ["test"])


def test_after_another_failure_all_stages_run_and_the_failed_one_is_named(run_ci):
    done = run_ci(FAILING="browser")

    assert (done.returncode, re.findall(r"ran (\w+)", done.stdout)) == (1, STAGES)
    assert done.stdout.endswith(".ci/run browser\n")


def test_the_costs_of_all_stages_are_reported(run_ci):
    done = run_ci("slow", "spawn")

    assert done.returncode == 0
    assert re.findall(r"(?m)^ +\S+ CPU-s +(.*)", done.stdout) == ["costly [spawn]", "cheap [slow]"]
    assert re.findall(r"ci: (\w+) passed in \d+ s, \d+ CPU-s", done.stdout) == ["slow", "spawn"]


def test_one_stage_can_be_repeated(run_ci):
    done = run_ci("slow")

    assert (done.returncode, re.findall(r"ran (\w+)", done.stdout)) == (0, ["slow"])


def test_an_unknown_stage_is_rejected_before_any_stage_runs(run_ci):
    done = run_ci("slow", "slwo")

    assert (done.returncode, done.stdout) == (2, "")
    assert "unknown stage 'slwo'" in done.stderr
