"""The adversarial message pump: late and in any order, and none lost."""

from itertools import product

import pytest
from world import RecordingNode, machine_b, sent_note

from paxos_des.sim.choices import Choice, ChoiceKey, ChoiceSource, RecordChoices
from paxos_des.sim.disk import DiskFaultModel
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.pump import AdversarialPump
from paxos_des.sim.trace import Trace

pytestmark = pytest.mark.smoke
WAIT_US = 100_000


class IdleNode(RecordingNode):
    """Records also when there is no message for it."""

    def on_nothing(self) -> None:
        self.handled.append((None, self._env.now))


class Owner:
    """A node behind an adversarial pump, and what it handled when."""

    def __init__(
        self,
        *,
        seed: int | None = 1,
        skip: float = 0.05,
        remember: RecordChoices = "nothing",
        schedule: tuple[Choice, ...] = (),
        tells_nothing: bool = False,
    ) -> None:
        self.env = DeterministicEnvironment()
        self.choices = ChoiceSource(seed, schedule, remember=remember)
        self.handled: list[tuple[object, int]] = []
        kind = IdleNode if tells_nothing else RecordingNode
        self.machine = machine_b(
            lambda: kind(self.env, self.handled),
            self.env,
            Trace("nothing"),
            self.choices,
            lambda machine: AdversarialPump(machine, wait_us=WAIT_US, skip=skip),
        )

    def put(self, numbers: range, *, every_us: int = 0) -> None:
        """Let envelopes of these numbers arrive, one after another."""
        for place, number in enumerate(numbers):
            self.env.call_at(place * every_us, self.machine.receive, sent_note(number))

    def run(self) -> list[tuple[object, int]]:
        self.env.run()
        return self.handled

    @property
    def numbers(self) -> list[object]:
        return [number for number, _ in self.handled]


def test_delivers_each_message_once_in_any_order() -> None:
    orders = set()
    for seed, every_us in product(range(5), (0, 10, 150_000)):
        owner = Owner(seed=seed, skip=0.2)
        owner.put(range(60), every_us=every_us)
        owner.run()

        assert sorted(map(str, owner.numbers)) == sorted(map(str, range(60))), (seed, every_us)
        orders.add(tuple(owner.numbers))

    assert len(orders) > 8


def test_delivers_nothing_with_about_the_given_probability() -> None:
    """2,000 looks at 20 %: 400 of them in vain, with a standard deviation of 18."""
    owner = Owner(skip=0.2)
    owner.put(range(2_000), every_us=1)
    owner.env.run(until=2_000)

    assert 340 < 2_000 - len(owner.handled) < 460


def test_without_a_seed_or_a_probability_of_nothing_a_message_is_delivered_at_once() -> None:
    for owner in (Owner(skip=0), Owner(seed=None)):
        owner.put(range(100), every_us=10)

        assert owner.run() == [(number, 10 * number) for number in range(100)]
        assert owner.env.now == 990  # an empty pump sleeps


def test_the_default_pick_is_the_oldest() -> None:
    """Three are left over by overrides, and from then on it is three behind."""
    keys = [ChoiceKey("delivery", ("b",), what(number), 1) for number in range(3)]
    owner = Owner(seed=None, schedule=tuple(Choice(key, "nothing") for key in keys))
    owner.put(range(5), every_us=10)

    assert owner.run() == [
        (0, 30), (1, 40), *((number, 40 + (number - 1) * WAIT_US) for number in (2, 3, 4)),
    ]  # fmt: skip
    assert owner.choices.unused_overrides == ()


def test_a_message_puts_the_wait_off() -> None:
    """It waits for as long again from the last message on, not from the first."""
    keep = Choice(ChoiceKey("delivery", ("b",), what(0), 1), "nothing")
    keep_too = Choice(ChoiceKey("delivery", ("b",), what(1), 1), "nothing")
    owner = Owner(seed=None, schedule=(keep, keep_too))
    owner.put(range(2), every_us=60_000)

    assert owner.run() == [(0, 160_000), (1, 260_000)]


def test_a_timer_fires_at_once_whatever_messages_wait() -> None:
    keep = Choice(ChoiceKey("delivery", ("b",), what(0), 1), "nothing")
    owner = Owner(seed=None, schedule=(keep,))
    owner.put(range(1))
    owner.machine.set_timer("timer", 5, 5, is_steady=False)

    assert owner.run() == [("timer", 5), (0, WAIT_US)]


@pytest.mark.parametrize(("stop", "go_on"), [("fail", "heal"), ("pause", "resume")])
def test_messages_wait_for_a_node_that_is_failed_or_paused(stop: str, go_on: str) -> None:
    keep = [
        Choice(ChoiceKey("delivery", ("b",), what(number), 1), "nothing") for number in range(5)
    ]
    owner = Owner(skip=0, schedule=tuple(keep))
    owner.put(range(5))
    owner.env.call_at(1, lambda _: getattr(owner.machine, stop)(), None)
    owner.env.call_at(250_000, lambda _: getattr(owner.machine, go_on)(), None)

    owner.run()

    assert sorted(map(str, owner.numbers)) == list("01234")
    assert [at_us for _, at_us in owner.handled] == [
        300_000 + place * WAIT_US for place in range(5)
    ]


def test_a_crash_loses_the_messages_that_wait() -> None:
    keep = Choice(ChoiceKey("delivery", ("b",), what(0), 1), "nothing")
    owner = Owner(seed=None, schedule=(keep,))
    owner.machine.use_disk(DiskFaultModel())
    owner.put(range(1))
    owner.env.call_at(1, lambda _: owner.machine.crash(), None)
    owner.env.call_at(2, lambda _: owner.machine.restart(), None)

    assert owner.run() == []


def test_a_schedule_replays_the_picks_that_were_not_the_oldest() -> None:
    default, wild = Owner(seed=None, remember="schedule"), Owner(skip=0.5, remember="schedule")
    seeded = Owner(skip=0.5)
    for owner in (default, wild, seeded):
        owner.put(range(30), every_us=10)
        owner.run()

    assert default.choices.remembered == []
    assert wild.handled == seeded.handled
    replayed = Owner(seed=None, schedule=tuple(wild.choices.remembered))
    replayed.put(range(30), every_us=10)
    assert replayed.run() == wild.handled


def test_an_override_delivers_the_message_that_it_names() -> None:
    keep = Choice(ChoiceKey("delivery", ("b",), what(0), 1), "nothing")
    second = Choice(ChoiceKey("delivery", ("b",), what(1), 1), named(1))
    owner = Owner(seed=None, schedule=(keep, second))
    owner.put(range(3), every_us=10)
    owner.run()

    assert owner.numbers == [1, 0, 2]
    assert owner.choices.unused_overrides == ()


def test_a_message_that_is_not_there_is_as_good_as_none_named() -> None:
    absent = Choice(ChoiceKey("delivery", ("b",), what(0), 1), named(99))
    owner = Owner(seed=None, schedule=(absent,))
    owner.put(range(2), every_us=10)

    assert owner.run() == [(0, 0), (1, 10)]


def what(number: int) -> str:
    """Return what a pick is about: the pump looked because this message had come."""
    return f'{{"after":{named(number)}}}'


def named(number: int) -> str:
    return f'{{"from":"a","message":{{"type":"Note","number":{number}}}}}'


def test_tells_a_node_that_wants_to_know_when_no_message_waits() -> None:
    owner = Owner(skip=0, tells_nothing=True)
    owner.put(range(1))

    owner.env.run(until=3 * WAIT_US + 1)

    assert owner.handled == [(0, 0), *((None, wait * WAIT_US) for wait in (1, 2, 3))]


def test_tells_it_when_none_is_picked_unless_it_is_failed() -> None:
    owner = Owner(seed=2, skip=0.5, tells_nothing=True)
    owner.put(range(40), every_us=10)
    owner.env.run(until=400)
    owner.machine.fail()
    owner.env.run(until=5 * WAIT_US)

    told = [item for item, _ in owner.handled if item is None]
    assert len(owner.handled) == 40
    assert 10 < len(told) < 30
