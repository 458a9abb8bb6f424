"""Tells a fix from code that only stops answering, which violates no safety check either.

A correct protocol may wait for ever under the faults of a failure, for example if it never resends.
So it is only asked for answers in runs without loss, and only for those that it gave with the bug.
`fixes.deadlocks` judges runs with losses and faults.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain

from paxos_des.cluster.overrides import fault_of
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, NotSimulatedError, short_repr
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.script_rules import possible_takers
from paxos_des.search.failures.failure import BEFORE_SHRINKING, NO_ANSWER, Failure
from paxos_des.search.failures.fairness import calm_scenario
from paxos_des.search.failures.similar_runs import OtherBugs, scenario_as_found

SEEDS = 3
"""An answer has to come in one of so many runs."""
REQUESTS_PER_CLIENT = 10
"""They have at most so many requests."""
RESTART_US, REQUEST_US, END_US = 3_000_000, 5_000_000, 15_000_000
"""When a cluster is idle and nodes restart, when clients ask again, and the shortest horizon."""
PATIENCE_MAX_US = 600_000_000
"""Clients wait for as long as the scenario's horizon, up to this time."""
_CRASHES = ("crash", "crash-loop", "power-loss")
_MOST, _AFTER_RESTART = "most requests", "requests after a restart"


def unanswered(failure: Failure, others: OtherBugs) -> list[str]:
    """Return in words what gets no answer any more."""
    excused = failure.found.get(NO_ANSWER)
    return _unanswered(failure, excused if type(excused) is list else [], others)


def with_unanswered_noted(failure: Failure) -> Failure:
    """Return a failure that notes what its protocol does not answer, although it raises nothing."""
    with suppress(InputError, NotSimulatedError):
        if missing := _unanswered(failure, []):
            return replace(failure, found=failure.found | {NO_ANSWER: missing})
    return failure


def calm_runs(failure: Failure, others: OtherBugs | None, *checks: str) -> Iterator[Run]:
    """Yield runs of the scenario in which a failure was found, without its faults and losses."""
    scenario, found = _calm_scenario_of(failure), failure.original or failure
    operations = tuple(one for one in found.schedule if one.key.kind == "operation")
    checks = others.checks(*checks) if others else checks
    for seed in range(SEEDS):
        run = failure.simulate(
            scenario, () if seed else operations, seed=seed, checks=checks, record="nothing"
        )
        if others:
            others.note(run, found)
        yield run


def _calm_scenario_of(failure: Failure) -> Scenario:
    found = scenario_as_found(failure)
    is_known = failure.original is not None or BEFORE_SHRINKING in failure.found
    if not is_known and found.to_dict().get("max_slots") == 1:  # shrinking may have set this limit
        found = found.derive(max_slots="unbounded")
    # Only from before shrinking is it known that the check could judge beside the failed nodes.
    return calm_scenario(found, heals=is_known).derive(
        requests=min(found.requests, REQUESTS_PER_CLIENT * found.clients),
        drop=0,
        liveness_deadline=None,
        horizon_us=max(found.horizon_us, END_US),
    )


def _unanswered(
    failure: Failure, excused: list[object], others: OtherBugs | None = None
) -> list[str]:
    scenario = failure.scenario
    has_requests = scenario.requests or scenario.scripted_requests
    if not (has_requests and scenario.definition.client_habits.gets_answers):
        return []
    calm = calm_runs(failure, others)
    first = next(calm)
    asked = {_kind_of(one.operation) for one in first._client_history} | {_MOST}
    missing = {one for one in asked if one not in excused}
    for run in chain((first,), calm):
        # With `learned`, a scenario asks for values to be learned, and not for answers.
        if run.first_violation or (run.finished and run.scenario.stop_when == "learned"):
            return []
        answered = [one for one in run._client_history if one.type == "ok"]
        missing -= {_kind_of(one.operation) for one in answered} - {_MOST}
        if 2 * len(answered) >= (run.scenario.requests or len(run._client_history)):
            missing.discard(_MOST)
        if not missing:
            break
    if _AFTER_RESTART not in excused and not _answers_after_restart(failure, others):
        missing.add(_AFTER_RESTART)
    return sorted(missing)


def _answers_after_restart(failure: Failure, others: OtherBugs | None) -> bool:
    """Return whether a cluster still answers when the nodes that crash in a failure have restarted,
    one after another, while no request was open.
    """
    roles, scenario = failure.scenario.roles, _calm_scenario_of(failure)
    happened = (*failure.scenario.faults, *map(fault_of, failure.schedule))
    crashes = [one for one in happened if one is not None and one.kind in _CRASHES]
    if any(one.duration_us is None for one in crashes):
        others = None  # the protocol need not be made for restarts
    crashed = {
        name
        for fault in crashes
        for node in possible_takers(failure.scenario, fault.trigger)
        for name in roles.nodes(fault.taken_by(node), roles.leaders[-1])
    }
    names = [name for name in scenario.roles.servers if name in crashed]
    if not names:
        return True
    gap_us = (REQUEST_US - RESTART_US) // len(names)
    faults = (
        *(one for one in scenario.faults if one.kind != "request"),
        *(
            Fault(RESTART_US + place * gap_us, "crash", (name,), duration_us=1_000)
            for place, name in enumerate(names)
        ),
    )
    # A correct node may wait after a restart, such as for a lease to end. So one run asks late.
    patience_us = min(scenario.horizon_us, PATIENCE_MAX_US)
    for seed, asked_us in enumerate((*[REQUEST_US] * (SEEDS - 1), patience_us)):
        requests = (Fault(asked_us, "request", (name,)) for name in scenario.client_names)
        variant = scenario.derive(
            requests=min(scenario.requests, scenario.clients),
            faults=(*faults, *requests),
            stop_when="answered",
            grace_period_us=asked_us + 1,
            horizon_us=asked_us + patience_us,
        )
        checks = others.checks() if others else ()
        run = failure.simulate(variant, (), seed=seed, checks=checks, record="nothing")
        if others:
            others.note(run, failure.original or failure)
        history = run._client_history
        if run.first_violation or any(it.type == "ok" and it.at_us > REQUEST_US for it in history):
            return True
    return False


def _kind_of(operation: object) -> str:
    """Return the name of an operation in quotes, such as `'get'` for `("get", "k1")`."""
    if hasattr(operation, "_fields"):
        return repr(type(operation).__name__)
    first = operation[0] if isinstance(operation, tuple | list) and operation else operation
    return short_repr(first) if isinstance(first, str) and first.isalpha() else _MOST
