"""How Paxos is searched, and the abstractions by which fuzzing recognizes new behaviour."""

from collections.abc import Callable
from functools import lru_cache
from hashlib import blake2b
from operator import itemgetter
from typing import Any

import msgspec

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.search_hooks import Note, OnState, SearchHooks
from paxos_des.cluster.situations import LEADER_CHANGES
from paxos_des.errors import ScenarioError
from paxos_des.names import NodeId
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.settings import settings_of
from paxos_des.paxos.types import NULL_BALLOT
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import DurableEvent, LearnEvent

Row = list[Any]
"""For an acceptor: the promised ballot, the ballot of its vote, and the value. For a leader: the
ballot for which it has a phase-1 quorum, nothing, and the learned value."""
_BALLOTS = itemgetter(0, 1)
_ALL = None
"""The slot key of promises for all slots."""
_STABLE, _PER_SLOT = "stable phase 1", "per-slot phase 1"


class StateCoverage:
    """Observes a run, and reports each abstract state that a slot reaches.

    The state of a slot consists of what acceptors have promised and voted for, the ballots in which
    leaders have a phase-1 quorum, and whether any leader has learned a value. Ballots are replaced
    by their ranks, values are numbered in the order in which they occur, and nodes have no names.
    So runs reach the same states if they differ only in the size of ballots or in who did what.

    `on_state` is called with a 64-bit hash of the state, which is the same in every process, and
    with its contention: the cube of the number of values that acceptors have voted for, which
    counts double while only one leader has learned a value. Ballots do not count, as their number
    keeps growing after all have agreed on a value. No state is reported while `is_known`.
    """

    def __init__(self, on_state: OnState, is_known: Callable[[], bool] = bool) -> None:
        self._on_state, self._is_known = on_state, is_known
        self._acceptors: dict[int | None, dict[NodeId, Row]] = {_ALL: {}}
        self._leaders: dict[int | None, dict[NodeId, Row]] = {_ALL: {}}

    def observe(self, cluster: Cluster) -> None:
        trace = cluster.trace
        trace.observe(Promised, self._on_promised)
        trace.observe(Voted, self._on_voted)
        trace.observe(Phase1CompleteEvent, self._on_adopt)
        trace.observe(LearnEvent, self._on_learn)

    def _on_promised(self, entry: DurableEvent) -> None:
        promised: Any = entry.value
        self._row(self._acceptors, promised.slot, entry.node)[0] = promised.ballot
        self._report(promised.slot)

    def _on_voted(self, entry: DurableEvent) -> None:
        voted: Any = entry.value
        self._row(self._acceptors, voted.slot, entry.node)[1:] = voted.ballot, voted.value
        self._report(voted.slot)

    def _on_adopt(self, entry: Phase1CompleteEvent) -> None:
        self._row(self._leaders, entry.slot, entry.node)[0] = entry.ballot
        self._report(entry.slot)

    def _on_learn(self, entry: LearnEvent) -> None:
        self._row(self._leaders, entry.slot, entry.node)[2] = entry.value
        self._report(entry.slot)

    def _row(
        self, rows: dict[int | None, dict[NodeId, Row]], slot: int | None, node: NodeId
    ) -> Row:
        return rows.setdefault(slot, {}).setdefault(node, [NULL_BALLOT, NULL_BALLOT, None])

    def _report(self, slot: int | None) -> None:
        if self._is_known():
            return
        acceptors = sorted(map(tuple, _rows_of(self._acceptors, slot)), key=_BALLOTS)
        leaders = tuple(map(tuple, _rows_of(self._leaders, slot)))
        self._on_state(*self._abstract(tuple(acceptors), leaders))

    @staticmethod
    @lru_cache(maxsize=2**14)
    def _abstract(acceptors: tuple[Any, ...], leaders: tuple[Any, ...]) -> tuple[int, int]:
        """Return the hash of a state and its contention. Most states occur in many runs."""
        used = {row[place] for row in (*acceptors, *leaders) for place in (0, 1)}
        ranks = {ballot: rank for rank, ballot in enumerate(sorted({NULL_BALLOT, *used}))}
        numbers: dict[Any, int] = {None: 0}
        of_acceptors = [
            (ranks[promised], ranks[voted], numbers.setdefault(value, len(numbers)))
            for promised, voted, value in acceptors
        ]
        adopted = sorted(ranks[row[0]] for row in leaders)
        learned = sum(1 for row in leaders if row[2] is not None)
        state = (of_acceptors, adopted, learned > 0)
        digest = blake2b(msgspec.msgpack.encode(state), digest_size=8).digest()
        values = len({value for _, _, value in of_acceptors if value})
        contention: int = (max(1, values) * (2 if learned == 1 else 1)) ** 3
        return int.from_bytes(digest, "little"), contention


def _rows_of(rows: dict[int | None, dict[NodeId, Row]], slot: int | None) -> list[Row]:
    """Return the rows of a slot, including the ballots of promises for all slots."""
    own, to_all = rows.get(slot, {}), rows[_ALL]
    if not to_all:
        return list(own.values())
    empty: Row = [NULL_BALLOT, NULL_BALLOT, None]
    found = []
    for name in dict.fromkeys((*to_all, *own)):
        row = own.get(name, empty)
        found.append([max(row[0], to_all.get(name, empty)[0]), *row[1:]])
    return found


def _observe_ballots(cluster: Cluster, note: Note) -> None:
    """Report each promise, vote and phase-1 quorum as a step of its node."""

    def on_durable(entry: DurableEvent) -> None:
        record: Any = entry.value
        note(entry.node, (type(record) is Voted, record.slot, record.ballot))

    def on_adopt(entry: Phase1CompleteEvent) -> None:
        note(entry.node, (entry.ballot, sorted(entry.promises)))

    cluster.trace.observe(Promised, on_durable)
    cluster.trace.observe(Voted, on_durable)
    cluster.trace.observe(Phase1CompleteEvent, on_adopt)


def _observe_states(cluster: Cluster, on_state: OnState, is_known: Callable[[], bool]) -> None:
    StateCoverage(on_state, is_known).observe(cluster)


def _observe_phase_1(cluster: Cluster, note: Callable[[str], object]) -> None:
    def on_complete(entry: Phase1CompleteEvent) -> None:
        note(_STABLE if entry.slot is None else _PER_SLOT)

    cluster.trace.observe(Phase1CompleteEvent, on_complete)


def _situations(scenario: Scenario) -> dict[str, bool]:
    settings = settings_of(scenario)
    allowed = {LEADER_CHANGES: settings.leaders > 1 and settings.heartbeats == "on"}
    if "phase1" not in getattr(scenario.definition, "ignored_keys", ()):
        allowed[_STABLE] = settings.phase1 == "stable"
        allowed[_PER_SLOT] = settings.phase1 == "per-slot"
    return allowed


def _steps_per_request(scenario: Scenario) -> int:
    """Return enough for three ballots."""
    settings = settings_of(scenario)
    return 3 * settings.acceptors * (3 + settings.leaders)


def _require_schedulable(scenario: Scenario) -> None:
    if settings_of(scenario).reads == "lease":
        message = (
            "cannot control the scheduling of a scenario with reads = 'lease': leases need "
            "clocks, but timers may fire at any time (set reads = 'log')"
        )
        raise ScenarioError(message)


PAXOS_SEARCH = SearchHooks(
    require_schedulable=_require_schedulable,
    steps_per_request=_steps_per_request,
    observe_steps=_observe_ballots,
    observe_states=_observe_states,
    observe_situations=_observe_phase_1,
    situations=_situations,
)
