"""Reads under a leader lease: without a slot, and never stale."""

from typing import Any

from paxos_des import Scenario, simulate
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.types import Ballot
from paxos_des.scenario.protocols import registered

OTHERS = ("leader-0", "acceptor-0", "acceptor-1", "acceptor-2")
ALONE: list[dict[str, Any]] = [
    {"at": "300ms", "cut": list(link)}
    for name in OTHERS
    for link in (("leader-1", name), (name, "leader-1"))
] + [{"at": "300ms", "cut": [f"client-{number}", "leader-1"]} for number in range(7)]
"""Leader-1 is alone with client-7, which reads on, up to its first write."""
SCENARIO = Scenario(
    acceptors=3, leaders=2, initial_primaries="highest", phase1="stable", heartbeat_interval="5ms",
    heartbeat_timeout="15ms", clients=8, requests=1_600, max_in_flight=1, state_machine="kv",
    key_count=1,
    operations={"put": 1, "get": 40}, first_contact="leader-1", delay="1ms", request_timeout="10ms",
    backoff_min="1ms", backoff_max="3ms",
    think_max="4ms", reads="lease", lease_duration="500ms", retransmit_timeout="50ms",
    stop_when="horizon",
    horizon="1s",
)  # fmt: skip


class Careless(Acceptor):
    """Grants leases, and minds none."""

    def _is_leased_to_another(self, _: Ballot) -> bool:
        return False


def test_a_primary_that_is_cut_off_answers_nothing_stale() -> None:
    """The other takes over when the lease has run out, and not before; also by clocks that are as
    wrong as they may be.
    """
    for rates in ((1, 1), (0.995, 1.005), (1.005, 0.995)):
        clocks = [{"node": "acceptor-*", "rate": rates[0]}, {"node": "leader-*", "rate": rates[1]}]
        run = simulate(SCENARIO.replace(faults=ALONE, clocks=clocks), seed=1)

        answered = [one for one in run.client_history if one.type == "ok"]
        puts_us = [one.at_us for one in answered if one.slot is not None]
        assert run.verdict == "ok"
        assert not any(310_000 < at_us < 600_000 for at_us in puts_us)
        assert any(at_us > 900_000 for at_us in puts_us)
        assert len(puts_us) < 0.5 * len(answered)  # reads take no slot


def test_acceptors_that_mind_no_lease_let_reads_be_stale() -> None:
    careless = MULTI_PAXOS.replace(
        "careless",
        acceptor=lambda _, settings: Careless(
            settings.leaders, lease_duration_us=settings.lease_duration_us
        ),
    )
    with registered(careless):
        scenario = SCENARIO.replace(faults=ALONE, protocol="careless")
        runs = (simulate(scenario, seed=seed, checks=["linearizability"]) for seed in range(10))

        assert any(run.verdict == "violated" for run in runs)
