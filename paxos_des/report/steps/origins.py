"""Answers "who wrote this value?" and "what became of this message?" from the steps of a run.

Changes to a large collection are traced back only 500 steps. An older change is shown as `last
changed before #N`.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple

from paxos_des.names import NodeId
from paxos_des.node.runtime import messages
from paxos_des.report.differences import value_at
from paxos_des.report.snapshots import ABSENT, TOO_LARGE, is_same
from paxos_des.report.steps.handler_calls import RESTART, HandlerCall
from paxos_des.report.steps.lookups import StatePlace

_number_of = attrgetter("number")


class Origin(NamedTuple):
    """The step that has set a value. Unless it `is_exact`, some step before this one has."""

    call: HandlerCall
    is_exact: bool = True


class Origins:
    """Indexes the steps of a run."""

    def __init__(self, calls: Sequence[HandlerCall]) -> None:
        self.calls = calls
        self.of_node = defaultdict[NodeId, list[HandlerCall]](list)
        self._receivers = defaultdict[tuple[int | None, NodeId], list[HandlerCall]](list)
        self._arrivals = defaultdict[tuple[NodeId, int], list[HandlerCall]](list)
        self._candidates: dict[tuple[NodeId, str], list[HandlerCall]] = {}
        # By place, the steps that are known to keep its value. A page asks again for each step.
        self._keeping = defaultdict[StatePlace, set[int]](set)
        self._last_setters: dict[tuple[StatePlace, int], Origin] = {}
        for call in calls:
            self.of_node[call.node].append(call)
            if call.envelope is not None:
                self._receivers[call.message_id, call.node].append(call)
            if type(call.message) is messages.Request:
                command = call.message.command
                self._arrivals[command.client, command.sequence].append(call)

    def receivers(self, message_id: int | None, node: NodeId) -> list[HandlerCall]:
        """Return the steps in which a node handles a message: several, if it is duplicated."""
        return self._receivers.get((message_id, node), [])

    def arrivals(self, client: NodeId, number: int) -> list[HandlerCall]:
        """Return the steps in which any node gets a request."""
        return self._arrivals.get((client, number), [])

    def setters(self, place: StatePlace, number: int) -> Iterator[Origin]:
        """Yield the steps before a number that have changed a value, the last first."""
        path, name = place.path, place.path[0]
        candidates = self._candidates_for(place.node, name)
        end = bisect_left(candidates, number, key=_number_of)
        keeping = self._keeping[place]
        for call in map(candidates.__getitem__, reversed(range(end))):
            if call.number in keeping:
                continue
            old, new = value_at(call.before, path), value_at(call.after, path)
            if old is TOO_LARGE or not call.is_watched:
                later = self.calls[min(call.number, number - 1, len(self.calls) - 1)]
                yield Origin(later, is_exact=False)
                return
            is_new = (new is not ABSENT and name in call.ended) or call.renews(path)
            if is_set := is_new or not is_same(old, new):
                yield Origin(call)
            earlier = call.previous if call.kind != RESTART else None
            if earlier and earlier.is_watched and not is_same(value_at(earlier.after, path), old):
                yield Origin(call, is_exact=False)  # the earlier snapshots are only outlines
                return
            if not is_set:
                keeping.add(call.number)

    def setter(self, place: StatePlace, number: int) -> Origin | None:
        """Return the first of `setters`. It stays the same until the next candidate step."""
        candidates = self._candidates_for(place.node, place.path[0])
        key = place, bisect_left(candidates, number, key=_number_of)
        origin = self._last_setters.get(key) or next(self.setters(place, number), None)
        if origin is not None and origin.is_exact:
            self._last_setters[key] = origin
        return origin

    def _candidates_for(self, node: NodeId, name: str) -> list[HandlerCall]:
        """Return the steps that may change an attribute. Snapshots share what is unchanged."""
        if (node, name) not in self._candidates:
            found = self._candidates[node, name] = []
            for call in self.of_node[node]:
                if not call.is_watched:
                    found.append(call)
                    continue
                earlier = call.before if call.previous is None else call.previous.after
                is_kept = call.after.get(name, self) is call.before.get(name, self)
                is_kept = is_kept and call.before.get(name, self) is earlier.get(name, self)
                if (
                    not is_kept
                    or call.kind == RESTART
                    or name in call.ended
                    or call.renews((name,))
                ):
                    found.append(call)
        return self._candidates[node, name]
