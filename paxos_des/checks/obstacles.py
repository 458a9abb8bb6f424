"""Which settings have kept a run from meeting its `liveness_deadline`.

A wrong hint would hide a bug. So a setting is named only if the trace shows that the run was
waiting for it when the deadline passed. No hint changes a verdict.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple

from paxos_des.checks.check import FAULT_EVENTS, CheckContext
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Command
from paxos_des.node.runtime.messages import Redirect, Reply, Request
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import CompleteEvent, DropEvent, NemesisEvent, SendEvent, TraceEvent

if TYPE_CHECKING:
    from paxos_des.checks.liveness import LearnedPrefix, WaitGraph

CUT_OFF = {"isolated": "is isolated", "mute": "is mute", "deaf": "is deaf"}
"""The permanent states that cut a node off from all others, and how each is described."""

SETTINGS_READ = (
    "client_retries", "request_timeout_us", "request_timeout_max_us", "retry_jitter", "names_asked",
    "total_requests", "drop", "links",
)  # fmt: skip
WAITS_KEPT = 1_000


class Stall(NamedTuple):
    """What has missed a deadline: a request, or else a leader that has not caught up."""

    due_us: int
    subject: Command | NodeId
    is_over: bool  # it happened later
    learned: "Mapping[NodeId, LearnedPrefix]"


@dataclass(slots=True)
class _Attempt:
    """The last message with a request. Earlier ones since `since_us` were lost or redirected."""

    since_us: int
    targets: tuple[NodeId, ...]
    index: int  # of the message, or of its answer
    is_lost: bool
    is_redirected: bool = False


class Obstacles:
    """The settings of clients and links, which every protocol has. A subclass adds others."""

    def __init__(self, waiting: "WaitGraph", context: CheckContext) -> None:
        assert context.liveness_deadline_us is not None, context
        self._waiting, self._settings = waiting, context.settings
        self._deadline_us = context.liveness_deadline_us
        self._fault_us = 0  # since then, the same nodes are down and the same links are cut
        self._attempts: dict[tuple[NodeId, int], _Attempt] = {}
        self._by_index: dict[int, _Attempt] = {}
        self._dropped = -1  # a loss is reported before its message
        self._waits: deque[tuple[tuple[NodeId, int], int, int]] = deque(maxlen=WAITS_KEPT)
        self._answer_lost_us: dict[NodeId, int] = {}  # when each client's last one was
        self._ignored_us = -1  # when a client last gave up a request that was not lost

    def observers(self) -> dict[type, Callable[[Any], None]]:
        found: dict[type, Callable[[Any], None]] = dict.fromkeys(FAULT_EVENTS, self._on_fault)
        it = self._settings
        wait_us = 2 * max(it["request_timeout_us"], it["request_timeout_max_us"])
        round_us = wait_us * (1 + it["retry_jitter"]) * len(it["names_asked"])
        if round_us >= self._deadline_us or it["client_retries"] == "off":
            found |= {
                Request: self._on_request,
                Reply: self._on_answer,
                Redirect: self._on_answer,
                DropEvent: self._on_drop,
                CompleteEvent: self._on_complete,
            }
        return found

    def explain(self, stall: Stall) -> str:
        """Return a sentence for each setting that is in the way, with a space before each."""
        if self._settings["drop"] == 1 and not self._settings["links"]:
            return " With drop = 1, no message arrives: set a lower one."
        return "".join(f" {one}" for one in (*self._of_protocol(stall), *self._of_clients(stall)))

    def _of_protocol(self, _: Stall, /) -> Iterator[str]:
        return iter(())

    def _of_clients(self, stall: Stall) -> Iterator[str]:
        command, it = stall.subject, self._settings
        if not isinstance(command, Command):
            return
        client, key = command.client, (command.client, command.sequence)
        if all(self._is_out_of_reach(client, name) for name in it["names_asked"]):
            return
        start_us, last = stall.due_us - self._deadline_us, self._attempts.get(key)
        waits = [(since_us, until_us) for name, since_us, until_us in self._waits if name == key]
        if last is not None and self._is_in_vain(client, last):
            waits.append((last.since_us, stall.due_us))
        if any(since_us <= start_us and until_us >= stall.due_us for since_us, until_us in waits):
            is_doubled = it["request_timeout_max_us"] > it["request_timeout_us"]
            has_max = is_doubled and it["client_retries"] == "on"
            key_us = "request_timeout_max_us" if has_max else "request_timeout_us"
            if has_max and 2 * it["request_timeout_us"] >= self._deadline_us:
                key_us = "request_timeout_us"
            effect = f"{client} did not ask a working node again in time"
            if self._answer_lost_us.get(client, -1) >= start_us:
                effect = f"{client} did not ask often enough to make up for lost answers"
            yield self._too_long(key_us, effect)
        elif it["client_retries"] == "off" and last is None and self._ignored_us < start_us:
            yield (
                'With client_retries = "off", clients gave up requests that were all lost: '
                'set client_retries = "on" if the protocol deduplicates requests.'
            )

    def _too_long(self, key_us: str, effect: str) -> str:
        setting = f"{key_us.removesuffix('_us')} = {format_duration(self._settings[key_us])}"
        return f"With {setting}, {effect}: set a shorter one, or a longer liveness_deadline."

    def _is_out_of_reach(self, client: NodeId, name: NodeId) -> bool:
        """Whether a client cannot talk to a node, or a lasting fault keeps that from all others."""
        is_alone = self._waiting.outside.get(name) in CUT_OFF.values()
        return is_alone or not self._waiting.are_linked(client, name)

    def _is_in_vain(self, client: NodeId, attempt: _Attempt) -> bool:
        return attempt.is_lost or self._is_out_of_reach(client, attempt.targets[-1])

    def _on_fault(self, entry: TraceEvent) -> None:
        if isinstance(entry, NemesisEvent):
            if entry.action in ("bounded", "unbounded"):
                return
        elif entry.event == "crash":
            for attempt in self._attempts.values():
                attempt.is_lost |= attempt.targets[-1] == entry.node
        self._fault_us = entry.time_us

    def _on_request(self, entry: SendEvent) -> None:
        command = entry.message.command
        if entry.node != command.client or not entry.to:  # a node may pass a request on
            return
        key, since_us, targets = (entry.node, command.sequence), entry.time_us, entry.to[:1]
        last = self._end_attempt(key, entry.time_us)
        is_next = last is not None and (last.is_redirected or self._is_in_vain(entry.node, last))
        if last is not None and is_next and targets[0] not in last.targets:
            since_us, targets = last.since_us, (*last.targets, *targets)
        attempt = _Attempt(since_us, targets, entry.index, is_lost=entry.index == self._dropped)
        self._attempts[key] = self._by_index[entry.index] = attempt

    def _on_answer(self, entry: SendEvent) -> None:
        for client in entry.to[:1]:
            attempt = self._attempts.get((client, entry.message.sequence))
            if attempt is not None and attempt.targets[-1] == entry.node:
                del self._by_index[attempt.index]
                self._by_index[entry.index], attempt.index = attempt, entry.index
                attempt.is_lost = entry.index == self._dropped
                attempt.is_redirected = isinstance(entry.message, Redirect)
                if attempt.is_lost:
                    self._answer_lost_us[client] = entry.time_us

    def _on_drop(self, entry: DropEvent) -> None:
        self._dropped = entry.message_id
        if entry.reason != "end" and entry.message_id in self._by_index:
            self._by_index[entry.message_id].is_lost = True

    def _on_complete(self, entry: CompleteEvent) -> None:
        last = self._end_attempt((entry.node, entry.command.sequence), entry.time_us)
        if entry.outcome == "info" and not (last and self._is_in_vain(entry.node, last)):
            self._ignored_us = entry.time_us

    def _end_attempt(self, key: tuple[NodeId, int], now_us: int) -> _Attempt | None:
        last = self._attempts.pop(key, None)
        if last is not None:
            del self._by_index[last.index]
            if now_us - last.since_us >= self._deadline_us and self._is_in_vain(key[0], last):
                self._waits.append((key, last.since_us, now_us))
        return last
