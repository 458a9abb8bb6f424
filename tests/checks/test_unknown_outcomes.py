"""Requests that time out keep the linearizability check of a run quick, and change no verdict."""

import random
from collections import Counter

import pytest
from checks.histories import is_linearizable

from paxos_des import Node, Scenario
from paxos_des.checks.linearizability.models import ObjectModel
from paxos_des.checks.linearizability.search import ClientOperation, Search
from paxos_des.search.fuzzing.strategies.mix import work_of
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


def add(state, operation):
    counters, (place, amount) = list(state or [0] * 4), operation
    counters[place] += amount
    return tuple(counters), counters[place]


def swap(state, operation):
    state, (key, value) = state or {}, operation
    return state | {key: value}, state.get(key)


class Counters(Node):
    """Refuses some requests, and answers others too late."""

    model = add
    waits = (0.001, 0.6)

    @staticmethod
    def operations(random, _client, _number):
        return random.randrange(4), random.randrange(1, 100)

    def on_request(self, request):
        if self.random.random() < 0.2:
            self.refuse(request)
        else:
            self.env.process(self.answer(request, self.execute(request.operation)))

    def execute(self, operation):
        self.storage["state"], result = type(self).model(self.storage.get("state"), operation)
        return result

    def answer(self, request, result):
        yield self.sleep(wait := self.random.choice(self.waits))
        self.reply(request, self.told(result, wait))

    def told(self, result, _wait):
        return result


class LiesWhenLate(Counters):
    """No client receives these results."""

    def told(self, result, wait):
        return result if wait < 0.3 else -1


class Ignores(Counters):
    """Drops most requests, and executes some others without a reply."""

    model = swap
    waits = (0.001, 0.001, 1_000)

    @staticmethod
    def operations(random, client, number):
        return random.choice("xyz"), f"{client}/{number}"

    def on_request(self, request):
        if self.random.random() < 0.4:
            super().on_request(request)


class Forgets(Ignores):
    def execute(self, operation):
        if self.now > 0.7 and not self.storage.get("has forgotten"):
            self.storage.update({"state": None, "has forgotten": True})
        return super().execute(operation)


def attempt_of(protocol, seed, **keys):
    usual = {"nodes": 1, "clients": 3, "requests": 150, "max_in_flight": 1, "horizon": "60s"}
    usual |= {"request_timeout": "300ms", "client_retries": "off", "delay": "uniform 1ms 10ms"}
    scenario = Scenario(protocol=protocol, **usual | keys)
    return RandomDelays(scenario, ("linearizability",)).attempt(seed)


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize(
    ("protocol", "keys"),
    [(Counters, {"grace_period": "1s"}), (Counters, {}), (Ignores, {})],
    ids=["late replies", "effects without a reply", "dropped requests"],
)
def test_a_correct_store_with_many_timeouts_takes_few_steps(protocol, keys, seed):
    attempt = attempt_of(protocol, seed, **keys)

    assert attempt.verdicts["linearizability"] == "ok"
    assert attempt.answered < 75
    assert 0 < attempt.search_steps < 5_000


def test_a_reply_that_no_client_has_received_proves_nothing():
    attempt = attempt_of(LiesWhenLate, 1, requests=12, grace_period="1s")

    assert attempt.verdicts["linearizability"] == "ok"
    assert attempt.answered < 9


def test_a_violation_among_timeouts_is_proved_soon_and_its_steps_count_as_work():
    attempt = attempt_of(Forgets, 5, requests=45)

    assert attempt.verdicts["linearizability"] == "violated"
    assert 2_000 < attempt.search_steps < 20_000
    assert work_of(attempt) > attempt.steps + 1_500


def test_the_sparing_search_finds_only_orders_that_exist():
    outcomes = Counter()
    for seed in range(400):
        chance = random.Random(seed)  # noqa: S311
        history = []
        for number in range(chance.randrange(2, 7)):
            old, new, invoked = (
                chance.choice([None, 0, 1]),
                chance.randrange(2),
                chance.randrange(8),
            )
            operation, result = chance.choice(
                [(("read",), old), (("write", new), None), (("cas", old, new), True)]
            )
            end = invoked + chance.randrange(4)
            outcome = chance.choice([{"completed": end, "result": result}, {"given_up": end}, {}])
            history.append(ClientOperation("client-0", number, operation, invoked, **outcome))
        search = Search(ObjectModel("register"), [one.operation for one in history], history)
        is_found = search.run_sparingly(1_000).verdict == "ok"
        outcomes[is_found, is_linearizable(history, "register")] += 1

    assert outcomes[True, False] == 0
    assert outcomes[False, True] < 5
    assert min(outcomes[True, True], outcomes[False, False]) > 40, outcomes
