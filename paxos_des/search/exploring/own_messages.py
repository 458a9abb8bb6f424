"""Turns the playback of a counterexample into schedules in which no message to self is late.

A playback gives each event a step of its own, but a node's message to itself takes one microsecond.
Mostly, it can simply arrive sooner. If the counterexample needs other events of the node to come
first, either they happen in that same microsecond, or the message waits for a slow disk.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import chain, combinations
from typing import NamedTuple

from paxos_des.cluster.scheduled_run import ScheduledRun
from paxos_des.search.failures.possible_runs import possible_part
from paxos_des.sim.choices import Choice
from paxos_des.sim.delays import median_us
from paxos_des.sim.network import TO_ITSELF
from paxos_des.sim.scheduler import ScheduledEnvironment

DELAY_US = median_us(TO_ITSELF.delay)


class _OwnMessage(NamedTuple):
    """Each time identifies a step of the playback."""

    sent_us: int
    handled_us: int | None
    overtaking_us: tuple[int, ...]  # the node's messages, timers and crash that come first
    waits_for_disk: bool


def possible_schedules(run: ScheduledRun) -> Iterator[tuple[Choice, ...]]:
    """Yield schedules that may repeat the violation of a playback, the most ordinary first."""
    messages = list(_own_messages(run.env))
    overtaken = [message for message in messages if message.overtaking_us]
    tried = []
    for group in chain([()], combinations(overtaken, 1), combinations(overtaken, 2), [overtaken]):
        for has_slow_disks in (True, False):
            moved_us = _moved_steps(messages, group, has_slow_disks=has_slow_disks)
            if moved_us in tried:
                continue
            tried.append(moved_us)
            schedule = run.schedule_with_times(moved_us)
            if not any(type(one.answer) is int and one.answer < 0 for one in schedule):
                yield possible_part(run.scenario, schedule, has_any_timing=True)


def _own_messages(env: ScheduledEnvironment) -> Iterator[_OwnMessage]:
    steps = [
        (at_us, event) for at_us, (_, event) in zip(env.executed_us, env.executed, strict=True)
    ]
    fsyncs_us = {at_us for at_us, event in steps if event.kind == "fsync"}
    for message, sent_us, _ in env.history:
        if message.kind != "deliver" or message.peer != message.node:
            continue
        handled_us, overtaking_us = None, []
        for at_us, event in steps:
            if event.number == message.number:
                handled_us = at_us
                break
            is_input = event.kind in ("deliver", "timer", "crash") and event.peer != event.node
            if is_input and event.node == message.node and at_us > sent_us:
                overtaking_us.append(at_us)
                if event.kind == "crash":
                    break
        yield _OwnMessage(sent_us, handled_us, tuple(overtaking_us), sent_us in fsyncs_us)


def _moved_steps(
    messages: Sequence[_OwnMessage], overtaken: Collection[_OwnMessage], *, has_slow_disks: bool
) -> dict[int, int]:
    """Return new times for steps, with which only the `overtaken` messages keep their places."""
    moved_us: dict[int, int] = {}
    for message in messages:
        steps_us = [] if message.handled_us is None else [message.handled_us]
        if message in overtaken:
            if has_slow_disks and message.waits_for_disk:
                moved_us[message.sent_us] = message.overtaking_us[-1] + DELAY_US
            else:
                steps_us += message.overtaking_us
        arrival_us = moved_us.get(message.sent_us, message.sent_us) + DELAY_US
        moved_us |= dict.fromkeys(steps_us, arrival_us)
    return moved_us
