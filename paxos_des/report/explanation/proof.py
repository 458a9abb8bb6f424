"""Finds the calls with which an explanation begins, for each kind of violation."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from types import CodeType

from paxos_des.checks.check import Violation
from paxos_des.names import NODE_NAME, invariant_name
from paxos_des.node.runtime.own_methods import eventually_of
from paxos_des.report.differences import ABSENT
from paxos_des.report.explanation.dependencies import used_updates
from paxos_des.report.explanation.handler_calls import (
    CHECK,
    OTHER,
    START,
    CallRecorder,
    HandlerCall,
)
from paxos_des.report.explanation.subject import Subject
from paxos_des.report.story.story import Story
from paxos_des.scenario.scenario import Scenario

Weighted = Iterator[tuple[HandlerCall, float]]
CERTAIN = 2.0
"""The weight of a call that is shown in any case."""
_REPEATS_MIN = 3


def calls_of_evidence(violation: Violation, story: Story, recorder: CallRecorder) -> Weighted:
    """Yield the calls that a check names; for the answer to a client, the call that has sent it."""
    calls: dict[HandlerCall, None] = {}
    for index in reversed(violation.evidence):
        call = recorder.owner(index)
        if call is not None and call.is_of_client:
            call = call.source if story.entries[index]["event"] == "complete" else None
        if call is not None:
            calls[call] = None
    second = 0.9 if violation.check == "linearizability" else 1.5
    for place, call in enumerate(calls):
        yield call, second * 0.7 ** (place - 1) if place else CERTAIN


def calls_of_missing_key(violation: Violation, calls: Sequence[HandlerCall]) -> Weighted:
    """Yield where the node of the last call has last deleted the key of its KeyError."""
    for call in calls[-1].earlier() if calls and violation.exception == "KeyError" else ():
        keys = (one.path[-1] for one in call.updates if one.new is ABSENT)
        if any(f"KeyError: {key!r} (" in violation.message for key in keys):
            yield call, 1
            return


def calls_concerned(
    violation: Violation, story: Story, recorder: CallRecorder
) -> list[HandlerCall]:
    """Return the calls up to a violation. If a node does not recover, these are only its own since
    it has begun to, and those that its messages lead to.
    """
    calls = [one for one in recorder.calls if one.at_us <= violation.time_us]
    starts = (at for at in violation.evidence if story.entries[at]["event"] == "recovering")
    first = recorder.owner(next(starts, -1))
    if first is None or violation.check != "liveness":
        return calls
    found: dict[HandlerCall, None] = {}
    for call in calls[first.number :]:
        if call.node == first.node or (call.is_from_peer and call.source in found):
            found[call] = None
    return list(found)


def names_in_check(scenario: Scenario, check: str) -> frozenset[str]:
    """Return the names that the code of an invariant, or a function of `eventually`, has."""
    classes = scenario.definition.classes
    functions = (one for kind in classes for one in (*kind.invariants, *eventually_of(kind)))
    codes = [getattr(one, "__code__", None) for one in functions if invariant_name(one) == check]
    names: set[str] = set()
    for code in filter(None, codes):
        names.update(code.co_names, (one for one in code.co_consts if isinstance(one, str)))
        codes += (one for one in code.co_consts if isinstance(one, CodeType))
    return frozenset(names)


def calls_of_invariant(
    violation: Violation, names: frozenset[str], calls: Sequence[HandlerCall], subject: Subject
) -> Weighted:
    """Yield the calls that have made the values which an invariant reads. It names no value, so the
    subject becomes the first decided one that the last node lacks and what that has changed.
    """
    last, named = calls[-1], NODE_NAME.findall(violation.message)
    held = subject.tokens_in(last.after)
    known = {one.slot for call in calls if call.node == last.node for one in call.learned}
    news = [call for call in calls if any(one.slot not in known for one in call.learned)]
    for call in sorted(news, key=lambda one: subject.decided_by(one) <= held)[:1]:
        subject.tokens |= subject.decided_by(call) - held or subject.decided_by(call)
        yield call, 0.95
    for update in (one for one in last.updates if names.issuperset(one.words)):
        subject.slots.update(key for key in update.keys[:1] if type(key) is int)
        if not isinstance(update.new, str):  # a role or a status
            subject.tokens |= subject.gained(update) | subject.removed(update)
    for call in calls:  # an invariant may remember that another node has done the same
        is_alike = call.node != last.node and call.shape[::2] == last.shape[::2]
        if is_alike and call.node in named and call.updates:
            yield call, 0.95
    for node, call in {one.node: one for one in calls}.items():
        end = HandlerCall(call.number, node, call.at_us, call.event, OTHER, call, is_watched=False)
        for earlier, update in used_updates(end, names, subject):
            if earlier.kind != START:
                yield (
                    earlier,
                    (0.9 if node in named else 0.7) * (1 if subject.is_about(update) else 0.8),
                )


def last_progress(calls: Sequence[HandlerCall], names: frozenset[str]) -> HandlerCall | None:
    """Return the last call in which a node first learns a slot, first answers a request, or first
    has a certain value under some `names`.
    """
    seen, last = set[object](), None
    for call in calls:
        done = {
            *((call.node, one.slot) for one in call.learned),
            *((one.to, one.message.sequence) for one in call.replies),
            *((call.node, it.path, repr(it.new)) for it in call.updates if names >= {*it.words}),
        }
        last = last if done <= seen or not call.previous else call
        seen |= done
    return last


def repeated_calls(
    calls: Sequence[HandlerCall], since: HandlerCall | None
) -> dict[HandlerCall, int]:
    """Return the last of each group of calls in which a node does the same again and again, with
    the size of the group.
    """
    groups = defaultdict[object, list[HandlerCall]](list)
    for call in calls:
        if (
            not call.is_of_client
            and call.kind != CHECK
            and (since is None or call.number > since.number)
        ):
            groups[call.node, call.kind, call.sender].append(call)
    return {group[-1]: len(group) for group in groups.values() if len(group) >= _REPEATS_MIN}


def calls_of_stall(
    calls: Sequence[HandlerCall], repeated: dict[HandlerCall, int], subject: Subject
) -> Weighted:
    """Yield what repeats, where the missing value has got to, and each node's last other change."""
    for call in repeated:
        is_about = subject.is_in(call.message) or subject.output_of(call) & subject.tokens
        yield call, 0.99 if is_about else 0.9 if call.is_from_peer or call.outputs else 0.5
    routine = {(one.node, one.shape) for one in repeated}
    changing = [
        one
        for one in calls
        if one.previous and one.updates and (one.node, one.shape) not in routine
    ]
    yield from ((call, 0.8) for call in {one.node: one for one in changing}.values())
    about = [one for one in changing if any(map(subject.is_about, one.updates))]
    asked = [one for one in calls if not one.is_from_peer and subject.is_in(one.message)]
    yield from ((call, 0.95) for call in (*(about or asked)[:1], *about[-1:]))
