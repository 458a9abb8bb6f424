"""Ok means that nothing was wrong in any run of a replay, and that something was judged. A mistake
of the caller is no verdict.
"""

import json
from dataclasses import replace
from functools import cache
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from shell import in_process
from sizes import sized

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.cluster.simulation import Simulation
from paxos_des.errors import SimulatorError
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure
from paxos_des.search.failures.shell_commands import scenario_words
from paxos_des.search.failures.similar_runs import as_searched
from paxos_des.search.failures.tokens import token_of
from paxos_des.search.fixes import shared_searches, verdict
from paxos_des.search.fuzzing import dispatcher
from paxos_des.search.fuzzing.strategies import random_delays
from paxos_des.testing.failures import assert_fixed

pytestmark = pytest.mark.usefixtures("no_fresh_process")

CHECKS = {"raises": "no-exceptions", "disagrees": "agreement", "breaks": "whole"}


def whole(nodes):
    assert not any(node.is_broken for node in nodes)


class Flawed(Node):
    """It always has its `bug`. It has its `flaw` with some probability, or else after 4 s."""

    invariants = (whole,)
    params = {"bug": "none", "flaw": "none", "odds": 0.0, "late": 0.0}  # noqa: RUF012
    is_broken = False

    def on_request(self, request):
        self.learned(0, "first")
        odds = self.params["odds"]
        if self.random.random() > 1 - odds or (not odds and self.now > 4):
            self.do(self.params["flaw"], KeyError)
        if request.number == 20 and self.random.random() < self.params["late"]:
            raise KeyError
        if request.number == 1:
            self.do(self.params["bug"], ValueError)
        self.reply(request)

    def do(self, what, error):
        self.is_broken |= what == "breaks"
        if what == "disagrees":
            self.learned(0, "second")
        if what == "raises":
            raise error


@cache
def failure_with(bug):
    scenario = Scenario(
        protocol=Flawed, nodes=1, clients=1, requests=2, params={"bug": bug},
        faults=[{"at": "1us", "crash": "node-0", "duration": "1us"}],
    )  # fmt: skip
    return Failure.of(scenario, (), CHECKS[bug])


def changed(bug, **params):
    failure = failure_with(bug)
    return replace(failure, scenario=failure.scenario.replace(params={"bug": "none", **params}))


@pytest.fixture(autouse=True)
def _few_runs(monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", 6_000)


@pytest.mark.parametrize(
    ("bug", "flaw", "odds"),
    [
        ("disagrees", "raises", 0.0),
        ("raises", "raises", 0.1),
        ("breaks", "disagrees", 0.1),
        ("breaks", "none", 0.1),
    ],
)
def test_a_replay_is_ok_exactly_if_each_of_its_runs_is(bug, flaw, odds):
    assert_verdict_follows_the_runs(bug, flaw, odds)


@pytest.mark.quality
@settings(max_examples=sized(ci=6, full=25), derandomize=True, deadline=None)
@given(
    st.sampled_from(list(CHECKS)),
    st.sampled_from([*CHECKS, "none"]),
    st.sampled_from([0.0, 0.01, 0.05, 0.1, 0.2]),
)
def test_the_replay_of_a_drawn_fix_is_ok_exactly_if_each_of_its_runs_is(bug, flaw, odds):
    assert_verdict_follows_the_runs(bug, flaw, odds)


def assert_verdict_follows_the_runs(bug, flaw, odds):
    made, real, fix = [], Failure.simulate, changed(bug, flaw=flaw, odds=odds)

    def noted(*arguments, **keywords):
        made.append(real(*arguments, **keywords))
        return made[-1]

    def noted_in_search(*arguments, **keywords):
        made.append(simulate(*arguments, **keywords))
        return made[-1]

    in_search = patch.object(random_delays, "simulate", noted_in_search)
    with patch.object(Failure, "simulate", noted), in_search:
        replayed = verdict.replay_failure(fix)

    again = [simulate(one.scenario, seed=one.seed, schedule=one.overrides) for one in made]
    if not any(one.violations for one in again):
        assert replayed.verdict == "ok"
    else:
        assert replayed.verdict == ("violated" if bug == flaw != "raises" else "unknown")
        assert f"{CHECKS[flaw]} is " in replayed.reason


def test_the_command_and_the_regression_test_name_the_exception_of_a_fix(tmp_path):
    changed("disagrees", flaw="raises", odds=0.1).save(file := tmp_path / "bug.json")

    code, printed, _ = in_process("replay", str(file), "--trust")

    assert (code, "KeyError" in printed, "paxos-des fuzz" in printed) == (3, True, True)
    with pytest.raises(AssertionError, match=r"(?s)in a similar run.*KeyError.*raise error"):
        assert_fixed(file, trust=True)


@pytest.mark.unbudgeted("fixed bug")
def test_a_fix_is_tried_in_the_scenario_that_was_searched(tmp_path, monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", 60_000)
    monkeypatch.chdir(tmp_path)
    given = Scenario.named("own").replace(protocol=Flawed, clients=1, params={"bug": "breaks"})
    in_process("fuzz", *scenario_words(given), "--seeds", "0:1", "--jobs", "1", "--out", "found")
    (file,) = tmp_path.glob("found/*.json")
    assert Failure.load(file).original.scenario.requests < 20
    replay = "replay", str(file), "--set", "params={late=0.1}"

    code, printed, _ = in_process(*replay)

    assert (code, "KeyError" in printed, "--set requests" in printed) == (3, True, False)
    assert in_process(*replay, "--set", "requests=5")[0] == 0


@pytest.mark.parametrize(
    "note",
    [3, {"requests": 10**7}, {"protocol": "x.py:X"}, {"self": 1}, {"latency_matrix": "a.csv"}],
)
def test_a_note_on_varied_keys_opens_no_file_and_keeps_the_limits(note):
    failure = replace(failure_with("breaks"), found={"before varying": note})

    assert as_searched(failure).scenario == failure.scenario


def test_an_ok_says_how_to_search_further():
    code, printed, _ = in_process("replay", "ignores-accepted-values", "--protocol", "multi-paxos")

    assert code == 0
    assert printed.splitlines()[-1].startswith("  paxos-des fuzz duel")


@settings(max_examples=15, derandomize=True, deadline=None)
@given(st.sampled_from(list(MUTANTS)), st.booleans(), st.sampled_from([(), ("--exact",)]))
def test_a_horizon_before_anything_happens_is_never_ok(name, is_token, options):
    file = (is_token and token_of(Failure.load(saved_schedule(name)))) or name

    assert in_process("replay", file, "--set", "horizon=1us", *options)[0] != 0


def test_a_horizon_just_before_the_violation_is_no_fix():
    name = "ignores-accepted-values"
    horizon = f"horizon={Failure.load(saved_schedule(name)).time_us - 1}us"
    printed = in_process("replay", name, "--protocol", "multi-paxos", "--set", horizon, "--json")[1]

    assert json.loads(printed)["verdict"] == "unknown"


def test_the_path_of_a_failure_is_replayed():
    assert verdict.replay_failure(str(saved_schedule("accept-below-promise"))).verdict == "violated"


@pytest.mark.parametrize("wrong", ["missing.json", None, 3, {}, [], Scenario(), Failure])
def test_a_mistake_of_the_caller_is_no_verdict(wrong):
    with pytest.raises(InputError):
        verdict.replay_failure(wrong)


@pytest.mark.own_errors
@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("first", [1, 2])
def test_a_replay_is_unknown_if_the_simulator_fails_in_any_of_its_runs(first, monkeypatch):
    fixed = changed("breaks")
    # The runs that measure the time scale judge nothing.
    varied = fixed.scenario.replace(delay="uniform 1ms 90ms", drop=0.01, time_scale=1)
    delay = next(one for one in simulate(varied, seed=0).schedule if one.key.kind == "delay")
    fixed = replace(fixed, scenario=varied, schedule=(delay,))
    finish, finished, broken = Simulation.finish, [], None

    def finish_or_fail(simulation):
        if simulation.cluster.choices.remembered:  # it repeats a run that has not failed
            return finish(simulation)
        finished.append(None)
        if len(finished) == broken:
            raise SimulatorError(broken)
        return finish(simulation)

    monkeypatch.setattr(Simulation, "finish", finish_or_fail)
    monkeypatch.setattr(dispatcher, "CHUNK_S", 0)  # or the last chunk has runs that don't count
    monkeypatch.setattr(verdict, "why_not_reproducible", lambda *_: None)  # it starts a process
    assert verdict.replay_failure(fixed).verdict == "ok"
    for broken in range(first, len(finished) + 1, 2):
        finished.clear()
        shared_searches.SHARED.clear()
        assert verdict.replay_failure(fixed).verdict == "unknown", broken
