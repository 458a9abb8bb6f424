"""Profiles: known to Hypothesis, without deadlines, and reproducible in continuous integration."""

import subprocess
import sys
from runpy import run_path

from paxos_des.testing.profiles import PROFILES


def test_hypothesis_knows_the_profiles_without_an_import_of_the_package() -> None:
    names = [f"paxos-des-{name}" for name in PROFILES]
    code = f"from hypothesis import settings; [settings.get_profile(one) for one in {names}]"

    subprocess.run([sys.executable, "-c", code], check=True)


def test_no_profile_has_a_deadline() -> None:
    assert [profile.deadline for profile in PROFILES.values()] == [None] * 3


def test_continuous_integration_tries_the_same_each_time() -> None:
    assert PROFILES["ci"].derandomize
    assert PROFILES["ci"].database is None


def test_deep_runs_try_new_examples_also_in_continuous_integration(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")
    code = """if True:
        import os, hypothesis
        assert not os.listdir() and hypothesis.settings.default.derandomize
        deep = hypothesis.settings.get_profile("paxos-des-deep")
        assert not deep.derandomize and deep.database is not None
    """

    subprocess.run([sys.executable, "-W", "error", "-c", code], check=True, cwd=tmp_path)


def test_another_version_of_hypothesis_can_still_be_imported(monkeypatch):
    monkeypatch.delattr("hypothesis.HealthCheck")

    assert run_path(sys.modules["paxos_des.testing.profiles"].__file__)["PROFILES"] == {}
