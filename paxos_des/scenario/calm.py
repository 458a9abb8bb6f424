"""The two ways to take the trouble out of a scenario.

A *calm scenario* keeps only the protocol, so its runs show what that protocol usually does. A
scenario *without faults* also keeps its load and its delays, so its runs show whether a failure
needs any fault.
"""

from msgspec import structs

from paxos_des.scenario.faults import Fault
from paxos_des.scenario.key_roles import Role
from paxos_des.scenario.keys import keys_with
from paxos_des.scenario.scenario import Scenario


def calm_scenario(scenario: Scenario, *, only_given: bool = False, **load: object) -> Scenario:
    """Keep the protocol's keys, and reset all others. Nodes always have disks.

    With `only_given`, keys that a preset or a search has chosen are reset too, so that all variants
    of a search share one calm scenario. Its code and `params` stay in any case.
    """
    values = scenario.given_values() if only_given else scenario.to_full_dict()
    keys = {key: values[key] for key in keys_with(Role.PROTOCOL, scenario.fields) if key in values}
    keys |= {"protocol": scenario.protocol, "params": scenario.params, "disks": "on", **load}
    return Scenario.from_dict(keys, where="the calm run")


def fault_free(scenario: Scenario, *, heals: bool = True) -> Scenario:
    """Return a scenario in which no node fails, and no message is lost or duplicated. Without
    `heals`, the nodes that are failed from the start stay so.
    """
    scenario = scenario.without_late_failures()
    faults = [one for one in scenario.faults if one.kind == "request"]
    if heals and scenario.may_fail_nodes:
        faults.insert(0, Fault(0, "heal-all"))
    links = tuple(
        structs.replace(rule, drop=None, duplicate=None)
        for rule in scenario.links
        if rule.delay is not None or rule.bandwidth is not None
    )
    return scenario.derive(
        faults=tuple(faults), nemesis=None, random_failures=(), drop=0, duplicate=0, links=links,
        disks="on" if scenario.has_disks else scenario.disks,
    )  # fmt: skip
