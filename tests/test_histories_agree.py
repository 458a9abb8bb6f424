"""All leader histories agree: the first property that Paxos promises.

This is how anybody can test a protocol. It takes seconds; in the deep profile, it takes as long as
you like:

    python -m pytest tests/test_histories_agree.py -m '' --hypothesis-profile paxos-des-deep
"""

from itertools import combinations

import pytest
from hypothesis import given, settings

from paxos_des import Run, Scenario, simulate
from paxos_des.scenario.protocol.history import FORGOTTEN, LeaderHistory
from paxos_des.testing import assert_histories_agree, assert_safe, runs

pytestmark = pytest.mark.unbudgeted("main use")

STABLE = Scenario(
    name="stable",
    acceptors=3,
    leaders=2,
    clients=2,
    requests=6,
    max_in_flight=2,
    state_machine="register",
    delay="5ms",
    heartbeat_interval="20ms",
    heartbeat_timeout="50ms",
    retransmit_timeout="40ms",
    request_timeout="100ms",
    gap_timeout="50ms",
    catch_up_interval="50ms",
    stop_when="learned",
    horizon="1s",
    nemesis={"every": "20ms", "until": "200ms"},
)


def examples(number: int) -> settings:
    """Return so many examples, or as many as the profile has that somebody chose."""
    is_chosen = settings.get_current_profile_name().startswith("paxos-des-")
    return settings() if is_chosen else settings(max_examples=number)


@examples(60)
@given(runs(Scenario.named("duel")))
def test_histories_agree_in_a_duel(run: Run) -> None:
    assert_histories_agree(run)
    assert_safe(run)


@examples(60)
@given(runs(STABLE))
def test_histories_agree_with_partitions_and_crashes(run: Run) -> None:
    assert_histories_agree(run)
    assert_safe(run)


@pytest.mark.parametrize("protocol", ["multi-paxos", "accept-below-promise"])
def test_the_assertion_is_as_strict_as_a_comparison_of_the_histories(protocol: str) -> None:
    scenario = Scenario.named("duel").replace(protocol=protocol)
    for seed in range(40):
        run = simulate(scenario, seed=seed, checks=("agreement",))
        pairs = combinations(run.leader_histories.values(), 2)
        if all(agree(one, other) for one, other in pairs):
            assert_histories_agree(run)
        else:
            with pytest.raises(AssertionError):
                assert_histories_agree(run)


def agree(one: LeaderHistory, other: LeaderHistory) -> bool:
    """Whether no slot holds two values; what is forgotten, or not learned, holds none."""
    return all(
        a == b or None in (a, b) or FORGOTTEN in (a, b) for a, b in zip(one, other, strict=False)
    )
