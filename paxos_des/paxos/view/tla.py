"""Writes a saved trace for TLC, the model checker of TLA+: see `docs/traces.md`.

`Events.tla` has a record for each event that is a step of the specification. Other events, such as
refusals, change nothing there. The other files are the same for all traces.

The trace goes to `Events.tla` and the specification to `MultiPaxos.tla`; `Trace.tla` and
`Trace.cfg` compare the two. Each Paxos step is matched with one action:

- Sending a Prepare is `Phase1a`.
- A durable promise is `Phase1b`, and a durable vote is `Phase2b`. The acceptor must not have
  promised a higher ballot.
- Sending a Promise is `SendPromise`. The promise must be durable and report the latest votes.
- Sending an Accept is `Phase2a`. A quorum must have promised this ballot, and the value must match
  the highest vote reported in those promises.
- Sending an Accepted is `SendVote`. The vote must be durable.
- `learn` is `Learn` or `LearnFromPeer`. A quorum must have voted for the value in one ballot, or
  another leader must have learned it.
- `recover` is `Recover`. The acceptor must still have its promises and votes.

The specification contains one instance of Lamport's Paxos.tla per slot, and each Paxos step maps to
one action. The method is from Cirstea, Kuppe, Loillier and Merz, "Validating Traces of Distributed
Programs Against TLA+ Specifications" (2024). Paxos.tla is at
https://github.com/tlaplus/Examples/blob/master/specifications/Paxos/Paxos.tla
"""

import json
from collections.abc import Iterable
from itertools import combinations
from pathlib import Path

import msgspec

from paxos_des.errors import InputError
from paxos_des.names import NodeId
from paxos_des.node.runtime.events import TruncateEvent
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.messages import Accept, Accepted, Prepare, Promise
from paxos_des.paxos.records import Promised, Voted
from paxos_des.paxos.types import Ballot, Slot, Vote
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import DurableEvent, LearnEvent, RecoverEvent, SendEvent, TraceEvent
from paxos_des.support.files import reject_os_errors, short_path, write_text

_SPECIFICATION = Path(__file__).with_name("specification")
_ACCEPTORS_MAX = 9  # the file lists all quorums
_STEPS_MAX = 65_000  # TLC accepts behaviours of up to 65,535 states


def write_specification(
    scenario: Scenario, entries: Iterable[TraceEvent | None], folder: Path
) -> None:
    """Write the specification and a trace to a folder, in which TLC compares them."""
    if scenario.reconfigurations or scenario.acceptors > _ACCEPTORS_MAX:
        message = (
            "--tla: expected a trace of the built-in protocol, "
            f"with at most {_ACCEPTORS_MAX} acceptors and no reconfigurations"
        )
        raise InputError(message)
    steps = _Steps()
    for entry in entries:
        steps.add_entry(entry)
    if len(steps.records) > _STEPS_MAX:
        message = f"--tla: expected at most {_STEPS_MAX:,} steps, got {len(steps.records):,}"
        raise InputError(message)
    records = [*steps.records, 'action |-> "End"']
    names, quorums = scenario.member_names, scenario.quorum_system
    groups = [one for size in range(len(names)) for one in combinations(names, size + 1)]
    lines = [
        "---- MODULE Events ----",
        "EXTENDS Integers",
        f"Last == {steps.last_slot}",
        "TraceSlot == 0..Last",
        f"TraceAcceptor == {_tla(scenario.acceptor_names)}",
        f"TraceQuorum1 == {_tla([one for one in groups if quorums.is_phase1(one)])}",
        f"TraceQuorum2 == {_tla([one for one in groups if quorums.is_phase2(one)])}",
        "\\* `index` is the number of the event in the saved trace.",
        "Event == <<",
        ",\n".join(f"[step |-> {step}, {one}]" for step, one in enumerate(records, start=1)),
        ">>",
        "====\n",
    ]
    with reject_os_errors(f"cannot write {short_path(folder)}"):
        folder.mkdir(parents=True, exist_ok=True)
    write_text(folder / "Events.tla", "\n".join(lines))
    for path in _SPECIFICATION.iterdir():
        write_text(folder / path.name, path.read_text(encoding="utf-8"))


class _Steps:
    """The steps of a trace, each as the fields of a record."""

    def __init__(self) -> None:
        self.records: list[str] = []
        self.last_slot: Slot = 0
        self._seen: set[str] = set()
        self._from_slots: dict[Ballot, Slot | None] = {}  # of each Prepare
        self._quorums: dict[tuple[Ballot, Slot | None], tuple[NodeId, ...]] = {}  # of phase 1
        self._truncated_below: dict[NodeId, Slot] = {}

    def add_entry(self, entry: TraceEvent | None) -> None:  # noqa: C901 - one arm an event
        match entry:
            case SendEvent(message=Prepare(ballot, slot, from_slot)):
                self._from_slots[ballot] = from_slot
                self._add("Phase1a", entry, bal=ballot, slots=_slots(slot, from_slot))
            case DurableEvent(value=Promised(ballot, slot, from_slot)):
                self._add("Phase1b", entry, bal=ballot, slots=_slots(slot, from_slot))
            case SendEvent(message=Promise(ballot, votes, slot, from_slot)):
                slots = _slots(slot, from_slot)
                self._add("SendPromise", entry, bal=ballot, slots=slots, votes=votes)
            case Phase1CompleteEvent(ballot=ballot, promises=promises, slot=slot):
                self._quorums[ballot, slot] = promises
            case SendEvent(message=Accept(slot, ballot, value)):
                promises = self._quorums.get((ballot, slot), self._quorums.get((ballot, None), ()))
                self._add("Phase2a", entry, bal=ballot, slot=slot, val=value, quorum=promises)
            case DurableEvent(value=Voted(slot, ballot, value)):
                self._add("Phase2b", entry, bal=ballot, slot=slot, val=value)
            case SendEvent(message=Accepted(slot, ballot, value)):
                self._add("SendVote", entry, bal=ballot, slot=slot, val=value)
            case LearnEvent(source=None, slot=slot, ballot=ballot, value=value, votes=voters):
                self._add("Learn", entry, bal=ballot, slot=slot, val=value, quorum=voters)
            case LearnEvent(slot=slot, value=value):
                self._add("LearnFromPeer", entry, slot=slot, val=value)
            case TruncateEvent(node=node, below=below):
                self._truncated_below[node] = below
            case RecoverEvent(refused=None):
                self._add_recovery(entry)

    def _add_recovery(self, entry: RecoverEvent) -> None:
        """Add what an acceptor found on its disk. A promise or a vote may have become durable just
        before the crash, so that the trace does not show it: then it is a step of its own.
        """
        found: list[tuple[Ballot, str, dict[str, object]]] = [
            (one.ballot, "Phase2b", {"slot": one.slot, "val": one.value}) for one in entry.votes
        ]
        promises = []
        for one in entry.promised:
            ballot, slot = one["ballot"], one.get("slot")
            found.append((ballot, "Phase1b", {"slots": _slots(slot, self._from_slots.get(ballot))}))
            promises.append({"bal": ballot, "slots": _slots(slot, 0)})
        for ballot, action, fields in sorted(found, key=lambda one: one[:2]):
            self._add(action, entry, bal=ballot, **fields)
        slots = _slots(None, self._truncated_below.get(entry.node))
        self._add("Recover", entry, slots=slots, promises=promises, votes=entry.votes)

    def _add(self, action: str, entry: TraceEvent, **fields: object) -> None:
        """Add a step, unless it is a message that was sent before: that changes nothing."""
        record = _tla({"action": action, "node": entry.node, **fields})[1:-1]
        if record in self._seen and action != "Recover" and not isinstance(entry, DurableEvent):
            return
        self._seen.add(record)
        self.records.append(f"index |-> {entry.index}, {record}")
        slot = fields.get("slot", getattr(fields.get("slots"), "stop", None))
        if isinstance(slot, int):
            self.last_slot = max(self.last_slot, slot)


def _slots(slot: Slot | None, from_slot: Slot | None) -> slice:
    """Return one slot, or all from one on."""
    return slice(from_slot or 0, None) if slot is None else slice(slot, slot)


def _tla(found: object) -> str:  # noqa: PLR0911 - one for each type
    """Return a number, a string, a record or a set in TLA+."""
    match found:
        case int():
            return str(found)
        case Ballot(number, leader):
            return str(1000 * number + leader)  # there are at most 100 leaders
        case slice():
            return f"{found.start}..{'Last' if found.stop is None else found.stop}"
        case Vote(slot, ballot, value):
            return _tla({"slot": slot, "bal": ballot, "val": value})
        case dict():
            return f"[{', '.join(f'{key} |-> {_tla(value)}' for key, value in found.items())}]"
        case list() | tuple():
            return f"{{{', '.join(map(_tla, found))}}}"
    # ASCII without control characters, so that JSON escapes as TLA+ does.
    return json.dumps(ascii(msgspec.to_builtins(found)).strip("'"))
