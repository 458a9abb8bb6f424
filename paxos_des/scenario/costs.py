"""The keys `receive_cost` and `send_cost`: one delay, or a table of delays by node pattern."""

from collections.abc import Mapping
from fnmatch import fnmatchcase

import msgspec

from paxos_des.names import NodeId, group_of
from paxos_des.scenario import parse
from paxos_des.scenario.delay_syntax import AnyDelay, format_delay
from paxos_des.sim.delays import Constant, Delay

FREE = Constant(0)


class CostTable(msgspec.Struct, frozen=True):
    """Patterns with their costs, the most specific one first: a table in JSON has no order."""

    rules: tuple[tuple[str, Delay], ...]

    def to_dict(self) -> dict[str, str]:
        return {pattern: format_delay(cost) for pattern, cost in self.rules}


def cost_of(costs: Delay | CostTable, node: NodeId) -> Delay:
    """Return the cost of a node. Only a pattern that begins with `client` applies to a client."""
    rules = costs.rules if isinstance(costs, CostTable) else (("*", costs),)
    for pattern, cost in rules:
        is_named = group_of(node) != "client" or pattern.startswith("client")
        if is_named and fnmatchcase(node, pattern):
            return cost
    return FREE


def patterns_of(costs: Delay | CostTable) -> list[str]:
    return [pattern for pattern, _ in costs.rules] if isinstance(costs, CostTable) else []


def _parse_costs(found: object, where: str) -> Delay | CostTable:
    if not isinstance(found, Mapping) or "file" in found:
        cost: Delay = parse.convert(found, AnyDelay, where)
        return cost
    rules = [
        (parse.text(pattern, where), parse.convert(one, AnyDelay, pattern))
        for pattern, one in found.items()
    ]
    return CostTable(tuple(sorted(rules, key=lambda rule: _generality(rule[0])))) if rules else FREE


def _generality(pattern: str) -> tuple[bool, int, str]:
    return any(mark in pattern for mark in "*?["), -len(pattern.replace("*", "")), pattern


AnyCosts = parse.WrittenAs[Delay | CostTable, "delay or table", _parse_costs]
