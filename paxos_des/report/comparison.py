"""Compares a failing run with the nearest passing one: shows where they part."""

import sys
from collections.abc import Iterator
from contextlib import suppress

from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import RunTooLongError
from paxos_des.report.ascii_diagram import draw
from paxos_des.report.telling import tell
from paxos_des.report.timeline import first_difference, timeline
from paxos_des.report.view import view_of
from paxos_des.search.failures import Failure, limit_trace
from paxos_des.sim.describe import format_duration

SEEDS = 50
"""Random runs that are tried if the check is violated without any override."""
BEFORE, AFTER = 2, 12
"""Events that are shown before and from the first difference."""
_NO_STATES = sys.maxsize


def comparison(failure: Failure) -> str:
    """Return where a failing run and the nearest passing one part, with a diagram of each.

    The nearest one is the run without one of the overrides that is the same for the longest time.
    If the schedule has none, it is a run with random choices.
    """
    wording = view_of(failure.scenario).wording
    run = failure.replay()
    failing, others = list(timeline(tell(run, from_us=_NO_STATES).entries, wording)), []
    for name, other in _similar(run):
        if other.first_violation is None and other.gap is None:
            events = list(timeline(other.trace, wording))
            others.append((first_difference(failing, events) % (len(failing) + 1), name, events))
    if not others:
        return "No similar run passes: the check is violated without any override.\n"
    same, name, passing = max(others, key=lambda found: found[0])
    at = next((one[same].at_us for one in (failing, passing) if len(one) > same), 0)
    shown = slice(max(0, same - BEFORE), same + AFTER)
    return (
        f"{name}, {failure.check} is not violated.\n"
        f"Both runs are the same until {format_duration(at)}. "
        f"The failing run continues:\n\n"
        f"{draw(failing[shown], wording)}\n"
        f"The passing run continues:\n\n{draw(passing[shown], wording)}"
    )


def _similar(run: Run) -> Iterator[tuple[str, Run]]:
    """Yield similar runs, each with what makes the difference."""
    for number, words in enumerate(run.words.overrides):
        others = *run.overrides[:number], *run.overrides[number + 1 :]
        with suppress(RunTooLongError):
            yield f'Without "{words}"', tell(run, others, from_us=_NO_STATES).run
    for seed in () if run.overrides else range(SEEDS):
        other = simulate(
            run.scenario, seed=seed, schedule=(), checks=run.checks, extend=limit_trace
        )
        yield f"With random choices (seed {seed})", tell(other, from_us=_NO_STATES).run
