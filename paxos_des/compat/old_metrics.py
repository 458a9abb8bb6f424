"""The columns that sweeps had, with the meanings that they had."""

from collections.abc import Callable
from functools import lru_cache, partial
from math import nan

from paxos_des.checks.chosen import ChosenValues
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.result import nearest_rank
from paxos_des.cluster.run import Run
from paxos_des.compat.notices import notify
from paxos_des.compat.old_plans import Measure, Plan
from paxos_des.node.runtime.events import CompleteEvent, InvokeEvent
from paxos_des.scenario.parse import reject
from paxos_des.support.averages import fmean

_PER_MILLE = {"p50": 500, "p90": 900, "p99": 990, "p999": 999}
_OF_REQUESTS = {
    "completed": ("requests", "completed", "completed_share", "all_completed"),
    "first": ("first_value_us",),
    "choose": tuple(f"choose_{name}_us" for name in ("mean", *_PER_MILLE)),
    "reply": tuple(f"reply_{name}_us" for name in ("mean", *_PER_MILLE)),
    "available": ("windows", "available_share"),
}
_OF_TODAY = {
    "quorum": {"quorum_up_share": "quorum_up"},
    "messages": {"messages_per_value": "messages_per_value", "messages": "messages"},
    "elections": {"leader_changes": "leader_changes", "false_elections": "false_elections"},
    "end": {"simulated_us": "simulated_us"},
}
_REPLACED = {
    "elections": "leader_changes",
    "replies": "latency_us",
    "downtime": "leaderless_us",
    "phase2": "phase_2_us",
    "duels": "phase_1_us",
    "catch_up": None,
}
"""Metrics that are not measured, and the nearest column of today."""
_ALL = tuple(_OF_REQUESTS | _OF_TODAY | _REPLACED)


def metric_functions(plan: Plan) -> dict[str, Callable[[Run], float]]:
    """Return the `metrics` for `sweep`."""
    names = (name for metric in plan.metrics or _ALL for name in _OF_REQUESTS.get(metric, ()))
    return {name: partial(_cell, name, plan.measure) for name in names}


def measured_columns(plan: Plan) -> dict[str, str]:
    """Return the columns of a plan's table, each with its name in the table of `sweep`."""
    found = {name: name for name in metric_functions(plan)}
    for metric in plan.metrics or _ALL:
        if metric not in _ALL:
            reject(f"{plan.where}, metrics", metric, f"one of {', '.join(_ALL)}")
        found |= _OF_TODAY.get(metric, {})
        if nearest := _REPLACED.get(metric):
            found[nearest] = nearest
            notify(f"{metric} of version 0.1.0 is not measured: the table has {nearest} instead")
        elif metric in _REPLACED:
            notify(f"{metric} of version 0.1.0 is not measured: use sweep(metrics=…) in Python")
    return found


def _cell(name: str, measure: Measure, run: Run) -> float:
    return _cells(measure, run).get(name, nan)


@lru_cache(maxsize=1)
def _cells(measure: Measure, run: Run) -> dict[str, float]:
    asked, chosen, answered = (dict[object, int]() for _ in range(3))

    def observe(cluster: Cluster, values: ChosenValues) -> None:
        def note(times: dict[object, int], event: InvokeEvent | CompleteEvent) -> None:
            times[event.command] = event.time_us

        values.on_chosen.append(chosen.__setitem__)
        cluster.trace.observe(InvokeEvent, partial(note, asked))
        cluster.trace.observe(CompleteEvent, partial(note, answered))

    run._repeat("nothing", observe=observe)
    counted = {command: at_us for command, at_us in asked.items() if at_us >= measure.warm_up_us}
    found: dict[str, float] = {"first_value_us": min(chosen.values(), default=nan)}
    for name, ends in (("choose", chosen), ("reply", answered)):
        if times := sorted(ends[one] - at_us for one, at_us in counted.items() if one in ends):
            found[f"{name}_mean_us"] = fmean(times)
            found |= {f"{name}_{key}_us": nearest_rank(times, at) for key, at in _PER_MILLE.items()}
    gets_answers = run.scenario.definition.client_habits.gets_answers
    done, end_us = answered if gets_answers else chosen, run.stats.simulated_us
    last_us = end_us - measure.deadline_us
    if len(done) >= run.scenario.total_requests:
        last_us = end_us = max(done.values(), default=0)
    if gets_answers:
        waits = [
            answered.get(one, nan) - at_us for one, at_us in counted.items() if at_us <= last_us
        ]
        in_time = [wait <= measure.deadline_us for wait in waits]
        found |= {"requests": len(in_time), "completed": sum(in_time)}
        if in_time:
            found |= {"completed_share": fmean(in_time), "all_completed": int(all(in_time))}
    windows = max(0, (end_us - measure.warm_up_us) // measure.window_us)
    busy = {(at_us - measure.warm_up_us) // measure.window_us for at_us in chosen.values()}
    share = sum(0 <= one < windows for one in busy) / windows if windows else nan
    return found | {"windows": windows, "available_share": share}
