"""What a mutant is: the correct protocol with one published bug, and a scenario that shows it."""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Literal, TypeVar, get_args

from paxos_des.errors import InputError, ScenarioError, mismatch
from paxos_des.names import NodeId
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.adapter.assembly import make_acceptor
from paxos_des.paxos.config import ClusterConfig
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.multi_paxos import MULTI_PAXOS, Paxos
from paxos_des.paxos.proposer import BallotGenerator
from paxos_des.paxos.quorum import Majority
from paxos_des.paxos.replica import Executor, Replica
from paxos_des.scenario.protocols import register
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.display import display_str

_Replacement = TypeVar("_Replacement", bound=Callable[..., Any])

Group = Literal[
    "paxos-2009",
    "acceptor",
    "leader",
    "learner and replica",
    "storage",
    "quorums",
    "clients, reads and leases",
    "reconfiguration",
]
GROUPS: tuple[Group, ...] = get_args(Group)
"""The parts of the protocol that have bugs, in the order in which mutants are listed."""

LOSSY_DUEL: dict[str, object] = {
    "drop": 0.3,
    "duplicate": 0.3,
    "retransmit_timeout": "20ms",
    "backoff_min": "1ms",
    "backoff_max": "10ms",
}
"""Many messages are lost or duplicated, and leaders soon try again."""

THREE_LEADERS: dict[str, object] = {**LOSSY_DUEL, "leaders": 3, "clients": 3, "requests": 3}
"""A third leader reads the votes that the first two have left behind."""

FAILOVER: dict[str, object] = {
    "phase1": "stable",
    "initial_primaries": "highest",
    "heartbeats": "on",
    "heartbeat_interval": "10ms",
    "heartbeat_timeout": "30ms",
    "max_slots": "unbounded",
    "requests": 4,
    "request_timeout": "100ms",
}
"""A stable primary, and a second leader that takes over when heartbeats stop."""

SCHEDULES = Path(__file__).parent / "schedules"
"""Folder with a small failure of each mutant."""

HOW_TO_MAKE_SCHEDULES = "python -m experiments.strategies.schedules"
"""Command that makes them, in a clone of the repository."""


_HAVE_DEADLINES = ("liveness", "learned-in-time")
"""Checks that only a run with simulated time can violate."""

MUTANTS: dict[str, "Mutant"] = {}
"""A dict of all built-in bugs (*mutants*) by name, ordered by group."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mutant:
    """A built-in bug: a deliberately broken Paxos, with a scenario that exposes it.

    Attributes
    ----------
    name
        Name of the mutant and of its protocol.
    summary
        What is wrong, in one line.
    description
        How the bug happens in real systems, in two sentences.
    source
        Where it was published, or "common mistake".
    group
        Its heading in the list of `paxos-des mutants`.
    replacement
        The class or function that contains the bug.
    protocol
        The correct protocol with this bug.
    check
        The check that has to find the bug. Others may find it earlier.
    preset
        The shipped scenario from which `scenario` is made.
    scenario_changes
        The keys that differ from the preset.
    random_delays_only
        Why `pct` cannot find this bug and timed runs are needed, or None.
    """

    name: str
    summary: str
    description: str
    source: str
    group: Group
    replacement: Callable[..., Any]
    protocol: Paxos
    check: str
    preset: str = "duel"
    scenario_changes: Mapping[str, object] = field(default_factory=dict)
    random_delays_only: str | None = None

    _repr_pretty_ = display_str

    def __str__(self) -> str:
        return f"{self.name}: {self.summary}"

    @property
    def scenario(self) -> Scenario:  # the scenario in which the bug shows
        return self.scenario_with(self.name)

    def scenario_with(self, protocol: str) -> Scenario:
        """Return the same scenario with another protocol: the correct one passes it."""
        keys = {**self.scenario_changes, "protocol": protocol}
        scenario = Scenario.named(self.preset).with_keys(("", keys))
        # Keys that only the correct protocol needs are no reason for a warning.
        return scenario.with_given_keys(scenario.given_keys - set(self.protocol.ignored_keys))


def register_mutant(
    name: str,
    *,
    protocol: Paxos | None = None,
    **details: Any,  # noqa: ANN401 - of a `Mutant`
) -> Callable[[_Replacement], _Replacement]:
    """Return a decorator that registers a buggy class or function as a mutant.

    The decorated object's docstring supplies the mutant's summary (first paragraph) and description
    (second). `details` are attributes of the `Mutant`: `check`, `group`, `source`, and others.

    If `protocol` is omitted, a decorated class replaces its base class in the correct protocol, and
    a decorated function is used as the leader factory.
    """

    def decorate(replacement: _Replacement) -> _Replacement:
        summary, description, *_ = f"{inspect.getdoc(replacement)}\n\n".split("\n\n")
        texts = {
            "summary": " ".join(summary.split()).removesuffix("."),
            "description": " ".join(description.split()),
        }
        if missing := [key for key in ("check", "group", "source") if key not in details]:
            message = f"register_mutant: {name} needs {' and '.join(f'{key}=' for key in missing)}"
            raise InputError(message)
        if details["check"] in _HAVE_DEADLINES:
            details["random_delays_only"] = "an untimed run has no time limit"
        roles = protocol or _protocol_with(replacement)
        with_bug = replace(roles, name=name, bug=roles.bug or name)
        register(with_bug, home=replacement.__module__)
        MUTANTS[name] = Mutant(
            name=name, replacement=replacement, protocol=with_bug, **{**texts, **details}
        )
        return replacement

    return decorate


def _protocol_with(replacement: Callable[..., Any]) -> Paxos:
    """Return the correct protocol with a class in place of the one that it extends, or with a
    function that makes the leaders.
    """
    if not isinstance(replacement, type) or issubclass(replacement, Leader):
        return replace(MULTI_PAXOS, leader=replacement)
    if issubclass(replacement, Acceptor):
        return replace(MULTI_PAXOS, acceptor=partial(make_acceptor, kind=replacement))
    return replace(MULTI_PAXOS, leader=partial(_leader_with, replacement))


def _leader_with(
    part: Any,  # noqa: ANN401 - any class of a leader's part
    name: NodeId,
    settings: ClusterConfig,
    told: NodeId | None,
) -> Leader:
    if issubclass(part, Majority):
        return Leader(name, replace(settings, quorums=part(len(settings.acceptors))), told)
    if issubclass(part, BallotGenerator):
        leader = Leader(name, settings, told)
        leader.ballots = part(leader)
        return leader
    if issubclass(part, Executor | Replica):
        leader = Leader(name, settings, told)
        executor = executor_of(leader)
        if issubclass(part, Executor):
            leader.executor = part(leader, executor.replica)
            return leader
        executor.replica = part(settings.state_machine, settings.session_window)
        if leader.lease is not None:
            leader.lease.replica = executor.replica
        return leader
    # `Leader` has a parameter for each other part, whose default is the correct class.
    defaults = Leader.__init__.__kwdefaults__ or {}
    parts = {key: part for key, correct in defaults.items() if issubclass(part, correct)}
    assert parts, f"{part} extends no part of a leader"
    return Leader(name, settings, told, **parts)


def executor_of(leader: Leader) -> Executor:
    """Return what applies the commands of a leader. Without it, some bugs cannot show."""
    require_state_machine(leader.settings)
    assert leader.executor is not None
    return leader.executor


def require_state_machine(settings: ClusterConfig) -> None:
    if settings.state_machine == "none":
        expected = "'kv', 'register' or 'list': this protocol has a bug in its state machines"
        raise ScenarioError(mismatch("state_machine", expected, "'none'"))


def schedule_path(name: str) -> Path:
    """Return the path of a mutant's failure file, which need not exist."""
    return SCHEDULES / f"{name}.json"


def saved_schedule(name: str) -> Path:
    """Return the path of a mutant's failure file, which must exist."""
    path = schedule_path(name)
    if not path.is_file():
        message = (
            f"mutant {name!r} has no saved schedule; `{HOW_TO_MAKE_SCHEDULES} {name}` makes one"
        )
        raise InputError(message)
    return path
