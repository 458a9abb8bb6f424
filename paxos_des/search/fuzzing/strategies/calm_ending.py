"""Turns a scenario's heavy loss and long delays into faults that end, called its *weather*.

No protocol can promise progress on a network that stays bad. A delay keeps its median while the
weather lasts, but not its spread.
"""

from itertools import permutations
from typing import Any

from msgspec import structs

from paxos_des.scenario.faults import Fault
from paxos_des.scenario.rules import LinkRule
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.time_scale import scale_of, times
from paxos_des.sim.delays import Constant, Delay, median_us

CALM_DROP = 0.01
CALM_DELAY_US, SLOW_DELAY_US = 7_000, 50_000
"""At the usual time scale, a delay whose median is above the second time gets the first."""
_KINDS = ("lose", "latency", "disk-latency")


def calm_ending(scenario: Scenario, until_us: int) -> dict[str, Any]:
    """Return keys with which the network and the disks are calm from a time on."""
    calm_us, slow_us = times((CALM_DELAY_US, SLOW_DELAY_US), scale_of(scenario).network)
    pairs = [
        pair for pair in permutations(scenario.node_names, 2) if scenario.roles.has_link(*pair)
    ]

    def calmed(delay: Delay | None) -> Delay | None:
        is_slow = delay is not None and median_us(delay) > slow_us
        return times(delay, calm_us / median_us(delay)) if delay and is_slow else delay

    links = [
        structs.replace(
            rule, delay=calmed(rule.delay), drop=rule.drop and min(rule.drop, CALM_DROP)
        )
        for rule in scenario.links
    ]
    if scenario.latency_matrix and any(us > slow_us for _, _, us in scenario.latency_matrix.delays):
        links.insert(0, LinkRule("*", "*", delay=Constant(calm_us)))
    keys: dict[str, Any] = {
        "drop": min(scenario.drop, CALM_DROP),
        "delay": calmed(scenario.delay),
        "fsync": calmed(scenario.fsync),
        "links": tuple(links),
    }
    calm = scenario.derive(**keys)
    losses, latencies_us = {}, {}
    for pair in pairs:
        usual, later = scenario.link_model(*pair), calm.link_model(*pair)
        losses[pair] = usual.drop if usual.drop > later.drop else 0
        latencies_us[pair] = max(0, median_us(usual.delay) - median_us(later.delay))
    weather = [Fault(0, "lose", link, share=share) for link, share in _merged(losses)]
    weather += [Fault(0, "latency", link, amount_us=us) for link, us in _merged(latencies_us)]
    if amount_us := median_us(scenario.fsync) - median_us(calm.fsync):
        weather.append(Fault(0, "disk-latency", ("*",), amount_us=amount_us))
    if scenario.healed_us is None:  # otherwise, it ends with the nemesis, which a run may shorten
        weather = [structs.replace(fault, duration_us=until_us) for fault in weather]
    return keys | calm_pump_keys(scenario) | {"faults": (*scenario.faults, *weather)}


def _merged(amounts: dict[tuple[str, str], Any]) -> list[tuple[tuple[str, str], Any]]:
    """Return the links that have an amount, as one pattern if all have the same."""
    if len(set(amounts.values())) == 1:
        amounts = {("*", "*"): next(iter(amounts.values()))}
    return [(link, amount) for link, amount in amounts.items() if amount]


def calm_pump_keys(scenario: Scenario) -> dict[str, object]:
    """Return the keys with which an adversarial pump allows a deadline."""
    return {"pump_skip": 0} if scenario.pump == "adversarial" else {}


def without_weather(scenario: Scenario) -> Scenario:
    others = tuple(one for one in scenario.faults if one.at_us or one.kind not in _KINDS)
    return scenario if others == scenario.faults else scenario.derive(faults=others)
