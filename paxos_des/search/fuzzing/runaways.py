"""Shortcuts for failures of which each run takes seconds: endless handlers, storms, and violations
while the nodes start.
"""

from contextlib import suppress

from paxos_des.checks.check import NoErrors
from paxos_des.cluster.attempt import Attempt
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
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


def scenario_to_save(attempt: Attempt, schedule: tuple[Choice, ...]) -> Scenario:
    """Return the scenario of a run. A replay goes on after a violation while the nodes start, so
    then return one that ends at once.
    """
    scenario, violation = attempt.scenario, attempt.violation
    if violation is None or violation.time_us or violation.runaway:
        return scenario
    with suppress(ScenarioError):  # other keys may need a later horizon
        short = scenario.derive(horizon_us=1, nemesis=None, liveness_deadline_us=None)
        again = replay(short, schedule, violation.check, "nothing").first_violation
        if again is not None and (again.check, again.cause) == (violation.check, violation.cause):
            return short
    return scenario
