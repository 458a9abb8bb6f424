"""Tells a fix from code that only stops answering, which violates no safety check either.

A correct protocol may wait for ever under the faults of a failure. So each kind of operation only
has to be answered in some run, if need be in one without faults.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain

from paxos_des.errors import InputError, NotSimulatedError
from paxos_des.failure.failure import Failure
from paxos_des.failure.fairness import calm_scenario
from paxos_des.simulation.run import Run

SEEDS = 3
"""Number of runs without faults."""
REQUESTS_PER_CLIENT = 30
"""They have at most so many requests."""
_NEVER_ANSWERED = "never answered"
"""In `found`, the kinds of operation that had no answer with the bug, either."""


def unanswered_kinds(failure: Failure, run: Run) -> list[str]:
    """Return the kinds of operation that clients send in a run of the failure, and that get no
    answer in any run, although they did with the bug.
    """
    excused = failure.found.get(_NEVER_ANSWERED)
    kinds = _kinds(run, "invoke") - set(map(str, excused) if type(excused) is list else ())
    return _never_answered(kinds, chain((run,), calm_runs(failure)))


def with_unanswered_noted(failure: Failure) -> Failure:
    """Return a failure that notes which kinds of operation its protocol does not answer anyway."""
    with suppress(InputError, NotSimulatedError):
        calm = calm_runs(failure, checks=())
        first = next(calm)
        if first.first_violation is None:  # after an exception, nothing is answered
            kinds = _kinds(first, "invoke") | _kinds(failure.replay("nothing"), "invoke")
            if never := _never_answered(kinds, chain((first,), calm)):
                return replace(failure, found=failure.found | {_NEVER_ANSWERED: never})
    return failure


def calm_runs(failure: Failure, checks: tuple[str, ...] | None = None) -> Iterator[Run]:
    """Yield runs of the scenario in which a failure was found, without its faults."""
    found = failure.original or failure
    # Only with an original is it known that the check could judge beside the failed nodes.
    scenario = calm_scenario(found.scenario, heals=failure.original is not None)
    requests = min(scenario.requests, REQUESTS_PER_CLIENT * scenario.clients)
    scenario = scenario.replace(requests=requests, horizon_us=max(scenario.horizon_us, 10**7))
    operations = tuple(one for one in found.schedule if one.key.kind == "operation")
    for seed in range(SEEDS):
        yield failure.simulate(
            scenario, () if seed else operations, seed=seed, checks=checks, record="nothing"
        )


def _never_answered(kinds: set[str], runs: Iterable[Run]) -> list[str]:
    for run in runs if kinds else ():
        kinds = kinds - _kinds(run, "ok")
        # With `learned`, a scenario asks for values to be learned, and not for answers.
        if not kinds or (run.finished and run.scenario.stop_when == "learned"):
            return []
    return sorted(kinds)


def _kinds(run: Run, event: str) -> set[str]:
    if not run.scenario.definition.client_habits.gets_answers:
        return set()
    return {_kind_of(one.operation) for one in run.client_history if one.type == event}


def _kind_of(operation: object) -> str:
    """Return the name of an operation, such as `get` for `("get", "k1")`, or else `request`."""
    if hasattr(operation, "_fields"):
        return type(operation).__name__
    first = operation[0] if isinstance(operation, tuple | list) and operation else operation
    return first if isinstance(first, str) and first.isalpha() else "request"
