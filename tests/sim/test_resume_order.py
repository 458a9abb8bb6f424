"""After a pause, a schedule chooses whether overdue timers or queued messages come first."""

# ruff: noqa: ARG002 - handlers need not use their arguments

from random import Random

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.sim.choices import MESSAGES_FIRST, Choice, ChoiceKey
from paxos_des.sim.describe import describe

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
LEASE, NOTE_EVERY, HORIZON = 0.0505, 0.01, 0.2
HOLDER = "holder-0"


class Sender(Node):
    def on_start(self):
        self.set_timer("note", NOTE_EVERY)

    def on_timer(self, timer):
        self.send(HOLDER, "note")
        self.set_timer("note", NOTE_EVERY)


class Holder(Node):
    """Records each note and the end of its lease. Subclasses wait in different ways."""

    def see(self, what):
        self.emit((what, self.now))

    def on_message(self, sender, message):
        self.see(message)


class WithTimer(Holder):
    def on_start(self):
        self.set_timer("lease", LEASE)

    def on_timer(self, timer):
        self.see("end")


class WithSleep(Holder):
    def on_start(self):
        self.start_process(self.expire())

    def expire(self):
        yield self.sleep(LEASE)
        self.see("end")


class WithReceive(Holder):
    def remaining(self):
        return max(0, LEASE - self.now)

    def run(self):
        while (yield self.receive(timeout=self.remaining()))[1]:
            self.see("note")
        self.see("end")
        while True:
            yield self.receive()
            self.see("note")


class WithEnv(Holder):
    def see(self, what):
        assert self.env.now == pytest.approx(self.now, abs=1e-6)
        assert self.env.peek() >= self.env.now
        super().see(what)


class WithTimeout(WithEnv):
    def on_start(self):
        self.env.process(self.expire())

    def expire(self):
        yield self.env.timeout(LEASE)
        self.see("end")


class WithEnvReceive(WithEnv, WithReceive):
    def on_start(self):
        self.env.process(self.run())


class WithCondition(WithEnv):
    def lease(self, first):
        return first

    def run(self):
        lease = first = self.env.timeout(LEASE)
        while lease not in (yield self.receive() | lease):
            assert not lease.processed
            self.see("note")
            lease = self.lease(first)
        self.see("end")
        while True:
            yield self.receive()
            self.see("note")


STYLES = [WithTimer, WithSleep, WithReceive, WithTimeout, WithEnvReceive, WithCondition]


def swap(resumption=1, answer=1):
    return Choice(ChoiceKey("system", (HOLDER,), MESSAGES_FIRST, resumption), answer)


def pause(at_ms, until_ms):
    return {"at": f"{at_ms}ms", "pause": HOLDER, "duration": f"{until_ms - at_ms}ms"}


def run_of(holder, faults, schedule, seed=None, **keys):
    """Return a run, and what the holder has seen."""
    scenario = Scenario(
        protocol={"holder": holder, "sender": Sender}, nodes={"holder": 1, "sender": 1}, clients=0,
        delay="1500us", horizon=f"{HORIZON}s", stop_when="horizon", faults=faults, **keys,
    )  # fmt: skip
    seen = []

    def watch(cluster):
        cluster.trace.observe(tuple, lambda event: seen.append(event.what))

    return simulate(scenario, seed=seed, schedule=schedule, extend=watch), seen


def at(seen, time_ms):
    return [what for what, now in seen if now == pytest.approx(time_ms / 1_000)]


@pytest.mark.parametrize("holder", STYLES)
def test_the_choice_changes_only_the_order_at_the_end_of_the_pause(holder):
    random = Random(0)  # noqa: S311 - seeded
    for _ in range(15):
        start_ms, end_ms = random.randrange(1, 50), random.randrange(52, 150)
        usual, before = run_of(holder, [pause(start_ms, end_ms)], ())
        swapped, after = run_of(holder, [pause(start_ms, end_ms)], (swap(),))

        assert (usual.violations, swapped.violations, swapped.unused_overrides) == ((), (), ())
        end, *notes = at(before, end_ms)
        assert (end, set(notes)) == ("end", {"note"})
        # In `self.env`, the new timeout of 0 s ends within the step of the first note.
        ahead = 1 if holder is WithEnvReceive else len(notes)
        assert at(after, end_ms).index("end") == ahead
        assert sorted(after) == sorted(before)


def test_the_key_counts_every_resumption():
    faults = [pause(2, 3), pause(15, 25), pause(40, 80)]  # no timer is due in the first two

    for resumption in (1, 2, 3):
        run, seen = run_of(WithTimer, faults, (swap(resumption),))

        assert (at(seen, 80)[0] == "note") == (not run.unused_overrides) == (resumption == 3)
    assert run.words.overrides == (
        "let holder-0 handle queued messages before overdue timers when it resumes (the 3rd time)",
    )
    assert "overdue timers before queued messages" in describe(swap(answer=0))


@pytest.mark.parametrize(
    ("fault", "keys"),
    [
        (None, {"receive_cost": "1ms"}),
        ({"at": "1ms", "slow": HOLDER, "amount": "1ms"}, {}),
        ({"at": "45ms", "fail": HOLDER, "duration": "50ms"}, {}),
    ],
)
def test_the_override_is_unused_if_the_messages_cannot_come_first(fault, keys):
    faults = [pause(40, 80), *filter(None, [fault])]

    run, _ = run_of(WithTimer, faults, (swap(),), **keys)

    assert run.unused_overrides == (swap(),)
    assert run.digest == run_of(WithTimer, faults, (), **keys)[0].digest


def test_no_plain_seed_lets_messages_come_first():
    for seed in range(30):
        assert at(run_of(WithTimer, [pause(40, 80)], None, seed)[1], 80)[0] == "end"


class Echo(WithTimer):
    def on_message(self, sender, message):
        super().on_message(sender, message)
        if self.now > LEASE:
            self.host.platform.pause()


def test_timers_keep_waiting_if_a_queued_message_pauses_the_node_again():
    _, seen = run_of(Echo, [pause(40, 80)], (swap(),))

    assert at(seen, 80) == ["note"]


class LateReceive(WithReceive):
    def remaining(self):
        return LEASE - self.now


class LateTimeout(WithCondition):
    def lease(self, first):
        return self.env.timeout(LEASE - self.env.now)


class LateEnvReceive(LateReceive, WithEnvReceive):
    pass


@pytest.mark.parametrize(
    ("holder", "careful"), [(LateReceive, WithReceive), (LateEnvReceive, WithEnvReceive)]
)
def test_a_receive_whose_deadline_has_passed_during_the_pause_times_out(holder, careful):
    run, seen = run_of(holder, [pause(40, 80)], (swap(),))

    assert run.first_violation is None
    assert seen == run_of(careful, [pause(40, 80)], (swap(),))[1]


class LateTimer(WithTimer):
    def on_message(self, sender, message):
        if self.now < 0.0801:
            self.set_timer("lease", LEASE - self.now)


class LateSleep(Holder):
    def run(self):
        while self.now < LEASE:
            yield self.receive(timeout=LEASE - self.now)
        yield self.sleep(LEASE - self.now)
        self.see("end")
        while True:
            yield self.receive()

    on_message = Node.on_message


class LateEnvSleep(LateSleep):
    def on_start(self):
        self.env.process(self.run())


@pytest.mark.parametrize("holder", [LateTimer, LateSleep, LateEnvSleep])
def test_a_wait_whose_deadline_has_passed_during_the_pause_ends_at_once(holder):
    run, seen = run_of(holder, [pause(40, 80)], (swap(),))

    assert run.first_violation is None
    assert at(seen, 80) == ["end"]


def test_a_timeout_whose_deadline_has_passed_during_the_pause_ends_at_once():
    run, seen = run_of(LateTimeout, [pause(40, 80)], (swap(),))

    assert run.first_violation is None
    assert at(seen, 80).count("end") == 1


class Periodic(Holder):
    def run(self):
        for tick in range(1, 9):
            yield self.env.timeout(tick * LEASE / 2 - self.env.now)


def test_a_deadline_that_has_passed_when_an_overdue_timer_fires_gets_advice():
    run, _ = run_of(Periodic, [pause(40, 80)], ())

    assert "max(0, …)" in run.first_violation.advice
