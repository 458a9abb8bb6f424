"""Shortcuts for endless handlers and storms, of which each run takes seconds."""

from paxos_des.checks.check import NoErrors
from paxos_des.cluster.attempt import Attempt
from paxos_des.search.failures import replay
from paxos_des.sim.choices import Choice

RUNAWAY_SHRINK_S = 1.5
_PREFIXES = (300, 3_000)


def schedule_to_save(attempt: Attempt) -> tuple[Choice, ...]:
    """Return the schedule of a run. If that has run away, return a short start that does so too, if
    there is one: the whole schedule has an override for each message of a storm.
    """

    def runs_away(schedule: tuple[Choice, ...]) -> bool:
        violation = replay(attempt.scenario, schedule, NoErrors.name, "nothing").first_violation
        return violation is not None and violation.runaway is not None

    if attempt.violation is None or attempt.violation.runaway in (None, "handler_cpu_limit"):
        return attempt.schedule()  # any other run would take that whole limit again
    if runs_away(()):
        return ()
    whole = attempt.schedule()
    return next(filter(runs_away, (whole[:size] for size in _PREFIXES if size < len(whole))), whole)
