"""The checks of a search. What they remember is a part of each state."""

from collections.abc import Hashable, Iterator
from copy import deepcopy
from functools import cache
from typing import Any

from paxos_des.errors import InputError, short_repr
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.node.runtime.node_copies import Walk
from paxos_des.node.values import same_value, state_key
from paxos_des.search.exploring.local_states import LocalStates, Numbering
from paxos_des.search.exploring.probe import Probe
from paxos_des.search.exploring.scope import Scope


class ViolatedError(Exception):
    """Ends a search. Its arguments are the name of a check and a message."""


class Judge:
    """Checks agreement and invariants. Each method takes the number of what it remembers, which is
    0 at the start, and returns the next one.
    """

    def __init__(self, scope: Scope, local: LocalStates) -> None:
        self._local = local
        self._roster = roster = local.new_roster()
        roster.names = tuple(one for one in roster.names if one not in scope.scenario.failed_names)
        roster.add_invariants(local.invariants)
        self.watched = roster.names if roster.invariants else ()
        self.histories: Numbering[frozenset[int]] = Numbering()  # each is a set of facts
        self.histories.number(frozenset(), frozenset())
        self._seen: Numbering[dict[Any, tuple[Any, ...]]] = Numbering()
        self._probes: dict[int, tuple[Probe, Hashable]] = {}  # by state, with its first key
        self._number_seen()
        self.learn, self.watch = cache(self._learn), cache(self._watch)

    def _learn(self, history: int, facts: tuple[int, ...]) -> int:
        known = self.histories[history].union(facts)
        first: dict[object, tuple[str, Any]] = {}
        for node, slot, value in (self._local.facts[fact] for fact in sorted(known)):
            other, its = first.setdefault(slot, (node, value))
            if not same_value(value, its):
                check, values = "agreement", f"{short_repr(its)}, and {node} {short_repr(value)}"
                raise ViolatedError(check, f"{describe_slot(slot)}: {other} learned {values}")
        return self.histories.number(known, known)

    def _probe(self, state: int) -> Probe:
        if state not in self._probes:
            probe = self._local.probe(self._local.lives[state])
            self._probes[state] = probe, probe.key(self._local.shared.objects)
        return self._probes[state][0]

    def unseen(self) -> Iterator[str]:
        """Name what the invariants have done that the search does not follow."""
        remembered = Walk()
        remembered.key([list(one.values()) for one in self._seen], "")
        for probe, key in self._probes.values():
            parts = Walk(self._local.shared.objects, probe.runtime)
            if probe.key(self._local.shared.objects) != key:
                yield "what invariants change in nodes"
            parts.key(probe.runtime.node, "")
            if any(one in remembered.seen for one in parts.seen):
                yield "later changes to node state that invariants keep without copying it"

    def _watch(self, seen: int, states: tuple[int, ...]) -> int:
        probes = list(map(self._probe, states))
        self._roster.runtimes = {probe.name: probe.runtime for probe in probes}
        self._roster.invariants = deepcopy(self._seen[seen])
        self._roster.check_invariants(probes[0])
        self._local.shared.require_unchanged()
        for probe in probes:
            probe.require_supported("an invariant")
        if probes[0].error is not None:
            raise ViolatedError(*probes[0].error)
        return self._number_seen()

    def _number_seen(self) -> int:
        keys = []
        for function, seen in self._roster.invariants.items():
            try:
                keys.append((state_key(seen), Walk().key(seen, "it")))  # the first refuses nodes
            except TypeError as error:
                place = f"{function.__code__.co_filename}, line {function.__code__.co_firstlineno}"
                message = f"cannot explore the dict of {function.__name__}: {error} ({place})"
                raise InputError(message) from None
        return self._seen.number(tuple(keys), self._roster.invariants)
