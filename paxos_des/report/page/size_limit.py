"""Says at once if a run is too long for an HTML report, instead of after minutes of work."""

from paxos_des.errors import RunTooLongError
from paxos_des.search.failures.size_limits import ENTRIES_MAX
from paxos_des.support.text import warn_about_input

QUICK_EVENTS_MAX = 25_000
"""A report of more trace events takes over ten seconds."""
_EVENTS_PER_SECOND, _EVENTS_PER_MIB = 2_500, 100
"""Measured with the starter. Nodes that hold more state take longer."""
_EVENTS_PER_STEP = 6
"""So many events in which no node runs, such as the cuts of links, cost as much as one step."""
_ADVICE = "shorten the run, or save its trace and use `paxos-des show FILE --perfetto`"


def check_report_size(events: int, *, may_end_earlier: bool = False) -> None:
    """Reject a run with too many trace events to be replayed.

    A report ends at the first violation, so it `may_end_earlier` than a run that has continued.
    """
    if events > ENTRIES_MAX and not may_end_earlier:
        message = (
            f"HTML report: expected at most {ENTRIES_MAX:,} trace events, got more ({_ADVICE})"
        )
        raise RunTooLongError(message)


def warn_if_slow(events: int, steps: int) -> None:
    """Estimate the cost of a long report, for a trace in which nodes take at most so many steps."""
    steps = min(steps, events)
    work = steps + (events - steps) // _EVENTS_PER_STEP
    if work > QUICK_EVENTS_MAX:
        warn_about_input(
            f"this run has {events:,} trace events, so its HTML report will take about "
            f"{work // _EVENTS_PER_SECOND:,} s and {work // _EVENTS_PER_MIB:,} MiB, or more if "
            f"the nodes hold much state ({_ADVICE})",
            "usage",
        )
