"""Records when clients are down, and keeps that time from counting for or against the cluster.

No requests arrive at a client that is crashed or paused. While other clients are up, their requests
stand for the missing ones. While no client is up, the cluster is *unobserved*: the availability is
then a lower bound, which takes all requests of that time for late.

In an unobserved cluster, throughput and the longest stall are lower bounds too, and advice omits
availability figures. CSV and JSON list such metrics in `lower_bounds`.

Extrapolating from other clients only ever lowers the availability. Throughput and latency are not
extrapolated. Once the running clients have finished, time spent waiting for a stopped client does
not reduce throughput.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from paxos_des.names import NodeId
from paxos_des.sweep.leadership import Nodes

CLIENTS_DOWN, NO_CLIENT = "clients_down_us", "no_client_us"
STOPPED_CLIENTS, UNOBSERVED = "stopped_clients", "unobserved"

Span = tuple[int, int]
"""The beginning and the end of a time, in µs."""


class Outcome(NamedTuple):
    """Whether a request was answered in time; None if its client stopped too early to tell."""

    client: NodeId
    arrived_us: int
    is_in_time: bool | None


class _Period(NamedTuple):
    from_us: int
    missing: frozenset[NodeId] = frozenset()  # they are down, and have requests left
    has_no_client: bool = False  # some are missing, and no other one is up
    is_idle: bool = False  # some are missing, and those that are up have finished


class ClientDowntime:
    """Follows some clients. One that has finished its requests is not missed if it goes down."""

    def __init__(
        self, clients: Sequence[NodeId], nodes: Nodes, has_finished: Callable[[NodeId], bool]
    ) -> None:
        self._clients, self._nodes, self._has_finished = frozenset(clients), nodes, has_finished
        self._periods = [_Period(0)]
        self.stopped: set[NodeId] = set()  # at any time so far
        nodes.on_change.append(self.update)

    def update(self, now_us: int) -> None:
        """Note that a client may have gone down, come up, or finished."""
        down = self._clients & self._nodes.down
        missing = frozenset(name for name in down if not self._has_finished(name))
        period = _Period(now_us)
        if missing:
            up = self._clients - down
            period = _Period(now_us, missing, not up, bool(up) and all(map(self._has_finished, up)))
        if period != self._periods[-1]._replace(from_us=now_us):
            self._periods.append(period)
            self.stopped |= missing

    @property
    def is_idle(self) -> bool:
        """Whether some clients are up, but only those that are down have requests left."""
        return self._periods[-1].is_idle

    @property
    def changed_us(self) -> int:
        """Since when the clients have been as they are now."""
        return self._periods[-1].from_us

    def idle_us(self, span: Span) -> int:
        return self._time_us(span, attrgetter("is_idle"))

    def no_client_us(self, span: Span) -> int:
        return self._time_us(span, attrgetter("has_no_client"))

    def down_us(self, client: NodeId, span: Span) -> int:
        return self._time_us(span, lambda period: client in period.missing)

    def spans_up(self, client: NodeId, span: Span) -> list[Span]:
        """Return the parts of a time in which a client is up."""
        return [part for period, part in self._during(span) if client not in period.missing]

    def row(self, span: Span) -> dict[str, Any]:
        return {
            CLIENTS_DOWN: self._time_us(span, attrgetter("missing")),
            NO_CLIENT: self.no_client_us(span),
            STOPPED_CLIENTS: ", ".join(sorted(self._missing(span))),
        }

    def availability(
        self, outcomes: Sequence[Outcome], measured: Span, deadline_us: int
    ) -> dict[str, float]:
        """Return the share of requests that were in time, and the share that is unobserved.

        If four of five clients stop when an outage begins, few requests meet the outage. So each
        request of the fifth client then counts five times. This may only lower the result: a
        request that was never made is no evidence of a working cluster.
        """
        from_us, until_us = measured
        observed = 1 - self.no_client_us(measured) / max(until_us - from_us, 1)
        weights = dict.fromkeys((True, False, None), 0.0)
        for outcome in outcomes:
            weights[outcome.is_in_time] += self._weight(outcome, deadline_us)
        known = [one.is_in_time for one in outcomes if one.is_in_time is not None]
        if not known:
            return {"availability": 0.0, UNOBSERVED: 1.0} if outcomes or observed < 1 else {}
        in_time, unknown = sum(known) / len(known), 0.0
        if total := sum(weights.values()):
            in_time, unknown = min(in_time, weights[True] / total), weights[None] / total
        return {"availability": observed * in_time, UNOBSERVED: 1 - observed * (1 - unknown)}

    def _weight(self, outcome: Outcome, deadline_us: int) -> float:
        """Return for how many clients a request stands. A client that stops within the deadline
        sees only the quick answers, so those that stay up stand for it, if there are any.
        """
        at_us = outcome.arrived_us
        if staying := self._clients - self._missing((at_us, at_us + deadline_us)):
            is_evidence = outcome.client in staying and outcome.is_in_time is not None
            return len(self._clients) / len(staying) if is_evidence else 0.0
        up = (self._clients - self._missing((at_us, at_us + 1))) | {outcome.client}
        return len(self._clients) / len(up)

    def _missing(self, span: Span) -> set[NodeId]:
        return {name for period, _ in self._during(span) for name in period.missing}

    def _time_us(self, span: Span, counts: Callable[[_Period], object]) -> int:
        return sum(end - start for period, (start, end) in self._during(span) if counts(period))

    def _during(self, span: Span) -> Iterator[tuple[_Period, Span]]:
        """Yield the periods of a time, each with its part of that time."""
        (from_us, until_us), periods = span, self._periods
        while from_us < until_us:
            later = bisect_right(periods, from_us, key=attrgetter("from_us"))
            end_us = min(periods[later].from_us, until_us) if later < len(periods) else until_us
            yield periods[later - 1], (from_us, end_us)
            from_us = end_us
