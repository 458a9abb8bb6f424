"""The released import path of `simulation.scheduled_run`."""

from paxos_des.simulation.scheduled_run import (
    ScheduledRun,
    allowed_actions,
    limit_requests,
    round_below,
    run_scheduled,
    schedulable,
    scheduled_choices,
    steps_of,
    what_of,
)

__all__ = [
    "ScheduledRun",
    "allowed_actions",
    "limit_requests",
    "round_below",
    "run_scheduled",
    "schedulable",
    "scheduled_choices",
    "steps_of",
    "what_of",
]
