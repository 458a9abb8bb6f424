"""A timed script repeats a run, and gives a possible run whatever is removed from it."""

from itertools import count
from random import Random

import pytest
from pages import ROOT

from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.simulation import Simulation
from paxos_des.search.failures import Failure
from paxos_des.search.failures.possible_runs import could_be_drawn, is_possible
from paxos_des.search.shrinking.cuts import replace_nemesis, without_nemesis
from paxos_des.search.shrinking.oracle import BudgetExhaustedError, Oracle
from paxos_des.search.shrinking.scenario_passes import as_schedule_faults
from paxos_des.search.shrinking.script_cuts import ScriptCutter
from paxos_des.search.shrinking.timed_script import TIMED_KINDS, ScriptedRun, can_be_scripted
from paxos_des.sim.trace import Trace

CASPAXOS = f"{ROOT}/experiments/time_to_failure/caspaxos.py"
PROTOCOLS = [f"{CASPAXOS}:CasPaxos", f"{ROOT}/experiments/raft/raft.py:Raft"]
END_US = 400_000


def random_run(protocol, seed, drop):
    """Return a scenario without a nemesis, and the schedule of a run that had one."""
    scenario = Scenario.named("own").replace(
        protocol=protocol, drop=drop, duplicate=0.1, first_contact="own", horizon_us=END_US + 1,
        **{"nemesis.until": "400ms", "nemesis.lasts": ["1ms", "50ms"]},
    )  # fmt: skip
    schedule = as_schedule_faults(simulate(scenario, seed=seed).schedule, "step")
    return without_nemesis(scenario), schedule


def follow(scenario, *arguments, **options):
    run = ScriptedRun(scenario, *arguments, **options)
    simulation = Simulation(scenario, run.choices, Trace("nothing"), env=run)
    run.connect(simulation.cluster)
    simulation.run()
    return run


def named(schedule):
    scripted = (*TIMED_KINDS, "fault", "operation")
    return tuple(one for one in schedule if one.key.kind not in scripted)


def events_of(run):
    return [(step.at_us, step.stream, step.request) for step in run.steps if step.stream]


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize(("seed", "drop"), [(0, 0.1), (1, 0), (2, 0.1)])
def test_a_script_repeats_the_run_from_which_it_was_recorded(protocol, seed, drop):
    scenario, schedule = random_run(protocol, seed, drop)
    recorded = follow(scenario, schedule, end_us=END_US)

    again = follow(scenario, named(schedule), recorded.steps)

    assert len(events_of(recorded)) > 20
    assert events_of(again) == events_of(recorded)


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize(("seed", "drop"), [(0, 0.1), (1, 0), (2, 0.1)])
def test_any_part_of_a_script_is_the_run_of_a_possible_schedule(protocol, seed, drop):
    scenario, schedule = random_run(protocol, seed, drop)
    random = Random(seed)  # noqa: S311 - seeded
    steps = follow(scenario, schedule, end_us=END_US).steps
    part = [step for step in steps if random.random() < 0.9]

    scripted = follow(scenario, named(schedule), part, needs_schedule=True)
    ordinary = follow(scenario, scripted.overrides(), end_us=scripted.now)

    assert len(events_of(scripted)) > 10
    assert events_of(ordinary) == events_of(scripted)
    assert not ordinary.choices.is_mistimed
    assert could_be_drawn(scenario, scripted.overrides())


@pytest.mark.parametrize("rate", [0.7, 1.3])
def test_a_script_sets_timers_by_clocks_that_drift(rate):
    scenario, schedule = random_run(PROTOCOLS[1], 0, 0.1)
    scenario = scenario.replace(clocks=[{"node": "*", "rate": rate}])
    recorded = follow(scenario, schedule, end_us=END_US)

    scripted = follow(scenario, named(schedule), recorded.steps, needs_schedule=True)
    ordinary = follow(scenario, scripted.overrides(), end_us=scripted.now)

    assert any(one.key.kind == "timer" for one in scripted.overrides())
    assert events_of(ordinary) == events_of(scripted) == events_of(recorded)
    assert not ordinary.choices.is_mistimed


def test_a_script_waits_for_the_messages_of_a_restart_that_is_no_step():
    scenario, _ = random_run(PROTOCOLS[0], 0, 0.1)
    scenario = scenario.replace(clients=1)
    crash = injection(1, '{"at":"1ms","crash":"client-0","when":"after-send"}')
    cut = injection(2, '{"at":"0us","cut":["client-0","node-0"],"duration":"2ms"}')
    recorded = follow(scenario, (crash, cut), end_us=END_US)

    assert any(step.lag_us for step in recorded.steps)
    assert events_of(follow(scenario, (), recorded.steps)) == events_of(recorded)


def test_messages_that_depend_on_each_other_cannot_be_scripted():
    plain = without_nemesis(Scenario.named("own").replace(protocol=PROTOCOLS[0]))

    assert can_be_scripted(plain)
    for keys in ({"transport": "ordered"}, {"pump": "adversarial"}, {"send_cost": "1ms"}):
        assert not can_be_scripted(plain.replace(**keys))


def busy_failure(seed):
    scenario = Scenario.named("own").replace(
        protocol=f"{CASPAXOS}:ReadSkipsAccept", first_contact="own", think_max="0us", nemesis="none"
    )
    run = simulate(scenario, seed=seed)
    return Failure.of(scenario, run.schedule, "linearizability")


def test_cuts_of_its_script_make_a_busy_run_short():
    oracle = Oracle(busy_failure(23))
    large = replace_nemesis(oracle, oracle.best)

    small = oracle.run_pass("it", ScriptCutter(oracle).shrink, large)

    assert len(large.schedule) > 500
    assert len(small.schedule) < len(large.schedule) / 5
    assert is_possible(Failure.of(small.scenario, small.schedule, "linearizability"))


def test_a_scripted_run_ends_when_the_time_is_up(monkeypatch):
    failure = busy_failure(23)
    oracle = Oracle(failure)
    run = ScriptedRun(failure.scenario, failure.schedule, end_us=failure.time_us)
    oracle.ends_at_s = 3
    monkeypatch.setattr("time.process_time", count().__next__)

    with pytest.raises(BudgetExhaustedError):
        oracle.follow(failure.scenario, run)

    assert 0 < len(run.steps) < 200
