"""Tests whether a request that is executed twice explains a violation of linearizability."""

from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.cluster.check_selection import make_check_context
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import InputError
from paxos_des.node.runtime import messages
from paxos_des.report.charts.operations_chart import operations_of
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.sim.events import SendEvent

_TRIED_MAX, _SEARCH_STEPS_MAX = 10, 5_000
"""Requests that are tried, the last first, and the steps of the search for each."""


class RepeatedRequest(NamedTuple):
    """Two steps that act on the same request."""

    first: HandlerCall
    second: HandlerCall
    needs_retries: bool
    """Whether the same schedule passes with `client_retries = "off"`."""


def repeated_request(story: Story, violation: Violation) -> RepeatedRequest | None:
    """Return a request on which nodes act twice, if the results that clients have seen up to the
    violation are linearizable as soon as it may take effect twice.
    """
    scenario = story.run.scenario
    model = make_check_context(scenario).replica
    if violation.check != "linearizability" or model == "none":
        return None
    history = _up_to(operations_of(story.overview.exchanges, scenario), max(violation.evidence))
    candidates = []
    for operation in history:
        arrivals = story.origins.arrivals(operation.client, operation.sequence)
        acting = [one for one in arrivals if one.at_us <= violation.time_us and _acts(one)]
        if len(acting) > 1:
            candidates.append((acting[0], acting[-1], operation))
    candidates.sort(key=lambda candidate: -candidate[1].number)
    for first, second, operation in candidates[:_TRIED_MAX]:
        again = ClientOperation("again", 0, operation.operation, invoked=operation.invoked)
        result = check_linearizability([*history, again], model, steps_max=_SEARCH_STEPS_MAX)
        if result.verdict == "ok":
            is_retry = first.message_id != second.message_id
            return RepeatedRequest(first, second, is_retry and _passes_without_retries(story.run))
    return None


def _up_to(operations: list[ClientOperation], index: int) -> list[ClientOperation]:
    """Return the history as it is at an entry of the trace."""
    history = []
    for operation in operations:
        if operation.completed is not None and operation.completed <= index:
            history.append(operation)
        elif operation.invoked <= index:
            history.append(replace(operation, completed=None, result=None))
    return history


def _acts(call: HandlerCall) -> bool:
    """Return whether a step does more with a request than to answer or redirect its client."""
    sent = (one.message for one in call.outputs if type(one) is SendEvent)
    is_passed_on = any(type(one) not in (messages.Reply, messages.Redirect) for one in sent)
    return is_passed_on or bool(call.updates)


def _passes_without_retries(run: Run) -> bool:
    with suppress(InputError), quiet_nodes():  # the setting may not fit the scenario
        scenario = run.scenario.replace(client_retries="off")
        checks = ("linearizability",)
        return (
            simulate(scenario, seed=run.seed, schedule=run.overrides, checks=checks).verdict == "ok"
        )
    return False
