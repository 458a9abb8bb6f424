"""The share of each outage is exact, however brief or rare the other failures are."""

from math import comb, prod

import pytest
from yearly_failures import YEAR_S, entry, yearly

from paxos_des.sweep.long_run import chain as chains
from paxos_des.sweep.long_run.chain import OutageChain, OutageWalk

HOURLY = entry("leader-*", "exponential 1h", "exponential 2s")
DAILY = entry("leader-*", "exponential 24h", "exponential 30s")
WEEKLY = entry("acceptor-*", "exponential 168h", "exponential 3m")


def walked(acceptors, *entries):
    """Return the true and the computed seconds without a quorum, and the seconds in doubt."""
    scenario = yearly("multi-paxos", entry("acceptor-*"), *entries, acceptors=acceptors, leaders=3)
    chain = OutageChain(scenario)
    walk = OutageWalk(chain, scenario.leader_names, is_adaptive=False)
    flow = walk.flow(lambda state: not chain.shortfall(state.down), lambda _: True)

    def down(node):
        rates = zip(chain.units, chain.failure_rates, chain.repair_rates, strict=True)
        return 1 - prod(up / (up + fail) for unit, fail, up in rates if unit.name == node)

    share = down("acceptor-0")
    counts = range(acceptors // 2 + 1)
    majority = sum(comb(acceptors, k) * share**k * (1 - share) ** (acceptors - k) for k in counts)
    truth = 1 - majority * (1 - down("leader-0") ** 3)
    lost = sum(time for one, time in flow.sure_shares.items() if chain.shortfall(one.state.down))
    return truth * YEAR_S, lost * YEAR_S, flow.unsure_share * YEAR_S


@pytest.mark.parametrize("brief", [HOURLY, entry("leader-*", "10m", "1ms"), WEEKLY])
def test_frequent_brief_outages_hide_no_long_one(brief):
    truth_s, lost_s, unsure_s = walked(3, brief)

    assert lost_s == pytest.approx(truth_s, rel=1e-4)
    assert unsure_s < 1


def test_unreached_time_is_in_doubt_only_as_far_as_it_can_follow_a_stall(monkeypatch):
    """In the worst case, a stall lasts until all nodes are up."""
    scenario = yearly("multi-paxos", entry("acceptor-*"), acceptors=7, leaders=3)
    chain = OutageChain(scenario)

    def serves(state):
        return not state.down or (state.failed == state.down and not chain.shortfall(state.down))

    def bounds_s():
        walk = OutageWalk(chain, scenario.leader_names, is_adaptive=False)
        flow = walk.flow(serves, lambda _: True)
        lost = sum(time for one, time in flow.sure_shares.items() if not serves(one.state))
        return lost * YEAR_S, (lost + flow.unsure_share) * YEAR_S

    truth_s, _ = bounds_s()
    monkeypatch.setattr(chains, "SITUATIONS_MAX", 20)

    low_s, high_s = bounds_s()
    assert low_s < truth_s < high_s < 2 * truth_s


def test_the_time_without_a_quorum_is_exact_if_the_walk_ends_early(monkeypatch):
    monkeypatch.setattr(chains, "SITUATIONS_MAX", 20)

    truth_s, lost_s, unsure_s = walked(5, DAILY, WEEKLY)

    assert lost_s == pytest.approx(truth_s, rel=1e-3)
    assert unsure_s > 1_000  # with a quorum, the history may matter
