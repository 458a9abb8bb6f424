"""Starts the clients of a saved sweep failure as its release did, which `saved_start` asks for.

A sweep's bug often needs a fault within milliseconds of a request or a timer, so an approximate
start loses it. This code must therefore keep its behaviour, including its guesses from words.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from paxos_des.names import NodeId
from paxos_des.node.runtime.client import RETRY_TIMER, Client
from paxos_des.node.runtime.sticky_client import StickyClient
from paxos_des.node.runtime.timers import Timer
from paxos_des.sim.events import CompleteEvent
from paxos_des.sim.machine import Machine
from paxos_des.sim.network import Network
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import ReachableCode

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

_CONNECT_TIMER = Timer("connect")


class WaitingClient(StickyClient):
    """A client of 0.13, which sends nothing until it connects. Its requests are invoked as usual,
    and their timeouts begin when they are sent. After a restart, it connects at once.
    """

    _wait_before_us = 0
    _deferred: list[Callable[[], None]] | None = None  # None unless it is waiting

    def connect_after(self, after_us: int) -> None:
        """Call this before the client starts."""
        self._wait_before_us = after_us

    def on_start(self) -> None:
        if self._wait_before_us:
            self._deferred = []
            self.set_timer_us(_CONNECT_TIMER, self._wait_before_us)
        super().on_start()

    def on_restart(self) -> None:
        self._wait_before_us = 0
        super().on_restart()

    def on_timer(self, timer: Timer) -> None:
        if timer != _CONNECT_TIMER:
            super().on_timer(timer)
            return
        deferred, self._deferred = self._deferred or [], None
        for call in deferred:
            call()

    def send(self, to: str | Iterable[str], message: object, waits: bool = True) -> None:  # noqa: FBT001, FBT002 - as in `Node`
        self._once_connected(partial(super().send, to, message, waits))

    def _set_timeout(self, timer: Timer = RETRY_TIMER) -> None:
        self._once_connected(partial(super()._set_timeout, timer))

    def _once_connected(self, call: Callable[[], None]) -> None:
        if self._deferred is None:
            call()
        else:
            self._deferred.append(call)


_WRITES = 2  # in a row, after which a client is warm
_REQUESTS_MAX = 100  # for each client
_START_US = 10_000_000  # a request waits this long, and then for one attempt at each node
_PAUSE_MAX_US = 1_000_000  # between the rounds
_LONGEST_US = 120_000_000  # for the whole warm-up
_CHEAP_EVENTS = 20_000  # up to which clients wait for a cluster that may be starting
_ERROR_GAP_US = 100_000  # the shortest wait after an error
_ERROR_GAP_SHARE = 20  # while the cluster may be starting, it is a twentieth of the time so far
_FULL_HORIZON_US = 100_000  # a shorter horizon shortens the start and the pause
_ERROR = re.compile(r"(?i)unavailable|refused|not?[ _-]?(quorum|leader|primary)|err(or|\b)")


@code_cache(maxsize=64)
def _mentions_learned(kind: type) -> bool:
    return ReachableCode(kind, follows_siblings=False).may_use("learned")


@dataclass
class _ColdClient:
    requests_left: int
    writes: int = 0
    sent_us: int | None = None  # of its open request


class TwoRoundStart:
    """The `warm_start` of 0.14. Each client needs two prompt writes in a row. Then all pause for a
    time that `choose_pause_us` picks from a range, and each needs one more write.
    """

    def __init__(
        self,
        scenario: "Scenario",
        machines: Mapping[NodeId, Machine],
        network: Network,
        on_end: Callable[[], object],
        choose_pause_us: Callable[[int], int],
    ) -> None:
        self._scenario, self._machines = scenario, machines
        self._network, self._env = network, network.env
        self._on_end: Callable[[], object] | None = on_end
        self._pause_us: int | None = choose_pause_us(self._scaled_us(_PAUSE_MAX_US))
        attempts_us = (len(scenario.names_asked) + 1) * scenario.request_timeout_us
        self._patience_us = self._scaled_us(_START_US) + attempts_us
        self._gap_us = {
            "closed": scenario.think_min_us,
            "open": scenario.interarrival_min_us,
            "poisson": min(round(1e6 / scenario.arrival_rate), _PAUSE_MAX_US),
        }[scenario.arrivals]
        self._uses_learned = any(map(_mentions_learned, scenario.definition.kinds.values()))
        self._clients: dict[NodeId, Client] = {}
        self._cold: dict[NodeId, _ColdClient] = {}
        self._warm: dict[NodeId, _ColdClient] = {}
        for name in scenario.client_names:
            if isinstance(client := machines[name].node, Client):
                self._clients[name] = client
                if name not in scenario.operator_names:
                    self._cold[name] = _ColdClient(min(client.count // 2, _REQUESTS_MAX))
                client.hold_load()
        network.is_lossless = True
        network.trace.observe(CompleteEvent, self._on_complete)
        self._env.call_at(0, self._begin_round, None)
        self._env.call_at(_LONGEST_US, self._end, None)

    def _scaled_us(self, time_us: int) -> int:
        return time_us * min(self._scenario.horizon_us, _FULL_HORIZON_US) // _FULL_HORIZON_US

    def _begin_round(self, _: None) -> None:
        self._cold |= self._warm
        for name in tuple(self._cold):
            self._env.call_at(self._env.now + self._gap_us, self._go_on, name)
        self._end_round_if_done()

    def _end_round_if_done(self) -> None:
        if self._cold:
            return
        if self._pause_us is None:  # this was the second round
            self._end(None)
        else:
            self._env.call_at(self._env.now + self._pause_us, self._begin_round, None)
            self._pause_us = None

    def _on_complete(self, entry: CompleteEvent) -> None:
        cold = self._cold.get(entry.node)
        if cold is None or cold.sent_us is None:
            return
        latency_us, cold.sent_us = entry.time_us - cold.sent_us, None
        is_prompt = entry.outcome == "ok" and latency_us < self._scenario.request_timeout_us
        operation, gap_us = entry.command.operation, self._gap_us
        is_write = not (isinstance(operation, tuple) and operation[:1] in (("get",), ("read",)))
        has_learned = self._machines[entry.node].roster.first_learned_us is not None
        is_too_early = is_write and self._uses_learned and not has_learned
        if is_too_early or isinstance(entry.result, Exception) or _ERROR.search(repr(entry.result)):
            is_prompt, gap_us = False, max(gap_us, _ERROR_GAP_US)
            if self._may_be_starting():
                gap_us = max(gap_us, entry.time_us // _ERROR_GAP_SHARE)
        cold.writes = cold.writes + is_write if is_prompt else 0
        self._env.call_at(self._env.now + gap_us, self._go_on, entry.node)

    def _go_on(self, name: NodeId) -> None:
        if (cold := self._cold.get(name)) is None:
            return
        if cold.writes == _WRITES or not cold.requests_left or self._machines[name].is_idle:
            self._warm[name] = _ColdClient(self._cold.pop(name).requests_left, _WRITES - 1)
            self._end_round_if_done()
            return
        cold.requests_left -= 1
        cold.sent_us = now_us = self._env.now
        self._env.call_at(now_us + self._patience_us, self._give_up, (name, now_us))
        self._call(name, self._clients[name].send_early)

    def _give_up(self, request: tuple[NodeId, int]) -> None:
        name, sent_us = request
        if name not in self._cold or self._cold[name].sent_us != sent_us:
            return
        if self._may_be_starting():
            self._env.call_at(self._env.now + self._patience_us, self._give_up, request)
        else:
            del self._cold[name]
            self._end_round_if_done()

    def _may_be_starting(self) -> bool:
        if self._scenario.initial_faults or self._network.trace.events > _CHEAP_EVENTS:
            return False
        for names in self._scenario.groups.values():
            if 2 * sum(self._machines[name].is_failed for name in names) >= len(names) > 0:
                return False
        return True

    def _end(self, _: None) -> None:
        on_end, self._on_end = self._on_end, None
        if on_end is None:
            return
        self._cold.clear()
        self._warm.clear()
        self._network.is_lossless = False
        on_end()
        for name, client in self._clients.items():
            self._env.call_at(self._env.now, partial(self._call, name), client.start_load)

    def _call(self, name: NodeId, method: Callable[[], object]) -> None:
        machine = self._machines[name]
        if machine.is_up and machine.node is self._clients[name]:
            machine.handle(partial(machine.runtime.call, method))
