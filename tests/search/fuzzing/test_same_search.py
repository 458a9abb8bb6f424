"""Variants of Paxos get the kinds of run of other protocols, and any class can choose controlled
scheduling.
"""

import pytest

from paxos_des import Node, Scenario, ScenarioError
from paxos_des.paxos import Acceptor, Timer
from paxos_des.search import fuzz

HOUR_S = 3_600


class KeepsIdleVotes(Acceptor):
    heard_at = None

    def on_message(self, sender, message):
        if self.heard_at is not None and self.now - self.heard_at > HOUR_S:
            self.after_idle_hour()
        self.heard_at = self.now
        super().on_message(sender, message)

    def after_idle_hour(self):
        self.reached("idle")


class DropsIdleVotes(KeepsIdleVotes):
    def after_idle_hour(self):
        self.votes.clear()


class DropsVotesOnTimer(Acceptor):
    """Its timer has the name of one of the leader's."""

    def on_start(self):
        super().on_start()
        self.set_timer(Timer("resend"), HOUR_S)

    def on_timer(self, _):
        self.votes.clear()


class DeletesBeforeVoting(Acceptor):
    def _on_accept(self, sender, accept):
        earlier = self.votes.get(accept.slot)
        may_vote = accept.ballot >= self._promised_ballot(accept.slot)
        if earlier and may_vote and earlier.ballot != accept.ballot:
            self.storage["replacing"] = accept.slot
            del self.votes[accept.slot]
        super()._on_accept(sender, accept)


def search(protocol, scenario=None, seeds=100, **options):
    start = () if scenario is None else (scenario,)
    return fuzz(
        *start, protocol=protocol, seeds=seeds, jobs=1, max_failures=1, shrink=False, **options
    )


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.sampled(every=2)
@pytest.mark.filterwarnings("ignore:a timeout never fires")
@pytest.mark.parametrize(
    ("variant", "scenario"),
    [(DropsIdleVotes, None), (DropsVotesOnTimer, None), (DeletesBeforeVoting, "own")],
)
def test_a_variant_gets_long_pauses_and_split_writes(variant, scenario):
    report = search(variant, scenario, seeds=150)

    assert report.verdict == "violated"
    assert [bug.failure.check for bug in report.bugs] == ["durability"]


@pytest.mark.quality
def test_a_correct_variant_passes_its_long_pauses():
    report = search(KeepsIdleVotes)

    assert report.verdict == "ok"
    assert report.kinds["long pauses"] > 0


class Race(Node):
    """Each node takes silence for a failure, and then decides alone. The wait is long enough for
    any delay of the scenario, but not for any order of events.
    """

    def on_start(self):
        if self.name == "node-0":
            self.learned(0, self.name)
            self.send(self.peers, self.name)
        else:
            self.set_timer("silence", 0.5)

    def on_message(self, _, value):
        self.cancel_timer("silence")
        self.learned(0, value)

    def on_timer(self, _):
        self.learned(0, self.name)


class ClaimsAnyTiming(Race):
    tolerates_any_timing = True


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.parametrize(("protocol", "verdict"), [(Race, "ok"), (ClaimsAnyTiming, "violated")])
def test_timers_fire_in_any_order_only_if_the_class_tolerates_it(protocol, verdict):
    calm = Scenario(protocol=protocol, requests=0, delay="uniform 1ms 5ms", horizon="1s")

    assert search(protocol, calm, seeds=20, strategy="pct").verdict == verdict


@pytest.mark.parametrize("base", [Race, Acceptor])
def test_the_declaration_is_a_bool(base):
    class Unclear(base):
        tolerates_any_timing = "no"

    with pytest.raises(ScenarioError, match="tolerates_any_timing"):
        Scenario(protocol=Unclear)
