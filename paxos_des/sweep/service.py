"""Measures what clients experience: availability, latency and throughput.

Requests are measured, not moments: time in which nobody asks for anything says nothing about a
service. The time of a request starts when it arrives at its client, even if it has to wait there:
see `client_queues`. In a closed loop, a request arrives when it is sent.

A request counts if it arrives after the warm-up, and at least the deadline before the end of the
run, whatever becomes of it. If the clients have finished all their requests, none has to be left
out at the end.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple, NoReturn

import numpy as np

from paxos_des.cluster.client_queues import ClientQueues
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.names import NodeId
from paxos_des.node.runtime.client import ARRIVAL_TIMER
from paxos_des.node.runtime.commands import Command
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import (
    CompleteEvent,
    CrashEvent,
    InvokeEvent,
    TimerEvent,
)
from paxos_des.sweep.bursts import largest_burst, rate_between_bursts
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.outages import OutageMeter

FIRST_REQUESTS = 15
"""They show how long an answer takes before queues have grown."""
ADVISED_REQUESTS, ADVISED_US = 10, 2_000_000
"""An advised horizon has room for about so many requests of a client, and at least this time."""
BIASES = {"start_up_bias": "incl. start-up", "burst_bias": "run too short"}
"""The columns that say how far a throughput is off, each with the remark that it then gets."""

RequestId = tuple[NodeId, int]
"""A client, and a sequence number."""


class Window(NamedTuple):
    """Which requests count, and how soon they have to be answered: see above."""

    warm_up_us: int = 0
    deadline_us: int = 1_000_000


class MeasuredRequest(NamedTuple):
    """A request and its times. Without an answer, `latency_us` is a lower bound."""

    sent_as: RequestId | None  # None if it never left the client
    arrived_us: int
    client_wait_us: int
    latency_us: int
    is_answered: bool
    client: NodeId = ""

    def end_us(self, deadline_us: int) -> int:
        """Return the time of its answer. If there is none, return when its deadline has passed."""
        return self.arrived_us + (self.latency_us if self.is_answered else deadline_us)


class ServiceMeter:
    """Follows each request from its arrival to its answer."""

    def __init__(self, cluster: Cluster, window: Window, nodes: Nodes) -> None:
        self._window = window
        self._outages = OutageMeter(nodes, window.warm_up_us)
        self._scenario = cluster.scenario
        self._clients = {name: cluster.machines[name] for name in cluster.scenario.client_names}
        self._queued: dict[RequestId, int] = {}  # when each arrived
        self._lost: list[tuple[RequestId, int]] = []  # the same, if a crash took it from the queue
        self._sent: dict[RequestId, tuple[int, int]] = {}  # when each arrived, and was sent
        self._given_up: set[RequestId] = set()
        self._answered: list[MeasuredRequest] = []
        self._queues = ClientQueues(cluster)
        self._operators = frozenset(cluster.scenario.operator_names)
        cluster.trace.observe(TimerEvent, self._on_timer)
        cluster.trace.observe(CrashEvent, self._on_crash)
        cluster.trace.observe(InvokeEvent, self._on_invoke)
        cluster.trace.observe(CompleteEvent, self._on_complete)

    def requests(self, run: Run) -> list[MeasuredRequest]:
        """Return the requests that count: first the answered ones, in the order of the answers.

        Raises
        ------
        InputError
            If the run is cut off before any request can count.
        """
        end_us = run.stats.simulated_us
        warm_up_us, last_us = self._window.warm_up_us, self.last_us(end_us)
        unanswered = self._unanswered(end_us)
        found = [
            one
            for one in self._answered + unanswered
            if warm_up_us <= one.arrived_us <= last_us and one.client not in self._operators
        ]
        is_stuck = any(one.arrived_us < warm_up_us <= last_us for one in unanswered)
        had_time = self._is_finished or warm_up_us < last_us
        if not (found or had_time or is_stuck or self._is_blocked(end_us)):
            refuse_empty(run.scenario, run.seed, end_us, self._window, is_finished=False)
        return found

    def last_us(self, end_us: int) -> int:
        """Return the last time at which a request may arrive, and still count."""
        return end_us if self._is_finished else end_us - self._window.deadline_us

    def row(self, run: Run, requests: Sequence[MeasuredRequest]) -> dict[str, Any]:
        """Return the columns that say how these requests were served."""
        end_us, deadline_us = run.stats.simulated_us, self._window.deadline_us
        found: dict[str, Any] = {
            "measured_requests": len(requests),
            "unanswered": sum(not one.is_answered for one in requests),
            "deadline_us": deadline_us,
            "latency_us": np.array([one.latency_us for one in requests], dtype=np.int64),
            "client_wait_us": np.array([one.client_wait_us for one in requests], dtype=np.int64),
            **self._throughput(end_us),
            **self._outages.row(end_us),
        }
        if requests:
            found["availability"] = float((found["latency_us"] < deadline_us).mean())
        elif self._is_blocked(end_us):
            found["availability"] = 0.0  # a mean over runs must not leave out the worst ones
        return found

    @property
    def is_all_answered(self) -> bool:
        """Whether the rest of the run is idle."""
        return self._is_finished and not self._given_up

    @property
    def _is_finished(self) -> bool:
        """Whether the clients wait for nothing, and have nothing left to ask."""
        is_waiting = self._queued or len(self._sent) > len(self._given_up)
        ended = len(self._answered) + len(self._given_up)
        return not is_waiting and ended >= self._scenario.total_requests

    def _is_blocked(self, end_us: int) -> bool:
        """Whether a closed loop waited for a late request of the warm-up all the time."""
        warm_up_us, deadline_us = self._window
        return self._scenario.arrivals == "closed" and any(
            one.arrived_us < warm_up_us <= end_us - deadline_us <= one.arrived_us + one.latency_us
            for one in self._answered + self._unanswered(end_us)
            if one.latency_us >= deadline_us
        )

    def _unanswered(self, end_us: int) -> list[MeasuredRequest]:
        def waited_us(arrived_us: int) -> int:
            # A request that a client has lost or given up is late, however soon the run ends.
            return max(end_us - arrived_us, self._window.deadline_us)

        sent = [
            MeasuredRequest(name, at_us, sent_us - at_us, waited_us(at_us), False, name[0])  # noqa: FBT003
            for name, (at_us, sent_us) in self._sent.items()
        ]
        return sent + [
            MeasuredRequest(None, at_us, waited_us(at_us), waited_us(at_us), False, name[0])  # noqa: FBT003
            for name, at_us in (*self._lost, *self._queued.items())
        ]

    def _throughput(self, end_us: int) -> dict[str, float | None]:
        """Return the answers per second after the warm-up, whenever their requests arrived."""
        warm_up_us = self._window.warm_up_us
        answers = (one for one in self._answered if one.client not in self._operators)
        times_us = [one.arrived_us + one.latency_us for one in answers]
        if self.is_all_answered and times_us:
            end_us = times_us[-1]
        if end_us <= warm_up_us:
            return {"throughput": None}
        found = sum(at_us >= warm_up_us for at_us in times_us) * 1e6 / (end_us - warm_up_us)
        # If clients have all their requests at the start, the whole time that they take counts.
        is_one_job = self.is_all_answered and self._scenario.arrivals == "closed" and not warm_up_us
        steady = rate_between_bursts(
            times_us, warm_up_us, end_us, is_load_over=self.is_all_answered
        )
        if steady is not None and not is_one_job:
            biases = self._biases(steady, times_us, end_us) | {"start_up_bias": 0.0}
            return {"throughput": steady, **biases}
        return {"throughput": found, **self._biases(found, times_us, end_us)}

    def _biases(self, throughput: float, answers_us: list[int], end_us: int) -> dict[str, float]:
        """Return by which share the throughput differs from an open load, as far as the start-up
        explains it, and as far as one burst does. These are estimates, so they correct no number:
        in a short run, a queue that grows for ever looks like a pipeline that fills.
        """
        if self._scenario.arrivals == "closed" or not answers_us:
            return {}
        from_us, requests = self._window.warm_up_us, self._answered + self._unanswered(end_us)
        arrivals_us = sorted(it.arrived_us for it in requests if it.client not in self._operators)
        arrived = sum(at_us >= from_us for at_us in arrivals_us)
        if not arrived:
            return {"start_up_bias": 0.0, "burst_bias": 0.0}
        until_us = arrivals_us[-1] if self.is_all_answered else end_us
        difference = throughput * (until_us - from_us) / 1e6 / arrived - 1
        burst = largest_burst(arrivals_us, answers_us) / arrived
        return {
            "start_up_bias": self._start_up_bias(difference, answers_us[0], end_us),
            "burst_bias": max(-burst, min(difference, burst)),
        }

    def _start_up_bias(self, difference: float, first_answer_us: int, end_us: int) -> float:
        from_us = self._window.warm_up_us
        if first_answer_us < from_us:
            return 0.0
        first = sorted(self._answered, key=lambda one: one.arrived_us)[:FIRST_REQUESTS]
        medians_us = [np.median([one.latency_us for one in its]) for its in (first, self._answered)]
        # A stall after the first answer is not the start-up's.
        wait_us = min(float(min(medians_us)), first_answer_us)
        return float(max(difference, min(from_us - wait_us, 0) / (end_us - from_us)))

    def _on_timer(self, entry: TimerEvent) -> None:
        if entry.node in self._clients and entry.timer == ARRIVAL_TIMER:
            client: Any = self._clients[entry.node].node
            name = entry.node, client.arrived
            if name in self._queued:  # the client has crashed, and uses the number again
                self._lost.append((name, self._queued[name]))
            self._queued[name] = entry.time_us
            self._outages.begin(*name, entry.time_us)

    def _on_crash(self, entry: CrashEvent) -> None:
        for name in self._queued if entry.node in self._clients else ():
            if name[0] == entry.node:
                self._outages.end(*name, entry.time_us, is_answered=False)

    def _on_invoke(self, entry: InvokeEvent) -> None:
        name = request_id(entry.command)
        self._queued.pop(name, None)
        self._sent[name] = entry.time_us - self._queues.waited_us(entry), entry.time_us
        if name not in self._given_up:  # while it waited for the client's disk
            self._outages.begin(*name, entry.time_us)

    def _on_complete(self, entry: CompleteEvent) -> None:
        name = request_id(entry.command)
        self._outages.end(*name, entry.time_us, is_answered=entry.outcome == "ok")
        if entry.outcome != "ok":
            self._given_up.add(name)
            return
        at_us, sent_us = self._sent.pop(name)
        self._answered.append(
            MeasuredRequest(name, at_us, sent_us - at_us, entry.time_us - at_us, True, name[0])  # noqa: FBT003
        )


def request_id(command: Command) -> RequestId:
    return command.client, command.sequence


def refuse_empty(
    scenario: Scenario, seed: int | None, end_us: int, window: Window, *, is_finished: bool
) -> NoReturn:
    """Refuse a run without a request that counts. If it `is_finished`, its clients are done."""
    if is_finished:
        advice = "set a warm-up of 0s"
    elif end_us < scenario.horizon_us:
        horizon = unparse_duration(window.deadline_us + ADVISED_US)
        advice = f"set a warm-up of 0s and stop_when=horizon and horizon={horizon}"
    else:
        gap_us = scenario.think_max_us
        if scenario.arrivals == "open":
            gap_us = scenario.interarrival_max_us
        elif scenario.arrivals == "poisson":
            gap_us = round(1e6 / scenario.arrival_rate)
        measured_us = max(ADVISED_REQUESTS * gap_us, ADVISED_US)
        horizon_us = max(end_us, window.warm_up_us + window.deadline_us) + measured_us
        advice = f"set horizon={unparse_duration(horizon_us)}"
    warm_up, deadline, end = map(format_duration, (*window, end_us))
    key = "failed_at" if 0 < window.warm_up_us == scenario.failed_at_us else "warm_up"
    message = (
        f"nothing to measure: the run with seed {seed} ended at {end}, and no request was made "
        f"from {warm_up} ({key}) up to {deadline} before that (deadline); {advice}"
    )
    raise InputError(message)
