"""Ballots, slots, values and votes."""

from typing import NamedTuple

import msgspec

from paxos_des.node.runtime.commands import INTEGER_MAX as INTEGER_MAX  # noqa: PLC0414
from paxos_des.node.runtime.commands import NOOP as NOOP  # noqa: PLC0414
from paxos_des.node.runtime.commands import Command as Command  # noqa: PLC0414
from paxos_des.node.runtime.commands import Operation as Operation  # noqa: PLC0414
from paxos_des.node.runtime.commands import Slot as Slot  # noqa: PLC0414
from paxos_des.node.runtime.commands import Value as Value  # noqa: PLC0414
from paxos_des.node.runtime.commands import freeze as freeze  # noqa: PLC0414


class Ballot(NamedTuple):
    """A Paxos ballot number. Ballots are ordered by round, then by leader.

    Source: *The Part-Time Parliament* 2.2 (a ballot number is a pair of number and priest);
    *Paxos Made Moderately Complex* 2.2.
    """

    round: int  # a leader raises it to get a higher ballot
    leader: int  # the index of the leader that owns the ballot


NULL_BALLOT = Ballot(0, -1)
"""Lower than every ballot of a leader: no ballot was promised."""


class Vote(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """An acceptor's vote for a value in a given slot and ballot, also known as a pvalue."""

    slot: Slot  # the place in the log
    ballot: Ballot  # that of the Accept
    value: Value  # what the Accept has proposed
