"""A test that fails by its own assertion gets a small example that fails it, and a file."""

import re
from itertools import zip_longest
from unittest import TestCase

import pytest
from hypothesis import Phase, given, seed, settings
from hypothesis import strategies as st
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.cli.show import _run_of_trace
from paxos_des.search.failures import Failure
from paxos_des.testing import assert_safe, runs, scenarios, strategies

DUEL = Scenario.named("duel")
BROKEN = "ignores-accepted-values"
FIXED = settings(database=None, derandomize=True, deadline=None)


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


@pytest.mark.parametrize("check", [assert_live, fail])
def test_the_shown_example_is_saved_with_a_page_and_commands(check, tmp_path):
    notes = notes_of(Mute, check)

    (file,) = tmp_path.glob("*.json")
    assert Failure.load(file).replay().first_violation.check == "liveness"
    assert file.with_suffix(".html").exists()
    assert "In this run, liveness is violated" in notes
    assert f"paxos-des replay {file}" in notes


def test_nothing_is_added_to_a_safety_violation():
    assert "In this run" not in notes_of(Raises, assert_safe)


def test_a_trace_that_cannot_be_saved_does_not_hide_the_error(tmp_path, monkeypatch):
    (tmp_path / "blocked").touch()
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path / "blocked" / "found"))

    assert "not saved" in notes_of(Answers, fail)


@pytest.fixture(autouse=True)
def _first_scenario(monkeypatch):
    monkeypatch.setattr(strategies, "SHRINK_SECONDS", -1)


def pasted(error):
    code = "\n".join(error.__notes__).partition("run=")[2].partition("\n)")[0]
    return eval(f"[{code}\n]", {"Scenario": Scenario, "simulate": simulate})[0]  # noqa: S307 - our own code


def error_of(strategy, holds, number=0):
    @seed(number)
    @FIXED
    @given(strategy)
    def test(run):
        assert holds(run)

    with pytest.raises(AssertionError) as caught:
        test()
    return caught.value


def agrees(run):
    return all(len(set(slot) - {None}) <= 1 for slot in zip_longest(*run.leader_histories.values()))


def is_quick(run):
    return max(run.stats.reply_us, default=0) < 50_000


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("number", range(sized(ci=1, full=10)))
@pytest.mark.parametrize(
    ("scenario", "holds"),
    [
        (scenarios(protocol=BROKEN), agrees),
        (scenarios(protocol=BROKEN), lambda run: not run.violations),
        (DUEL.replace(protocol=BROKEN), lambda run: len(run.violations) < 2),
        (DUEL, is_quick),
        (DUEL, lambda run: run.client_history[-1].at_us < 100_000),
    ],
    ids=["histories", "violations", "two violations", "stats", "clients"],
)
def test_the_example_is_small_fails_the_test_and_is_saved(scenario, holds, number, tmp_path):
    error = error_of(runs(scenario), holds, number)

    run, notes = pasted(error), "\n".join(error.__notes__)
    assert not holds(run)
    assert run.seed is None
    assert len(run.overrides) <= 12
    (file,) = tmp_path.glob("*.json*")
    assert file.name in notes
    if run.violations:
        for name, value in re.findall(r"(?m)(?:^|; )([A-Z]) = (.*?)(?=; [A-Z] = |$)", notes):
            notes = re.sub(rf"\b{name}\b", value, notes)  # the summary abbreviates long values
        assert Failure.load(file).replay().first_violation.message in notes
    else:
        assert _run_of_trace(file, trust=False).digest == run.digest


def test_a_test_does_not_fail_only_because_shrinking_has_changed_the_scenario():
    scenario = DUEL.replace(protocol=BROKEN, requests=6)

    run = pasted(error_of(runs(scenario), lambda run: run.stats.answered == 6))

    assert run.overrides == ()  # the duel has one slot, so the test needs no violation to fail
    assert (run.scenario.requests, run.scenario.horizon_us) == (6, scenario.horizon_us)


class Races(Node):
    def on_start(self):
        self.set_timer("race", 0.1, 0.2)

    def on_timer(self, _):
        self.reached(f"fired at {self.now}")


def test_timers_do_not_fire_together_in_the_example():
    scenario = Scenario(protocol=Races, requests=0, stop_when="horizon", horizon="1s")

    run = pasted(error_of(runs(scenario), lambda _: False))

    assert (run.seed, run.overrides) == (None, ())
    assert list(run.reached.values()) == [1, 1, 1]


def test_the_example_fails_in_the_same_line():
    @FIXED
    @given(runs(DUEL))
    def test(run):
        assert run.schedule, "only after shrinking"
        assert not run.schedule, "as drawn"

    with pytest.raises(AssertionError, match=r"^as drawn") as caught:
        test()
    assert len(pasted(caught.value).overrides) == 1


def test_each_run_of_a_test_is_shrunk_and_each_call_is_set_up():
    seen, calls = [], []

    class Case(TestCase):
        def setup_example(self):
            calls.append("set up")

        def teardown_example(self, _):
            calls.append("tear down")

        @FIXED
        @given(runs(DUEL), st.data())
        def test(self, run, data):
            seen[:] = run, data.draw(runs(DUEL.replace(requests=3)))
            assert min(one.stats.simulated_us for one in seen) < 30_000

    with pytest.raises(AssertionError):
        Case().test()
    assert [run.seed for run in seen] == [None, None]
    assert calls == ["set up", "tear down"] * (len(calls) // 2)
