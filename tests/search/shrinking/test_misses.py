"""A change that has missed is not tried again, and neither is a larger one of its kind."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking import small_steps
from paxos_des.search.shrinking.misses import Misses
from paxos_des.search.shrinking.oracle import Oracle


class Overflows(Node):
    def on_request(self, request):
        assert request.number < 39
        self.reply(request)


@pytest.mark.parametrize(
    ("counts", "runs", "left"), [((30, 20, 10), 1, None), ((10, 30, 20, 45), 3, 45)]
)
def test_only_numbers_nearer_than_a_miss_are_tried(counts, runs, left):
    scenario = Scenario(protocol=Overflows, nodes=1, requests=50, max_in_flight=1)
    oracle = Oracle(Failure.of(scenario, (), "no-exceptions"))
    candidates = [(scenario.replace(requests=count), ()) for count in counts]

    found = Misses(oracle).first_failing(oracle.best, candidates)

    assert (oracle.runs - 1, found and found.scenario.requests) == (runs, left)


def test_a_pass_that_changes_nothing_is_not_repeated(monkeypatch):
    def unchanged(*candidate):
        calls.append(candidate)
        assert len(calls) == 1
        yield candidate

    calls, scenario = [], Scenario(protocol=Overflows, nodes=1, requests=50)
    oracle = Oracle(Failure.of(scenario, (), "no-exceptions"))
    monkeypatch.setattr(small_steps, "passes", lambda: (unchanged,))

    assert small_steps.shrink_scenario(Misses(oracle), oracle.best) == oracle.best
