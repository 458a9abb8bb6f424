"""Recovers which groups the clients of a saved run asked. Up to 0.13, it was not recorded."""

from collections.abc import Iterator
from itertools import combinations
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario


def possible_contacts(scenario: "Scenario") -> Iterator["Scenario"]:
    """Yield a saved scenario with each `clients_ask` that it may have had, today's first."""
    if not scenario.infers_contacts:
        yield scenario
        return
    today, groups = scenario.groups_asked, scenario.definition.groups_with_processes
    yield scenario.asking(today or scenario.groups)
    for size in range(1, len(groups) + 1):
        for asked in combinations(groups, size):
            if asked != today:
                yield scenario.asking(asked)
