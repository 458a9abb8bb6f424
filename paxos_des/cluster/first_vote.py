"""Shows who votes in a protocol, for a run in which faults have prevented every vote."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from paxos_des.cluster.guard.breakpoints import skipping_breakpoints
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.errors import InputError
from paxos_des.node.runtime.vote_reports import RecordedVote
from paxos_des.scenario.calm import calm_scenario
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.events import EmitEvent, TimerEvent
from paxos_des.sim.trace import Trace, observe_all_data
from paxos_des.support.code_caches import code_cache
from paxos_des.support.diagnostics import reporting

REQUESTS = 30
"""Enough to include a write, and to fill a batch."""
EVENTS_MAX = 12_000
"""Enough for an election that counts ticks. A protocol that never votes may use them all."""


@reporting(is_silent=True)
def first_vote(scenario: Scenario, make_simulation: Callable[..., Any]) -> RecordedVote | None:
    """Return the first vote that the scenario's nodes report without faults, if any.
    `make_simulation` is the class `Simulation`, whose module imports this one.
    """
    requests = REQUESTS if scenario.total_requests else 0
    with suppress(InputError):  # the protocol may need keys that a calm run lacks
        calm = calm_scenario(
            scenario, clients=scenario.clients, requests=requests, max_in_flight=1, horizon="1h",
            stop_when="horizon",
        )  # fmt: skip
        return _first_vote(calm, make_simulation)
    return None


@code_cache(maxsize=32)
@skipping_breakpoints()
def _first_vote(calm: Scenario, make_simulation: Callable[..., Any]) -> RecordedVote | None:
    votes: list[RecordedVote] = []
    trace = Trace("nothing")

    def on_vote(entry: EmitEvent) -> None:
        votes.append(entry.what)
        simulation.env.stop()

    def limit_events(_: object) -> None:
        if trace.events > EVENTS_MAX:
            simulation.env.stop()

    trace.observe(RecordedVote, on_vote)
    observe_all_data(trace.observers, limit_events)
    trace.observe(TimerEvent, limit_events)
    with SettingsWatch(calm).watching():
        simulation = make_simulation(
            calm, ChoiceSource(0), trace, ("no-exceptions",), is_quiet=True
        )
        with simulation:
            simulation.run()
    return votes[0] if votes else None
