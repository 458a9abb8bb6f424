"""However a simulation is advanced, it is the same run; and a `Run` never shows another run."""

import pickle
from collections import Counter
from itertools import count

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.scheduled_run import allowed_actions
from paxos_des.cluster.simulation import Simulation
from paxos_des.errors import InputError, NotReproducibleError
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.scheduler import ScheduledEnvironment
from paxos_des.sim.trace import Trace

DUEL = Scenario.named("duel").replace(disks="on", fsync="1ms")


class Raises(Node):
    def on_start(self):
        self.set_timer("late", 0.01, 0.02)

    def on_timer(self, _):
        raise ValueError


def started(scenario, env=None):
    simulation = Simulation(scenario, ChoiceSource(None if env else 3), Trace("digest"), env=env)
    simulation.start()
    return simulation


@pytest.mark.parametrize("stride_us", [0, 1_700])
@pytest.mark.parametrize(
    "scenario",
    [
        DUEL,
        DUEL.replace(horizon="4ms"),
        DUEL.replace(stop_when="horizon"),
        DUEL.replace(pump="adversarial"),
        Scenario.named("everything").replace(requests=5),
        Scenario(protocol=Raises, nodes=3),
    ],
)
def test_steps_and_advances_give_the_run_of_simulate(scenario, stride_us):
    simulation = started(scenario)
    while simulation.step():
        if stride_us:
            simulation.advance(min(simulation.env.now + stride_us, scenario.horizon_us))
    simulation.finish()

    run = simulate(scenario, seed=3)
    assert (simulation.trace.digest(), simulation.suite.verdicts) == (run.digest, run.verdicts)


def test_the_first_enabled_event_is_the_next_step():
    simulation, kinds = started(DUEL.replace(stop_when="horizon")), Counter()
    while (enabled := simulation.enabled) and (event := simulation.step()):
        assert event == enabled[0]
        kinds[event.kind] += 1

    trace = simulate(simulation.scenario, seed=3).trace
    assert kinds.keys() == {"deliver", "timer", "fsync"}
    assert kinds["timer"] == sum(entry["event"] == "timer" for entry in trace)


class Newest:
    def next_event(self, events, _):
        return "happen", len(events) - 1


def scheduled():
    allowed = allowed_actions(DUEL)
    return started(DUEL, ScheduledEnvironment(Newest(), step_us=10, steps_max=20, allowed=allowed))


def test_the_caller_can_choose_in_place_of_the_scheduler():
    simulation = scheduled()
    crash = next(event for event in simulation.enabled if event.kind == "crash")

    assert simulation.step(crash) == crash
    assert not simulation.cluster.processes[crash.node].is_alive
    with pytest.raises(InputError, match="expected an event that is enabled"):
        simulation.step(crash)
    assert simulation.step()[1:3] == ("restart", crash.node)


def test_a_scheduled_simulation_can_be_advanced_in_parts():
    whole, parts = scheduled(), scheduled()
    whole.advance(1_000)
    for until_us in (35, 40, 1_000):
        parts.advance(until_us)

    assert len(parts.env.executed) == 20
    assert parts.trace.digest() == whole.trace.digest()


def test_a_timed_simulation_refuses_a_choice():
    simulation = started(DUEL)

    with pytest.raises(InputError, match="of a scheduled simulation"):
        simulation.step(simulation.enabled[-1])


def later_each_time():
    """Return an `extend` whose runs differ by 1 µs, in one event."""
    times_us = count(1)

    def extend(cluster):
        cluster.env.call_at(next(times_us), lambda _: cluster.machines["acceptor-0"].crash(), None)

    return extend


@pytest.mark.parametrize("record", ["digest", "nothing"])
def test_a_run_refuses_to_show_another_run(record, tmp_path):
    run = simulate(DUEL, extend=later_each_time(), record=record)

    for name in ("trace", "schedule", "decisions", "client_history"):
        with pytest.raises(NotReproducibleError, match="extend"):
            getattr(run, name)
    with pytest.raises(NotReproducibleError):
        run.timeline(tmp_path / "run.html")
    assert not list(tmp_path.iterdir())


def test_a_kept_trace_needs_no_repetition():
    run = simulate(DUEL, extend=later_each_time(), record="trace")

    assert [entry["time_us"] for entry in run.trace if entry["event"] == "crash"] == [1]
    assert repr(run).endswith("extend=extend)")


def test_a_violation_that_cannot_be_repeated_is_still_reported():
    lives = count()

    class Once(Raises):
        def on_timer(self, _):
            assert next(lives)

    run = simulate(Scenario(protocol=Once, nodes=1))

    assert [(one.check, one.entries) for one in run.violations] == [("no-exceptions", ())]
    with pytest.raises(NotReproducibleError, match="the protocol"):
        len(run.trace)


@pytest.mark.parametrize("preset", ["duel", "small-log"])
def test_histories_can_be_pickled(preset):
    histories = simulate(Scenario.named(preset), seed=1).leader_histories

    loaded = pickle.loads(pickle.dumps(histories))  # noqa: S301

    assert loaded == histories
    assert [*map(tuple, loaded.values())] == [*map(tuple, histories.values())]
