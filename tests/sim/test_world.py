"""The environment: SimPy's order, whole microseconds, and errors as themselves."""

from collections.abc import Generator
from typing import Any

import pytest
import simpy
from hypothesis import given
from hypothesis import strategies as st

from paxos_des.sim.environment import DeterministicEnvironment

pytestmark = pytest.mark.smoke
Steps = Generator[simpy.Event, Any, Any]


class OddError(Exception):
    """Cannot be made anew from its `args`, as SimPy would."""

    def __init__(self, *, slot: int) -> None:
        super().__init__("odd", slot, "one too many")


def fail_after(env: DeterministicEnvironment, delay_us: int, error: BaseException) -> Steps:
    yield env.timeout(delay_us)
    raise error


def test_raises_the_original_of_an_error_and_can_run_on() -> None:
    env, error = DeterministicEnvironment(), OddError(slot=1)
    env.process(fail_after(env, 5, error))
    called: list[str] = []
    env.call_at(6, called.append, "later")

    with pytest.raises(OddError) as caught:
        env.run()

    assert caught.value is error
    assert env.active_process is None
    assert called == []
    env.run()
    assert called == ["later"]


def test_raises_the_original_of_a_failed_event_that_nobody_handles() -> None:
    env, error = DeterministicEnvironment(), OddError(slot=1)
    env.event().fail(error)

    with pytest.raises(OddError) as caught:
        env.run()

    assert caught.value is error


def test_equal_times_go_to_who_came_first_event_or_call() -> None:
    env = DeterministicEnvironment()
    order: list[str] = []
    env.call_at(5, order.append, "call 1")
    env.timeout(5).callbacks.append(lambda _: order.append("event 2"))
    reserved = env.next_order()
    env.call_at(5, order.append, "call 4")
    env.call_in_order(5, reserved, order.append, "call 3")
    env.call_in_order(5, (1 << 64) + env.next_order(), order.append, "ranked last")

    env.run()

    assert order == ["call 1", "event 2", "call 3", "call 4", "ranked last"]


@given(st.lists(st.tuples(st.integers(0, 3), st.integers(-2, 1)), max_size=40))
def test_calls_are_made_by_time_and_then_in_their_order(calls: list[tuple[int, int]]) -> None:
    env = DeterministicEnvironment()
    made: list[tuple[int, int]] = []
    keys = [(at_us, 100 * rank + number) for number, (at_us, rank) in enumerate(calls)]
    for at_us, order in keys:
        env.call_in_order(at_us, order, made.append, (at_us, order))

    env.run()

    assert made == sorted(keys)


@pytest.mark.parametrize("time", [1.0, "1", True])
def test_refuses_a_time_that_is_no_int(time: Any) -> None:  # noqa: ANN401 - what is wrong
    env = DeterministicEnvironment()

    for refused in (
        DeterministicEnvironment,
        env.timeout,
        lambda at: env.run(until=at),
        lambda at: env.call_at(at, print, None),
        lambda at: env.schedule(env.event(), delay=at),
    ):
        with pytest.raises((TypeError, ValueError)):
            refused(time)


def test_stops_after_the_current_call_and_runs_on_later() -> None:
    env = DeterministicEnvironment()
    called: list[str] = []

    def stop_twice(name: str) -> None:
        env.stop()
        env.stop()
        called.append(name)

    env.call_at(5, stop_twice, "one")
    env.call_at(5, called.append, "two")
    env.call_at(200, called.append, "past the first horizon")
    env.stop()  # outside a run: it stops no later one

    env.run(until=100)
    assert called == ["one"]
    env.run()
    assert called == ["one", "two", "past the first horizon"]


def test_refuses_a_run_inside_a_run() -> None:
    env = DeterministicEnvironment()
    env.call_at(1, lambda _: env.run(), None)

    with pytest.raises(RuntimeError, match="inside a run"):
        env.run()


def test_runs_up_to_a_horizon_and_counts_its_calls() -> None:
    env = DeterministicEnvironment()
    called: list[int] = []
    for at_us in (7, 8, 9, 10, 11):
        env.call_at(at_us, called.append, at_us)
    before = env.executed_calls

    env.run(until=10)

    assert called == [7, 8, 9]
    assert env.now == 10
    assert (before, env.executed_calls) == (0, 4)  # three calls and the horizon


def test_the_event_that_ends_a_run_calls_its_other_callbacks_first():
    env, order = DeterministicEnvironment(), []
    bell = env.timeout(5)

    def note(name, *events):
        yield from events
        order.append(name)

    bell.callbacks.append(lambda _: env.process(note("child")))
    env.process(note("second", bell))
    env.run(until=bell)
    env.run()

    assert order == ["second", "child"]
