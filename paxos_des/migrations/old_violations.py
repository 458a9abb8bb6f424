"""Recognises a violation that an earlier release described differently."""

import re

from paxos_des.checks.check import Violation
from paxos_des.migrations.rule_versions import RULES

_LEAK = re.compile(r"RuntimeError: (?:generator|coroutine|async generator) raised Stop")
_PLACE = re.compile(r"^([^ ,]+), \S+(?=: )|, line \d+, in \S+\)")


def differs_only_in_places(new: Violation, old: Violation) -> bool:
    """Compare all but the handler and the innermost call, which a digest covered before 0.10."""
    is_same_text = _PLACE.sub(r"\1", new.message) == _PLACE.sub(r"\1", old.message)
    return is_same_text and new.time_us == old.time_us


def is_same_origin(new: Violation, old: Violation, rules: int, *, is_in_library: bool) -> bool:
    """Return whether two exceptions have one origin, although they name different functions.
    `is_in_library` says whether the old one names a line outside the protocol.
    """
    # Before 0.13, a StopIteration that escaped from a generator had the line of the caller.
    if rules < RULES and _LEAK.search(new.message) and _LEAK.search(old.message):
        return True
    if new.line and old.line and new.line.file == old.line.file:
        # Since 0.8, some helpers of the Paxos roles have gained a second underscore.
        return old.line.function == new.line.function.replace("__", "_", 1)
    return is_in_library  # earlier releases saved the innermost line, wherever it was
