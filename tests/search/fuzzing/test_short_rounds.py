"""The default search has many short rounds, which together do the work of a long one."""

from collections import Counter
from random import Random

import pytest

from paxos_des import Node
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import checks_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.kinds import KINDS, REST_WEIGHT
from paxos_des.search.fuzzing.strategies.lasting_share import LivenessRuns
from paxos_des.search.fuzzing.strategies.long_lags import LongLags
from paxos_des.search.fuzzing.strategies.long_pauses import LivenessAfterPauses, LongPauses
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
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


class Indifferent(Gossip):
    params = {"unused": 0}  # noqa: RUF012 - a declaration
    param_choices = {"unused": [1, 2]}  # noqa: RUF012 - likewise


class Unmarked(Gossip):
    """A run that continues from a mark has the size of the run that reached it."""

    def reached(self, _name):
        pass


class ReadsClock(Gossip):
    def on_start(self):
        self.started = self.now


def worker_of(protocol, checks=CHECKS, **keys):
    scenario = Unnamed(protocol, keys).scenario()
    checks = checks or checks_of(scenario)
    return Worker(
        FuzzConfig(scenario=scenario, strategy="coverage-guided", checks=checks, is_default=True)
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
    with repeating.watch.watching():
        assert first.startswith(repeating.attempt_again(32)[0].behaviour.to_bytes(8, "little"))


def events_by_kind(worker, strategy):
    events = Counter()
    for seed in range(32, 1_024):
        if worker.place_in_round(seed) == 0:
            worker.start_round(strategy, seed)
        attempt = strategy.attempt(seed)
        events[attempt.kind] += attempt.steps
    return events


def unsimulated(kind, seed, longest):
    steps = Random(seed).randrange(longest)  # noqa: S311 - a sample
    return Attempt("ok", None, 0, steps, Scenario(), tuple, kind=kind)


@pytest.mark.parametrize("longest", [900, 1_200, 1_500])
def test_short_rounds_give_each_part_its_share_of_the_events(monkeypatch, longest):
    aimed = ["held messages", "faults at steps", "log gaps"]
    for name in [name for name in KINDS if KINDS[name].stage == "aimed" and name not in aimed]:
        monkeypatch.setitem(KINDS, name, KINDS[name]._replace(stage="share"))
    monkeypatch.setattr(
        CoverageGuided,
        "attempt_kind",
        lambda _, part, seed: unsimulated(part, seed, longest if part in aimed else 1_800),
    )
    strategy = CoverageGuided(Unnamed(Gossip, {}).scenario(), CHECKS)

    events = events_by_kind(worker_of(Gossip), strategy)

    assert set(events) >= {*aimed, "random"}
    for part in events:
        share = KINDS[part].weight / sum(KINDS[other].weight for other in events)
        # Each light part can exceed its share by one run of a round, at the cost of the heaviest.
        error = 3 / 32 if part == "held messages" else 0.06
        assert events[part] / events.total() == pytest.approx(share, abs=error), part


def test_short_rounds_give_scripts_their_share_of_the_events(monkeypatch):
    def attempt(search, seed):
        return unsimulated("script" if search.scenario.has_script else "first", seed, 1_500)

    monkeypatch.setattr(RandomDelays, "attempt", attempt)
    monkeypatch.setattr(CoverageGuided, "attempt", lambda _, seed: unsimulated("later", seed, 900))
    worker = worker_of("multi-paxos")

    events = events_by_kind(worker, worker._strategy)

    assert 0.47 < events["scripts"] / (events.total() - events["liveness"]) < 0.53
    assert events["later"] > events["first"]


def test_an_unused_parameter_changes_no_run():
    plain, varied = (
        worker_of(protocol, requests=3, horizon="2s").try_seeds(range(64))
        for protocol in (Gossip, Indifferent)
    )

    assert (varied.flags["kinds"], varied.events) == (plain.flags["kinds"], plain.events)


def test_all_sizes_share_one_run_of_each_light_kind(monkeypatch):
    monkeypatch.setattr(CoverageGuided, "attempt_kind", lambda _, *args: unsimulated(*args, 900))
    worker = worker_of(Gossip, liveness_deadline="none")
    worker.start_round(worker._strategy, 32)  # its first half has four nodes

    kinds = Counter(worker._strategy.attempt(seed).kind for seed in range(32, 64))

    assert kinds["log gaps"] == kinds["slow faults"] == 1


@pytest.mark.parametrize("checks", [None, ("agreement",)], ids=["default", "no deadline"])
def test_short_rounds_give_the_costly_shares_no_more_than_their_weights(monkeypatch, checks):
    costs = {"": 1, "liveness": 2, "long pauses": 4, "liveness after pauses": 6}
    for runs, kind in zip(
        (CoverageGuided, LivenessRuns, LongPauses, LivenessAfterPauses), costs, strict=True
    ):
        run = Attempt("ok", None, 0, 1_000 * costs[kind], Scenario(), tuple)
        method = "liveness_attempt" if runs is LivenessRuns else "attempt"
        monkeypatch.setattr(runs, method, lambda *_, run=run: run)
    monkeypatch.setattr(LongLags, "is_due", lambda *_: False)
    worker = worker_of(ReadsClock, checks, nodes=3)

    events = events_by_kind(worker, worker._strategy)

    weights = {kind: KINDS[kind].weight if kind else REST_WEIGHT for kind in costs}
    if checks:
        weights |= {"liveness": 5, "liveness after pauses": 2}
    for kind, weight in weights.items():
        share = weight / sum(weights.values())
        assert events[kind] / events.total() == pytest.approx(share, abs=0.025), kind


def test_the_other_sizes_get_a_run_at_once_and_then_a_fifth_of_the_seeds():
    sizes = worker_of(Unmarked, requests=1, nemesis="none").try_seeds(range(160)).flags["sizes"]

    for size in "45":
        assert sizes[f"node {size}"].index("1") < 12
        assert sizes[f"node {size}"].count("1") == 1 + 16


def test_a_short_round_continues_from_a_new_mark_at_once():
    keys = {"requests": 1, "nemesis": "none", "delay": "1ms"}
    search = CoverageGuided(Unnamed(Gossip, keys).scenario(), CHECKS)
    search.skip(96)

    reached = [bool(search.attempt(seed).reached) for seed in range(50)]

    first = reached.index(True)
    assert reached[first : first + 4] == [True] * 4
