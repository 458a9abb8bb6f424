"""A test that fails by its own assertion gets the details of the run's violation."""

import pytest
from hypothesis import Phase, given, settings

from paxos_des import Node, Scenario
from paxos_des.search.failures import Failure
from paxos_des.testing import assert_safe, runs


class Answers(Node):
    def on_request(self, request):
        self.reply(request)


class Mute(Node):
    def on_request(self, request):
        pass


class Raises(Node):
    def on_request(self, request):
        raise KeyError(request)


def assert_live(run):
    assert run.verdict != "violated"


def fail(_run):
    pytest.fail("always")


def notes_of(protocol, check):
    keys = {"nodes": 1, "clients": 1, "requests": 1, "liveness_deadline": "1s", "horizon": "2s"}

    @settings(database=None, derandomize=True, phases=[Phase.generate])
    @given(runs(Scenario(protocol=protocol, **keys)))
    def test(run):
        check(run)

    with pytest.raises((AssertionError, pytest.fail.Exception)) as caught:
        test()
    return "\n".join(caught.value.__notes__)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))


@pytest.mark.parametrize("check", [assert_live, pytest.param(fail, marks=pytest.mark.slow)])
@pytest.mark.lengthy
def test_the_shown_example_is_saved_with_a_page_and_commands(check, tmp_path):
    notes = notes_of(Mute, check)

    (file,) = tmp_path.glob("*.json")
    assert Failure.load(file).replay().first_violation.check == "liveness"
    assert file.with_suffix(".html").exists()
    assert "In this run, liveness is violated" in notes
    assert f"paxos-des replay {file}" in notes


@pytest.mark.parametrize(("protocol", "check"), [(Answers, fail), (Raises, assert_safe)])
@pytest.mark.lengthy
def test_nothing_is_added_without_a_violation_or_to_a_safety_violation(protocol, check):
    assert "In this run" not in notes_of(protocol, check)
