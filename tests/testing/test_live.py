"""A live cluster: it stands still until it is advanced, and an ordinary run can repeat it."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.testing import ClusterMachine, LiveCluster
from paxos_des.testing.stateful import SMALL


def test_what_is_requested_is_chosen_and_learned_by_all() -> None:
    live = LiveCluster(SMALL)

    live.request("client-1")
    live.advance(1_000_000)

    one, other = live.leader_histories.values()
    assert one == other
    assert [request.operation for request in one if request != "noop"] == [("put", "x", 1)]
    assert live.judge() == ()


def test_time_stands_still_until_it_is_advanced() -> None:
    live = LiveCluster(SMALL)

    live.request("client-0")
    assert live.now_us == 0

    live.advance(5_000)
    assert live.now_us == 5_000


def test_a_client_that_crashed_asks_again_when_it_is_back() -> None:
    live = LiveCluster(SMALL)

    live.request("client-0")
    live.crash("client-0")
    live.request("client-0")  # ignored, as it is down
    live.advance(100_000)
    live.restart("client-0")
    live.request("client-0")
    live.advance(2_000_000)

    answered = [one.sequence for one in live.to_run().client_history if one.type == "ok"]
    assert answered == [0, 1]


def test_a_crashed_node_is_down_until_it_restarts() -> None:
    live = LiveCluster(SMALL)

    live.crash("acceptor-1")
    assert not live.is_up("acceptor-1")

    live.restart("acceptor-1")
    assert live.is_up("acceptor-1")


def test_without_a_quorum_nothing_is_chosen_until_links_are_healed() -> None:
    live = LiveCluster(SMALL)

    for acceptor in ("acceptor-0", "acceptor-1"):
        live.cut("leader-*", acceptor)
    live.request("client-0")
    live.advance(1_000_000)
    assert live.leader_histories["leader-0"] == ()

    live.heal_link("*", "*")
    live.advance(1_000_000)
    assert len(live.leader_histories["leader-0"]) == 1


def test_a_history_survives_crashes_and_has_no_request_twice() -> None:
    live = LiveCluster(SMALL)

    live.crash("leader-1")
    live.cut("leader-0", "client-0")  # so the client repeats its request to the other leader
    live.request("client-0")
    live.advance(100_000)
    live.crash("leader-0")
    live.restart("leader-1")
    live.advance(285_000)
    live.request("client-1")
    live.advance(10_000_000)

    assert live.to_run().stats.chosen_slots == 3
    assert [len(history) for history in live.leader_histories.values()] == [1, 2]


def test_a_violation_ends_the_simulation() -> None:
    live = LiveCluster(SMALL.replace(protocol="accept-below-promise"))

    live.request("client-0")
    live.request("client-1")
    live.advance(1_000_000)
    stopped_us = live.now_us
    live.advance(1_000_000)
    live.crash("leader-0")

    assert live.violations == (live.to_run().first_violation,)
    assert live.now_us == stopped_us < 1_000_000
    assert live.is_up("leader-0")


@dataclass(frozen=True)
class Tick:
    """Says that time has passed."""


class Counter(Node):
    """Counts requests, and sends messages when steps are made, too."""

    def on_start(self) -> None:
        self.storage.setdefault("count", 0)
        self.set_timer("tick", 0.100)
        self.set_timer("later than most runs end", 11)

    def on_timer(self, _: str) -> None:
        self.send(self.peers, Tick())
        self.set_timer("tick", 0.100)

    def on_message(self, sender: str, message: object) -> None:
        pass

    def on_request(self, request: Any) -> None:  # noqa: ANN401 - of this protocol
        self.storage["count"] += 1
        self.reply(request, self.storage["count"])


FAULTS = [
    {"at": "0us", "crash": "leader-0", "duration": "20ms"},
    {"at": "50ms", "cut": ["leader-1", "acceptor-0"], "duration": "50ms"},
    {"at": "100ms", "heal": "all"},
]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("scenario", "seed"),
    [
        (SMALL, None),
        (SMALL.replace(protocol="accept-below-promise"), None),
        (SMALL.replace(faults=FAULTS, requests=3, fsync="5ms", state_machine="kv"), None),
        (SMALL.replace(drop=0.1, pump="adversarial", pump_wait="5ms"), 3),
        (SMALL.replace(leaders=1, acceptors=1, clients=0, disks="as-needed"), None),
        (Scenario(protocol=Counter, nodes=1, horizon="12s", delay="10ms"), None),
        (Scenario(protocol=Counter, nodes=3, horizon="12s", delay="10ms", disks="on"), 7),
    ],
    ids=["small", "broken", "faults", "seed", "one-node-each", "own-alone", "own"],
)
def test_an_ordinary_run_repeats_all_events(scenario: Scenario, seed: int | None) -> None:
    class Repeated(ClusterMachine):
        def every_check_holds(self) -> None:
            pass

        def teardown(self) -> None:
            live, run = self.cluster, self.cluster.to_run()
            assert live.violations == run._violations
            if not live.violations:
                live.advance(run.stats.simulated_us - live.now_us)
            live.cluster.end()
            assert live.cluster.trace.digest() == run.digest

    Repeated.scenario, Repeated.seed = scenario, seed
    run_state_machine_as_test(Repeated, settings=settings(max_examples=15, stateful_step_count=15))


@pytest.mark.parametrize(
    ("mistake", "said"),
    [
        (lambda live: live.crash("acceptor-9"), "inject: expected one of leader-0"),
        (lambda live: live.is_up("acceptor-9"), "is_up: expected one of leader-0"),
        (lambda live: live.cut("acceptor-0", "acceptor-1"), "expected a link"),
        (lambda live: live.request("leader-0"), "inject: expected one of client-0"),
        (lambda live: live.inject(crush="leader-0"), "inject: expected a table with"),
        (lambda live: live.advance(0), "advance: expected a positive integer in µs"),
    ],
)
def test_what_cannot_be_is_refused(mistake: Callable[[LiveCluster], None], said: str) -> None:
    with pytest.raises(InputError, match=said):
        mistake(LiveCluster(SMALL))
