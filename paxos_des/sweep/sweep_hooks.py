"""What a sweep asks of a protocol."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.service import MeasuredRequest

Row = dict[str, Any]
FurtherColumns = Callable[[Run, Sequence[MeasuredRequest] | None], Row]


class SweepHooks(NamedTuple):
    """The defaults serve any protocol."""

    meter: Callable[[Cluster, Nodes], FurtherColumns] = lambda *_, **__: lambda _, __: {}
    """Observes a run. Returns the function that gives the `Summary.sweep_columns` of its row."""


PLAIN_SWEEP = SweepHooks()
