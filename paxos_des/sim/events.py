"""The events of a trace, one class for each; those that only Paxos has are in `paxos.events`.

A saved trace has one line of JSON for each event. `event` is its name, which is the `tag` of the
class.
"""

from typing import Any, Literal

from paxos_des.names import NodeId
from paxos_des.node.runtime.events import CompleteEvent as CompleteEvent  # noqa: PLC0414
from paxos_des.node.runtime.events import ErrorEvent as ErrorEvent  # noqa: PLC0414
from paxos_des.node.runtime.events import InvokeEvent as InvokeEvent  # noqa: PLC0414
from paxos_des.node.runtime.events import LearnEvent as LearnEvent  # noqa: PLC0414
from paxos_des.node.runtime.events import PrimaryEvent as PrimaryEvent  # noqa: PLC0414
from paxos_des.node.runtime.events import TraceEvent as TraceEvent  # noqa: PLC0414

DropReason = Literal["loss", "partition", "down", "stopped", "reset", "end"]


def event_types() -> dict[str, type[TraceEvent]]:
    """Return the class of each event, by its name, those of Paxos included if they are imported."""
    kinds = [SendEvent if kind is _Sized else kind for kind in TraceEvent.__subclasses__()]
    kinds.append(DuplicateEvent)
    return {str(kind.__struct_config__.tag): kind for kind in kinds}


class _Sized(TraceEvent, frozen=True, gc=False, kw_only=True, tag="sized"):
    """As keywords, these fields come after all others, also after those of a `DuplicateEvent`."""

    size: int | None = None
    wire_us: dict[NodeId, int] | None = None


class SendEvent(_Sized, frozen=True, gc=False, omit_defaults=True, tag="send"):
    """A node sent a message to each node in `to`.

    `delays_us` says how long it takes to each of them. The node there handles it at that time, as
    the first thing that it does in that microsecond, unless another event says otherwise: `deliver`
    if it is handled at another time or after something else, `drop` if it is not handled at all. A
    delay is null if the message was lost, or held back by a fault.

    With a `bandwidth`, `size` is the size of the message in bytes. `wire_us` says for each receiver
    how much of the delay the message waits for the link and occupies it.
    """

    to: tuple[NodeId, ...]
    message: Any
    delays_us: list[int | None]


class DuplicateEvent(SendEvent, frozen=True, gc=False, omit_defaults=True, tag="duplicate"):
    """The network duplicated the message that was sent in event `message_id`. Later events refer to
    the copy by this event's `index`.
    """

    message_id: int


class DeliverEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="deliver"):
    """A node handles the message that was sent in event `message_id`."""

    message_id: int


class DropEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="drop"):
    """A message does not reach `node`: the network lost it (`loss`), the link was cut
    (`partition`), the node was crashed (`down`) or failed (`stopped`), its connection was `reset`,
    or the run came to its `end` before it was handled.
    """

    message_id: int
    reason: DropReason


class EndEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="end"):
    """The run has ended, and `node` is empty. Messages that are due later are not handled."""


class TimerEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="timer"):
    """A timer fired."""

    timer: Any


class DurableEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="durable"):
    """A storage write reached the disk. `key`, if present, is the affected map key or log index.
    `value` is the new value, unless it was `deleted`.
    """

    item: str
    key: Any = None
    value: Any = None
    deleted: bool = False


class RecoverEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="recover"):
    """A restarted acceptor found these promises and votes on its disk. If a node cannot recover,
    `refused` says why.
    """

    promised: tuple[Any, ...] = ()
    votes: tuple[Any, ...] = ()
    refused: str | None = None


class FailEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="fail"):
    """A node ignores messages from now on."""


class HealEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="heal"):
    """A failed node handles messages again."""


class CrashEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="crash"):
    """A node went down and lost its volatile state."""


class RestartEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="restart"):
    """A node that was down begins to recover."""


class PauseEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="pause"):
    """A node handles nothing until it resumes."""


class ResumeEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="resume"):
    """A paused node handles what has arrived since."""


class RecoveringEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="recovering"):
    """A node has called `begins_recovery`."""


class RecoveredEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="recovered"):
    """A recovering node has called `ends_recovery`."""


STOPS = (FailEvent, CrashEvent, PauseEvent)
"""The events after which a node handles nothing."""
CONTINUES = (HealEvent, RestartEvent, ResumeEvent)
"""The events that end those, in the same order."""


NEMESIS_STOPS = "stops"
"""The action of a nemesis that has ended its own faults, but not those of the scenario."""
OUTSIDE_CORE = "outside-core"
"""The action which says that a node need not make progress, until all faults are healed."""
STALL = "stall"
"""The action which says that a thread of a `Program` stands still. Its `detail` has `for_us`."""
STEP = "step"
"""The action which says that a fault begins or ends at a step. Its `detail` has the sentence, and
the time up to which the fault may last."""


class NemesisEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="nemesis"):
    """A fault with no event type of its own began or ended on `node`, or on its link to `peer`.
    `detail` is its size, in millionths for clock rates and probabilities. For cluster-wide events,
    such as the start of the nemesis, `node` is `nemesis`.
    """

    peer: NodeId | None
    action: str
    detail: Any = None


def stall_end_us(event: TraceEvent) -> int:
    """Return when a stall ends; for any other event, its time."""
    detail = getattr(event, "detail", None) if getattr(event, "action", None) == STALL else None
    for_us = detail.get("for_us") if isinstance(detail, dict) else None
    return event.time_us + (for_us if isinstance(for_us, int) else 0)


class EmitEvent(TraceEvent, frozen=True, gc=False, omit_defaults=True, tag="emit"):
    """A custom event from the protocol. A `PromiseMade` or `VoteCast` also gets a `ballot_rank`,
    a list of integers that sorts like its ballot. If a crash keeps only some of the writes before
    such a report, the node may or may not have stored it, so the trace has a `LostReport` instead,
    with `slot`, `ballot_rank` and `is_vote`.
    """

    what: Any
