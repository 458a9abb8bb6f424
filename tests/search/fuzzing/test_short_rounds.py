"""The default search has many short rounds, which together do the work of a long one."""

from collections import Counter

import pytest

from paxos_des import Node
from paxos_des.checks.suite import CHECKS
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.coverage_guided import BURST, CoverageGuided
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


class Gossip(Node):
    def on_request(self, request):
        if self.chance("rare", 0.1):
            self.reached("rare")
        self.send(self.peers, request.number)
        self.reply(request)

    def on_message(self, _, message):
        self.learned(message, message)


def worker_of(protocol, **keys):
    scenario = Unnamed(protocol, keys).scenario()
    return Worker(
        FuzzConfig(scenario=scenario, strategy="coverage-guided", checks=CHECKS, is_default=True)
    )


@pytest.mark.parametrize("protocol", [Gossip, "multi-paxos"])
def test_a_thousand_seeds_are_enough_for_32_workers(protocol):
    assert len(set(map(worker_of(protocol).round_of, range(1_000)))) == 32


@pytest.mark.parametrize("protocol", [Gossip, "multi-paxos"])
def test_a_later_round_is_the_same_in_any_worker_and_in_a_repetition(protocol):
    used, fresh, repeating = (worker_of(protocol, requests=6) for _ in range(3))
    used.try_seeds(range(20))

    first, second = (worker.try_seeds(range(32, 40)).behaviours for worker in (used, fresh))

    assert first == second
    assert first.startswith(repeating.attempt_again(32)[0].behaviour.to_bytes(8, "little"))


def test_each_advisory_size_has_its_runs_in_one_of_four_rounds():
    chunk = worker_of(Gossip, requests=1, nemesis="none").try_seeds(range(32, 160))

    for size in "45":
        digits = chunk.flags["advisory runs"][size]
        (runs,) = Counter(at // 32 for at, digit in enumerate(digits) if digit == "1").values()
        assert runs > 12


def test_a_short_round_continues_from_a_new_mark_at_once():
    keys = {"requests": 1, "nemesis": "none", "delay": "1ms"}
    search = CoverageGuided(Unnamed(Gossip, keys).scenario(), CHECKS)
    search.skip(32)

    reached = [bool(search.attempt(seed).reached) for seed in range(50)]

    first = reached.index(True)
    assert reached[first : first + BURST + 1] == [True] * (BURST + 1)
