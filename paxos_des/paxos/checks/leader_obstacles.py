"""Which settings of Paxos have kept a run from meeting its deadline: see `checks.obstacles`."""

from collections import deque
from collections.abc import Callable, Iterator
from math import inf
from typing import Any

from paxos_des.checks.check import CheckContext
from paxos_des.checks.obstacles import WAITS_KEPT, Obstacles, Stall
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Command, commands_in
from paxos_des.paxos.checks.quorum_rule import QuorumRule
from paxos_des.paxos.checks.waiting import LeaderWaitGraph
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.messages import (
    Accept,
    CatchUpRequest,
    Gone,
    Granted,
    Nack,
    Prepare,
    QuorumAck,
    QuorumCheck,
)
from paxos_des.paxos.types import Ballot
from paxos_des.sim.delays import Uniform, median_us
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import LearnEvent, PrimaryEvent, SendEvent, TimerEvent, TraceEvent

_TIMERS = {
    "resend": ("retransmit_timeout_us", "did not send a message again in time"),
    "fill": ("gap_timeout_us", "did not fill a gap in time"),
    "batch": ("batch_wait_us", "did not propose its batch in time"),
    "back-off": ("backoff_max_us", "did not try a higher ballot in time"),
    "catch-up": ("catch_up_interval_us", "did not ask for what it has missed in time"),
}
"""By timer: the setting of its time, and what a leader does when it fires."""
_OLD_LEASE = "an old lease did not end in time"


class LeaderObstacles(Obstacles):
    """The settings of elections, leases, the log and the timers of leaders."""

    _waiting: LeaderWaitGraph

    def __init__(
        self, waiting: LeaderWaitGraph, context: CheckContext, quorums: QuorumRule
    ) -> None:
        super().__init__(waiting, context)
        self._leaders, self._quorums = context.leaders, quorums
        self._prepared: dict[NodeId, Ballot] = {}
        self._granted_us: dict[NodeId, int] = {}  # the last lease of each leader
        self._seen: set[type] = set()
        self._in_log: set[tuple[NodeId, int]] = set()
        self._truncated_below = 0
        self._timer: tuple[NodeId, int, str] = ("", -1, "")  # the last one
        self._proposed_us = 0  # the last Prepare or Accept
        # Long times without either, and the node and the timer that have ended each.
        self._pauses: deque[tuple[int, int, NodeId, str]] = deque(maxlen=WAITS_KEPT)
        self._restart()

    def _restart(self) -> None:
        """Forget what has happened before the last fault."""
        beliefs = self._waiting.beliefs
        self._led_us = {name: self._fault_us for name in beliefs if beliefs[name] == name}
        self._left_us: dict[NodeId, int] = {}  # when a primary has given way, if it is not back
        self._asked: dict[NodeId, tuple[int, str]] = {}  # to catch up: when first, by which timer
        self._leased_us: float = inf  # the first refusal because of a lease that is not renewed
        self._prepared_us: float = inf  # the end of the next phase 1

    def observers(self) -> dict[type, Callable[[Any], None]]:
        it, found = self._settings, super().observers()
        found |= {
            PrimaryEvent: self._on_primary,
            Gone: self._on_gone,
            QuorumCheck: self._on_seen,
            QuorumAck: self._on_seen,
        }
        if it["phase1"] == "stable":
            found[Phase1CompleteEvent] = self._on_prepared
        if it["reads"] == "lease" and self._is_long("lease_duration_us"):
            found |= {Nack: self._on_nack, Granted: self._on_granted}
        # A bug may use up slots, but not so many. With fewer, a full log is no violation.
        requests = it["total_requests"]
        if it["max_slots"] != "unbounded" and requests <= it["max_slots"] <= 2 * requests:
            found[LearnEvent] = self._on_learn
        if any(
            map(self._is_long, ("heartbeat_interval_us", *(key for key, _ in _TIMERS.values())))
        ):
            found |= {
                TimerEvent: self._on_timer,
                Prepare: self._on_proposal,
                Accept: self._on_proposal,
                CatchUpRequest: self._on_catch_up,
            }
        return found

    def _is_long(self, key_us: str) -> bool:
        """Whether a leader may wait for a whole deadline: it acts at the second look."""
        return bool(2 * self._settings[key_us] >= self._deadline_us)

    # Sentences.

    def _of_protocol(self, stall: Stall) -> Iterator[str]:
        able = [name for name in self._leaders if self._has_quorums(name)]
        finders = (self._of_log, self._of_takeover, self._of_lease, self._of_timers)
        for find in finders if able else ():
            if sentence := find(stall, able):
                yield sentence
                return

    def _of_log(self, stall: Stall, able: list[NodeId]) -> str | None:
        it, command = self._settings, stall.subject
        ends = {name: prefix.below for name, prefix in stall.learned.items()}
        if (
            self._in_log
            and isinstance(command, Command)
            and not stall.is_over
            and (command.client, command.sequence) not in self._in_log
            and max(ends.values()) >= it["max_slots"]
        ):
            return f'With max_slots = {it["max_slots"]}, the log is full: set it to "unbounded".'
        holders = [name for name, end in ends.items() if end >= self._truncated_below]
        if self._truncated_below and holders and not any(map(self._is_heard, holders)):
            return (
                f"With peer_timeout = {format_duration(it['peer_timeout_us'])}, slots were "
                f"truncated before {able[0]} had learned them, and no leader with the snapshot "
                "can send it: set a longer one."
            )
        return None

    def _of_takeover(self, stall: Stall, able: list[NodeId]) -> str | None:
        it, beliefs, down = self._settings, self._waiting.beliefs, self._waiting.down
        if QuorumCheck in self._seen and QuorumAck not in self._seen:
            return (
                'With check_quorum = "on", acceptors have to answer QuorumCheck, and these do '
                'not: pass it to Acceptor.on_message, or set check_quorum = "off".'
            )
        led = [
            name
            for name, at_us in self._led_us.items()
            if at_us <= stall.due_us
            and self._left_us.get(name, inf) > stall.due_us - self._deadline_us // 2
        ]
        if any(name in able or self._can_go_on(name) for name in led):
            return None
        heard = [
            name
            for name in self._leaders
            if beliefs.get(name) == name
            and name not in (*down, *able)
            and all(self._waiting.hears(one, name) for one in able)
        ]
        blocks = bool(heard) and it["check_quorum"] == "off"
        if it["heartbeats"] == "off":
            also = ' and check_quorum = "on"' if blocks else ""
            return f'With heartbeats = "off", no leader takes over: set heartbeats = "on"{also}.'
        if blocks:
            return (
                f'With check_quorum = "off", {heard[0]} stays primary without a quorum, and its '
                f'heartbeats keep {able[0]} from taking over: set check_quorum = "on".'
            )
        return self._of_slow_takeover(
            stall, able, must_step_down=bool(self._led_us.keys() - set(down) - set(able))
        )

    def _of_slow_takeover(
        self, stall: Stall, able: list[NodeId], *, must_step_down: bool
    ) -> str | None:
        it = self._settings
        ages_us = (stall.due_us - us for name, us in self._granted_us.items() if name not in able)
        if it["check_quorum"] == "on" and any(0 < us <= it["lease_duration_us"] for us in ages_us):
            return self._too_long("lease_duration_us", _OLD_LEASE)
        timeout = it["heartbeat_timeout"]
        wait_us = timeout.high_us if isinstance(timeout, Uniform) else median_us(timeout)
        if it["check_quorum"] == "on" and must_step_down:
            wait_us += it["heartbeat_interval_us"] + median_us(timeout)
        if stall.due_us - self._fault_us > wait_us:
            return None
        return (
            f"With a heartbeat_timeout of {format_duration(median_us(timeout))}, no leader took "
            "over in time: set a shorter one, or a longer liveness_deadline."
        )

    def _of_lease(self, stall: Stall, _: list[NodeId]) -> str | None:
        is_waiting = self._leased_us <= stall.due_us <= self._prepared_us
        may_last = stall.due_us - self._leased_us <= self._settings["lease_duration_us"]
        if is_waiting and may_last:
            return self._too_long("lease_duration_us", _OLD_LEASE)
        return None

    def _of_timers(self, stall: Stall, able: list[NodeId]) -> str | None:
        """Name the timer that has ended a stall, after the deadline."""
        it, due_us, name = self._settings, stall.due_us, stall.subject
        waits = [one for one in self._pauses if 2 * (due_us - one[0]) >= self._deadline_us]
        if not isinstance(name, Command):
            prefix = stall.learned[name]
            if it["heartbeats"] == "off" and name in able and prefix.below == prefix.top:
                return None if stall.is_over else (
                    f'With heartbeats = "off", nothing tells {name} that it is behind: set '
                    'heartbeats = "on".'
                )  # fmt: skip
            if name in self._asked:
                waits.insert(0, (0, self._asked[name][0], name, self._asked[name][1]))
        for _, until_us, node, timer in waits if stall.is_over else ():
            key_us, effect = _TIMERS.get(timer, ("heartbeat_interval_us", _TIMERS["catch-up"][1]))
            may_last = until_us - due_us + self._deadline_us <= 3 * it[key_us]
            if until_us >= due_us and may_last and self._is_long(key_us):
                return self._too_long(key_us, f"{node} {effect}")
        return None

    # Who can reach whom.

    def _reached(self, leader: NodeId, acceptors: tuple[NodeId, ...]) -> list[NodeId]:
        return [name for name in acceptors if self._waiting.are_linked(leader, name)]

    def _has_quorums(self, leader: NodeId) -> bool:
        sets = self._settings["voter_sets"]
        return all(one.can_progress(self._reached(leader, one.members)) for one in sets)

    def _can_go_on(self, primary: NodeId) -> bool:
        """Whether a primary that lacks some quorum may have the one that it needs."""
        sets = self._settings["voter_sets"]
        if sets[1:]:
            return any(one.can_progress(self._reached(primary, one.members)) for one in sets)
        ballot = self._prepared.get(primary)
        is_prepared = ballot is not None and ballot == self._waiting.ballots.get(primary)
        return is_prepared and self._quorums.is_phase2(self._reached(primary, sets[0].members))

    def _is_heard(self, leader: NodeId) -> bool:
        """Whether a leader can talk to any other server."""
        acceptors = (name for one in self._settings["voter_sets"] for name in one.members)
        others = (name for name in (*self._leaders, *acceptors) if name != leader)
        return any(self._waiting.are_linked(leader, name) for name in others)

    # Observers.

    def _on_fault(self, entry: TraceEvent) -> None:
        super()._on_fault(entry)
        self._restart()

    def _on_primary(self, entry: PrimaryEvent) -> None:
        if entry.primary == entry.node:
            self._led_us.setdefault(entry.node, entry.time_us)
            self._left_us.pop(entry.node, None)
        elif entry.node in self._led_us:
            self._left_us.setdefault(entry.node, entry.time_us)

    def _on_seen(self, entry: SendEvent) -> None:
        self._seen.add(type(entry.message))

    def _on_gone(self, entry: SendEvent) -> None:
        self._truncated_below = max(self._truncated_below, entry.message.below)

    def _on_learn(self, entry: LearnEvent) -> None:
        self._in_log.update((one.client, one.sequence) for one in commands_in(entry.value))

    def _on_prepared(self, entry: Phase1CompleteEvent) -> None:
        self._prepared[entry.node] = entry.ballot
        if self._leased_us < inf:
            self._prepared_us = min(self._prepared_us, entry.time_us)

    def _on_granted(self, entry: SendEvent) -> None:
        self._granted_us |= dict.fromkeys(entry.to, entry.time_us)
        if self._prepared_us == inf:
            self._leased_us = inf

    def _on_nack(self, entry: SendEvent) -> None:
        """Only a lease makes an acceptor refuse a ballot that is not below its promise."""
        ballot = entry.message.ballot
        if entry.message.promised <= ballot and ballot not in self._prepared.values():
            self._leased_us = min(self._leased_us, entry.time_us)

    def _on_timer(self, entry: TimerEvent) -> None:
        timer = entry.timer
        name = timer.get("name") if isinstance(timer, dict) else getattr(timer, "name", "")
        self._timer = entry.node, entry.time_us, str(name)

    def _timer_of(self, entry: SendEvent) -> str:
        """Return the name of the timer that has made a leader send a message, if one has."""
        node, at_us, name = self._timer
        return name if (node, at_us) == (entry.node, entry.time_us) and name in _TIMERS else ""

    def _on_proposal(self, entry: SendEvent) -> None:
        since_us, self._proposed_us = self._proposed_us, entry.time_us
        if 2 * (entry.time_us - since_us) >= self._deadline_us and (timer := self._timer_of(entry)):
            self._pauses.append((since_us, entry.time_us, entry.node, timer))

    def _on_catch_up(self, entry: SendEvent) -> None:
        timer = self._timer_of(entry)
        if entry.time_us > self._fault_us and (timer or self._settings["heartbeats"] == "on"):
            self._asked.setdefault(entry.node, (entry.time_us, timer))
