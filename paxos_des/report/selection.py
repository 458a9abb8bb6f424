"""Decides which events a diagram in text shows, and which it folds.

`show --all` draws a failure file or trace. A `>` marks events that prove the violation, or an
earlier violation of another check. Marked events and faults are always shown, plus up to 250 other
events for a failure file or 60 for a trace.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import chain, groupby, takewhile

from paxos_des.checks.check import Violation
from paxos_des.names import NodeId
from paxos_des.report.snapshots import parts_of
from paxos_des.report.timeline import SENDS, TimelineEvent

LINES_MAX = 60
AFTER = 2
"""Events that follow the last one that proves a violation."""
_FOLD_MIN = 3
"""Fewer repeated events in a row are easier to read than a line about them."""
_ROUTINE_MIN = 5
_NAMES_MAX = 5
_LEFT_OUT = "… {:,} omitted"
_WITHOUT_EFFECT = frozenset(("deliver", "drop", "timer", *SENDS))
_PROGRESS = frozenset(("invoke", "complete", "learn"))


def select_events(
    events: Sequence[TimelineEvent],
    violation: Violation | None,
    lines_max: int = LINES_MAX,
    *,
    needed: Collection[int] = (),
    changing: Collection[int] = (),
    causes: Collection[int] = (),
) -> list[TimelineEvent | str]:
    """Return the events to show. A text stands for events that are left out.

    Faults, the proof of the violation, and the places in `needed` are always shown. Repetition is
    folded; `changing` has the places where a node changes although the trace may not say so. Of the
    rest, `lines_max` are shown: the last ones before the violation, then its `causes`, rare ones
    first. Without a violation, they are the first ones.
    """
    proof = [place for place, one in enumerate(events) if proves(one, violation)]
    shown = {*proof, *needed, *(place for place, one in enumerate(events) if one.mark == "!")}
    shapes = list(map(_shape, events))
    repeated = {*_idle(events, changing), *_routine(events, shapes, shown)} - shown
    folded: set[int] = set()
    for is_repeated, group in groupby(range(len(events)), repeated.__contains__):
        if is_repeated and len(places := list(group)) >= _FOLD_MIN:
            folded.update(places)
    rest = [place for place in range(len(events)) if place not in folded]
    if violation is not None:
        last = proof[-1] + AFTER if proof else len(events)
        rest = [at for at in reversed(rest) if at <= last or events[at].at_us < violation.time_us]
        counts = Counter(shapes)
        earlier = sorted(rest[LINES_MAX:], key=lambda at: (at not in causes, counts[shapes[at]]))
        rest[LINES_MAX:] = earlier
    shown.update(rest[:lines_max])
    selected: list[TimelineEvent | str] = []
    for is_shown, group in groupby(range(len(events)), shown.__contains__):
        places = list(group)
        some = [events[place] for place in places]
        selected += some if is_shown else [_left_out(some, repeats=repeated.issuperset(places))]
    return selected


def select_first_events(
    events: Iterator[TimelineEvent], lines_max: int
) -> list[TimelineEvent | str]:
    """Return what `select_events` shows of a run without a violation, without keeping all events.

    Progress is never folded. After `lines_max` such events, only faults are left to show, and the
    events between them are counted but not described.
    """
    first, progress = [], 0
    for event in events:
        first.append(event)
        progress += _is_progress(event)
        if progress > lines_max and event.mark != "!":
            break
    else:
        return select_events(first, None, lines_max)
    selected = select_events(first, None, lines_max)[:-1]  # the last item counts omitted events
    omitted = takewhile(lambda event: not selected or event is not selected[-1], first[::-1])
    for is_fault, group in groupby(chain(list(omitted), events), lambda one: one.mark == "!"):
        if is_fault:
            selected += group
        else:
            selected.append(_LEFT_OUT.format(sum(1 for _ in group)))
    return selected


def _is_progress(event: TimelineEvent) -> bool:
    return any(entry["event"] in _PROGRESS for entry in event.entries)


def proves(event: TimelineEvent, violation: Violation | None) -> bool:
    return violation is not None and not set(violation.evidence).isdisjoint(event.numbers)


def _idle(events: Sequence[TimelineEvent], changing: Collection[int]) -> Iterator[int]:
    """Yield where a node does exactly what it has already done since it last changed, and
    where a timer fires again without any effect.
    """
    ticks: set[str] = set()
    seen: defaultdict[NodeId, set[str]] = defaultdict(set)
    for place, event in enumerate(events):
        if place in changing or any(one["event"] not in _WITHOUT_EFFECT for one in event.entries):
            seen[event.node].clear()
        elif (content := _content(event)) in seen[event.node] or content in ticks:
            yield place
        else:
            is_tick = event.mark == "t" and len(event.entries) == 1
            (ticks if is_tick else seen[event.node]).add(content)


def _routine(
    events: Sequence[TimelineEvent], shapes: Sequence[str], needed: Collection[int]
) -> Iterator[int]:
    """Yield where an event recurs with other numbers while nothing new happens, as a heartbeat with
    a counter or a time does. Its first and last time are not among them.
    """
    known: set[str] = set()
    alike: defaultdict[tuple[int, str], list[int]] = defaultdict(list)
    since = 0
    for place, (event, shape) in enumerate(zip(events, shapes, strict=True)):
        if _is_progress(event) or place in needed or shape not in known:
            since = place
        known.add(shape)
        alike[since, shape].append(place)
    for places in alike.values():
        if len(places) >= _ROUTINE_MIN:
            yield from places[1:-1]


def _shape(event: TimelineEvent) -> str:
    """Return what an event does, without its numbers, except for whether each goes up."""
    updates = [(_blurred(one), one.direction) for one in event.updates]
    return repr((event.nodes, event.outcome, _blurred(event.entries), updates))


def _blurred(value: object) -> object:
    """Return a value with 0 in place of each number."""
    if type(value) is str:
        return value
    if type(value) is dict:  # a shortcut for trace entries
        return [*map(_blurred, value), *map(_blurred, value.values())] or value
    return 0 if type(value) in (int, float) else list(map(_blurred, parts_of(value))) or value


def _content(event: TimelineEvent) -> str:
    sent = [(one["to"], one.get("message")) for one in event.entries if one["event"] == "send"]
    return repr((event.nodes, event.message, event.outcome, event.details, event.notes, sent))


def _left_out(events: Sequence[TimelineEvent], *, repeats: bool) -> str:
    text = _LEFT_OUT.format(len(events))
    if not repeats:
        return text
    causes = (one for one in events if one.label or one.mark == "t")
    names = list(dict.fromkeys(one.label or "".join(one.details[0]) for one in causes))
    names[_NAMES_MAX:] = ["…"] * (len(names) > _NAMES_MAX)
    return f"{text}, like earlier ones: {', '.join(names)}".removesuffix(": ")
