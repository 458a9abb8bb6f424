"""The checks of a search. What they remember is a part of each state."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from copy import deepcopy
from functools import cache
from typing import Any

from paxos_des.checks.voting import Voting
from paxos_des.errors import InputError, short_repr
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.node.runtime.node_copies import Walk
from paxos_des.node.runtime.vote_reports import RecordedPromise, RecordedVote
from paxos_des.node.values import same_value, state_key
from paxos_des.node.values.equality import recorded_key
from paxos_des.search.exploring.local_states import LocalStates, Numbering
from paxos_des.search.exploring.probe import REPORT, Probe
from paxos_des.search.exploring.scope import Scope
from paxos_des.sim.events import EmitEvent, LearnEvent


class ViolatedError(Exception):
    """Ends a search. Its arguments are the name of a check and a message."""


class Judge:
    """Checks agreement, votes and invariants. Each method takes the number of what it remembers,
    which is 0 at the start, and returns the next one.
    """

    def __init__(self, scope: Scope, local: LocalStates) -> None:
        self._scope, self._local = scope, local
        self._roster = roster = local.new_roster()
        roster.names = tuple(one for one in roster.names if one not in scope.scenario.failed_names)
        roster.add_invariants(local.invariants)
        self.watched = roster.names if roster.invariants else ()
        self._histories: Numbering[tuple[int, ...]] = Numbering()  # one order of each set of facts
        self._histories.number(frozenset(), ())
        self.voting_checks: set[str] = set()  # those that had something to check
        self._seen: Numbering[dict[Any, tuple[Any, ...]]] = Numbering()
        self._probes: dict[int, tuple[Probe, Hashable]] = {}  # by state, with its first key
        self._number_seen()
        self.learn, self.watch = cache(self._learn), cache(self._watch)

    def _learn(self, history: int, facts: tuple[int, ...]) -> int:
        known, checks = self._histories[history] + facts, self._scope.checks
        check = "agreement" if "agreement" in checks else "stable-history"
        first: dict[object, tuple[str, Any]] = {}
        has_reports = False
        for node, slot, value in (self._local.facts[fact] for fact in sorted(known)):
            has_reports |= slot is REPORT
            other, its = first.setdefault(
                slot if check == "agreement" else (node, slot), (node, value)
            )
            if slot is not REPORT and check in checks and not same_value(value, its):
                values = f"{short_repr(its)}, and {node} {short_repr(value)}"
                raise ViolatedError(check, f"{describe_slot(slot)}: {other} learned {values}")
        key = self._check_voting(known) if has_reports else frozenset(known)
        return self._histories.number(key, known)

    def _check_voting(self, facts: tuple[int, ...]) -> Hashable:
        """Return what later checks depend on. Superseded promises would multiply the states."""
        voting = Voting(self._scope.scenario.groups)
        observers: Any = voting.observers()
        for index, (node, slot, value) in enumerate(self._local.facts[fact] for fact in facts):
            if slot is REPORT:
                observers[type(value)](EmitEvent(index, 0, node, value))
            else:
                observers[LearnEvent](LearnEvent(index, 0, node, slot, value))
        for rule in voting.rules:
            if rule.violation is not None and rule.name in self._scope.voting_checks:
                raise ViolatedError(rule.name, rule.violation.message)
            if rule.is_checked:
                self.voting_checks.add(rule.name)
        others = (one for one in facts if type(self._local.facts[one][2]) is not RecordedPromise)
        return frozenset((*others, *voting.remembered_promises()))

    def learned(self) -> list[frozenset[int]]:
        """Return the distinct histories, without promises and votes."""
        kept = frozenset(at for at, fact in enumerate(self._local.facts) if fact[1] is not REPORT)
        return list(dict.fromkeys(map(kept.intersection, self._histories)))

    def has_second_learner(self) -> bool:
        """Return whether two nodes learn the same slot in some schedule."""
        facts = self._local.facts
        return any(len({facts[one][1] for one in its}) < len(its) for its in self.learned())

    def has_rival_values(self) -> bool:
        """Return whether two values compete for a slot, or may do so without our knowledge."""
        values, contested, has_votes = defaultdict(set), set(), False
        for history in self._histories:
            ballots: dict[object, object] = {}
            for _, slot, it in map(self._local.facts.__getitem__, history):
                if slot is not REPORT:
                    values[slot].add(recorded_key(it))
                elif type(it) is RecordedVote:
                    has_votes, proposal = True, (it.ballot_rank, recorded_key(it.value))
                    values[it.slot].add(proposal[1])
                    if ballots.setdefault(it.slot, proposal) != proposal:
                        contested.add(it.slot)
        if not has_votes and self._scope.scenario.requests != 1:
            return True
        return any(len(values[slot]) > 1 for slot in (contested if has_votes else values))

    def close(self) -> None:
        for probe, _ in self._probes.values():
            probe.close()

    def _probe(self, state: int) -> Probe:
        if state not in self._probes:
            probe = self._local.probe(self._local.lives[state])
            probe.samples = 0
            self._probes[state] = probe, probe.key(self._local.shared.objects)
        return self._probes[state][0]

    def unseen(self) -> Iterator[str]:
        """Name what the invariants have done that the search does not follow."""
        remembered = Walk()
        remembered.key([list(one.values()) for one in self._seen], "")
        for probe, key in self._probes.values():
            parts = probe.walk(self._local.shared.objects)
            if probe.key(self._local.shared.objects) != key:
                yield "what invariants change in nodes"
            parts.key(probe.runtime.node, "")
            if any(one in remembered.seen for one in parts.seen):
                yield "later changes to node state that invariants keep without copying it"

    def _watch(self, seen: int, states: tuple[int, ...]) -> int:
        probes = list(map(self._probe, states))
        self._roster.runtimes = {probe.name: probe.runtime for probe in probes}
        self._roster.running = None
        self._roster.invariants = deepcopy(self._seen[seen])
        self._roster.check_invariants(probes[0])
        self._local.shared.require_unchanged()
        for probe in probes:
            probe.require_supported("an invariant")
            self._local.has_unknown_numbers |= probe.has_unknown_numbers
            if probe.samples and probes[0].error is None:
                message = "cannot explore an invariant that formats the time or a random number"
                raise InputError(message)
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
