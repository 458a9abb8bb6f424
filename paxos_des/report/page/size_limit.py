"""Says at once if a run is too long for an HTML report, instead of after minutes of work."""

from paxos_des.errors import RunTooLongError
from paxos_des.search.failures.size_limits import ENTRIES_MAX
from paxos_des.support.text import warn_about_input

QUICK_EVENTS_MAX = 100_000
"""A report of this many trace events takes about 15 s, and time and memory grow linearly."""
_ADVICE = "shorten the run, or save its trace and use `paxos-des show FILE --perfetto`"


def check_report_size(events: int, *, may_end_earlier: bool = False) -> None:
    """Reject a run with too many trace events to be replayed, and warn about a slow one.

    A report ends at the first violation, so it `may_end_earlier` than a run that has continued.
    """
    if events > ENTRIES_MAX and not may_end_earlier:
        message = (
            f"HTML report: expected at most {ENTRIES_MAX:,} trace events, got more ({_ADVICE})"
        )
        raise RunTooLongError(message)
    if events > QUICK_EVENTS_MAX:
        warn_about_input(
            f"this run has {events:,} trace events, and an HTML report of more than "
            f"{QUICK_EVENTS_MAX:,} can take minutes and gigabytes of memory ({_ADVICE})",
            "usage",
        )
