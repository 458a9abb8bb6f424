"""What `paxos-des run` prints about its violations."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from paxos_des.cli.console import print_page, print_text, print_violations, traceback_lines
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.sim.describe import MOVED_TIMERS
from paxos_des.support.time_limit import TimeIsUp
lazy from paxos_des.report.explanation.explain import explanation_of

if TYPE_CHECKING:
    from paxos_des.report.explanation.explain import Explanation

EVENTS_MAX = 100_000
"""A summary repeats its run several times, which takes about ten seconds at this size."""


def print_failure(run: Run, show: Callable[..., str] | None) -> None:
    """Print the summary of a failing run, or else the trace entries that prove its violations.
    `show` makes the command that shows this run, with further options.
    """
    first = next(iter(run.violations), None)  # with its trace entries
    told = _summary(run)
    if first is None or told is None or told.story is None:
        print_violations(run.violations)
        if run.violations and run.scenario.may_break_timing:
            print_text("", MOVED_TIMERS)
        return
    verdict, *rest = told.head
    calls = [line for entry in first.entries for line in traceback_lines(entry)]
    told_checks = {one.check for one in (first, told.story.first_broken) if one}
    others = [str(one) for one in run.violations if one.check not in told_checks]
    told = replace(told, head=(verdict, *calls, *rest), foot=(*others, *told.foot))
    print_text("")
    print_page(str(told) if show is None else told.with_next_step(show))


def _summary(run: Run) -> "Explanation | None":
    violation = run.first_violation
    if violation is None or violation.runaway or run.stats.events > EVENTS_MAX:
        return None
    with suppress(InputError, TimeIsUp), quiet_nodes():
        told = explanation_of(run)
        return told if told.found and told.found.calls else None
    return None
