"""Controlled scheduling: which events are enabled, how runs end, and that the timed network replays
them.
"""

import pytest
from schedulers import InOrderScheduler, RandomScheduler, Step, StepsScheduler
from sizes import sized

from paxos_des.cluster.run import simulate
from paxos_des.cluster.scheduled_run import ScheduledRun, run_scheduled, schedulable, steps_of
from paxos_des.cluster.signature import TraceSignature
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import replay
from paxos_des.sim.scheduler import Action

DUEL = Scenario.named("duel")
BROKEN = DUEL.replace(protocol="accept-below-promise")
STABLE = Scenario(
    acceptors=3, leaders=2, clients=1, requests=3, phase1="stable", heartbeats="on",
    delay="uniform 1ms 5ms", stop_when="answered", grace_period="50ms", horizon="20s",
)  # fmt: skip
LOSSY = Scenario.named("lossy").replace(requests=6)
CRASHES = Scenario.named("crashes").replace(requests=6)
SEEDS = {"duel": 12, "broken": 12, "stable": 8, "lossy": 4, "crashes": 8}
SCENARIOS = {
    "duel": DUEL, "broken": BROKEN, "stable": STABLE, "lossy": LOSSY, "crashes": CRASHES,
}  # fmt: skip
STEPS = (None, 30, 100, 300)
OLDEST: Step = ("happen", "deliver", 0)


def assert_is_timed_too(run: ScheduledRun) -> None:
    signature = TraceSignature()
    again = simulate(
        run.scenario,
        schedule=run.schedule(),
        record="nothing",
        extend=signature.observe,
    )

    assert signature.digest() == run.behaviour
    assert (again.verdict, again.stats.simulated_us) == (run.verdict, run.end_us)
    assert not again.unused_overrides


def test_the_timed_network_replays_scheduled_runs() -> None:
    for name, scenario in SCENARIOS.items():
        for seed in range(SEEDS[name]):
            steps_max = STEPS[seed % len(STEPS)]
            assert_is_timed_too(
                run_scheduled(scenario, RandomScheduler(seed), steps_max=steps_max, seed=seed)
            )


def test_the_timed_network_replays_scheduled_runs_of_every_scenario() -> None:
    for name in Scenario.names():
        scenario = Scenario.named(name)
        for seed in range(sized(ci=7, full=30) if scenario.reads == "log" else 0):
            run = run_scheduled(
                scenario, RandomScheduler(seed), steps_max=50 * (seed % 7 + 1), seed=seed
            )
            assert_is_timed_too(run)


def test_the_timed_network_replays_violations() -> None:
    runs = [run_scheduled(BROKEN, RandomScheduler(seed), ("agreement",)) for seed in range(100)]
    found = [run for run in runs if run.violation is not None]

    assert found
    for attempt in found:
        assert attempt.violation is not None
        again = replay(attempt.scenario, attempt.schedule(), "agreement")
        assert again.first_violation is not None
        assert again.first_violation.message == attempt.violation.message
        assert again.first_violation.time_us == attempt.violation.time_us


def test_the_same_choices_give_the_same_run() -> None:
    one, other = (
        run_scheduled(CRASHES, RandomScheduler(5), steps_max=300, seed=1) for _ in range(2)
    )

    digests = [simulate(run.scenario, schedule=run.schedule()).digest for run in (one, other)]
    assert digests[0] == digests[1]
    assert one.behaviour == other.behaviour
    assert one.env.executed == other.env.executed


def test_crashes_and_restarts_become_faults_of_the_schedule() -> None:
    run = run_scheduled(CRASHES, RandomScheduler(8), steps_max=300)
    kinds = {event.kind for _, event in run.env.executed}
    faults = [one for one in run.schedule() if one.key.kind == "fault"]

    assert kinds == {"deliver", "timer", "fsync", "crash", "restart"}
    assert len(faults) == sum(event.kind == "crash" for _, event in run.env.executed)


def test_delivery_in_order_reaches_the_goal() -> None:
    run = run_scheduled(DUEL, InOrderScheduler())

    assert run.verdict == "ok"
    assert run.end_us == run.steps * run.env.step_us


def test_a_run_ends_without_a_choice_after_steps_max_or_at_the_horizon() -> None:
    left_alone = run_scheduled(DUEL, StepsScheduler(OLDEST, OLDEST))
    short = STABLE.replace(horizon="1ms", requests=0, stop_when="horizon")
    run = run_scheduled(short, RandomScheduler(1))
    step_us, steps_max = steps_of(short)

    assert (left_alone.steps, left_alone.end_us) == (2, DUEL.horizon_us)
    assert run_scheduled(DUEL, RandomScheduler(1), steps_max=7).steps == 7
    assert run.steps <= steps_max
    assert run.steps * step_us < short.horizon_us


def test_messages_are_lost_and_duplicated_only_if_the_scenario_says_so() -> None:
    reliable, scheduler = DUEL.replace(drop=0, duplicate=0), StepsScheduler()
    run_scheduled(reliable, scheduler)
    assert scheduler.may == {"happen"}

    run_scheduled(reliable.replace(drop=0.1), scheduler)
    assert scheduler.may == {"happen", "lose"}

    run_scheduled(DUEL, scheduler)
    assert scheduler.may == {"happen", "lose", "double"}


def test_reliable_links_deliver_whatever_the_scheduler_chooses() -> None:
    """The links of clients are reliable in `duel`."""
    actions: tuple[Action, ...] = ("lose", "double")
    for action in actions:
        run = run_scheduled(DUEL, StepsScheduler((action, "deliver", 0)))

        assert run.env.executed[0][1].peer == "client-0"
        assert [done for done, _ in run.env.executed] == ["happen"], action


def test_a_duplicated_message_arrives_twice_and_no_more() -> None:
    scheduler = StepsScheduler(
        ("happen", "deliver", 0), ("double", "deliver", -1), ("double", "deliver", -2)
    )
    run = run_scheduled(DUEL.replace(requests=1), scheduler)

    (_, prepare), (action, copy) = run.env.executed[1:]
    assert (prepare[1:], action) == (copy[1:], "happen")
    assert prepare[1:] in [event[1:] for event in scheduler.enabled[2]]
    assert prepare[1:] not in [event[1:] for event in scheduler.enabled[3]]


def test_a_cancelled_timer_is_not_enabled() -> None:
    run = run_scheduled(STABLE, scheduler := StepsScheduler(), steps_max=1)
    assert run.steps == 0
    timers = [event for event in scheduler.enabled[0] if event.kind == "timer"]

    assert len({(event.node, event.content) for event in timers}) == len(timers)
    assert timers


def test_events_are_numbered_in_order_and_know_their_cause() -> None:
    scheduler = StepsScheduler(OLDEST, OLDEST, OLDEST, OLDEST)
    run_scheduled(DUEL, scheduler)

    for events in scheduler.enabled:
        numbers = [event.number for event in events]
        assert numbers == sorted(numbers)
        assert all(event.parent < event.number for event in events)
    request = next(event for event in scheduler.enabled[0] if event.kind == "deliver")
    prepares = [event for event in scheduler.enabled[1] if event.peer == request.node]
    assert [event.parent for event in prepares] == [request.number] * DUEL.acceptors


def test_nodes_crash_only_if_they_have_disks() -> None:
    run_scheduled(DUEL, without := StepsScheduler())
    run_scheduled(DUEL.replace(disks="on"), with_disks := StepsScheduler())

    assert not [event for event in without.enabled[0] if event.kind == "crash"]
    crashing = [event.node for event in with_disks.enabled[0] if event.kind == "crash"]
    assert crashing == list(DUEL.node_names)


def test_a_crashed_node_can_restart() -> None:
    run_scheduled(DUEL.replace(disks="on"), scheduler := StepsScheduler(("happen", "crash", -1)))

    restarts = [event.node for event in scheduler.enabled[1] if event.kind == "restart"]
    assert restarts == ["client-1"]


def test_scheduled_runs_have_no_faults_at_given_times() -> None:
    everything = Scenario.named("everything").replace(reads="log")
    allowed = schedulable(everything)

    assert not allowed.faults
    assert allowed.nemesis is None
    assert not allowed.clocks
    assert allowed.pump == "plain"
    assert allowed.has_disks
    assert schedulable(allowed) == allowed


def test_controlled_scheduling_rejects_leases() -> None:
    with pytest.raises(ScenarioError, match="reads = 'lease'"):
        schedulable(Scenario.named("everything"))


def test_a_step_is_about_a_tenth_of_the_usual_delay() -> None:
    for delay, step_us in (("5500us", 500), ("10ms", 1000), ("300us", 20), ("0us", 1)):
        assert steps_of(STABLE.replace(delay=delay))[0] == step_us, delay
    for name in Scenario.names():
        scenario = Scenario.named(name)
        step_us, steps_max = steps_of(scenario)

        assert step_us * steps_max < scenario.horizon_us, name
