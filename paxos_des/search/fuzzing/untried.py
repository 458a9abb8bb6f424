"""Which faults a search has not tried, so that its "ok" is not taken for more than it says."""

from collections.abc import Iterator

from paxos_des.cluster.faults.lasting_faults import is_healed_later, spare_nodes
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.validate import endless_faults
from paxos_des.search.failures.shell_commands import quote_setting
from paxos_des.search.fuzzing.strategies import strategy_class
from paxos_des.search.fuzzing.variation import long_faults

_LEAVES = 'nemesis.leaves=["crash","isolated","mute"]'


def untried_faults(scenario: Scenario, strategy: str) -> Iterator[str]:
    """Yield a sentence for each kind, with the way to try it."""
    yield from program_hooks().untried_in_scenario(scenario)
    is_own, nemesis = bool(scenario.definition.kinds), scenario.nemesis
    is_scheduled = strategy_class(strategy).scheduled_runs(scenario) != "none"
    has_faults = any(one.kind != "request" for one in scenario.faults)
    if not (has_faults or nemesis or scenario.random_failures or scenario.may_fail_nodes):
        if not (is_scheduled and scenario.has_disks):  # a scheduler crashes such nodes
            preset = "own" if is_own else "everything"
            loses = is_scheduled or scenario.drop or any(rule.drop for rule in scenario.links)
            faults = "crashes, pauses" + (" and partitions" if loses else ", partitions and losses")
            yield (
                f"{faults}: the scenario has no fault. Fuzz the preset {preset}, or begin your "
                f'file with from = "{preset}"'
            )
        return
    if lacks_lasting_faults(scenario):
        advice = f"Add --set {quote_setting(_LEAVES)}, as the preset lasting does"
        if nemesis is None:
            advice = "Add a crash without a duration, or fuzz the preset lasting"
        elif is_healed_later(scenario):
            advice = 'Remove the fault heal = "all"'
        if not spare_nodes(scenario):
            advice = "The protocol needs all its nodes"
        yield f"faults during the deadline: no node was down or cut off then. {advice}"
    else:
        yield from _untried_long_faults(scenario, strategy)


def _untried_long_faults(scenario: Scenario, strategy: str) -> Iterator[str]:
    """Yield a sentence if progress is judged, and the nemesis has time for far longer faults."""
    nemesis = scenario.nemesis
    if nemesis is None or nemesis.bounded == "no" or scenario.liveness_deadline_us is None:
        return
    is_varied = "nemesis" in strategy_class(strategy).varied_keys(scenario)
    longest_us = ((is_varied and long_faults(scenario)) or nemesis).lasts_us[1]
    span_us = nemesis.until_us - nemesis.from_us
    if 2 * longest_us < span_us:
        every, low, high = map(unparse_duration, (max(span_us // 4, 1_000), span_us // 2, span_us))
        lasts = quote_setting(f'nemesis.lasts=["{low}","{high}"]')
        yield (
            f"long faults: none that the nemesis ended took over {unparse_duration(longest_us)}. "
            f"Search again with --set nemesis.every={every} --set {lasts}"
        )


def lacks_lasting_faults(scenario: Scenario) -> bool:
    """Return whether progress is judged, but only while all nodes are up and connected."""
    nemesis = scenario.nemesis
    if scenario.liveness_deadline_us is None or (nemesis and nemesis.bounded == "no"):
        return False
    if nemesis and nemesis.leaves and spare_nodes(scenario) and not is_healed_later(scenario):
        return False
    return not any(endless_faults(scenario, one) for one in scenario.possible_failed)
