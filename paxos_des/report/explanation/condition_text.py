"""Prints the last conditions that a step has tested, under the steps where they say the most.

These are the step that completes a violation, and the one before its process last waited; the
proposal of a second value; the steady state of a stall; and a step that counts a doubtful quorum.
"""

from collections.abc import Iterator
from itertools import islice

from paxos_des.names import group_of
from paxos_des.report.explanation.findings import Findings
from paxos_des.report.explanation.ranking import counted_steps
from paxos_des.report.explanation.source_lines import place_of
from paxos_des.report.explanation.step_words import StepWords, name_for
from paxos_des.report.snapshots import ABSENT, is_same, snapshot_of
from paxos_des.report.steps.conditions import Operand, conditions_of
from paxos_des.report.steps.handler_calls import RESTART, START, HandlerCall
from paxos_des.report.steps.lookups import StatePlace
from paxos_des.report.steps.tracer import Read
from paxos_des.report.story.changes import first_lines
from paxos_des.report.value_text import truncate
from paxos_des.sim.link_words import join_names

_CONDITIONS_MAX, _OPERANDS_MAX, _CHANGES_MAX, _VALUE_SIZE, _TEST_SIZE = 4, 4, 4, 80, 160


def condition_lines(call: HandlerCall, found: Findings, words: StepWords) -> Iterator[str]:
    if call not in found.details:
        return
    trail, outputs = found.whiteboard, found.evidence
    if trail and call in trail.proposing:
        outputs = outputs | {it.index for it in call.sent if trail.slot_steps.is_for_slot(it.index)}
    conditions = conditions_of(found.details[call], outputs)
    conditions = [one for one in conditions if one.line.statement.file not in found.roles]
    if call in found.steady:
        conditions = conditions if call.is_idle else conditions[-1:]
    else:
        counted = counted_steps(call, found.story.origins)
        tallies = {StatePlace(call.node, path) for path in counted.values()}
        counting = [one for one in conditions if tallies & {it.read.place for it in one.operands}]
        if counted and _is_healthy_quorum([*counted, call], found):
            conditions, counting = [one for one in conditions if one not in counting], []
        if not found.is_decisive(call):
            is_relevant = call in trail.quorums if trail else call is not found.progress
            tested = found.tested_before.get(call, ())
            conditions = [one for one in conditions if one.line.statement in tested]
            conditions = conditions or (counting[-1:] if is_relevant else [])
    for line, operands in conditions[-_CONDITIONS_MAX:]:
        values = first_lines([_operand(call, one, words) for one in operands], _OPERANDS_MAX)
        test, outcome = truncate(line.statement.test_text, _TEST_SIZE), str(line.outcome).lower()
        yield f"`{test}` is {outcome}: {'; '.join(values)}  ({place_of(line.statement)})"


def _is_healthy_quorum(responses: list[HandlerCall], found: Findings) -> bool:
    """Return whether a majority has responded, each node once, to equal messages that the last
    step's node has sent since it started.
    """
    last, requests = responses[-1], [it.source.envelope for it in responses if it.source]
    sent = {one.index for step in last.earlier() for one in step.sent}
    for request in requests:
        if not (request and requests[0] and request.index in sent):
            return False
        if not is_same(snapshot_of(request.message), snapshot_of(requests[0].message)):
            return False
    group = found.story.run.scenario.groups.get(group_of(last.sender), ())
    voters = {it.sender for it in responses}
    has_own_vote = last.node in group and not any(it and last.node in it.to for it in requests)
    return len(voters) == len(responses) and 2 * (len(voters) + has_own_vote) > len(group)


def _operand(call: HandlerCall, operand: Operand, words: StepWords) -> str:
    read, assignment, copied = operand
    text = f"{read.expression.text} is missing"
    if read.value is not ABSENT:
        text = f"{read.expression.text} = {words.value_in(call, _VALUE_SIZE, read.value)}"
    notes = [f"set on line {assignment.statement.first}"] if assignment else []
    if copied:
        notes[0] += f" from {copied.expression.text}"
    if copied or not assignment:
        notes += _origin(call, copied or read, words)
    return f"{text} ({', '.join(notes)})" if notes else text


def _origin(call: HandlerCall, read: Read, words: StepWords) -> Iterator[str]:
    origins, place = words.story.origins, read.place
    if place is None or not place.path or call.kind in (START, RESTART):
        return
    if read.is_changed:  # name every change since the first message that the step counts
        counted, changes, shown = counted_steps(call, origins), ["in this step"], 1
        for step, is_exact in islice(origins.setters(place, call.number), _CHANGES_MAX):
            changes.append(f"in #{step.number}")
            if is_exact and step in counted:
                changes[-1] += f" by the {step.kind} from {name_for(call, step.sender)}"
                shown = len(changes)
        yield f"changed {join_names(changes[:shown][::-1])}"
    elif call.renews(place.path):  # before or after this read
        return
    elif (origin := origins.setter(place, call.number)) and origin.is_exact:
        yield from [f"last changed in #{origin.call.number}"] if origin.call.kind != START else ()
