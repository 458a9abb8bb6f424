"""Variants differ from a scenario only where its user and its assumptions allow it."""

import pickle

import pytest
from converging import Evicts, Gossip

from paxos_des import Node, Scenario, ScenarioError
from paxos_des.checks.suite import CHECKS
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed, default_strategy
from paxos_des.search.fuzzing.untried import untried_long_faults
from paxos_des.search.fuzzing.variation import SMALL_FIRST, Variation, alternatives, with_fitting
from paxos_des.sim.delays import ALL, quantile_function

OWN = Scenario.named("own")
LASTING = Scenario.named("lasting").replace(protocol=Gossip)


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


def variants(scenario):
    variation = Variation(scenario, 1)
    return [variation.scenario_of(seed, seed) for seed in range(24)]


def test_small_runs_come_first_and_the_scenario_itself_follows():
    found = variants(OWN)

    assert {one.requests for one in found[:SMALL_FIRST]} == {6}
    assert found[SMALL_FIRST] is OWN
    for key in ("requests", "think_max_us", "drop", "duplicate", "delay", "nemesis"):
        assert len({getattr(one, key) for one in found}) > 1, key
    assert {one.first_contact for one in found} == {"highest", "own"}
    assert {one.request_timeout_us for one in found} == {300_000, 75_000}


def test_a_key_that_was_set_stays_even_if_it_has_the_value_of_the_preset(tmp_path):
    (tmp_path / "own.toml").write_text(
        'max_in_flight = 1\ndrop = 0.01\nthink_max = "100ms"\n[nemesis]\n'
    )
    for scenario in (
        OWN.with_settings(["drop=0.01", "think_max=100ms", "nemesis.every=50ms"]),
        OWN.replace(drop=0.01).replace(think_max_us=100_000, nemesis=OWN.nemesis),
        Scenario(max_in_flight=1, drop=0.01, think_max="100ms", nemesis={}),
        Scenario.load(tmp_path / "own.toml"),
    ):
        for one in (scenario, pickle.loads(pickle.dumps(scenario))):  # noqa: S301
            assert alternatives(one).keys().isdisjoint({"drop", "think_max_us", "nemesis"})
            assert "requests" in alternatives(one)
    assert "first_contact" not in alternatives(OWN.replace(first_contact="highest"))
    assert "request_timeout_us" not in alternatives(OWN.replace(request_timeout="300ms"))


def test_clients_that_never_time_out_keep_their_node_and_their_timeout():
    for keys in ({"drop": 0, "nemesis": "none"}, {"request_timeout": "60s"}):
        varied = alternatives(OWN.replace(**keys))
        assert varied.keys().isdisjoint({"first_contact", "request_timeout_us"})


def test_clients_that_do_not_retry_ask_more_or_wait_longer_unless_the_user_has_said_otherwise():
    once = OWN.replace(protocol=Echo, client_retries="off")

    assert alternatives(once)["given_up"] == ["replaced"]
    assert alternatives(once)["request_timeout_us"] == [300_000, 1_200_000]
    assert "given_up" not in alternatives(once.replace(requests=20))
    assert "request_timeout_us" not in alternatives(once.replace(request_timeout="200ms"))


def test_a_variant_loses_only_the_key_that_does_not_fit():
    variant = with_fitting(Scenario(arrivals="poisson"), {"think_max_us": 5_000, "requests": 7})

    assert (variant.think_max_us, variant.requests) == (0, 7)


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    "keys",
    [
        {"client_retries": "off"},
        {},
        {"think_min": "50ms"},
        {"max_in_flight": 3},
        {"arrivals": "poisson"},
        {"transport": "ordered"},
        {"clients": 1},
        {"request_timeout": "2s"},
    ],
    ids=str,
)
def test_no_variant_is_invalid_with_ordinary_keys(keys, monkeypatch):
    refused, derive = [], Scenario.derive

    def watched(scenario, **changes):
        try:
            return derive(scenario, **changes)
        except ScenarioError as error:
            refused.append(str(error))
            raise

    search = default_strategy(Unnamed(Echo, keys).scenario(), CHECKS)
    monkeypatch.setattr(Scenario, "derive", watched)

    kinds = {search.attempt(seed).kind for seed in range(216, 256)}

    assert {"random", "takeovers", "liveness", "long lags"} <= kinds
    assert refused == []


def test_faults_last_longer_only_if_they_can_overlap_anyway():
    def longest_us(every):
        scenario = OWN.replace(**{"nemesis.every": every}).with_given_keys(())
        return max(one.lasts_us[1] for one in alternatives(scenario)["nemesis"] if one)

    assert longest_us("50ms") == 2_000_000
    assert longest_us("1s") == 500_000


def test_no_fault_is_added_and_no_delay_leaves_its_range():
    assert list(alternatives(Scenario())) == ["requests"]
    for one in variants(OWN):
        sample = quantile_function(one.delay).sample
        assert 1_000 <= sample(0) <= sample(ALL - 1) <= 1_000_000
        assert one.nemesis is None or set(one.nemesis.kinds) <= set(OWN.nemesis.kinds)


def test_with_a_deadline_only_the_number_of_requests_varies():
    assert list(alternatives(OWN.replace(liveness_deadline="2s"))) == ["requests"]


@pytest.mark.parametrize(
    ("keys", "longest_us", "said"),
    [
        ({}, 5_000_000, []),
        ({"liveness_deadline": "4s"}, 2_000_000, ["2s"]),
        ({"nemesis.every": "50ms"}, 5_000_000, []),
        ({"nemesis.lasts": ["1ms", "500ms"]}, 500_000, ["500ms"]),
    ],
)
def test_faults_last_up_to_half_of_a_deadline_and_a_low_limit_is_named(keys, longest_us, said):
    scenario = LASTING.replace(**keys)
    sentences = untried_long_faults(scenario, "coverage-guided")

    assert max(one.nemesis.lasts_us[1] for one in variants(scenario)) == longest_us
    assert [one.partition(". ")[0].split()[-1] for one in sentences] == said
    assert "over 500ms" in next(untried_long_faults(scenario, "random-delays"))


@pytest.mark.quality
def test_a_stall_after_a_long_fault_is_found_and_its_twin_passes():
    (bug,) = fuzz(LASTING.replace(protocol=Evicts), range(100), max_failures=1, shrink=False).bugs

    scenario = bug.failure.scenario  # a fault may also last through a pause of all nodes
    assert (
        max([scenario.nemesis.lasts_us[1], *(one.length_us for one in scenario.faults)]) > 3_000_000
    )
    assert fuzz(LASTING, range(bug.failure.found["seed"] + 1)).verdict == "ok"
