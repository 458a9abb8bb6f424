"""Finds the calls in which something happens that few calls of a correct protocol do.

None of this proves a bug. It only makes a step more likely to be shown.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, NamedTuple

from paxos_des.names import NodeId
from paxos_des.report.differences import (
    ABSENT,
    Update,
    describe_path,
    order_of,
    updates_between,
    value_at,
)
from paxos_des.report.explanation.dependencies import is_decision
from paxos_des.report.explanation.handler_calls import RESTART, HandlerCall
from paxos_des.report.explanation.subject import RequestId, Subject
from paxos_des.report.snapshots import opened, parts_of
from paxos_des.report.value_text import describe_data
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import DuplicateEvent

REMARKABLE = 0.65
"""A step shows its heaviest remark about its cause, if that has at least this weight."""
_MOSTLY = 3
"""A value rises if it goes up so many times more often than down."""


class Oddity(NamedTuple):
    """`weight` is mostly 0.75 to 0.95. `remark` is printed before the `update`, which is one of the
    call's; without that, after the cause of the call.
    """

    call: HandlerCall
    weight: float
    update: Update | None = None
    remark: str = ""
    earlier: HandlerCall | None = None  # the call that it is in conflict with


def oddities_of(calls: Sequence[HandlerCall], subject: Subject) -> Iterator[Oddity]:
    yield from _lost_values(calls, subject)
    yield from _lost_in_crashes(calls, subject)
    yield from _held_twice(calls, subject)
    yield from _lowered(calls)
    for find in (_old_answers, _kept_answers, _lower_fields, _late_messages):
        yield from find(calls)


def _lost_values(calls: Sequence[HandlerCall], subject: Subject) -> Iterator[Oddity]:
    """Yield where an attribute no longer has a decided value. That is normal if the node passes it
    on in that call, and for an attribute which keeps few of its values, as a queue does.
    """
    decided = subject.tokens.union(*map(subject.decided_by, calls))
    gains, losses, found = Counter[str](), Counter[str](), []
    last_gain: dict[Hashable, int] = {}
    for call in (one for one in calls if one.kind != RESTART):
        for update in call.lasting_updates:
            name, lost = update.path[0], subject.removed(update) & decided
            lost = lost and lost - subject.tokens_in(call.after.get(name))
            gains[name] += len(subject.gained(update) & decided)
            last_gain |= {(call.node, name, one): call.number for one in subject.gained(update)}
            losses[name] += len(lost)
            if lost := lost and lost - subject.output_of(call):
                found.append((call, update, lost))
    for call, update, lost in found:
        name = update.path[0]
        weight = 1 if lost & subject.tokens else 0.7
        weight *= 1 if 3 * losses[name] <= 2 * gains[name] else 0.7
        weight *= 1 if lost - subject.tokens_in(call.after) else 0.85
        is_back = all(last_gain.get((call.node, name, one), 0) > call.number for one in lost)
        weight *= 0.85 if is_back else 1
        if any(type(one) is type(call.message) for one in (update.old, *parts_of(update.old))):
            yield Oddity(call, weight)  # it has chosen among answers, and now deletes them
        else:
            requests = sorted(one for one in lost & subject.tokens if type(one) is RequestId)
            yield Oddity(
                call,
                weight,
                update,
                "".join(f"drops {subject.spelled(one)}" for one in requests[:1]),
            )


def _lost_in_crashes(calls: Sequence[HandlerCall], subject: Subject) -> Iterator[Oddity]:
    for call in (one for one in calls if one.kind == RESTART):
        for update in call.updates:
            if update.old is not ABSENT:
                yield Oddity(call, 0.9 if subject.is_about(update) else 0.85, update)


def _held_twice(calls: Sequence[HandlerCall], subject: Subject) -> Iterator[Oddity]:
    seen: set[Hashable] = set()  # other nodes only copy it
    for call in calls:
        for update in (one for one in call.updates if type(one.new) is list):
            for token in sorted(
                one for one in subject.gained(update) - seen if type(one) is RequestId
            ):
                places = [
                    at for at, one in enumerate(update.new) if token in subject.tokens_in(one)
                ]
                if places[1:]:
                    seen.add(token)
                    first = describe_path((*update.path, places[0]))
                    remark = f"adds a request that {first} has already"
                    yield Oddity(call, 0.95 if token in subject.tokens else 0.8, update, remark)


def _lowered(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a number goes down that otherwise rises."""
    moves = [
        (call, update, part.fields, part.direction)
        for call in calls
        if call.kind != RESTART
        for update in call.lasting_updates
        for part in _by_field(update)
    ]
    counts = Counter((name, direction) for _, _, name, direction in moves)
    for call, update, name, direction in moves:
        if direction < 0 and counts[name, 1] >= _MOSTLY * counts[name, -1]:
            yield Oddity(call, 0.85, update)


def _by_field(update: Update) -> list[Update]:
    name = ".".join(update.fields)
    return updates_between({name: opened(update.old)}, {name: opened(update.new)})


def _has_effect(call: HandlerCall) -> bool:
    return call.is_from_peer and bool(call.updates or call.learned or call.replies)


def _old_answers(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a node uses an answer, although it has restarted or asked anew since."""
    asked: dict[tuple[NodeId, NodeId, type], tuple[HandlerCall, object]] = {}
    keys = _key_fields(calls)
    starts: dict[NodeId, int] = {}
    found: list[tuple[HandlerCall, HandlerCall, str]] = []
    for call in calls:
        if call.kind == RESTART:
            starts[call.node] = call.number
        peer, question = call.source, call.question
        if peer and question and _has_effect(call):
            newest, message = asked.get((call.node, peer.node, type(peer.message)), (None, None))
            remark = f"for its {peer.kind} of {format_duration(question.at_us)}"
            if question.number < starts.get(call.node, 0):
                yield Oddity(call, 0.95, None, f"{remark}, before its crash", question)
            elif (
                newest
                and newest is not question
                and message != peer.message
                and _place(message, keys) == _place(peer.message, keys)
            ):
                found.append((call, newest, remark))
        for sent in call.sent:
            asked |= {(call.node, to, type(sent.message)): (call, sent.message) for to in sent.to}
    counts = Counter(call.kind for call, _, _ in found)
    for call, newest, remark in found:  # a protocol with a pipeline does that all the time
        yield Oddity(call, _rare(0.85, counts[call.kind]), None, remark, newest)


def _kept_answers(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a node asks anew, and notes an answer that was in its inbox before; and where it
    then decides with that answer.
    """
    noted = defaultdict[NodeId, list[tuple[HandlerCall, HandlerCall, Update]]](list)
    found: dict[HandlerCall, HandlerCall] = {}
    for call in calls:
        held = noted[call.node]
        held[:] = [one for one in held if _has(value_at(call.before, one[2].path), one[1].sender)]
        for taking, kept, update in held:
            if call.kind == kept.kind and is_decision(call) and call.names >= {*update.words}:
                found[call] = taking
        held[:] = [one for one in held if call not in found and one[2].path[0] not in call.ended]
        for kept in (one for one in call.taken if one.question):
            old = kept.source and kept.source.message
            if any(type(one.message) is type(old) and one.message != old for one in call.sent):
                for update in (one for one in call.lasting_updates if _has(one.new, kept.sender)):
                    held.append((call, kept, update))
                    yield Oddity(call, 0.9)
    for call, taking in found.items():  # it has to outrank the sound decisions that look the same
        yield Oddity(call, _rare(1.25, len(found)), None, "", taking)


def _lower_fields(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a node uses a message with a field that is lower than in one that it has used or
    sent before. Messages with different keys, such as slots, are not compared. Nor are the values
    of different nodes, unless some node adopts such a value of another, as it does a ballot.
    """
    highest: dict[Hashable, tuple[Any, HandlerCall]] = {}
    found = defaultdict[str, list[Oddity]](list)
    keys, kinds = _key_fields(calls), defaultdict[str, set[type]](set)
    adopted = {
        name
        for call in filter(_has_effect, calls)
        for name, value in opened(call.message).fields.items()
        if any(_has(one.rests[1], value) for one in call.updates)
        and _origin(call, name, value) != call.node
    }
    for call in calls:
        used = [call.message] if _has_effect(call) else []
        for message in (*used, *(one.message for one in call.sent)):
            fields = opened(message).fields
            key = _place(message, keys)
            for name, value in fields.items():
                place = call.node, key, name in adopted or _origin(call, name, value)
                kinds[name].add(type(message))
                best, earlier = highest.setdefault((place, name), (value, call))
                if best is None or order_of(value, best) > 0:
                    highest[place, name] = value, call
                elif used and message is used[0] and order_of(value, best) < 0:
                    at = format_duration(earlier.at_us)
                    remark = f"below {name} {describe_data(best)}, seen at {at}"
                    found[name].append(Oddity(call, 0, None, remark, earlier))
    most = max((len(kinds[name]) for name in kinds if name not in keys), default=1)
    for name, some in found.items():  # a ballot or a term is in most types of message
        weight = _rare(1 if len(kinds[name]) >= most else 0.6, len(some))
        yield from (one._replace(weight=weight) for one in some)


def _has(whole: object, value: object) -> bool:
    is_same = type(whole) is type(value) and whole == value
    return is_same or any(_has(one, value) for one in parts_of(whole))


def _origin(call: HandlerCall, name: str, value: object) -> NodeId:
    """Return the node from which messages have passed the value of a field on to a call."""
    while call.is_watched and call.source and getattr(call.message, name, ABSENT) == value:
        call = call.source
    return call.node


def _place(message: object, keys: Sequence[str]) -> str:
    return repr([getattr(message, name, None) for name in keys])


def _key_fields(calls: Sequence[HandlerCall]) -> list[str]:
    """Return the fields of messages whose number is mostly the key under which a node writes."""
    votes = Counter[str]()
    for call in filter(_has_effect, calls):
        keys = {key for update in call.updates for key in update.keys}
        for name, value in opened(call.message).fields.items():
            if type(value) is int:
                votes[name] += 1 if value in keys else -1
    return [name for name, count in votes.most_common(1) if count > 0]


def _late_messages(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a node uses a message for the second time, or after a later one of its link."""
    newest: dict[tuple[NodeId, NodeId], HandlerCall] = {}
    handled: dict[tuple[NodeId, int], HandlerCall] = {}
    for call in calls:
        if call.source is None or (envelope := call.envelope) is None:
            continue
        index = envelope.message_id if isinstance(envelope, DuplicateEvent) else envelope.index
        first = handled.setdefault((call.node, index), call)
        last = newest.setdefault((call.source.node, call.node), call)
        if first is not call and (call.updates or _has_effect(call)):
            remark = f"a duplicate of that at {format_duration(first.at_us)}"
            yield Oddity(call, 0.9, None, remark, first)
        elif last.source is None or last.source.number <= call.source.number:
            newest[call.source.node, call.node] = call
        elif _has_effect(call):
            remark = f"sent at {format_duration(envelope.time_us)}, and overtaken"
            yield Oddity(call, 0.75, None, remark, last)


def changed_code(calls: Sequence[HandlerCall]) -> Iterator[Oddity]:
    """Yield where a variant of a correct protocol runs lines of its own."""
    counts = Counter(line for call in calls for line in set(call.lines))
    for call in calls:
        if call.lines and call.previous:
            yield Oddity(call, _rare(1.1, min(counts[line] for line in call.lines)))


def _rare(weight: float, count: int) -> float:
    """Return less weight for what happens often."""
    return float(weight * count**-0.2)
