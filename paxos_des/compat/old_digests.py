"""Recognises the run of an old failure whose digest differs only because of line numbers.

Before version 0.10, a digest covered this package's lines if an exception passed through a built-in
role. Only the release that wrote such a digest can reproduce it, so the violations are compared
instead. An old token has no violation to compare, so its digest is recomputed.
"""

import re
from hashlib import sha256
from itertools import product

from paxos_des.cluster.run import Run
from paxos_des.errors import NotReproducibleError
from paxos_des.search.failures.failure import MADE_WITH, Failure, is_same_bug

_OLD_VERSION = re.compile(r"0\.\d\.")
_PLACE = re.compile(r"^([^ ,]+), \S+(?=: )|, line \d+, in \S+\)")
"""The handler at the start of a violation's message, or the innermost call at its end."""
_LINE_NUMBER = re.compile(rb"(?<=, line )(\d+)(?=, in )")
_MOVED_MAX = 50
"""The most lines that a comment is assumed to have, which is enough for a licence header."""


def is_run_of(run: Run, saved: Failure) -> bool:
    """Return whether a run uses the whole schedule, and raises the saved exception on time."""
    made_with, violation = saved.found.get(MADE_WITH), run.first_violation
    if isinstance(made_with, dict) and not _OLD_VERSION.match(str(made_with.get("paxos_des"))):
        return False
    if violation is None or run.unused_overrides or not is_same_bug(violation, saved):
        return False
    has_same_text = _PLACE.sub(r"\1", violation.message) == _PLACE.sub(r"\1", saved.message)
    return has_same_text and violation.time_us == saved.time_us


def had_digest(run: Run, digest: str) -> bool:
    """Return whether a run had this digest before some lines were added or removed in one place."""
    if run.first_violation is None or run.first_violation.line is None or run.unused_overrides:
        return False
    try:
        start, *pieces = _LINE_NUMBER.split(b"".join(run.trace._lines))
    except NotReproducibleError:  # a replay reports that
        return False
    numbers, texts, of_start = list(map(int, pieces[::2])), pieces[1::2], sha256(start)
    for first_moved, distance in product(set(numbers), range(-_MOVED_MAX, _MOVED_MAX + 1)):
        earlier = of_start.copy()
        for number, text in zip(numbers, texts, strict=True):
            earlier.update(b"%d%s" % (number - distance if number >= first_moved else number, text))
        if earlier.hexdigest() == digest:
            return True
    return False
