"""The types in a saved trace of Paxos."""

from typing import Required, TypedDict

from paxos_des.node.runtime.commands import Slot, Value
from paxos_des.paxos.messages import KINDS
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import Ballot, Vote
from paxos_des.scenario.protocol.trace_types import TraceTypes


class _Promise(TypedDict, total=False):
    """A promise in a `recover` entry."""

    ballot: Required[Ballot]
    slot: Slot
    from_slot: Slot


TRACE_TYPES = TraceTypes(
    messages={kind.__name__: kind for kind in KINDS},
    stored={"Promised": Promised, "Voted": Voted},
    fields={
        "ballot": Ballot | None,  # a value that is learned from another leader has none
        "value": Value,
        "promised": tuple[_Promise, ...],
        "votes": tuple[Vote, ...],
    },
)
