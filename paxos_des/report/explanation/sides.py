"""Finds how each side of a disagreement came to its value, and what a stale reader last heard.

A side's value is followed back from the step that learns it, through the messages that carry it,
to the step in which it enters the protocol. A node on that path leads if it acts on the result of
an *election*: an earlier step that counts a peer's message towards a quorum, and thereby sets a
flag that the node now tests, or lets one of its processes advance. Names play no part in this.
"""

from collections.abc import Iterator, Sequence
from enum import Enum
from itertools import takewhile
from typing import NamedTuple

from paxos_des.report.differences import Update, overlap, value_at
from paxos_des.report.explanation.ranking import counted_steps, tallies_joined
from paxos_des.report.explanation.slot_steps import SlotSteps
from paxos_des.report.explanation.subject import RequestId, Subject, Tokens
from paxos_des.report.snapshots import ObjectCopy, ValuePath, is_same
from paxos_des.report.steps.conditions import finished_lines
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.steps.origins import Origins
from paxos_des.report.steps.tracer import FunctionCall
from paxos_des.report.story.story import Story
from paxos_des.report.wording import Entry

_HOPS_MAX = 12  # enough for a value that passes through three leaders
_HEARD_MAX, _RECENT_MAX = 2, 5
"""A summary shows two of the last five messages that a stale reader has received."""


class Side(NamedTuple):
    """The step in which a leader takes a value on, and the one that has made it the leader."""

    proposal: HandlerCall | None
    election: HandlerCall | None


def disagreeing_sides(
    learned: Sequence[Entry], story: Story, subject: Subject, slot_steps: SlotSteps
) -> Iterator[Side]:
    """Yield a side for each `learn` entry of a disagreement, in the order of the entries."""
    values = [subject.recorded_tokens(entry["value"]) for entry in learned]
    common = frozenset.intersection(*values) if values else frozenset()
    for entry, tokens in zip(learned, values, strict=True):
        decision = slot_steps.first_learning(entry["value"])
        if decision is None:
            continue
        distinct = (tokens - common) or tokens
        requests = frozenset(token for token in distinct if type(token) is RequestId)
        path = list(_path_of(requests or distinct, decision, subject))
        for call in (decision, *path):
            if election := election_before(call, story.origins):
                own = (step for step in reversed(path) if step.node == election.node)
                proposals = (step for step in own if step.number >= election.number)
                yield Side(next(proposals, None), election)
                break
        else:
            yield Side(path[-1] if path else None, None)


def _path_of(tokens: Tokens, last: HandlerCall, subject: Subject) -> Iterator[HandlerCall]:
    """Yield the steps that bring a value to the `last` one, going back in time."""

    def receives(call: HandlerCall) -> bool:
        return not tokens.isdisjoint(subject.tokens_in(call.message))

    def acquires(call: HandlerCall) -> bool:
        gains = (subject.gained(update) for update in call.state_updates)
        return not call.learned and any(not tokens.isdisjoint(gain) for gain in gains)

    call: HandlerCall | None = last
    for _ in range(_HOPS_MAX if tokens else 0):
        if call is None or not call.is_watched or (receives(call) and not call.is_from_peer):
            return
        if receives(call):
            call = call.source
        else:
            call = next(filter(acquires, _watched_before(call)), None)
        if call is not None and call.is_watched:
            yield call


def _watched_before(call: HandlerCall) -> Iterator[HandlerCall]:
    """Yield a node's earlier steps, the last first, including those before a restart."""
    while call.previous is not None and call.previous.is_watched:
        call = call.previous
        yield call


def election_before(call: HandlerCall, origins: Origins) -> HandlerCall | None:
    """Return the step that has elected a node, if the node acts on that in a step. A quorum that
    decides a value is an election only if there is no other.
    """
    tested = _tested_paths(call)
    frames = {part.frame_id for part in _functions_in(call) if part.lines[0].is_resumed}
    deciding = None
    for step in takewhile(lambda one: one.is_watched, call.earlier()):
        parts = [part for part in _functions_in(step) if part.frame_id in frames] if frames else []
        # Before a generator has started, another one may have had its id.
        frames -= {part.frame_id for part in parts if not part.lines[0].is_resumed}
        if not step.is_from_peer or step.kept:
            continue
        flags = (update for update in step.state_updates if _is_flag(update))
        sets_flag = any(_still_counts(update, call, tested) for update in flags)
        if (sets_flag or any(map(_advances, parts))) and _completes_quorum(step, origins):
            if not step.learned:
                return step
            if sets_flag and step.kind != call.kind:
                deciding = deciding or step
    return deciding


def _functions_in(step: HandlerCall) -> set[FunctionCall]:
    return {owner for owner, _ in finished_lines(step.code.calls)}


def _tested_paths(call: HandlerCall) -> set[ValuePath]:
    """Return what a step's conditions read, also in the functions that they call."""
    lines = [line for line in call.code.lines() if line.statement.is_condition]
    lines += [inner for line in lines for callee in line.calls for inner in callee.all_lines()]
    return {read.place.path for line in lines for read in line.reads if read.place}


def _is_flag(update: Update) -> bool:
    is_label = isinstance(update.new, bool | str | Enum) or update.old is None
    return not update.keys and (is_label or _changes_class(update))


def _changes_class(update: Update) -> bool:
    """Return whether a node swaps the object that handles its messages, as `role = Leader()`."""
    return type(update.old) is type(update.new) is ObjectCopy


def _still_counts(flag: Update, call: HandlerCall, tested: set[ValuePath]) -> bool:
    """Return whether a later step finds a flag as it was set, and depends on it."""
    present = value_at(call.before, flag.path)
    if type(flag.new) is type(present) is ObjectCopy:
        is_used = any(overlap(flag.path, place.path) for place in call.code.places())
        return is_used and present.name == flag.new.name
    is_tested = any(path and overlap(flag.path, path) for path in tested)
    return is_tested and is_same(present, flag.new)


def _advances(generator: FunctionCall) -> bool:
    """Return whether a generator starts, or moves on to another `yield`."""
    first, last = generator.lines[0], generator.lines[-1]
    has_moved = not first.is_resumed or first.statement is not last.statement
    return has_moved and generator.ends == "yields"


def _completes_quorum(step: HandlerCall, origins: Origins) -> bool:
    """Return whether a step tallies its message, or handles a response to its own broadcast."""
    response = step.source
    if response and response.source and response.sender == step.node:
        kind = type(response.message)
        asked = {to for it in response.source.sent if type(it.message) is kind for to in it.to}
        if len(asked) > 1:
            return True
    return bool(tallies_joined(step) or counted_steps(step, origins))


def last_heard(reply: HandlerCall, origins: Origins) -> list[HandlerCall]:
    """Return the last steps up to a reply in which its node handles another server's message, the
    latest first. Of those that do the same for the same sender, such as heartbeats, one is enough.
    """
    steps = (call for call in origins.of_node[reply.node] if call.number <= reply.number)
    received = [call for call in steps if call.is_from_peer and call.sender != call.node]
    heard: dict[object, HandlerCall] = {}
    for call in reversed(received[-_RECENT_MAX:]):
        heard.setdefault((call.sender, call.shape), call)
    return list(heard.values())[:_HEARD_MAX]
