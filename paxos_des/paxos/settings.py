"""The scenario keys of Paxos."""

# ruff: noqa: RUF009 - default values are frozen

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from paxos_des.names import NodeId, acceptor_name, leader_name
from paxos_des.paxos.checks.quorum_rule import QuorumRule, quorum_rule
from paxos_des.paxos.quorum import Flexible, Grid, Majority, Quorums, Unsafe
from paxos_des.scenario import parse
from paxos_des.scenario.delay_syntax import AnyDelay
from paxos_des.scenario.key_hints import hint_for, split_name
from paxos_des.scenario.key_roles import Role
from paxos_des.scenario.keys import Count
from paxos_des.scenario.parse import (
    Duration,
    DurationOrZero,
    Probability,
    Text,
    convert,
)
from paxos_des.scenario.protocol.definition import ProtocolSettings
from paxos_des.scenario.protocol.topology import Names
from paxos_des.scenario.rules import Size, Table
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.delays import Constant


class QuorumConfig(msgspec.Struct, frozen=True):
    """Which sets of acceptors are quorums."""

    kind: Literal["majority", "flexible", "unsafe", "grid"] = "majority"
    sizes: tuple[int, ...] = ()  # of quorums of phases 1 and 2; or the numbers of rows and columns

    def system(self, acceptors: int) -> Quorums:
        """Return the quorum system for a number of acceptors, if the sizes fit that number."""
        if self.kind == "majority":
            return Majority(acceptors)
        first, second = self.sizes
        if self.kind == "flexible":
            return Flexible(acceptors=acceptors, phase1=first, phase2=second)
        if self.kind == "unsafe":
            return Unsafe(acceptors=acceptors, phase1=first, phase2=second)
        return Grid(acceptors=acceptors, rows=first, columns=second)

    def rule(self, acceptors: int) -> QuorumRule:
        """Return the same for checks, which share no code with the roles."""
        return quorum_rule(acceptors, self.kind, self.sizes)

    def to_dict(self) -> str:
        return str(self)

    def __str__(self) -> str:
        return " ".join((self.kind, *map(str, self.sizes)))


_SIZES = {
    "majority": (),
    "flexible": ("phase1", "phase2"),
    "unsafe": ("phase1", "phase2"),
    "grid": ("rows", "columns"),
}


def quorums(found: object, where: str) -> QuorumConfig:
    """Return the quorums that a line says, such as `grid 2 3`, or a table with a `kind`."""
    words: list[Any] = found.split() if isinstance(found, str) else []
    if isinstance(found, Mapping):
        keys = _SIZES.get(str(found.get("kind")), ())
        words = [found[key] for key in ("kind", *keys)] if set(found) == {"kind", *keys} else []
    kind, *sizes = words or [""]
    if str(kind) not in _SIZES or len(sizes) != len(_SIZES[kind]):
        allowed = (
            "'majority', 'flexible PHASE1 PHASE2', 'unsafe PHASE1 PHASE2' or 'grid ROWS COLUMNS', "
            "or a table"
        )
        parse.reject(where, found, allowed)
    numbers = [int(one) if re.fullmatch("[0-9]{1,9}", str(one)) else one for one in sizes]
    return QuorumConfig(kind, convert(numbers, tuple[Size, ...], where))


def _phases_sized_by(name: str) -> tuple[int, ...]:
    """Return the phases of which a user may think that a key sets the size of the quorums."""
    text = "".join(split_name(name))
    rest = re.sub("quorums?", "", text.replace("size", ""))
    if name == "quorums" or not ("quorum" in text or text in ("q1", "q2")):
        return ()
    if rest in ("1", "q1", "p1", "phase1", "prepare", "promise", "read", "election"):
        return (1,)
    if rest in ("2", "q2", "p2", "phase2", "accept", "write", "replication"):
        return (2,)
    return () if rest else (1, 2)


class Change(Table, frozen=True):
    """A reconfiguration: one acceptor joins (`add`), leaves (`remove`), or replaces another."""

    at_us: DurationOrZero
    add: Text | None = None
    remove: Text | None = None
    replace: tuple[Text, Text] | None = None

    def __post_init__(self) -> None:
        if [self.add, self.remove, self.replace].count(None) != len(("two", "others")):
            parse.reject("", self.to_dict(), "a table with at, and one of add, remove or replace")

    @property
    def leaves(self) -> NodeId | None:
        return self.replace[0] if self.replace else self.remove

    @property
    def joins(self) -> NodeId | None:
        return self.replace[1] if self.replace else self.add

    def of(self, acceptors: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
        """Return the set that follows another one, in the order in which acceptors joined.

        The new acceptor may be in the set already: two changes at one time may add the same one.
        """
        found = [self.joins if name == self.leaves else name for name in acceptors]
        if self.add:
            found.append(self.add)
        return tuple(dict.fromkeys(name for name in found if name is not None))


def asked_for(
    found: Iterable[Change], members: tuple[NodeId, ...]
) -> Iterator[tuple[int, Change, tuple[NodeId, ...]]]:
    """Yield each change, its rank among the changes at the same time, and the set it changes.

    Changes at the same time come from clients that do not know of each other. A later time
    assumes that all earlier changes happened, in order.
    """
    now = members
    for _, together in groupby(found, key=lambda change: change.at_us):
        before = now
        for rank, change in enumerate(together):
            yield rank, change, before
            now = change.of(now)


AnyQuorums = parse.WrittenAs[QuorumConfig, "text or table", quorums]


@dataclass(frozen=True)
class PaxosSettings(ProtocolSettings):
    """The keys that a scenario has if its protocol is Multi-Paxos or a variant."""

    acceptors: Annotated[int, Meta(ge=1, le=1000), Role.SIZE] = 5
    """Number of acceptors. For a custom protocol, it [sets `nodes`](nodes.md#several-kinds-of-node)
    instead, which defaults to 3.
    """
    leaders: Annotated[int, Meta(ge=1, le=100), Role.SIZE] = 2
    """Number of leaders. Each is a proposer and a learner. The one that proposes is the *primary*.
    """
    standby_acceptors: Annotated[int, Meta(ge=0, le=1000), Role.SIZE] = 0
    """Number of spare acceptors, which participate once a reconfiguration adds them."""
    failed_acceptors: Annotated[int, Meta(ge=0, le=1000), Role.FAILED_COUNT] = 0
    """Number of acceptors that fail."""
    failed_leaders: Annotated[int, Meta(ge=0, le=100), Role.FAILED_COUNT] = 0
    """Number of leaders that fail."""
    initial_primaries: Annotated[
        Literal["highest", "all", "none"] | tuple[Text, ...], Role.DESIGN
    ] = "highest"
    """Leaders that start as primary: `highest` (the last one), `all`, `none`, or a list."""
    phase1: Annotated[Literal["per-slot", "stable"], Role.DESIGN] = "stable"
    """With `stable`, a primary runs phase 1 (Prepare and Promise) once for all slots of the log.
    With `per-slot`, it runs phase 1 for each slot.
    """
    reconfigurations: Annotated[tuple[Change, ...], Role.MEMBERSHIP] = ()
    """List of membership changes, each with a time `at` and one of `add = "acceptor-5"`,
    `remove = "acceptor-0"` or `replace = ["acceptor-0", "acceptor-5"]`.
    """
    reconfiguration_lag: Annotated[
        Annotated[int, Meta(ge=1, le=10**6)] | Literal["never"], Role.DESIGN
    ] = "never"
    """Number of slots after which a chosen reconfiguration takes effect."""
    window: Annotated[Count, Role.DESIGN] = 100
    """Pipelining limit: the maximum number of slots in flight, with `phase1 = "stable"`."""
    batch_size: Annotated[int, Meta(ge=1, le=10_000), Role.DESIGN] = 1
    """Maximum number of requests per slot."""
    batch_wait_us: Annotated[parse.DurationOrZero, Role.DESIGN] = 1_000
    """Maximum time that the primary delays a request to fill a batch."""
    quorums: Annotated[AnyQuorums, Role.DESIGN] = QuorumConfig()
    """Which acceptors form a quorum. `flexible 4 2` requires any four in phase 1 and any two in
    phase 2. `grid ROWS COLUMNS` requires a row in phase 1 and a column in phase 2. To allow quorums
    that need not intersect, write `unsafe` instead of `flexible`.
    """
    max_slots: Annotated[Count | Literal["unbounded"], Role.DESIGN] = "unbounded"
    """Leaders propose only in slots below this number."""
    heartbeats: Annotated[Literal["on", "off"], Role.DESIGN] = "on"
    """With `on`, the primary sends heartbeats, and another leader takes over if they stop. With
    `off`, it sends none.
    """
    heartbeat_interval_us: Annotated[Duration, Role.DESIGN] = 1_000_000
    """Time between two heartbeats."""
    heartbeat_timeout: Annotated[AnyDelay, Role.DESIGN] = Constant(2_000_000)
    """Election timeout: how long a leader waits for a heartbeat before taking over. If you give a
    distribution, it is resampled after each heartbeat.
    """
    elections: Annotated[Literal["highest-index", "highest-ballot"], Role.DESIGN] = "highest-index"
    """Which primary the other leaders follow if there are several: the one with the
    `highest-index`, or the one with the `highest-ballot`.
    """
    retransmit_timeout_us: Annotated[Duration, Role.DESIGN] = 500_000
    """How long a leader waits before resending an unanswered message. The actual wait can be up to
    twice this.
    """
    backoff_min_us: Annotated[Duration, Role.DESIGN] = 10_000
    """Minimum back-off before a rejected leader tries a higher ballot. Doubles with each
    rejection.
    """
    backoff_max_us: Annotated[Duration, Role.DESIGN] = 50_000
    """Maximum back-off. Doubles with each rejection."""
    gap_timeout_us: Annotated[Duration, Role.DESIGN] = 1_000_000
    """Time after which the primary fills a gap in its log with a no-op."""
    catch_up_interval_us: Annotated[Duration, Role.DESIGN] = 500_000
    """Interval between a leader's attempts to fetch values it missed."""
    catch_up_batch: Annotated[int, Meta(ge=1, le=10**6), Role.DESIGN] = 500
    """Maximum number of values per catch-up message."""
    snapshot_interval: Annotated[Count | Literal["never"], Role.DESIGN] = "never"
    """Number of slots between snapshots. Enables log compaction."""
    peer_timeout_us: Annotated[Duration, Role.DESIGN] = 10_000_000
    """How long a leader can be silent before log compaction stops waiting for its snapshot."""
    reads: Annotated[Literal["log", "lease"], Role.DESIGN] = "log"
    """With `log`, a read takes a slot, like a write. With `lease`, a primary that holds a lease
    answers reads from its own state.
    """
    lease_duration_us: Annotated[Duration, Role.DESIGN] = 500_000
    """Time for which an acceptor grants a lease."""
    max_clock_drift: Annotated[Probability, Role.DESIGN] = 0.01
    """Leases are safe as long as every clock runs at a rate of 1 ± this number."""
    check_quorum: Annotated[Literal["on", "off"], Role.DESIGN] = "off"
    """With `on`, a leader becomes and stays primary only if a quorum answers it within
    `heartbeat_timeout`.
    """

    def hint_for_key(self, name: str, given: Mapping[str, object]) -> str:
        """For a key such as `phase1_quorum`, name the `quorums` that have the given sizes."""
        acceptors = given.get("acceptors", self.acceptors)
        if not _phases_sized_by(name) or type(acceptors) is not int:
            return ""
        sizes: dict[int, int] = {}
        for key, size in given.items():
            if type(size) is int and 1 <= size <= acceptors:
                sizes |= dict.fromkeys(_phases_sized_by(key), size)
        if not sizes:
            return hint_for(["quorums"])
        # The other size is the smallest one with which quorums intersect.
        first = sizes.get(1) or acceptors + 1 - sizes[2]
        second = sizes.get(2) or acceptors + 1 - first
        if first + second > acceptors:
            return f': use quorums="flexible {first} {second}"'
        return f': use quorums="unsafe {first} {second}", as such quorums need not intersect'

    @cached_property
    def leader_names(self) -> Names:
        return tuple(map(leader_name, range(self.leaders)))

    @cached_property
    def acceptor_names(self) -> Names:
        """All acceptors, those on standby last."""
        return tuple(map(acceptor_name, range(self.acceptors + self.standby_acceptors)))

    @cached_property
    def member_names(self) -> tuple[NodeId, ...]:
        """The acceptors before the first reconfiguration."""
        return self.acceptor_names[: self.acceptors]

    @cached_property
    def primary_names(self) -> tuple[NodeId, ...]:
        """The leaders that start as primary."""
        if not isinstance(self.initial_primaries, str):
            return self.initial_primaries
        highest = self.leader_names[-1:]
        return {"highest": highest, "all": self.leader_names, "none": ()}[self.initial_primaries]

    @cached_property
    def quorum_system(self) -> Quorums:
        return self.quorums.system(self.acceptors)

    @property
    def member_sets(self) -> list[Names]:
        """The sets of acceptors that are in force one after another, the first one first."""
        changes = asked_for(self.reconfigurations, self.member_names)
        return [self.member_names, *(change.of(before) for _, change, before in changes)]

    @property
    def operators(self) -> int:
        """The number of further clients that ask for reconfigurations, each for one at a time."""
        return max(Counter(change.at_us for change in self.reconfigurations).values(), default=0)


def settings_of(scenario: Scenario) -> PaxosSettings:
    settings = scenario.settings
    assert isinstance(settings, PaxosSettings), scenario.protocol
    return settings
