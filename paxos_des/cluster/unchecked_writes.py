"""Tells the user how to get a verdict on replies that `lost-write` cannot judge."""

from collections.abc import Iterator

from paxos_des.checks.lost_writes import LostWrites
from paxos_des.support.diagnostic_kinds import EXAMPLE_MODEL
from paxos_des.support.diagnostics import Diagnostic

UNCHECKED_WRITE = "unchecked-write"
DECLARE_A_MODEL = (
    "If such a reply tells the client to try again, call self.refuse(request). Otherwise, add this "
    f"model to your node class, adapted to your operations and their results:{EXAMPLE_MODEL}"
    "Your `operations` must include a read. If a request may abort, write model(state, operation, "
    "result) instead, and yield each state that may follow; the result is paxos_des.UNKNOWN if the "
    "client got none"
)
ADD_A_READ = (
    "The model cannot show a lost write either, because no result depends on its state. Add a read "
    "to your `operations` and to the model"
)


def unchecked_writes(check: LostWrites) -> Iterator[Diagnostic]:
    if check.unchecked is not None:
        remedy = DECLARE_A_MODEL if check.model is None else ADD_A_READ
        yield Diagnostic(UNCHECKED_WRITE, "writes", f"{check.unchecked}. {remedy}")
