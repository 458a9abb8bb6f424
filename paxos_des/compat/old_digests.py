"""Recognises the run of a failure whose digest covers line numbers of this package.

Before version 0.10, that was the case for any exception that passed through a built-in role. Only
the release that wrote such a digest can reproduce it, so the violations are compared instead.
"""

import re

from paxos_des.cluster.run import Run
from paxos_des.search.failures.failure import MADE_WITH, Failure, is_same_bug

_OLD_VERSION = re.compile(r"0\.\d\.")
_PLACE = re.compile(r"^([^ ,]+), \S+(?=: )|, line \d+, in \S+\)")
"""The handler at the start of a violation's message, or the innermost call at its end."""


def is_run_of(run: Run, saved: Failure) -> bool:
    """Return whether a run uses the whole schedule, and raises the saved exception on time."""
    made_with, violation = saved.found.get(MADE_WITH), run.first_violation
    if isinstance(made_with, dict) and not _OLD_VERSION.match(str(made_with.get("paxos_des"))):
        return False
    if violation is None or run.unused_overrides or not is_same_bug(violation, saved):
        return False
    has_same_text = _PLACE.sub(r"\1", violation.message) == _PLACE.sub(r"\1", saved.message)
    return has_same_text and violation.time_us == saved.time_us
