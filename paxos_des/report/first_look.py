"""The summary of a failure before it is shrunk, for somebody who waits at a terminal.

It is about 1.4 times as long as the final summary, and takes about an eighth of the wait for it.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.search.failures.fairness import is_stall
from paxos_des.support.time_limit import TimeIsUp, seconds_left, time_limit

EVENTS_MAX = 50_000
"""The summary of a longer run would delay shrinking by more than five seconds."""
TIME_SHARE = 0.2
"""It may use this fraction of what is left of a time limit. Shrinking needs the rest."""
BEFORE = "This is the failing run before shrinking. A shorter version follows."
AFTER = "Shrinking the run above. Wait for the shorter version, or press Ctrl-C."


def first_look(replay: Callable[[], Run], check: str) -> str:
    """Return the summary of a run that violates a check, with a line above and below it.

    Return "" for a stall or a runaway, whose summary takes as long as shrinking it.
    """
    with suppress(InputError, TimeIsUp), time_limit(TIME_SHARE * seconds_left()), quiet_nodes():
        run = replay()
        violation = run.first_violation
        if violation is None or violation.check != check or run.stats.events > EVENTS_MAX:
            return ""
        if violation.runaway or is_stall(run, violation):
            return ""
        told = explanation_of(run)
        # The rest of the foot names options that only `show` has.
        return f"{BEFORE}\n\n{replace(told, foot=told.foot[:2])}\n{AFTER}\n"
    return ""
