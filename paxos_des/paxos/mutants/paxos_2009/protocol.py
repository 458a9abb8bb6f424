"""The 2009 program as a protocol with any selection of its bugs, and its client."""

from collections.abc import Iterable
from itertools import count
from typing import TypeVar

from paxos_des.errors import InputError, short_repr
from paxos_des.names import NodeId, did_you_mean
from paxos_des.node import Node
from paxos_des.paxos.config import ClusterConfig, Workload
from paxos_des.paxos.messages import Request
from paxos_des.paxos.multi_paxos import Paxos
from paxos_des.paxos.mutants.paxos_2009 import acceptor, leader
from paxos_des.paxos.mutants.paxos_2009.acceptor import Acceptor2009, BuggyAcceptor
from paxos_des.paxos.mutants.paxos_2009.checks import OneSlotEach, PumpsRun
from paxos_des.paxos.mutants.paxos_2009.leader import BuggyLeader, Leader2009
from paxos_des.paxos.types import Command
from paxos_des.sim.events import InvokeEvent

_Role = TypeVar("_Role", bound=Node)

BUG_CLASSES: dict[str, type[Acceptor2009 | Leader2009]] = {
    "compares-count-with-port": acceptor.ComparesCountWithPort,
    "reports-promised-ballot": acceptor.ReportsPromisedBallot2009,
    "votes-below-promise": acceptor.VotesBelowPromise,
    "overwrites-higher-votes": acceptor.OverwritesHigherVotes,
    "crashes-on-duplicate-accept": acceptor.CrashesOnDuplicateAccept2009,
    "sends-no-nack": acceptor.SendsNoNack2009,
    "reads-last-promise-only": leader.ReadsLastPromiseOnly2009,
    "counts-promises-not-acceptors": leader.CountsPromises2009,
    "counts-votes-not-acceptors": leader.CountsVotes2009,
    "proposes-duplicate-requests": leader.ProposesDuplicateRequests,
    "retries-in-a-new-slot": leader.RetriesInANewSlot2009,
    "loses-own-value": leader.LosesOwnValue,
    "fills-slots-in-progress": leader.FillsSlotsInProgress,
    "deletes-accepted-proposals": leader.DeletesAcceptedProposals,
    "crashes-on-unknown-proposal": leader.CrashesOnUnknownProposal,
    "overwrites-learned-value": leader.OverwritesLearnedValue2009,
    "skips-slot-0": leader.SkipsSlot0,
}
BUGS: dict[str, str] = {
    name: str(bug.__doc__).partition("\n")[0].removesuffix(".") for name, bug in BUG_CLASSES.items()
}
"""Descriptions of the 2009 Paxos program's bugs, by name."""


class Client2009(Node):
    """Sends each value once, to one leader. Leaders do not answer."""

    def __init__(self, _: NodeId, __: ClusterConfig, workload: Workload) -> None:
        self._workload = workload
        self._next_sequence = count().__next__

    def on_start(self) -> None:
        for _ in range(self._workload.count):
            self.submit()

    def submit(self) -> bool:
        """Send the next value; return that it was sent."""
        sequence = self._next_sequence()
        command = Command(self.name, sequence, self._workload.operation_of(sequence))
        self.trace(InvokeEvent, command, waits=True)
        self.send(self._workload.first_leader(sequence), Request(command))
        return True


def program_2009(name: str = "paxos-2009", bugs: Iterable[str] = BUGS) -> Paxos:
    """Return the `paxos-2009` protocol with only the selected `BUGS`. With none, it is safe.

    To `register` the result, pass a `name`, because the default is taken. An unknown bug is an
    InputError.
    """
    chosen = _checked(bugs)
    return Paxos(
        name,
        acceptor=_role_with(chosen, Acceptor2009, BuggyAcceptor),
        leader=_role_with(chosen, Leader2009, BuggyLeader),
        client=Client2009,
        bug="paxos-2009",
        checks=(PumpsRun, OneSlotEach),
        view="paxos_des.paxos.mutants.paxos_2009.role_states:VIEW_2009",
        ignored_keys=(
            "window", "batch_size", "batch_wait", "elections", "retransmit_timeout", "backoff_min",
            "backoff_max", "gap_timeout", "catch_up_interval", "catch_up_batch", "reads",
            "lease_duration", "snapshot_interval", "peer_timeout", "phase1",
            "reconfiguration_lag", "max_in_flight", "arrivals", "arrival_rate", "think_min",
            "think_max", "interarrival_min", "interarrival_max", "client_retries",
            "request_timeout", "request_timeout_max", "retry_jitter",
        ),
    )  # fmt: skip


def with_bugs(*bugs: str) -> Paxos:
    """Like `program_2009`, but name the protocol after its bugs.

    A scenario rejects names over 200 characters, so use `program_2009` to combine many bugs.
    """
    chosen = _checked(bugs)
    name = "-and-".join(("paxos-2009-with", *chosen)) if chosen else "paxos-2009-correct"
    return program_2009(name, chosen)


def _checked(bugs: Iterable[str]) -> tuple[str, ...]:
    """Return the names of bugs in the order of `BUGS`."""
    names = [bugs] if isinstance(bugs, str) else list(bugs)
    for name in names:
        if name not in BUGS:
            hint = did_you_mean(str(name), BUGS)
            message = (
                f"unknown bug {short_repr(str(name))}{hint}; expected any of {', '.join(BUGS)}"
            )
            raise InputError(message)
    return tuple(name for name in BUGS if name in names)


def _role_with(chosen: Iterable[str], correct: type[_Role], with_all: type[_Role]) -> type[_Role]:
    """Return a role with the chosen bugs. Each bug replaces one method, so they can be combined."""
    classes = (BUG_CLASSES[name] for name in chosen)
    bases = tuple(bug for bug in classes if issubclass(bug, correct))
    if not bases:
        return correct
    if bases == with_all.__bases__:
        return with_all
    combined: type[_Role] = type(f"Mixed{correct.__name__}", bases, {"__doc__": correct.__doc__})
    return combined
