"""The timers of a node: named, set and cancelled, and in order with all else that happens."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from paxos_des.sim.clock import NodeClock, Timers
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.scheduler import ScheduledEnvironment


class PlainTimers:
    """What timers should do: each one is a call in the queue, unless it was set since."""

    def __init__(self, env: DeterministicEnvironment, fire: Callable[[Any], object]) -> None:
        self.env, self.fire = env, fire
        self.numbers: dict[str, int] = {}
        self.count = 0

    def set(self, timer: str, after_us: int) -> None:
        self.count += 1
        self.numbers[timer] = self.count
        self.env.call_at(self.env.now + after_us, self.ring, (timer, self.count))

    def cancel(self, timer: str) -> None:
        self.numbers.pop(timer, None)

    def ring(self, call: tuple[str, int]) -> None:
        timer, number = call
        if self.numbers.get(timer) == number:
            del self.numbers[timer]
            self.fire(timer)


def plain_timers(env: DeterministicEnvironment, fire: Callable[[Any], object]) -> Timers:
    return Timers(env, "a", fire)


def timers_on_a_clock(env: DeterministicEnvironment, fire: Callable[[Any], object]) -> Timers:
    timers = Timers(env, "a", fire)
    timers.use_clock(NodeClock(env, offset_us=5))
    return timers


actions = st.lists(
    st.tuples(
        st.integers(0, 60),
        st.sampled_from(("set", "cancel", "message")),
        st.sampled_from("abc"),
        st.integers(0, 30),
    ),
    max_size=25,
)


@given(actions)
def test_timers_fire_as_if_each_were_a_call_in_the_queue(
    actions: list[tuple[int, str, str, int]],
) -> None:
    """Among messages of the same instant too; and one of them sets and cancels others."""
    expected = fired_of(PlainTimers, actions)

    assert fired_of(plain_timers, actions) == expected
    assert fired_of(timers_on_a_clock, actions) == expected


def fired_of(
    make: Callable[..., Any], actions: list[tuple[int, str, str, int]]
) -> list[tuple[int, str]]:
    env, fired = DeterministicEnvironment(), list[tuple[int, str]]()

    def fire(name: str) -> None:
        fired.append((env.now, name))
        if name == "a":
            timers.set("d", 7)
            timers.cancel("b")

    def act(action: tuple[str, str, int]) -> None:
        what, timer, after_us = action
        if what == "set":
            timers.set(timer, after_us)
        elif what == "cancel":
            timers.cancel(timer)
        else:
            env.call_at(env.now + after_us, fire, "message " + timer)

    timers = make(env, fire)
    for at_us, *action in actions:
        env.call_at(at_us, act, action)
    env.run()
    return fired


def test_a_timer_that_is_put_off_again_and_again_fires_once() -> None:
    """As the timeout for heartbeats is, by each heartbeat."""
    env, fired = DeterministicEnvironment(), list[tuple[object, int]]()
    timers = Timers(env, "a", lambda timer: fired.append((timer, env.now)))
    for beat in range(100):
        env.call_at(beat * 1_000, lambda _: timers.set("silence", 2_000), None)

    env.run()

    assert fired == [("silence", 101_000)]


@pytest.mark.parametrize(("after_us", "error"), [(1.5, TypeError), (2**62 + 1, ValueError)])
def test_a_time_that_cannot_be_simulated_is_refused(after_us: Any, error: type[Exception]) -> None:  # noqa: ANN401 - what is wrong
    env, fired = DeterministicEnvironment(), list[object]()
    timers = Timers(env, "a", fired.append)

    with pytest.raises(error):
        timers.set("tea", after_us)

    env.run()
    assert fired == []


def test_a_scheduler_cannot_choose_a_timer_that_was_cancelled_or_replaced():
    env = ScheduledEnvironment(None, step_us=1, steps_max=9, allowed=None)
    timers = plain_timers(env, print)
    for name in ("cancelled", "replaced", "replaced"):
        timers.set(name, 5)
    timers.cancel("cancelled")

    assert [event.content for event in env.enabled] == ["replaced"]
