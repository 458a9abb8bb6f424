"""The pytest plugin, in pytest runs of its own."""

import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from paxos_des.cli.files import save_with_test
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure
from paxos_des.testing import SafetyViolation, assert_safe
from paxos_des.testing.pytest_plugin import pytest_addoption

pytest_plugins = ["pytester"]

TESTS = """
    from hypothesis import given, settings

    from paxos_des import Scenario, simulate
    from paxos_des.testing import assert_safe, runs

    BROKEN = Scenario.named("duel").replace(protocol="accept-below-promise")

    def test_with_a_seed():
        scenario = Scenario.named("duel").replace(protocol="ignores-accepted-values")
        assert_safe(simulate(scenario, seed=73))

    @settings(max_examples=20)
    @given(runs(BROKEN))
    def test_with_hypothesis(run):
        assert_safe(run)
"""


@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize(
    ("tests", "how"),
    [(2, ()), (1, ("-k", "seed", "-n", "1"))],
    ids=["alone", "xdist"],
)
def test_a_failure_is_described_and_saved_in_the_folder(
    pytester: pytest.Pytester, tests: int, how: tuple[str, ...]
) -> None:
    pytester.makepyfile(TESTS)

    done = pytester.runpytest_subprocess("--hypothesis-seed=0", "--paxos-failures", "found", *how)

    done.assert_outcomes(failed=tests)
    text = done.stdout.str()
    assert "fault: lose the Accept of slot 0, ballot (1, 1) from leader-1 to acceptor-0" in text
    assert len(re.findall(r"(?m)^E .*proposals is violated at 43 ms", text)) == 1
    assert re.search(r"16\.5 ms  acceptor-\d ← leader-\d  Accept", text)
    assert ("run=simulate(Scenario.named('duel')" in text) == (tests == 2)
    commands = set(re.findall(r"paxos-des replay (\S+\.json)", text))
    assert len(commands) == tests
    assert all(Failure.load(name).replay().first_violation for name in commands)
    assert {Path(name).name for name in commands} == {
        path.name for path in (pytester.path / "found").glob("*.json")
    }


def test_two_folders_may_have_a_regression_test_of_the_same_name(pytester):
    failure = Failure.load(saved_schedule("accept-below-promise"))
    fixed = replace(failure, scenario=failure.scenario.replace(protocol="multi-paxos"))
    save_with_test(failure, pytester.mkdir("broken") / "bug.json")
    save_with_test(fixed, pytester.mkdir("fixed") / "bug.json")

    pytester.runpytest_subprocess().assert_outcomes(failed=1, passed=1)


def test_slow_runs_are_no_failure(pytester: pytest.Pytester) -> None:
    """Hypothesis allows a second to draw ten examples, and 0.2 seconds for a test."""
    pytester.makepyfile("""
        import time
        from unittest import TestCase

        from hypothesis import given, settings, strategies as st
        from paxos_des import Run, Scenario
        from paxos_des.testing import assert_histories_agree, engine, runs

        def simulate(*given, **named):
            delays.append(0.11)
            return real(*given, **named)

        delays = [0.0]
        time.perf_counter = engine.perf_counter = lambda: sum(delays)
        real, Run._simulate = Run._simulate, simulate
        DUEL = Scenario.named("duel")
        SOME = settings(max_examples=11)

        class TestSlow(TestCase):
            @SOME
            @given(runs(DUEL).map(lambda run: run))
            def test_drawing(self, run):
                assert_histories_agree(run)

        @settings(max_examples=3)
        @given(st.data())
        def test_using(data):
            run = data.draw(runs(DUEL))
            assert run.trace and run.schedule and run.client_history
    """)

    pytester.runpytest_subprocess().assert_outcomes(passed=2)


def test_neither_pytest_nor_hypothesis_parses_the_package(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        from hypothesis import given, settings
        from paxos_des.sim import network
        from paxos_des.testing import scenarios

        @settings(max_examples=10)
        @given(scenarios())
        def test_it(scenario):
            assert "@pytest_ar" not in vars(network)
    """)

    pytester.runpytest_subprocess("--hypothesis-seed=0").assert_outcomes(passed=1)

    parsed = "".join(one.read_text() for one in pytester.path.glob(".hypothesis/constants/*"))
    assert "network.py" not in parsed


def test_importing_the_plugin_imports_nothing_that_takes_time(pytester: pytest.Pytester) -> None:
    seen = "import sys, paxos_des.testing.pytest_plugin; print(sorted(sys.modules))"

    done = pytester.run(sys.executable, "-c", seen)

    for module in ("numpy", "hypothesis", "simpy", "msgspec"):
        assert f"'{module}'" not in done.stdout.str()


@pytest.mark.parametrize("options", [("-o", "cache_dir=blocked/c"), ("-p", "no:cacheprovider"), ()])
def test_an_unrelated_project_is_left_alone(pytester, options):
    (pytester.path / "blocked").touch()
    pytester.makepyfile("""
        import os, sys

        def test_it():
            assert "PAXOS_DES_FAILURES" not in os.environ
            assert not {"numpy", "simpy", "msgspec"} & set(sys.modules)
    """)

    done = pytester.runpytest_subprocess(*options)

    done.assert_outcomes(passed=1)
    assert not [*pytester.path.rglob("paxos-failures")]


def test_a_failure_is_shown_although_it_cannot_be_saved(tmp_path, monkeypatch):
    (tmp_path / "blocked").touch()
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path / "blocked" / "found"))
    run = Failure.load(saved_schedule("accept-below-promise")).replay()

    with pytest.raises(SafetyViolation, match=r"(?s)schedule=\[.*The failure is not saved"):
        assert_safe(run)


@pytest.mark.parametrize("name", ["runs", "scenarios", "ClusterMachine"])
def test_a_missing_package_is_named(name):
    code = f"import sys; sys.modules['hypothesis'] = None; from paxos_des.testing import {name}"

    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)

    assert re.search(r"install .*hypothesis$", done.stderr)


def test_pytest_does_not_rewrite_the_assertions_of_the_package(pytestconfig):
    marked = pytestconfig.pluginmanager.rewrite_hook._must_rewrite
    marked.add("paxos_des")  # as for a package that is installed from a wheel

    pytest_addoption(Mock())

    assert "paxos_des" not in marked
