"""Which faults a search has not tried, so that its "ok" is not taken for more than it says."""

from collections.abc import Iterator

from paxos_des.cluster.lasting_faults import spare_nodes
from paxos_des.fuzz.strategies.pct import is_schedulable
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.validate import endless_faults

_LEAVES = """--set 'nemesis.leaves=["crash","isolated","mute"]'"""


def untried_faults(scenario: Scenario, strategy: str) -> Iterator[str]:
    """Yield a sentence for each kind, with the way to try it."""
    is_own, nemesis = bool(scenario.definition.kinds), scenario.nemesis
    is_scheduled = strategy in ("pct", "coverage-guided") and is_schedulable(scenario)
    has_faults = any(one.kind != "request" for one in scenario.faults)
    if not (has_faults or nemesis or scenario.random_failures or scenario.failed_names):
        if not (is_scheduled and scenario.has_disks):  # a scheduler crashes such nodes
            preset = "own" if is_own else "everything"
            loses = is_scheduled or scenario.drop or any(rule.drop for rule in scenario.links)
            faults = "crashes, pauses" + (" and partitions" if loses else ", partitions and losses")
            yield (
                f"{faults}: the scenario has no fault. Fuzz the preset {preset}, or begin your "
                f'file with from = "{preset}"'
            )
        return
    if scenario.liveness_deadline_us is None or (nemesis and nemesis.bounded == "no"):
        return
    can_spare = bool(spare_nodes(scenario))
    is_left = bool(nemesis and nemesis.leaves and can_spare)
    if not (is_left or any(endless_faults(scenario, one) for one in scenario.possible_failed)):
        advice = f"Add {_LEAVES}, as the preset lasting does"
        if nemesis is None:
            advice = "Add a fault without a duration, or fuzz the preset lasting"
        if not can_spare:
            advice = "The protocol needs all its nodes"
        yield f"faults during the deadline: all had ended before it began. {advice}"
