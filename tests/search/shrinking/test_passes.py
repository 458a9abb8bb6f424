"""Simplifying: the lists of simpler overrides and scenarios are finite, and each item is
smaller.
"""

import pytest
from fault_tables import fault_table

from paxos_des import Scenario
from paxos_des.cluster.faults.fault_injector import NEMESIS
from paxos_des.scenario.faults import Fault, fault
from paxos_des.search.shrinking.choice_passes import (
    complexity,
    digit_cost,
    fault_complexity,
    shortlex_key,
    simpler,
    simpler_faults,
    simpler_numbers,
)
from paxos_des.search.shrinking.scenario_passes import (
    numeric_keys,
    other_numbers,
    passes,
    schedule_earlier,
    schedule_without,
    size_of,
    with_simpler_faults,
    without_node,
)
from paxos_des.sim.choices import Answer, Choice, ChoiceKey, Kind

pytestmark = pytest.mark.smoke
DUEL = Scenario.named("duel")
ACCEPT = '{"type":"Accept","slot":4,"ballot":[2,1]}'
LINK = ("leader-1", "acceptor-2")


def on_link(kind: Kind, answer: Answer) -> Choice:
    return Choice(ChoiceKey(kind, LINK, ACCEPT, 1), answer)


def fault_of(at: str, **said: object) -> Fault:
    return fault(fault_table(at, **said), "here")


def test_numbers_with_fewer_digits_cost_less() -> None:
    numbers = {0: 0, 1_000: 1, 20_000: 1, 500: 2, 3_000: 2, 25_000: 3, 19_384: 6}

    assert {number: digit_cost(number) for number in numbers} == numbers


def test_simpler_numbers_are_round_or_near_the_default() -> None:
    assert simpler_numbers(19_384, 5_500)[:4] == (0, 1_000, 10_000, 20_000)
    assert 19_000 in simpler_numbers(19_384, 5_500)
    assert simpler_numbers(50_000, 5_500) == (0, 10_000, 1_000, 20_000)
    assert simpler_numbers(1_000, 5_500) == (0, 5_000, 2_000)
    assert all(number <= 0 for number in simpler_numbers(-48_211, 0))
    for default in (0, 5_500, 40_000):
        for number in (*range(0, 3_000, 7), 19_384, 123_456_789, 2**53):
            for other in simpler_numbers(number, default):
                assert shortlex_key(other, default) < shortlex_key(number, default), (
                    number,
                    other,
                    default,
                )


def test_a_loss_replaces_a_delay() -> None:
    assert simpler(on_link("delay", 30_000), DUEL)[0] == on_link("drop", answer=True)


def test_a_liveness_check_without_losses_allows_delays_only() -> None:
    live = Scenario(liveness_deadline="10s", drop=0)

    assert all(other.key.kind == "delay" for other in simpler(on_link("delay", 30_000), live))


def test_losses_and_pumps_that_hand_over_nothing_are_simplest() -> None:
    assert simpler(on_link("drop", answer=True), DUEL) == ()
    key = ChoiceKey("delivery", ("acceptor-0",), '{"after":"idle"}', 1)

    assert simpler(Choice(key, '{"from":"leader-0","message":{}}'), DUEL) == (
        Choice(key, "nothing"),
    )
    assert simpler(Choice(key, "nothing"), DUEL) == ()


FAULTS = (
    fault_of(at="17ms", crash_loop="acceptor-*", count=4, interval="7ms"),
    fault_of(at="123ms", crash="primary", when="before-durable", duration="31ms"),
    fault_of(at="20ms", partition="ring", draw=617, duration="1s"),
    fault_of(at="20ms", partition=[["leader-0", "acceptor-0"], ["leader-1", "acceptor-1"]]),
    fault_of(at="20ms", flap=["leader-1", "acceptor-*"], count=3, interval="9ms", ways="both"),
    fault_of(at="20ms", filter=["leader-1", "acceptor-0"], types=["Accept", "Prepare"]),
    fault_of(at="20ms", clock_jump="leader-0", amount="-37ms"),
    fault_of(at="20ms", clock_rate="leader-0", to=0.963, duration="200ms"),
    fault_of(at="20ms", misdirected_write="acceptor-1", records_back=3, duration="12ms"),
)


def test_simpler_faults_are_valid_and_less_complex() -> None:
    for complex_fault in FAULTS:
        found = simpler_faults(complex_fault, DUEL.roles)

        assert found, complex_fault
        for other in found:
            assert fault_complexity(other) < fault_complexity(complex_fault), (complex_fault, other)
            assert Fault.from_text(other.to_text(), "here") == other


def test_a_crash_replaces_a_storm_a_node_a_pattern_and_a_cut_a_partition() -> None:
    assert simpler_faults(FAULTS[0], DUEL.roles)[:2] == (
        fault_of(at="17ms", crash="acceptor-*"),
        fault_of(at="17ms", crash="acceptor-*", duration="3500us"),
    )
    assert fault_of(at="17ms", crash_loop="acceptor-1", count=4, interval="7ms") in simpler_faults(
        FAULTS[0], DUEL.roles
    )
    assert simpler_faults(FAULTS[3], DUEL.roles)[0].kind == "cut"


def test_simplifying_ends() -> None:
    """Complexity decreases on any path of simpler overrides."""
    key = ChoiceKey("nemesis", (NEMESIS,), '{"step":3}', 1)
    for one in (on_link("delay", 19_384), *(Choice(key, it.to_text()) for it in FAULTS)):
        at, steps = one, 0
        while others := simpler(at, DUEL):
            assert all(complexity(other, DUEL) < complexity(at, DUEL) for other in others)
            at = others[-1]
            steps += 1
        assert steps < 60


def test_later_nodes_are_renamed_if_a_node_is_removed() -> None:
    scenario = Scenario.named("lossy").replace(faults=[{"at": "1ms", "fail": "acceptor-4"}])
    smaller = without_node(scenario, "leader-0")
    moved, *none = schedule_without(
        (
            on_link("drop", answer=True),
            Choice(ChoiceKey("drop", ("leader-0", "client-0"), "{}", 1), 1),
        ),
        "leader-0",
        scenario,
    )

    assert smaller.leaders == 2
    assert moved == Choice(
        ChoiceKey(
            "drop", ("leader-0", "acceptor-2"), '{"type":"Accept","slot":4,"ballot":[2,0]}', 1
        ),
        answer=True,
    )
    assert none == []
    assert without_node(scenario, "acceptor-0").faults == (fault_of(at="1ms", fail="acceptor-3"),)
    assert without_node(scenario, "acceptor-4").faults == ()


def test_a_schedule_can_be_moved_to_the_first_slot_and_round() -> None:
    (moved,) = schedule_earlier((on_link("drop", answer=True),), DUEL)

    assert moved.key.what == '{"type":"Accept","slot":0,"ballot":[1,1]}'


def test_smaller_scenarios_are_smaller_and_keep_three_acceptors() -> None:
    for name in Scenario.names():
        scenario = Scenario.named(name)
        found = [smaller for way in passes() for smaller, _ in way(scenario, ())]

        assert found, name
        for smaller in found:
            size = (len(smaller.faults), size_of(smaller))
            assert size < (len(scenario.faults), size_of(scenario)), name
            assert smaller.acceptors >= 3, name


def test_no_pass_adds_a_request_to_a_scenario_without_any() -> None:
    scenario = DUEL.replace(requests=0)

    assert {smaller.requests for way in passes() for smaller, _ in way(scenario, ())} == {0}


def test_reconfigurations_move_to_the_start_in_their_order() -> None:
    scenario = Scenario.named("reconfigure")
    changes = [smaller.reconfigurations for way in passes() for smaller, _ in way(scenario, ())]

    assert [0, 1, 2, 3, 4] in [[change.at_us for change in found] for found in changes]


def test_simpler_faults_make_a_scenario_smaller() -> None:
    scenario = DUEL.replace(faults=[{"at": "17ms", "cut": ["leader-1", "acceptor-*"]}])
    found = [smaller for smaller, _ in with_simpler_faults(scenario, ())]

    assert found
    assert all(size_of(smaller) < size_of(scenario) for smaller in found)


def test_every_number_without_a_pass_of_its_own_is_changed() -> None:
    assert {"window", "retransmit_timeout_us", "max_slots"} <= set(numeric_keys(DUEL))
    assert not {"acceptors", "requests", "liveness_deadline_us", "rules"} & set(numeric_keys(DUEL))
    for key in numeric_keys(DUEL):
        numbers = [getattr(scenario, key) for scenario in other_numbers(DUEL, key)]

        assert getattr(DUEL, key) not in numbers
        assert key.endswith("_us") or all(number < getattr(DUEL, key) for number in numbers)


def test_probabilities_are_lowered_to_the_default_0_or_one_digit() -> None:
    scenario = DUEL.replace(drop=0.09375, pump_skip=0.3, max_clock_drift=0.01)
    found = {
        key: [getattr(one, key) for one in other_numbers(scenario, key)]
        for key in numeric_keys(scenario)
    }

    assert found["drop"] == [0.0, 0.05]
    assert found["pump_skip"] == [0.05, 0.0, 0.2]
    assert found["max_clock_drift"] == [0.0, 0.005]
    assert found["retry_jitter"] == []


def test_numbers_stay_if_there_is_a_liveness_deadline() -> None:
    """Otherwise, the correct protocol might miss the deadline."""
    live = DUEL.replace(liveness_deadline="1s", horizon="5s", retransmit_timeout="10ms")

    assert list(other_numbers(live, "retransmit_timeout_us")) == []


def test_a_crash_that_waits_in_vain_for_a_message_can_become_a_plain_one():
    waiting = fault_of("470ms", crash="acceptor-1", when="after-send", duration="5ms")
    plain = fault_of("475ms", crash="acceptor-1", duration="1us")

    assert plain in simpler_faults(waiting, DUEL.roles)
