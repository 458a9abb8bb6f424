"""Counts the short runs in which code leaves requests waiting.

A correct protocol may wait for ever, for example if it never resends. So a shrunk failure notes how
often the code with the bug does, and `fixes.deadlocks` compares a fix with that. The note has only
a few runs, so they are harsh: most deadlocks then show in many of them.
"""

from contextlib import suppress
from dataclasses import replace
from typing import Annotated

import msgspec

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run, require_simulated, simulate
from paxos_des.errors import InputError, NotSimulatedError, ScenarioError
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.search.failures.failure import DEFAULT_SEARCH, PROGRESS, Failure
from paxos_des.search.failures.similar_runs import ReplayBudget, as_searched
from paxos_des.search.failures.size_limits import limit_trace
from paxos_des.sim.events import CompleteEvent, InvokeEvent, TimerEvent

SEEDS_MAX = 256
NOTED_EVENTS = 4_000
"""Events of the runs that a failure notes: about a tenth of a second."""
START_EVENTS = 50
"""Starting a run counts as so many events."""
SILENT_TIMERS = 200
"""A run ends if its requests have waited through so many timers after the nemesis."""
REQUESTS, FAULTS, LOSS = 3, 4, 0.25
"""A short run has so many requests, or one for each client. It has so many steps of the nemesis,
and at least this rate of loss if its scenario has any."""
TRIES = 4
"""A client that does not retry gets so many requests for each: some find no leader."""
NOT_NEEDED = "not needed"
"""A user writes this in place of the note if a fix is meant to wait."""


class Sample(msgspec.Struct, frozen=True):
    """Which of the seeds below `seeds` left requests waiting. Version 0.6 noted whole runs."""

    seeds: Annotated[int, msgspec.Meta(ge=0, le=SEEDS_MAX)] = 0
    stuck: Annotated[list[int], msgspec.Meta(max_length=SEEDS_MAX)] = []
    undecided: list[int] = []
    short: bool = False

    @property
    def judged(self) -> int:
        return max(self.seeds - len(self.undecided), len(self.stuck))

    def __str__(self) -> str:
        runs = pluralize(self.judged, "short run" if self.short else "seed")
        return f"{len(self.stuck) or 'none'} of {runs}"


def expects_answers(scenario: Scenario) -> bool:
    return bool(scenario.total_requests) and scenario.definition.client_habits.gets_answers


def with_progress_noted(failure: Failure) -> Failure:
    """Return a failure that notes the short runs of a user's code with its bug."""
    scenario = as_searched(failure).scenario
    # A variant that the default search has found has to meet the deadlines of that search anyway.
    is_drawn = scenario.definition.draws_scenarios and DEFAULT_SEARCH in failure.found
    if PROGRESS in failure.found or is_drawn:
        return failure
    if not (scenario.has_user_code and expects_answers(scenario)):
        return failure
    with suppress(InputError, NotSimulatedError):
        sample = take_sample(scenario, NOTED_EVENTS, is_short=True)
        failure = replace(failure, found=failure.found | {PROGRESS: msgspec.to_builtins(sample)})
    return failure


def noted_sample(failure: Failure) -> Sample | None:
    try:
        return msgspec.convert(failure.found.get(PROGRESS), Sample)
    except msgspec.ValidationError:  # there is no note, or a damaged one
        return None


def sampled_scenario(scenario: Scenario, *, is_short: bool) -> Scenario:
    """Return the scenario of a sample. Its runs end when all requests are answered."""
    stop_when = "answered" if scenario.stop_when == "horizon" else scenario.stop_when
    scenario = scenario.derive(default_seed=None, stop_when=stop_when)
    if not is_short:
        return scenario
    requests = max(REQUESTS, scenario.clients)
    if scenario.client_retries == "off":
        requests *= TRIES
    keys: dict[str, object] = {"requests": min(scenario.requests, requests)}
    if scenario.drop:
        keys["drop"] = max(scenario.drop, LOSS)
    if (nemesis := scenario.nemesis) is not None:
        until_us = min(nemesis.until_us, nemesis.from_us + FAULTS * nemesis.every_us)
        keys["nemesis"] = msgspec.structs.replace(nemesis, until_us=until_us)
    with suppress(ScenarioError):  # other keys may need the values as they are
        return scenario.derive(**keys)
    return scenario


def take_sample(searched: Scenario, events: int, *, is_short: bool) -> Sample:
    """Run the first seeds of a scenario, until they have had so many events."""
    scenario = sampled_scenario(searched, is_short=is_short)
    budget = ReplayBudget(events, START_EVENTS)
    seeds, stuck, undecided = 0, [], []
    while not budget.is_spent and seeds < SEEDS_MAX:
        run = run_until_silent(scenario, seeds)
        if run.first_violation is not None:  # a node has raised an exception
            undecided.append(seeds)
        elif is_waiting(run):
            stuck.append(seeds)
        budget.charge(run.stats.events)
        seeds += 1
    return Sample(seeds, stuck, undecided, is_short)


def run_until_silent(scenario: Scenario, seed: int) -> Run:
    """Run a seed without checks, so that it goes on after a bug. See `SILENT_TIMERS`."""
    with quiet_nodes():
        run = simulate(
            scenario, seed=seed, schedule=(), record="nothing", checks=(), extend=_end_when_silent
        )
    return require_simulated(run)


def is_waiting(run: Run) -> bool:
    """Return whether a run has ended unfinished, or clients have given up their last requests."""
    if run.scenario.client_retries == "on" or not run.finished:
        return not run.finished
    ends = [one.type for one in run._client_history if one.type != "invoke"]
    return "ok" not in ends[len(ends) * 2 // 3 :]


def _end_when_silent(cluster: Cluster) -> None:
    nemesis, stop = cluster.scenario.nemesis, cluster.env.stop
    calm_us = 0 if nemesis is None else nemesis.until_us
    open_requests = silent_timers = 0

    def on_invoke(_: InvokeEvent) -> None:
        nonlocal open_requests
        open_requests += 1

    def on_complete(_: CompleteEvent) -> None:
        nonlocal open_requests, silent_timers
        open_requests, silent_timers = open_requests - 1, 0

    def on_timer(event: TimerEvent) -> None:
        nonlocal silent_timers
        if open_requests and event.time_us >= calm_us:
            silent_timers += 1
            if silent_timers == SILENT_TIMERS:
                stop()

    limit_trace(cluster)
    cluster.trace.observe(InvokeEvent, on_invoke)
    cluster.trace.observe(CompleteEvent, on_complete)
    cluster.trace.observe(TimerEvent, on_timer)
