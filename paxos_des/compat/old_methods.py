"""Methods that classes had, by the name of the class: see `old_attributes`."""

from collections.abc import Callable
from functools import partial
from operator import attrgetter
from typing import Any

from paxos_des.cluster.run import simulate
from paxos_des.compat.notices import renamed
from paxos_des.search.failures import limit_trace


def _of_machine(action: str, cluster: Any) -> Callable[..., object]:  # noqa: ANN401 - a Cluster
    return lambda name, *more: getattr(cluster.machines[name], action)(*more)


_METHODS: dict[str, tuple[str, Callable[[Any], object]]] = {
    **{
        f"Cluster.{action}": (f"machines[name].{action}()", partial(_of_machine, action))
        for action in ("fail", "heal", "crash", "restart", "pause", "resume")
    },
    "LiveCluster.fail": ("inject(fail=name)", lambda it: lambda name: it.inject(fail=name)),
    "LiveCluster.heal": ("inject(heal=name)", lambda it: lambda name: it.inject(heal=name)),
    "LiveCluster.trace": ("to_run().trace", lambda it: it.to_run().trace),
    "DrawnRun.run": ("the example itself, which is a finished run", lambda it: lambda: it),
    "Failure.judged_by_all": (
        "simulate(failure.scenario, schedule=failure.schedule)",
        lambda it: partial(simulate, it.scenario, schedule=it.schedule, extend=limit_trace),
    ),
}
"""What to write today, and a function that returns the attribute of an instance."""


def old_attribute(instance: object, old: str, new: str | None) -> object:
    advice, get = _METHODS[old] if new is None else (new, attrgetter(new))
    renamed(old, advice)
    return get(instance)
