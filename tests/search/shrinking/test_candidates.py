"""Passes read the faults of their candidates, so each has to be well-formed."""

import pytest

from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.choice_passes import simpler
from paxos_des.search.shrinking.cuts import schedule_without_period, without_nemesis
from paxos_des.search.shrinking.scenario_passes import as_schedule_faults, schedule_without


def test_a_fault_of_a_link_goes_with_either_end():
    links = ("leader-0", "acceptor-0"), ("acceptor-0", "leader-0"), ("leader-0", "acceptor-2")
    cuts = [injection(at, Fault(at, "cut", one).to_text()) for at, one in enumerate(links, 1)]

    (left,) = schedule_without(cuts, "acceptor-0", Scenario.named("duel"))

    assert fault_of(left).nodes == ("leader-0", "acceptor-1")


@pytest.mark.parametrize("leaves", [[], ["crash", "isolated", "mute", "deaf", "one-link"]])
def test_every_drawn_fault_stays_readable_in_a_smaller_schedule(leaves):
    kinds = [*Scenario.named("everything").nemesis.may_draw, "wipe", "power-loss"]
    nemesis = {"kinds": kinds, "every": "5ms", "until": "1s", "bounded": "no"}
    if leaves:
        nemesis |= {"leaves": leaves, "bounded": "yes", "kinds": "all"}
    scenario = Scenario(requests=1, leaders=3, nemesis=nemesis, horizon="2s")
    drawn = simulate(scenario, seed=0, checks=()).schedule
    faults = tuple(filter(fault_of, as_schedule_faults(drawn, "step")))

    smaller = [schedule_without(faults, name, scenario) for name in scenario.node_names]
    smaller += [simpler(one, without_nemesis(scenario)) for one in faults]
    smaller += [schedule_without_period(faults, at, 10**5) for at in range(0, 10**6, 10**5)]

    read = {fault_of(one).kind for schedule in smaller for one in schedule}
    assert read >= ({"leave"} if leaves else set(kinds))
