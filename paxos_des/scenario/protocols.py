"""Protocols by name. `multi-paxos` is built in; its variants are registered, such as mutants.

A variant replaces a role:

    register(MULTI_PAXOS.replace("mine", acceptor=lambda name, settings: Mine(settings.leaders)))

Any other protocol is a class of nodes: see `own_protocol`.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import lru_cache
from importlib import import_module
from typing import Any, Literal

from paxos_des.errors import ScenarioError, short_repr
from paxos_des.names import NodeId, did_you_mean
from paxos_des.node import Node
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.config import ClusterConfig, Workload
from paxos_des.paxos.leader import Leader
from paxos_des.scenario.own_protocol import SENT_KINDS, Kinds, is_own, kinds_of, not_imported

MakeAcceptor = Callable[[NodeId, ClusterConfig], Node]
MakeLeader = Callable[[NodeId, ClusterConfig, NodeId | None], Node]
"""The last argument is the name of the first primary."""
AcceptorsTalk = Literal["to-leaders", "to-each-other"]
MakeClient = Callable[[NodeId, ClusterConfig, Workload], Node]
MakeCheck = Any
"""A subclass of `checks.check.Check`: it makes a check from the cluster's settings."""


@dataclass(frozen=True, slots=True)
class ProtocolDefinition:
    """Paxos, or a variant: its name, its roles, and its further checks."""

    name: str
    acceptor: MakeAcceptor
    leader: MakeLeader
    client: MakeClient | None = None
    """Makes a client that gets no answers, and for which no run waits. None: a client that sends
    `Request` and waits for `Reply`."""
    checks: tuple[MakeCheck, ...] = ()
    failed_fsync: Literal["crash", "ignore"] = "crash"
    """What a node does after a failed fsync."""
    corrupt_disk: Literal["refuse", "truncate"] = "refuse"
    """Whether a node refuses to restart if a record is damaged that was acknowledged, or truncates
    its log there."""
    acceptors_talk: AcceptorsTalk = "to-leaders"
    """To whom acceptors have links. Partitions with a name do not cut those between acceptors."""
    kinds: Kinds | None = None
    """The class of each group of nodes, of a protocol of one's own."""

    def replace(self, name: str, **changes: Any) -> "ProtocolDefinition":  # noqa: ANN401 - of any type
        """Return this protocol with another name, and with other values for some attributes."""
        return replace(self, name=name, **changes)


def make_acceptor(
    _: NodeId, settings: ClusterConfig, kind: Callable[..., Acceptor] = Acceptor
) -> Acceptor:
    duration_us = settings.lease_duration_us if settings.reads == "lease" else None
    return kind(settings.leaders, lease_duration_us=duration_us)


MULTI_PAXOS = ProtocolDefinition("multi-paxos", acceptor=make_acceptor, leader=Leader)

_PROTOCOLS = {MULTI_PAXOS.name: MULTI_PAXOS}
_HOMES: dict[str, str] = {}
"""The module that registers each protocol when it is imported."""
_NAMES_SHOWN = 12


def register(protocol: ProtocolDefinition, home: str | None = None) -> None:
    """Make a protocol known by its name. `home` is the module that does so when it is imported; by
    default, the module of the caller. If another protocol has the name, this is a ScenarioError.
    """
    if _PROTOCOLS.setdefault(protocol.name, protocol) is not protocol:
        message = f"protocol {protocol.name!r} is registered already: use another name"
        raise ScenarioError(message)
    caller = sys._getframe(1).f_globals.get("__name__", "__main__")
    _HOMES[protocol.name] = home or str(caller)


def defining_module(name: str) -> str:
    """Return the module that registered a protocol; `__main__` if it was a script."""
    return _HOMES.get(protocol_named(name).name, __name__)


def module_to_import(name: str) -> str | None:
    """Return the module to import for a protocol; None for one of this package or of a script."""
    module = defining_module(name)
    first, *rest = module.split(".")
    is_ours = first in ("paxos_des", "__main__")
    return None if is_ours or not all(map(str.isidentifier, (first, *rest))) else module


@contextmanager
def registered(protocol: ProtocolDefinition) -> Iterator[ProtocolDefinition]:
    """Make a protocol known in a `with` block."""
    register(protocol, home=protocol.acceptor.__module__)
    try:
        yield protocol
    finally:
        if protocol is not MULTI_PAXOS:
            _PROTOCOLS.pop(protocol.name, None)
            _HOMES.pop(protocol.name, None)


@contextmanager
def standing_in(protocol: ProtocolDefinition, home: str) -> Iterator[None]:
    """Let a protocol that another process has sent stand for its name, in a `with` block."""
    before = dict(_PROTOCOLS), dict(_HOMES), dict(SENT_KINDS)
    _PROTOCOLS[protocol.name], _HOMES[protocol.name] = protocol, home
    if protocol.kinds is not None:
        SENT_KINDS[protocol.name] = protocol.kinds
    try:
        yield
    finally:
        tables: tuple[Any, ...] = _PROTOCOLS, _HOMES, SENT_KINDS
        for table, old in zip(tables, before, strict=True):
            table.pop(protocol.name, None)
            table.update(old)


def protocol_named(name: str) -> ProtocolDefinition:
    """Return a protocol by name. Mutants are registered when the first one is asked for."""
    if is_own(name):
        return _own_definition(name, tuple(kinds_of(name).items()))
    if name not in _PROTOCOLS:
        import_module("paxos_des.mutants")
    if name not in _PROTOCOLS:
        hint = did_you_mean(name[:100], _PROTOCOLS)
        known = sorted(_PROTOCOLS)
        some = ", ".join(known[:_NAMES_SHOWN]) + (", …" if len(known) > _NAMES_SHOWN else "")
        message = f"unknown protocol {short_repr(name)}{hint}; known are {some}"
        raise ScenarioError(message)
    return _PROTOCOLS[name]


@lru_cache(maxsize=256)
def _own_definition(name: str, kinds: tuple[tuple[str, type[Node]], ...]) -> ProtocolDefinition:
    return MULTI_PAXOS.replace(name, kinds=dict(kinds))


def import_plugins(module: str, where: str) -> None:
    """Import a module that registers protocols. An error message starts with `where`."""
    try:
        import_module(module)
    except (Exception, SystemExit) as error:
        raise not_imported(module, error, where) from error
