"""A machine: it runs a node through pauses, failures, crashes and restarts."""

from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from world import Note, RecordingNode, machine_b, sent_note

from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.delays import Constant
from paxos_des.sim.disk import DiskFaultModel
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.trace import Trace

pytestmark = pytest.mark.smoke
FSYNC_US = 20


class Writer(RecordingNode):
    """Writes the number of each message, and then answers."""

    def on_message(self, sender: str, message: Note) -> None:
        super().on_message(sender, message)
        self.storage.log("numbers").append(message.number)
        self.send(sender, message)

    def on_restart(self) -> None:
        self.handled.append(([*self.storage.log("numbers")], self._env.now))

    def on_resume(self) -> None:
        self.handled.append(("resume", self._env.now))


class Setup:
    """A machine with a disk, and what its nodes handled in all of its lives."""

    def __init__(self) -> None:
        self.env = DeterministicEnvironment()
        self.trace = Trace("trace")
        self.handled: list[tuple[object, int]] = []
        self.machine = machine_b(
            lambda: Writer(self.env, self.handled), self.env, self.trace, ChoiceSource(None)
        )
        self.machine.use_disk(DiskFaultModel(fsync=Constant(FSYNC_US)))
        self.machine.start()

    def at(self, at_us: int, function: Callable[..., object], *arguments: object) -> None:
        self.env.call_at(at_us, lambda _: function(*arguments), None)

    def receive(self, at_us: int, *numbers: int) -> None:
        """Let messages of these numbers arrive, all at one time."""
        for number in numbers:
            self.at(at_us, self.machine.receive, sent_note(number))

    def set_timer(self, timer: str, after_us: int) -> None:
        self.machine.set_timer(timer, after_us, after_us, is_steady=False)

    def run(self) -> list[tuple[object, int]]:
        self.env.run()
        return self.handled

    def traced(self, name: str) -> list[tuple[int, Any]]:
        """Return when an event happened, and the number that was sent or written."""
        return [
            (event["time_us"], event["message"]["number"] if name == "send" else event["value"])
            for event in self.events(name)
        ]

    def drops(self) -> list[tuple[int, int, str]]:
        """Return when the machine dropped which message, and why."""
        return [
            (event["time_us"], event["message_id"], event["reason"])
            for event in self.events("drop")
        ]

    def events(self, name: str) -> list[dict[str, Any]]:
        events = map(msgspec.json.decode, self.trace.lines())
        return [event for event in events if event["event"] == name]


def test_a_message_is_handled_within_the_call_that_delivers_it() -> None:
    setup = Setup()

    setup.machine.receive(sent_note(1))

    assert setup.handled == [(1, 0)]


def test_an_exception_in_a_node_is_an_event_and_the_node_goes_on() -> None:
    setup = Setup()

    def fail(timer: object) -> None:
        message = f"no {timer}"
        raise ValueError(message)

    setup.machine.node.on_timer = fail  # type: ignore[method-assign] # it fails there
    setup.set_timer("tea", 5)
    setup.receive(7, 1)
    setup.run()

    (found,) = setup.events("error")
    assert (found["time_us"], found["check"]) == (5, "no-exceptions")
    assert (found["handler"], found["error"]) == ("fail", "ValueError: no tea")
    assert found["traceback"] == [
        f"test_machine.py, line {fail.__code__.co_firstlineno + 2}, in fail"
    ]
    assert setup.handled == [(1, 7)]


def test_a_paused_machine_handles_everything_later_timers_first() -> None:
    setup = Setup()
    setup.at(10, setup.machine.pause)
    setup.receive(20, 1, 2)
    setup.set_timer("second", 40)
    setup.set_timer("first", 30)
    setup.at(100, setup.machine.resume)

    assert setup.run() == [
        ("resume", 100), ("first", 100), ("second", 100), (1, 100), (2, 100),
    ]  # fmt: skip


def test_a_failed_machine_ignores_messages_and_handles_timers_later() -> None:
    setup = Setup()
    setup.at(10, setup.machine.fail)
    setup.receive(20, 1)
    setup.set_timer("tea", 30)
    setup.at(100, setup.machine.heal)
    setup.receive(110, 2)

    assert setup.run() == [("resume", 100), ("tea", 100), (2, 110)]
    assert setup.drops() == [(20, 1, "stopped")]


def test_a_timer_that_was_due_in_a_pause_can_still_be_cancelled_or_set_again() -> None:
    setup = Setup()
    setup.machine.pause()
    for timer in ("cancelled", "set again", "kept"):
        setup.set_timer(timer, 10)
    setup.at(20, setup.machine.cancel_timer, "cancelled")
    setup.at(20, setup.set_timer, "set again", 100)
    setup.at(50, setup.machine.resume)

    assert setup.run() == [("resume", 50), ("kept", 50), ("set again", 120)]


def test_a_slow_machine_handles_one_message_after_another() -> None:
    setup = Setup()
    setup.machine.slow(7)
    setup.receive(10, 1, 2)
    setup.receive(100, 3)
    setup.at(110, setup.machine.slow, 0)
    setup.receive(120, 4)

    assert setup.run() == [(1, 17), (2, 24), (3, 107), (4, 120)]


def test_a_crash_loses_what_a_slow_machine_has_not_handled() -> None:
    setup = Setup()
    setup.machine.slow(7)
    setup.receive(10, 1, 2)
    setup.at(20, setup.machine.crash)
    setup.at(21, setup.machine.restart)

    assert setup.run() == [(1, 17), ([], 21)]
    assert setup.drops() == [(24, 2, "down")]


def test_a_crash_ends_the_backlog_of_a_slow_machine() -> None:
    setup = Setup()
    setup.machine.slow(7)
    setup.receive(10, 1, 2, 3, 4, 5)
    setup.at(11, setup.machine.crash)
    setup.at(12, setup.machine.restart)
    setup.receive(13, 6)

    assert setup.run() == [([], 12), (6, 20)]


def test_a_slow_machine_processes_a_message_once_even_if_it_is_paused() -> None:
    setup = Setup()
    setup.machine.slow(7)
    setup.receive(10, 1)
    setup.at(12, setup.machine.pause)
    setup.at(50, setup.machine.resume)

    assert setup.run() == [("resume", 50), (1, 50)]


def test_the_trace_says_that_a_message_was_handled_after_a_write_was_durable() -> None:
    setup = Setup()
    setup.receive(10, 1)
    durable_us = 10 + FSYNC_US
    order = setup.env.next_arrival()
    setup.env.call_in_order(durable_us, order, setup.machine.receive, sent_note(2))

    setup.run()

    assert [event["time_us"] for event in setup.events("deliver")] == [durable_us]


def test_a_message_is_sent_when_all_that_was_written_before_is_durable() -> None:
    setup = Setup()
    setup.receive(10, 1)

    setup.run()

    assert setup.traced("durable") == setup.traced("send") == [(10 + FSYNC_US, 1)]


def test_a_paused_machine_sends_later_what_became_durable_meanwhile() -> None:
    setup = Setup()
    setup.receive(10, 1)
    setup.at(15, setup.machine.pause)
    setup.at(100, setup.machine.resume)

    setup.run()

    assert setup.traced("durable") == setup.traced("send") == [(100, 1)]


def test_what_became_durable_in_a_pause_is_reported_even_if_the_machine_crashes() -> None:
    setup = Setup()
    setup.receive(10, 1)
    setup.at(15, setup.machine.pause)
    setup.at(50, setup.machine.crash)
    setup.at(70, setup.machine.restart)

    assert setup.run() == [(1, 10), ([1], 70)]
    assert setup.traced("durable") == [(70, 1)]
    assert setup.traced("send") == []


def test_a_restarted_machine_has_a_new_node_with_what_was_durable() -> None:
    setup = Setup()
    first = setup.machine.node
    setup.receive(10, 1)
    setup.receive(40, 2)
    setup.set_timer("tea", 90)
    setup.at(45, setup.machine.crash)
    setup.receive(60, 3)
    setup.at(70, setup.machine.restart)
    setup.receive(80, 4)

    assert setup.run() == [(1, 10), (2, 40), ([1], 70), (4, 80)]
    assert setup.machine.node is not first
    assert setup.drops() == [(60, 3, "down")]
    assert [number for _, number in setup.traced("send")] == [1, 4]


@pytest.mark.parametrize(("when", "kept"), [("before-durable", []), ("after-durable", [1])])
def test_a_machine_crashes_before_or_after_its_next_write_is_durable(
    when: Any,  # noqa: ANN401 - one of two words
    kept: list[int],
) -> None:
    setup = Setup()
    setup.machine.crash(when)
    setup.receive(10, 1)
    setup.at(100, setup.machine.restart)

    assert setup.run() == [(1, 10), (kept, 100)]
    assert setup.traced("send") == []


def test_a_log_that_has_grown_is_replaced_by_what_the_node_has_stored(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """And each write is reported once, however often it is written."""
    monkeypatch.setattr("paxos_des.sim.storage.COMPACT_FROM_BYTES", 500)
    setup, numbers = Setup(), list(range(200))
    for number in numbers:
        setup.receive(10 * number, number)
    setup.at(5_000, setup.machine.crash)
    setup.at(5_001, setup.machine.restart)

    assert setup.run()[-1] == (numbers, 5_001)
    assert [number for _, number in setup.traced("durable")] == numbers
    assert [number for _, number in setup.traced("send")] == numbers
    assert setup.machine.disk is not None
    assert setup.machine.disk.size < 5_000
