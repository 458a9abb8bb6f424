"""With `client_retries = "off"`, a client sends a request once, and goes on after its timeout."""

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.search import fuzz

ONCE = {"client_retries": "off", "request_timeout": "100ms", "max_in_flight": 1}


class Silent(Node):
    def on_request(self, request):
        pass


class Counter(Node):
    """It would count a repeated request twice."""

    model = staticmethod(lambda state, _: ((state or 0) + 1,) * 2)
    operations = ("add",)

    def on_request(self, request):
        self.storage["count"] = self.storage.get("count", 0) + 1
        self.reply(request, self.storage["count"])


def test_a_request_without_an_answer_has_an_unknown_outcome_after_its_timeout():
    run = simulate(Scenario(protocol=Silent, requests=2, **ONCE))
    assert [(one.at_us, one.type) for one in run.client_history] == [
        (0, "invoke"),
        (100_000, "info"),
        (100_000, "invoke"),
        (200_000, "info"),
    ]
    assert (run.stats.answered, run.stats.unanswered, run.stats.messages) == (0, 2, {"Request": 2})
    assert run.verdicts["something-chosen"] == "unknown"


def test_a_protocol_need_not_know_repeated_requests_even_if_clients_crash():
    crashes = {"at": "3ms", "crash-loop": "client-0", "count": 5, "interval": "33ms"}
    scenario = Scenario(
        protocol=Counter,
        nodes=1,
        clients=2,
        requests=16,
        drop=0.2,
        duplicate=0.3,
        fsync="1ms",
        faults=[crashes],
        **ONCE,
    )
    for seed in range(10):
        run = simulate(scenario, seed=seed)
        assert (run.verdict, run.finished) == ("ok", True)
        assert run.stats.answered + run.stats.unanswered == 16 >= run.stats.messages["Request"]
    assert simulate(scenario.replace(client_retries="on"), seed=0).verdict == "violated"


@pytest.mark.parametrize(
    ("protocol", "requests", "verdict"),
    [(Silent, 30, "violated"), (Silent, 3, "unknown"), (Counter, 60, "ok")],
)
def test_giving_up_is_no_progress_and_a_lost_request_is_no_violation(protocol, requests, verdict):
    scenario = Scenario(
        protocol=protocol, nodes=1, requests=requests, drop=0.2, liveness_deadline="1s", **ONCE
    )
    assert simulate(scenario, seed=1).verdicts["liveness"] == verdict


def test_a_client_of_paxos_leaves_a_failed_leader():
    fault = {"at": "5ms", "fail": "leader-1"}
    keys = ONCE | {"request_timeout": "1s", "state_machine": "kv", "faults": [fault]}
    run = simulate(Scenario(leaders=2, requests=30, **keys), seed=1)
    assert (run.verdict, run.client_history[-1].type) == ("ok", "ok")
    assert 0 < run.stats.unanswered < 10


class WarmsUp(Counter):
    """Refuses all requests at first, as during an election."""

    def on_request(self, request):
        if self.now < 0.5:
            self.refuse(request)
        else:
            super().on_request(request)


@pytest.mark.parametrize(("given_up", "answered"), [("counted", 0), ("replaced", 4)])
def test_a_refused_request_is_replaced_after_its_timeout(given_up, answered):
    run = simulate(Scenario(protocol=WarmsUp, nodes=1, requests=4, given_up=given_up, **ONCE))

    assert (run.stats.answered, run.finished) == (answered, True)
    assert run.stats.messages["Request"] == (9 if answered else 4)


def test_a_client_that_crashes_replaces_each_request_that_it_has_lost():
    crashes = {"at": "3ms", "crash-loop": "client-0", "count": 5, "interval": "33ms"}
    keys = {"nodes": 1, "clients": 2, "requests": 16, "drop": 0.2, "fsync": "1ms", **ONCE}
    scenario = Scenario(protocol=Counter, given_up="replaced", faults=[crashes], **keys)

    for seed in range(10):
        run = simulate(scenario, seed=seed)
        assert (run.verdict, run.finished, run.stats.answered) == ("ok", True, 16)


@pytest.mark.parametrize(
    "keys", [{"warm_start": "on"}, {"client_pool": "on", "arrivals": "open"}], ids=str
)
def test_replacements_work_with_other_keys_for_clients(keys):
    scenario = Scenario(protocol=WarmsUp, nodes=1, requests=6, given_up="replaced", **ONCE | keys)

    run = simulate(scenario, seed=0)

    assert (run.verdict, run.finished) == ("ok", True)
    assert run.stats.answered > 0


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_reports_how_many_requests_it_has_got_answered():
    keys = {"protocol": WarmsUp, "nodes": 1, "client_retries": "off", "seeds": 12}

    replaced, counted = fuzz(**keys), fuzz(given_up="counted", **keys)

    assert replaced.answered_max >= replaced.answered_median >= 6
    assert counted.answered_median < 6
