"""The order of threads and their stalls are choices. They find races, and blame no correct code."""

import time
from importlib import import_module

import pytest
from programs import scenario_of

from paxos_des import Program, simulate
from paxos_des.errors import ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.describe import describe
from paxos_des.testing import UntestedWarning


class Racing(Program):
    packages = ("races",)
    params = {"race": "lost_update", "fixed": 0, "after": "0.1"}  # noqa: RUF012
    threads = True

    def main(self):
        time.sleep(float(self.params["after"]))  # as a text, it is not shrunk
        getattr(import_module("races"), self.params["race"])(self.params["fixed"])


def first_failure(scenario):
    runs = (simulate(scenario, seed=seed) for seed in range(300))
    return next(run for run in runs if run.verdict != "ok")


def stalls_of(run):
    return [one for one in run.trace if one.get("action") == "stall"]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("race", "after", "sentence"),
    [
        ("lost_update", 0.1, "let a thread of node-0 stall before races.py:21 for 1"),
        ("lost_update", 0, "let node-0 switch to another thread before races.py:21"),
        ("lock_order", 0.1, "let a thread of node-0 stall before races.py:32 for 1"),
        ("stolen_item", 0.1, "let a thread of node-0 stall before races.py:"),
        ("early_signal", 0.1, "let a thread of node-0 stall before races.py:"),
        ("first_comes_first", 0.1, "let node-0's thread _worker go after the others"),
    ],
)
def test_a_race_is_found_and_shrunk_and_its_twin_passes(race, after, sentence):
    params = {"race": race, "after": str(after)}
    scenario = scenario_of(Racing, params=params)
    if race == "first_comes_first":
        scenario = scenario.replace(stall_max="0s")
    assert simulate(scenario, schedule=()).verdict == "ok"
    found = Failure.of(scenario, first_failure(scenario).schedule, "no-exceptions")
    small = shrink(found).failure
    (override,) = small.schedule
    assert describe(override).startswith(sentence)
    twin = scenario.replace(params=params | {"fixed": 1})
    for schedule in (found.schedule, small.schedule):
        assert simulate(twin, schedule=schedule).verdict == "ok"
    assert {simulate(twin, seed=seed).verdict for seed in range(30)} == {"ok"}


def test_the_scenario_limits_stalls():
    scenario = scenario_of(Racing, stall_max="3s", horizon="9s")
    schedule = first_failure(scenario).schedule
    assert could_be_drawn(scenario, schedule)
    without = scenario.replace(stall_max="0s")
    assert not could_be_drawn(without, schedule)
    assert not stalls_of(simulate(without, schedule=schedule))


class Working(Program):
    """It answers at once, unless it stalls."""

    packages = ("races",)
    threads = True
    stall_max = 0.5
    has_work = False

    def on_request(self, request):
        self.has_work = True
        import_module("races").lost_update(fixed=True)
        self.has_work = False
        self.reply(request)

    def is_idle(nodes):  # noqa: N805
        assert not nodes[0].has_work

    eventually = (is_idle,)


def test_a_stall_that_outlasts_the_deadline_violates_no_liveness():
    keys = {"requests": 2, "liveness_deadline": "10ms", "request_timeout": "9s", "horizon": "30s"}
    runs = [simulate(scenario_of(Working, **keys), seed=seed) for seed in range(12)]
    assert {run.verdict for run in runs} == {"ok"}
    assert (
        20_000 < max(one["detail"]["for_us"] for run in runs for one in stalls_of(run)) <= 500_000
    )


def test_the_stalls_between_two_waits_are_no_longer_than_the_limit_together(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "lease.py").write_text("def use():\n for _ in range(99):\n  int()")

    class Leased(Program):
        packages, threads = ("lease",), True

        def main(self):
            time.sleep(1)
            before = time.monotonic()
            import_module("lease").use()
            assert time.monotonic() - before < 0.0201

    runs = [simulate(scenario_of(Leased), seed=seed) for seed in range(12)]
    assert {run.verdict for run in runs} == {"ok"}
    assert max(len(stalls_of(run)) for run in runs) > 2


@pytest.mark.parametrize(
    ("members", "keys", "words"),
    [
        ({}, {"stall_max": "1ms"}, "stall_max has no effect: it needs a Program with threads"),
        ({"stall_max": 1}, {}, "Idle.stall_max has no effect: it needs a Program with threads"),
        ({"threads": True}, {"stall_max": "1ms"}, "packages has no function that could stall"),
        ({"threads": 1}, {}, "Idle.threads has no effect: it needs True, not 1"),
    ],
)
def test_a_setting_without_effect_is_not_silent(members, keys, words):
    with pytest.warns(UntestedWarning, match=words):
        simulate(scenario_of(type("Idle", (Program,), {"packages": (), **members}), **keys))


def test_the_stall_max_of_an_adapter_is_a_number():
    with pytest.raises(ScenarioError, match=r"Wrong\.stall_max: expected a number of seconds"):
        simulate(scenario_of(type("Wrong", (Racing,), {"stall_max": "20ms"})))
