"""Roles in many lives: crashes between any two calls, and messages lost, late and doubled."""

from collections import Counter

import pytest
from roles import command, settings

from paxos_des.paxos.types import Command
from tests.paxos.pool import Pool


def test_nothing_chosen_is_lost_and_all_come_to_the_same() -> None:
    """What the pool checks at each step, and that it ends well when nothing more befalls it."""
    counts: Counter[str] = Counter()
    for seed in range(28):
        pool = a_pool(seed)

        pool.run_wildly(2_500, crash=0.01, drop=0.1, double=0.1)

        assert pool.run_calmly(60), (seed, pool.counts)
        counts += pool.counts

    assert {"crash", "told", "snapshot", "install", "truncate", "Gone", "recover"} <= {*counts}


@pytest.mark.parametrize("seed", range(12))
def test_nor_is_anything_lost_while_acceptors_change(seed: int) -> None:
    how = settings(
        phase1="stable" if seed % 2 else "per-slot",
        window=3,
        state_machine="kv",
        snapshot_interval=(3, None)[seed // 2 % 2],
        catch_up_batch=4,
        reconfiguration_lag=(3, 6, 10)[seed % 3],
        standby_acceptors=("acceptor-3", "acceptor-4"),
    )
    changes = [
        Command("client-1", number, ("reconfigure", tuple(f"acceptor-{name}" for name in names)))
        for number, names in enumerate(("013", "134", "0134", "2", "012"))
    ]
    pool = Pool(how, [*(command(number) for number in range(20)), *changes], seed)

    pool.run_wildly(2_000, crash=0.01, drop=0.1, double=0.1)

    assert pool.run_calmly(80), pool.counts


def a_pool(seed: int) -> Pool:
    how = settings(
        phase1="stable" if seed % 2 else "per-slot",
        window=3,
        state_machine="kv",
        snapshot_interval=(3, 5, None)[seed // 2 % 3],
        catch_up_batch=4,
    )
    return Pool(how, [command(number) for number in range(25)], seed)
