"""The diagnostics of an exploration. Its nodes run outside a `Simulation`, so one ordinary run
supplies those about their code.
"""

from paxos_des.cluster.guard.dropped_calls import watching_calls
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.idle_settings.watch import IdleSettings, SettingsWatch
from paxos_des.cluster.run import simulate
from paxos_des.errors import InputError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.exploring.scope import Scope
from paxos_des.support.diagnostic_kinds import ALL, KINDS
from paxos_des.support.diagnostics import Collector, Diagnostic

HORIZON_MAX_US = 20_000_000
"""That of the default scenario."""


def watch_of_params(scenario: Scenario) -> SettingsWatch:
    """Watch only `params`. Most other keys mean something else without a clock."""
    watch = SettingsWatch(scenario)
    watch.open = [one for one in watch.open if one.subject.startswith("params.")]
    return watch


def of_ordinary_run(wanted: Scenario, scope: Scope, watch: SettingsWatch) -> list[Diagnostic]:
    """Simulate the scope once. Do so after its search, which this run could otherwise affect."""
    collector, horizon_us = Collector("explore"), min(wanted.horizon_us, HORIZON_MAX_US)
    try:
        with watch.watching(), watching_calls("all"), quiet_nodes():
            scenario = scope.scenario.replace(stop_when=wanted.stop_when, horizon_us=horizon_us)
            run = simulate(scenario, record="nothing", checks=("no-exceptions",))
    except InputError:
        return []
    # What holds only if all schedules show it is for the search to tell.
    collector.add_run(one for one in run._node_diagnostics if KINDS[one.kind].runs < ALL)
    return [*IdleSettings([watch]).diagnostics(), *collector.holding()]
