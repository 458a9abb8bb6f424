"""Advice and set-up do little work, and no cache hides a change to the user's code."""

import os
import re
import secrets
import sys
import time
from types import ModuleType, SimpleNamespace
from unittest.mock import Mock, patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.cli import stopwatch
from paxos_des.scenario import user_code
from paxos_des.search import fuzz
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.fuzzing import untried
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.lasting_share import lasting_scenario
from paxos_des.search.fuzzing.strategies.many_scenarios import draw_scenario, fitter_around
from paxos_des.testing import assert_safe, runs, strategies


def spy(owner, name):
    return patch.object(owner, name, autospec=True, side_effect=getattr(owner, name))


@pytest.mark.parametrize("keys", [{}, {"acceptors": 5, "failed_acceptors": 5, "requests": 2}])
def test_advice_after_a_search_of_paxos_generates_few_scenarios(keys):
    report = fuzz(seeds=1, **keys)

    with spy(Fitter, "_make") as make:
        sentence, *_ = report.not_tried

    assert make.call_count <= 30 * len(keys)  # the simplest one, for some subsets of the keys
    assert ("without setting requests, acceptors and failed" in sentence) == bool(keys)


@pytest.mark.parametrize(
    "protocol", ["volatile-vote", "paxos-2009", "lease-lost-in-crash", "stale-local-read"]
)
def test_more_generated_scenarios_allow_no_further_situation(protocol, monkeypatch):
    def advice():
        scenario = Unnamed(protocol, {}).scenario()
        missing = untried.Untried(scenario, untried.DEFAULT, [untried.LEADER], is_default=True)
        return list(missing.sentences(1))

    with_few = advice()
    fitter = fitter_around(Unnamed(protocol, {}).scenario())
    many = [draw_scenario(fitter, seed) for seed in range(100)]
    many += filter(None, [lasting_scenario(Unnamed(protocol, {}).scenario())])
    monkeypatch.setattr(untried, "_scenarios_of_search", lambda *_, **__: many)

    assert with_few == advice()


def test_took_includes_the_work_after_the_search(monkeypatch):
    clock = Mock(return_value=100)

    def slow_advice(*_, **__):
        clock.return_value += 7
        return []

    monkeypatch.setattr(stopwatch, "time", SimpleNamespace(monotonic=clock))
    monkeypatch.setattr(untried.Untried, "sentences", slow_advice)

    assert re.search(r"took +7\.00 s", in_process("fuzz", "duel", "--seeds", "1")[1])


def test_the_package_is_read_again_only_after_an_edit(tmp_path, monkeypatch):
    (file := tmp_path / "acceptor.py").write_text("first")
    os.utime(file, (1, 1))
    monkeypatch.setattr(user_code, "_PACKAGE", tmp_path)
    before = user_code.package_hash()

    with spy(user_code, "hash_of") as hash_of:
        assert (user_code.package_hash(), hash_of.called) == (before, False)
    (added := tmp_path / "leader.py").write_text("new")
    assert user_code.package_hash() != before
    added.unlink()
    assert user_code.package_hash() == before
    file.write_text("second")
    assert user_code.package_hash() != before


class CallsHelper(Node):
    def on_start(self):
        sys.modules["own_helper"].work()


def is_refused():
    run = simulate(Scenario(protocol=CallsHelper, nodes=1, requests=0))
    return "gives another result" in str(run.first_violation)


def install_helper(monkeypatch, code):
    helper = ModuleType("own_helper")
    helper.__file__ = "own_helper.py"
    exec(code, vars(helper))  # noqa: S102 - our own code
    monkeypatch.setitem(sys.modules, "own_helper", helper)
    return helper


@pytest.mark.parametrize("function", [time.time, os.urandom, secrets.choice])
def test_a_forbidden_function_is_noticed_after_a_module_is_changed_or_replaced(
    function, monkeypatch
):
    for _ in range(2):
        helper = install_helper(monkeypatch, "source = int\ndef work(): source()")
        assert not is_refused()
        helper.source = function
        assert is_refused()
        assert helper.source is function


def test_a_mock_is_guarded_and_does_not_outlive_its_test(monkeypatch):
    install_helper(monkeypatch, "import time\ndef work(): time.ctime()")
    real = time.ctime
    assert is_refused()
    with patch("time.ctime") as mock:
        assert is_refused()
        assert time.ctime is mock
    assert is_refused()
    assert time.ctime is real


class Raises(Node):
    def on_request(self, _):
        raise ValueError


RAISING = runs(Scenario(protocol=Raises, nodes=1, requests=1), may_violate="all")


def test_hypothesis_does_not_vary_a_run_that_our_shrinker_takes():
    draws_at_failures = []

    @given(RAISING)
    def is_safe(run):
        draws_at_failures.append(run_of.call_count)
        assert_safe(run)

    with spy(strategies, "_run_of") as run_of, pytest.raises(AssertionError):
        is_safe()

    assert run_of.call_count - draws_at_failures[0] <= 5


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("order", [1, -1])
def test_hypothesis_still_shrinks_what_is_drawn_beside_a_run(order):
    numbers = []

    @settings(report_multiple_bugs=False)
    @given(st.tuples(*(RAISING, st.integers())[::order]))
    def is_safe(pair):
        run, number = pair[::order]
        numbers.append(number)
        assert run.verdict != "violated" or number < 1_000

    with pytest.raises(AssertionError):
        is_safe()

    assert numbers[-1] == 1_000


def test_a_short_search_advises_more_seeds_before_it_suspects_a_setting(tmp_path):
    search = "fuzz --seeds 3 --jobs 1 --set acceptors=3 --out"

    printed = " ".join(in_process(*search.split(), str(tmp_path))[1].split())

    assert "Try more seeds" in printed
    assert "If more seeds trigger none, fuzz without setting acceptors" in printed
