"""A scheduler under which a few rounds of different leaders overlap, phase by phase.

A *round* is everything that follows from one timer, request or restart, up to the next one. In
Paxos it is a ballot: it starts when a request arrives or a back-off ends; its node queries
others, gets replies, queries them again, and tells the others. Messages are not inspected: which
event caused which is enough, so the scheduler works for every protocol.

Bugs that need three ballots are rare in random schedules, and have a pattern: the ballots overlap
in whole phases, each reaches barely a quorum, nobody hears of the others' success, and late
messages arrive after the ballot has changed. So this scheduler lets a run proceed phase by phase.
It draws the round that continues. A few of the nodes that the phase queries get the message now,
and reply at once. The other messages of the phase arrive late.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable
from itertools import accumulate

from paxos_des.sim.choices import Random
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.scheduler import Action

START_WEIGHT, TIMEOUT_WEIGHT, PHASE_WEIGHT, LATE_WEIGHT = 64, 16, 16, 1
"""Relative weights of what happens next.

In this order: a round starts, a timeout fires, a phase continues, a late message arrives.
"""
SINGLE_ONE_IN, FULL_ONE_IN = 5, 16
"""One in so many phases reaches one node, or all nodes. The others reach barely a majority."""
DOUBLE_ONE_IN = 8
"""One in so many messages is duplicated, in a third of the runs."""
ANY_EVENT_ONE_IN = 20
"""One step in this many takes any enabled event. Otherwise a periodic timer would never fire during
a round, and the mutant `paxos-2009` would never violate agreement."""


class OverlappingRounds:
    """Lets several rounds proceed phase by phase.

    A phase is a group of messages of one type that a node sent at one time. Each enabled event is
    in a phase, or in one of these groups:

    - reply: a message back to the node where the round started, or the end of an fsync.
    - start: a request arrives.
    - timeout: a node restarts, or a timer fires that was set because of another event.
    - other: a message between other nodes; a timer that sets itself again; a crash.
    """

    def __init__(self, seed: int) -> None:
        self._random = Random(seed, "overlapping-rounds")
        self._doubles = self._random.chance(3)
        # By event number.
        self._happened: dict[int, EnabledEvent] = {}
        self._group: dict[int, Hashable] = {}
        # The phases of which a message has arrived, and the messages and replies that are next.
        self._begun: set[Hashable] = set()
        self._current: set[int] = set()

    def _origin_of(self, event: EnabledEvent) -> str:
        """Return the node where the round of an event started."""
        while event.kind in ("deliver", "fsync") and event.parent in self._happened:
            event = self._happened[event.parent]
        return event.node

    def _group_of(self, event: EnabledEvent) -> Hashable:
        parent = self._happened.get(event.parent)
        if event.kind == "timer":
            is_periodic = parent is None or parent[1:5] == event[1:5]
            return "other" if is_periodic else "timeout"
        if event.kind in ("crash", "restart") or parent is None:
            return {"crash": "other", "restart": "timeout"}.get(event.kind, "start")
        origin = self._origin_of(parent)
        if event.kind == "fsync" or event.node == origin:
            return "reply"
        kind: object = type(event.content)
        return (event.parent, kind) if event.peer == origin else "other"

    def next_event(
        self, events: list[EnabledEvent], may: frozenset[Action]
    ) -> tuple[Action, int] | None:
        place = self._choose(events)
        self._happened[events[place].number] = events[place]
        is_doubled = (
            self._doubles
            and "double" in may
            and events[place].kind == "deliver"
            and self._random.chance(DOUBLE_ONE_IN)
        )
        return ("double" if is_doubled else "happen"), place

    def _choose(self, events: list[EnabledEvent]) -> int:
        """Return the place of the next event."""
        self._add_new(events)
        if self._random.chance(ANY_EVENT_ONE_IN):
            return self._random.randrange(len(events))
        while self._current:
            self._current.remove(number := min(self._current))
            place = bisect_left(events, (number,))
            if place < len(events) and events[place].number == number:  # else it was withdrawn
                return place
        group_at = [self._group[event.number] for event in events]
        groups = list(dict.fromkeys(group_at))
        ends = list(accumulate(map(self._weight, groups)))
        if not ends[-1]:
            likely = [place for place, event in enumerate(events) if event.kind != "crash"]
            return self._random.choice(likely or range(len(events)))
        group = groups[bisect_right(ends, self._random.randrange(ends[-1]))]
        places = self._random.shuffled([at for at, one in enumerate(group_at) if one == group])
        if isinstance(group, tuple) and group not in self._begun:
            self._begun.add(group)
            now = places[1 : self._count(len(places))]
            self._current = {events[place].number for place in now}
        return places[0]

    def _add_new(self, events: list[EnabledEvent]) -> None:
        """Group the events that were enabled since the last step. They are at the end."""
        for event in reversed(events):
            if event.number in self._group:
                break
            group = self._group[event.number] = self._group_of(event)
            if group == "reply":
                self._current.add(event.number)

    def _weight(self, group: Hashable) -> int:
        if isinstance(group, tuple):
            return LATE_WEIGHT if group in self._begun else PHASE_WEIGHT
        return START_WEIGHT if group == "start" else TIMEOUT_WEIGHT if group == "timeout" else 0

    def _count(self, size: int) -> int:
        """Return how many of a phase's messages arrive now."""
        if self._random.chance(SINGLE_ONE_IN):
            return 1
        return size if self._random.chance(FULL_ONE_IN) else size // 2 + 1
