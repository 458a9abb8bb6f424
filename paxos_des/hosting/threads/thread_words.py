"""Says where the threads of a node are, for pages. It only reads, between two events."""

from pathlib import Path
from types import FrameType

from paxos_des.hosting.callers import first_foreign
from paxos_des.hosting.life import NodeLife
from paxos_des.hosting.program_clock import UPTIME_US
from paxos_des.hosting.threads.locks import WAIT, Locks
from paxos_des.hosting.threads.threads import Strand, Threads
from paxos_des.program_hooks import ThreadState

_BY_CALL = {
    "Barrier.wait": "waits at a barrier",
    "Condition.wait": "waits for a condition",
    "Event.wait": "waits for an event",
    "Future.exception": "waits for a future",
    "Future.result": "waits for a future",
    "Queue.get": "waits for a queue",
    "Queue.join": "waits for a queue",
    "Queue.put": "waits for a queue",
    "Semaphore.acquire": "waits for a semaphore",
    "Timer.run": "waits for its timer",
    "_PySimpleQueue.get": "waits for a queue",
    "_worker": "waits for work",
}
"""By function of the standard library. The outermost one counts: a queue uses a condition."""
_BY_REASON = {"a blocking time.sleep": "sleeps", "a busy loop": "runs", "a stall": "is stalled"}


def thread_states(system: NodeLife) -> list[ThreadState]:
    """Return the threads that have not ended, the oldest first."""
    deadlines = {ticket: due_us - UPTIME_US for due_us, ticket, _ in system.owned[Threads]._timers}
    states = []
    for strand in system.owned[Threads].alive:
        place, inner = "", list[FrameType]()
        for frame, line in strand.calls():
            if first_foreign([(frame, line)])[0]:
                place = f"{Path(frame.f_code.co_filename).name}:{line}"
                if strand.name.partition("#")[0] != frame.f_code.co_name:
                    place += f" in {frame.f_code.co_name}"
                break
            inner.append(frame)
        activity = _activity(system, strand, inner)
        is_stalled = strand.is_waiting and strand.waits_for == "a stall"
        until_us = deadlines.get(strand.ticket) if is_stalled else None
        states.append(ThreadState(strand.name, activity, place, until_us))
    return states


def _activity(system: NodeLife, strand: Strand, inner: list[FrameType]) -> str:
    reason = strand.waits_for if strand.is_waiting else "a busy loop"
    if reason in _BY_REASON:
        return _BY_REASON[reason]
    if reason != WAIT:
        call = reason.removeprefix("a blocking ").removesuffix(" with a timeout other than 0")
        if call != reason:
            return f"waits in {call.removeprefix('a ')}"
        return f"waits for {reason.removeprefix('a wait for ')}"
    for lock, waiters in system.owned[Locks].waiters.items():
        if strand in waiters and lock in system.owned[Locks].held:
            holder = system.owned[Locks].held[lock][0]
            who = "the node" if holder is None else "it" if holder is strand else holder.name
            return f"waits for a lock that {who} holds"
    for other in system.owned[Threads].alive:
        if strand in other.joiners:
            return f"waits for the end of {other.name}"
    found = (_BY_CALL.get(frame.f_code.co_qualname) for frame in reversed(inner))
    return next(filter(None, found), "waits for another thread")
