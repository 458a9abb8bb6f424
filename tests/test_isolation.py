"""The result of a test file does not depend on the files that ran before it."""

import os
import re
import subprocess
import sys
from importlib import import_module

import pytest
from hypothesis import given
from hypothesis import strategies as st
from shell import ROOT

LEAKS = """
import sys
assert "left behind" not in sys.path
sys.path.append("left behind")
def test_it(): ...
"""
FAILURES = {
    "test_assertion.py": "def test_it(): print('its output'); assert False",
    "test_import.py": "import missing_module",
    "test_killed.py": "import os\ndef test_it(): os.kill(os.getpid(), 9)",
    "test_silent_exit.py": "import os\ndef test_it(): os._exit(0)",
}


@pytest.fixture
def run_pytest(tmp_path):
    for name in "abc":
        (tmp_path / f"test_{name}.py").write_text(LEAKS)
    environment = {"PYTHONPATH": str(ROOT / "tests/common"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    environment |= {"PYTHONHASHSEED": "0", "FULL_SIZE": "0"}

    def run(*options):
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-p", "file_processes", *options], cwd=tmp_path,
            env=os.environ | environment, capture_output=True, text=True, check=False,
        )  # fmt: skip

    return run


def test_a_file_sees_nothing_of_the_others_in_any_order(run_pytest):
    runs = [run_pytest("--jobs=1", *options) for options in ([], ["--shuffle=1"])]

    assert [(done.returncode, done.stdout.splitlines()[-1]) for done in runs] == [
        (0, "3 passed")
    ] * 2
    assert len({tuple(re.findall(r"test_\w\.py", done.stdout)) for done in runs}) == 2
    assert run_pytest().returncode != 0


def test_every_kind_of_failure_is_reported_with_a_command_for_its_file(run_pytest, tmp_path):
    for name, source in FAILURES.items():
        (tmp_path / name).write_text(source)

    (tmp_path / "test_skipped.py").write_text("import pytest; pytest.importorskip('missing')")

    done = run_pytest("--jobs=2", "-qq")

    assert done.returncode == 1
    assert re.findall(r"to repeat it: PYTHONHASHSEED=0 .*/(\S+)", done.stdout) == [*FAILURES]
    assert "\nits output\n" in done.stdout
    assert "3 passed" in done.stdout
    assert "1 skipped" in done.stdout
    assert "2 crashed" in done.stdout


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("options", [["-k", "no_such_name"], ["test_a.py", "test_missing.py"]])
def test_a_wrong_selection_does_not_pass(run_pytest, options):
    assert run_pytest("--jobs=2", *options).returncode != 0


COSTLY = """
import subprocess, sys, pytest

BURN = "import time\\nwhile time.process_time() < 0.1: pass\\nprint(flush=True); input()"

def burn():
    pipes = dict.fromkeys(["stdin", "stdout"], subprocess.PIPE)
    worker = subprocess.Popen([sys.executable, "-S", "-c", BURN], **pipes)
    worker.stdout.readline()
    return worker

RUNNING = []

@pytest.mark.parametrize("case", [1, 2])
def test_worker_still_runs(case): RUNNING.append(burn())

@pytest.mark.parametrize("case", [1, 2])
def test_worker_has_ended(case): burn().communicate(b"\\n")

@pytest.mark.unbudgeted("fixed bug")
def test_exempt(): [burn().communicate(b"\\n") for _ in range(2)]
"""


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("option", "code"), [("--budget", 1), ("--jobs=1", 0)])
def test_the_cases_and_workers_of_a_function_share_its_budget(run_pytest, tmp_path, option, code):
    (tmp_path / "test_costly.py").write_text(COSTLY)
    (tmp_path / "conftest.py").write_text("import costs; costs.BUDGET_S = 0.15")

    done = run_pytest(option, "test_costly.py")

    offenders = re.findall(r"::(\w+) \(over budget", done.stdout)
    assert (done.returncode, {*offenders}) == (
        code,
        {"test_worker_still_runs", "test_worker_has_ended"},
    )
    assert "::test_exempt\n" in done.stdout


def examples():
    drawn = []
    given(st.integers(0, 10_000), st.text(max_size=8))(lambda a, b: drawn.append((a, b)))()
    return drawn


def test_hypothesis_examples_do_not_depend_on_what_is_imported():
    before = examples()

    import_module("paxos_des.hosting.program")

    assert examples() == before
