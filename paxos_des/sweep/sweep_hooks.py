"""What a sweep asks of a protocol."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.scenario.scenario import Scenario
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.service import MeasuredRequest

Row = dict[str, Any]
Keys = dict[str, Any]
"""Scenario keys with their values, as a user writes them."""
FurtherColumns = Callable[[Run, Sequence[MeasuredRequest] | None], Row]


class SweepHooks(NamedTuple):
    """The defaults serve any protocol."""

    meter: Callable[[Cluster, Nodes], FurtherColumns] = lambda *_, **__: lambda _, __: {}
    """Observes a run. Returns the function that gives the `Summary.sweep_columns` of its row."""
    short_timers: Callable[[Scenario, int], Iterable[Keys]] = lambda *_: ()
    """For each timer that requests may wait for, the keys that shorten it to about this many µs.
    The first key names the timer."""
    wide_limits: Callable[[Scenario, int], Iterable[Keys]] = lambda *_: ()
    """For each limit on the requests in progress, the keys that raise it to this many."""


PLAIN_SWEEP = SweepHooks()
