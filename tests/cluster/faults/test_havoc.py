"""Faults happen and are undone: one by one, over each other, by name and all at once."""

from functools import partial
from types import SimpleNamespace
from typing import Any

import msgspec
from fault_tables import fault_table
from world import Nobody, faulty_links

from paxos_des.cluster.faults.fault_injector import FaultInjector
from paxos_des.paxos.adapter.topology import RoleTopology
from paxos_des.scenario.faults import fault
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.delays import Constant
from paxos_des.sim.environment import DeterministicEnvironment
from paxos_des.sim.events import PrimaryEvent
from paxos_des.sim.network import LinkConfig, Network, NetworkPlan
from paxos_des.sim.trace import Trace

ROLES = RoleTopology(
    ("leader-0", "leader-1"), ("acceptor-0", "acceptor-1", "acceptor-2"), ("client-0",)
)
A_LINK = ("leader-0", "acceptor-0")


class FakeDisk:
    """A disk of three records that notes what is done to it."""

    def __init__(self, stage: "Stage", name: str) -> None:
        self._stage = stage
        self._name = name

    def slow_by(self, extra_us: int) -> None:
        self._stage.note("disk-latency", self._name, extra_us)

    def corrupt(self, back: int) -> bool:
        self._stage.note("corrupt", self._name, back)
        return back <= 3

    def misdirect_next_write(self, back: int) -> None:
        self._stage.note("misdirected-write", self._name, back)

    def clear_pending_faults(self) -> None:
        self._stage.note("disarm", self._name)


class FakeClock:
    """A clock that is a bit fast, and notes what is done to it."""

    def __init__(self, stage: "Stage", name: str) -> None:
        self._stage = stage
        self._name = name
        self.rate_ppm = 1_010_000

    def set_rate(self, rate_ppm: int) -> None:
        self._stage.note("clock-rate", self._name, rate_ppm)
        self.rate_ppm = rate_ppm

    def step(self, by_us: int) -> None:
        self._stage.note("clock-jump", self._name, by_us)


class FakeMachine:
    """A machine that notes what is done to it."""

    is_failed = False

    def __init__(self, stage: "Stage", name: str) -> None:
        self._stage = stage
        self.name = name
        self.disk, self.clock = FakeDisk(stage, name), FakeClock(stage, name)
        self.stable_storage = SimpleNamespace(disk=self.disk, crashes_when="now")

    def crash(self, when: str) -> None:
        self._stage.note("crash", self.name, *(() if when == "now" else (when,)))

    def __getattr__(self, action: str) -> Any:  # noqa: ANN401 - `fail`, `heal`, `restart` ...
        return partial(self._stage.note, action, self.name)


class Stage:
    """A network, and machines that note what is done to them."""

    def __init__(self) -> None:
        self.env = DeterministicEnvironment()
        self.trace = Trace("trace")
        pairs = [
            (one, other, LinkConfig(Constant(5)))
            for one in ROLES.all for other in ROLES.all if ROLES.has_link(one, other)
        ]  # fmt: skip
        self.network = Network(self.env, self.trace, ChoiceSource(None), NetworkPlan(pairs))
        self.network.connect(dict.fromkeys(ROLES.all, Nobody()))
        self.actions: list[tuple[Any, ...]] = []
        machines: Any = {name: FakeMachine(self, name) for name in ROLES.all}
        self.injector = FaultInjector(ROLES, machines, self.network, lambda: None)

    def note(self, action: str, name: str, *rest: object) -> None:
        self.actions.append((self.env.now // 1_000, action, name, *rest))

    def play(self, *tables: dict[str, Any], until_ms: int = 1_000) -> list[tuple[Any, ...]]:
        """Let faults happen; return what befell nodes, disks and clocks, but for disarming."""
        self.injector.schedule((fault(table, "a test") for table in tables), self.injector.apply)
        self.env.run(until=until_ms * 1_000)
        return [action for action in self.actions if action[1] != "disarm"]

    def noted(self) -> list[tuple[Any, ...]]:
        """Return the faults in the trace: when, node, peer, action and detail."""
        decode = msgspec.json.Decoder(dict[str, Any]).decode
        return [
            (event["time_us"] // 1_000, event["node"], event.get("peer"), event["action"],
             event.get("detail"))
            for event in map(decode, self.trace.lines()) if event["event"] == "nemesis"
        ]  # fmt: skip

    def believe(self, leader: str, primary: str) -> None:
        self.trace.add(PrimaryEvent, self.env.now, leader, primary)

    def is_cut(self, link: tuple[str, str]) -> bool:
        faults = self.network.link(*link).faults
        return faults is not None and faults.is_cut


def at(time_ms: int, **said: object) -> dict[str, Any]:
    return fault_table(f"{time_ms}ms", **said)


A, L = "acceptor-0", "leader-0"
PLAYED: list[tuple[list[dict[str, Any]], list[tuple[Any, ...]]]] = [
    ([at(1, fail=A, duration="30ms")], [(1, "fail", A), (31, "heal", A)]),
    ([at(1, pause=A, duration="30ms")], [(1, "pause", A), (31, "resume", A)]),
    # When two faults crashed a node, it restarts after both; what is undone by name is undone.
    ([at(1, crash=A, duration="50ms"), at(10, crash=A, duration="10ms")],
     [(1, "crash", A), (10, "crash", A), (51, "restart", A)]),
    ([at(0, heal=L), at(1, crash=A, duration="50ms"), at(10, restart=A),
      at(20, crash=A, when="after-durable")],
     [(0, "heal", L), (1, "crash", A), (10, "restart", A), (20, "crash", A, "after-durable")]),
    ([at(1, slow=L, amount="2ms", duration="50ms"), at(10, slow=L, amount="3ms", duration="10ms")],
     [(1, "slow", L, 2_000), (10, "slow", L, 5_000), (20, "slow", L, 2_000), (51, "slow", L, 0)]),
    ([at(1, disk_latency="acceptor-[01]", amount="5ms", duration="50ms")],
     [(time, "disk-latency", name, by_us) for time, by_us in ((1, 5_000), (51, 0))
      for name in (A, "acceptor-1")]),
    # Corrupt records are found by a crash; a failed fsync is one.
    ([at(1, corrupt=A, records_back=2, duration="30ms")],
     [(1, "corrupt", A, 2), (31, "crash", A), (32, "restart", A)]),
    ([at(1, fsync_fails=A, duration="30ms")], [(1, "fail_next_fsync", A), (31, "restart", A)]),
    # A clock runs again as it did before.
    ([at(1, clock_rate=L, to=1.05, duration="50ms"), at(10, clock_rate=L, to=0.9, duration="10ms"),
      at(100, clock_jump=L, amount="-50ms")],
     [(1, "clock-rate", L, 1_050_000), (10, "clock-rate", L, 900_000),
      (20, "clock-rate", L, 1_050_000), (51, "clock-rate", L, 1_010_000),
      (100, "clock-jump", L, -50_000)]),
]  # fmt: skip


def test_faults_happen_and_are_undone_when_their_time_is_over() -> None:
    for faults, actions in PLAYED:
        assert Stage().play(*faults) == actions, faults


def test_storms_and_flapping_links_come_and_go_so_many_times() -> None:
    stage = Stage()

    actions = stage.play(
        at(1, crash_loop=A, count=3, interval="20ms"), at(1, flap=A_LINK, count=2, interval="20ms")
    )

    assert actions == [
        (time, action, A) for start in (1, 21, 41)
        for time, action in ((start, "crash"), (start + 10, "restart"))
    ]  # fmt: skip
    assert stage.noted()[0] == (
        1, "nemesis", None, "crash-loop", {"crash-loop": A, "count": 3, "interval": "20ms"},
    )  # fmt: skip
    assert stage.noted()[2:] == [
        (time, *A_LINK, action, None)
        for time, action in ((1, "cut"), (11, "heal"), (21, "cut"), (31, "heal"))
    ]


def test_a_link_that_two_faults_cut_is_mended_when_both_are_over() -> None:
    stage = Stage()

    stage.play(at(1, cut=A_LINK, duration="50ms"), at(10, cut=A_LINK, duration="10ms"), until_ms=30)

    assert stage.is_cut(A_LINK)
    stage.env.run()
    assert not stage.is_cut(A_LINK)
    assert stage.noted() == [(1, *A_LINK, "cut", None), (51, *A_LINK, "heal", None)]


def test_every_trouble_of_a_link_is_noted_and_undone() -> None:
    stage = Stage()

    stage.play(
        at(1, latency=A_LINK, amount="5ms", duration="4ms"), at(11, hold=A_LINK, duration="4ms"),
        at(21, filter=A_LINK, types=["Prepare", "Accept"], duration="4ms"),
        at(31, bandwidth=A_LINK, amount="1ms", duration="4ms"),
    )  # fmt: skip

    assert [(time, action, detail) for time, _, _, action, detail in stage.noted()] == [
        (1, "latency", 5_000), (5, "latency", 0),
        (11, "hold", None), (15, "release", None),
        (21, "filter", ["Accept", "Prepare"]), (25, "filter", []),
        (31, "bandwidth", 1_000), (35, "bandwidth", 0),
    ]  # fmt: skip
    assert not faulty_links(stage.network)


def test_healing_a_link_by_name_undoes_all_that_troubles_it() -> None:
    stage = Stage()

    stage.play(
        at(1, latency=A_LINK, amount="5ms", duration="90ms"), at(2, hold=A_LINK), at(3, cut=A_LINK),
        at(4, heal=A_LINK),
    )  # fmt: skip

    assert not faulty_links(stage.network)
    assert [(time, action) for time, _, _, action, _ in stage.noted()[3:]] == [
        (4, "heal"), (4, "latency"), (4, "release"),
    ]  # fmt: skip


def test_a_partition_cuts_what_its_groups_say_for_as_long_as_it_says() -> None:
    stage = Stage()

    stage.play(
        at(
            1,
            partition=[["leader-0", "acceptor-0"], ["leader-1", "acceptor-[12]"]],
            duration="20ms",
        ),
        until_ms=10,
    )

    assert faulty_links(stage.network) == {
        pair for one, other in (
            ("leader-0", "leader-1"), ("leader-0", "acceptor-1"), ("leader-0", "acceptor-2"),
            ("leader-1", "acceptor-0"),
        ) for pair in ((one, other), (other, one))
    }  # fmt: skip
    stage.env.run()
    assert not faulty_links(stage.network)
    assert [action for *_, action, _ in stage.noted()] == ["partition", *["cut"] * 8, *["heal"] * 8]


def test_the_primary_is_who_believed_it_of_itself_last_or_else_the_highest_leader() -> None:
    stage = Stage()
    assert Stage().play(at(1, crash="primary")) == [(1, "crash", "leader-1")]
    stage.believe("leader-0", "leader-0")
    stage.believe("leader-1", "leader-0")

    stage.play(at(1, pause="primary", duration="20ms"), until_ms=10)
    stage.believe("leader-1", "leader-1")
    actions = stage.play(at(12, crash="primary"))

    assert actions == [
        (1, "pause", "leader-0"), (12, "crash", "leader-1"), (21, "resume", "leader-0"),
    ]  # fmt: skip


def test_what_is_not_there_does_not_rot() -> None:
    stage = Stage()

    assert not stage.injector.apply(
        fault(at(1, corrupt="acceptor-0", records_back=4, duration="30ms"), "a test")
    )
    assert stage.play() == [(0, "corrupt", "acceptor-0", 4)]
    assert stage.noted() == []


def test_healing_all_undoes_everything_and_forgets_what_was_to_come() -> None:
    stage = Stage()

    stage.play(
        at(1, crash_loop="acceptor-1", count=9, interval="20ms"),
        at(1, crash="leader-0", duration="90ms"), at(1, slow="leader-1", amount="1ms"),
        at(1, clock_rate="leader-1", to=2), at(2, partition="isolate"),
        at(3, hold=A_LINK), at(15, heal="all"),
    )  # fmt: skip

    late = [action for action in stage.actions if action[0] >= 15]
    assert {action[0] for action in late} == {15}
    assert {action[2] for action in late if action[1] == "restart"} == set(ROLES.all)
    assert {action[2] for action in late if action[1] == "heal"} == set(ROLES.all)
    assert (15, "slow", "leader-1", 0) in late
    assert (15, "clock-rate", "leader-1", 1_010_000) in late
    assert not faulty_links(stage.network)
    assert stage.noted()[-1] == (15, "nemesis", None, "healed", None)
