"""Finds requests that are learned or executed twice, and tests whether they explain a violation.

That a repetition *could* explain the results proves nothing: it explains any stale read of a put.
So the run must also show that this very request changed a node's state twice, or that it is
the only repeated request, and that no order without a repetition gives the result.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.models import Model
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.cluster.check_selection import make_check_context
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.logs import log_and_index
from paxos_des.node.values import same_value
from paxos_des.node.values.classes import MAPPINGS
from paxos_des.report.charts.operations_chart import operations_of
from paxos_des.report.differences import value_at
from paxos_des.report.explanation.subject import RequestId, Subject
from paxos_des.report.explanation.watching import judged_us
from paxos_des.report.snapshots import ABSENT, ValuePath, is_same, is_variable, parts_of, scalars_in
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.story.story import Story
from paxos_des.sim.events import SendEvent

_TRIED_MAX, _SEARCH_STEPS_MAX = 10, 5_000
"""Requests that are tried, the last first, and the steps of the search for each."""


class RepeatedRequest(NamedTuple):
    """Two steps that act on the same request."""

    first: HandlerCall
    second: HandlerCall
    others: int
    """Further requests that have to be executed twice as well."""


def repeated_request(
    story: Story, violation: Violation, subject: Subject
) -> RepeatedRequest | None:
    """Return a request that has taken effect twice, if the results that clients have seen up to the
    violation are linearizable as soon as it may do so: alone, or else with all others of that kind.
    """
    scenario = story.run.scenario
    model = make_check_context(scenario).replica
    if violation.check != "linearizability" or model == "none":
        return None
    history = _up_to(operations_of(story.overview.exchanges, scenario), max(violation.evidence))
    wrong = max(history, key=lambda operation: operation.completed or 0)
    retried = [
        (acting[0], acting[-1], operation)
        for operation in history
        if len(acting := acting_on(story, operation.client, operation.sequence)) > 1
    ]
    retried.sort(key=lambda candidate: -candidate[1].number)
    shown = [one for one in retried if _changes_result_twice(story, subject, one[2], wrong)]
    del shown[_TRIED_MAX:]
    groups = (*([one] for one in shown), shown) if shown else ()
    group = next((one for one in groups if _explains(history, [it[2] for it in one], model)), [])
    if not group and len(retried) == 1 and _needs_repetition(history, wrong, model):
        group = retried if _explains(history, [it[2] for it in retried], model) else []
    if not group:
        return None
    first, second, _ = group[0]
    return RepeatedRequest(first, second, len(group) - 1)


def _explains(
    history: list[ClientOperation], repeated: list[ClientOperation], model: Model
) -> bool:
    again = [
        ClientOperation("again", number, one.operation, invoked=one.invoked)
        for number, one in enumerate(repeated)
    ]
    result = check_linearizability([*history, *again], model, steps_max=_SEARCH_STEPS_MAX)
    return result.verdict == "ok"


def _needs_repetition(history: list[ClientOperation], wrong: ClientOperation, model: Model) -> bool:
    """Return whether no operations, each taken once and in any order, give the wrong result. That
    rules out a stale read and a lost write.
    """
    optional = [
        ClientOperation("any", number, one.operation, invoked=0)
        for number, one in enumerate(history)
        if one is not wrong
    ]
    result = check_linearizability([*optional, wrong], model, steps_max=_SEARCH_STEPS_MAX)
    return result.verdict == "violated"


def _changes_result_twice(
    story: Story, subject: Subject, operation: ClientOperation, wrong: ClientOperation
) -> bool:
    """Return whether two steps for an operation change one value of a node, and that node later
    passes this value on as the `wrong` result.
    """
    request = RequestId(operation.client, operation.sequence)
    # If the operation writes that result, a counter that reaches the same number is no proof.
    is_written = any(same_value(wrong.result, one) for one in scalars_in(operation.operation))
    for response in _responses_to(story, subject, wrong):
        changed: set[ValuePath] = set()
        call: HandlerCall | None = response
        while call is not None:
            if call.kind == RESTART:  # an earlier change counts only if the value survives
                changed = {path for path in changed if _survives(call, path)}
            elif request in subject.decided_by(call) | subject.tokens_in(call.message):
                paths = {
                    update.path
                    for update in call.updates
                    if not is_written or _is_result(update.new, wrong)
                }
                for path in paths & changed:
                    # A process also assigns the parts of a request to its variables.
                    is_state = not is_variable(path[0]) or len(path) > 1 or not is_written
                    values = (value_at(state, path) for state in (response.before, response.after))
                    if is_state and any(_is_result(value, wrong) for value in values):
                        return True
                changed |= paths
            call = call.previous if changed or call.kind != RESTART else None
    return False


def _survives(restart: HandlerCall, path: ValuePath) -> bool:
    return is_same(value_at(restart.before, path), value_at(restart.after, path))


def _responses_to(
    story: Story, subject: Subject, operation: ClientOperation
) -> Iterator[HandlerCall]:
    """Yield the steps that respond with an operation's result, and those that they relay."""
    request = RequestId(operation.client, operation.sequence)
    for call in story.recorder.calls:
        for sent in call.replies:
            is_to_it = (sent.to[0], sent.message.sequence) == request
            if is_to_it and same_value(sent.message.result, operation.result):
                step = call
                yield step
                while step.source and step.is_from_peer and _relays(step, subject, operation):
                    step = step.source
                    yield step


def _relays(call: HandlerCall, subject: Subject, operation: ClientOperation) -> bool:
    """Return whether a step's message holds both a request and its result."""
    has_request = RequestId(operation.client, operation.sequence) in subject.tokens_in(call.message)
    message = call.message
    parts = message.values() if isinstance(message, MAPPINGS) else parts_of(message)
    return has_request and any(_is_result(part, operation) for part in parts)


def _is_result(value: object, operation: ClientOperation) -> bool:
    if value is ABSENT:  # as after a delete
        return operation.result is None
    return is_same(_as_lists(value), _as_lists(operation.result))


def _as_lists(value: object) -> object:
    """Return a value as a trace has it, which does not tell tuples from lists."""
    return list(map(_as_lists, value)) if isinstance(value, list | tuple) else value


def learned_again(calls: Sequence[HandlerCall], subject: Subject) -> dict[int, object]:
    """Return where a node learns a request that it has in another slot of the same log: that slot,
    by the index of the event.
    """
    first_slots: dict[tuple[object, ...], object] = {}
    found = {}
    for call in calls:
        for event in call.learned:
            log, _ = log_and_index(event.slot)
            requests = [one for one in subject.decided_in(event) if type(one) is RequestId]
            if len(requests) == 1:  # a value with several may be a whole state
                slot = first_slots.setdefault((call.node, log, *requests), event.slot)
                if slot != event.slot:
                    found[event.index] = slot
    return found


def _up_to(operations: list[ClientOperation], index: int) -> list[ClientOperation]:
    """Return the history as it is at an entry of the trace."""
    history = []
    for operation in operations:
        if operation.completed is not None and operation.completed <= index:
            history.append(operation)
        elif operation.invoked <= index:
            history.append(replace(operation, completed=None, result=None))
    return history


def acting_on(story: Story, client: str, number: int) -> list[HandlerCall]:
    arrivals = story.origins.arrivals(client, number)
    return [one for one in arrivals if one.at_us <= judged_us(story.run) and _acts(one)]


def _acts(call: HandlerCall) -> bool:
    """Return whether a step does more with a request than to respond to its client."""
    sent = {type(one.message) for one in call.outputs if type(one) is SendEvent}
    declines = {messages.Redirect, messages.Refusal}
    is_passed_on = bool(sent - declines - {messages.Reply})
    # A process that only declines a request still assigns it to a variable.
    updates = call.state_updates if sent & declines else call.updates
    return is_passed_on or bool(updates or call.kept)
