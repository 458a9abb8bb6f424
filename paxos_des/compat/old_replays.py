"""Replays shrunk failures that earlier releases saved without a checksum or a `default_seed`."""

from collections.abc import Callable
from dataclasses import replace

from paxos_des.search.failures.failure import Failure, is_same_bug, is_saved_run
from paxos_des.search.fixes.verdict import Replayed


def doubt_about_edits(failure: Failure) -> str | None:
    """Say why a file whose own run passes gets no verdict; None if the code may have changed."""
    if (found := failure.original) is None:
        return None
    violation = found.exactly().replay("nothing").first_violation
    if violation is None or violation.time_us != found.time_us:
        return None
    return (
        "this run does not have the bug, but the one before shrinking fails as it did. Either "
        "the file was edited (add --exact), or that is a second bug (add --as-found)"
    )


def replay_stall(failure: Failure, replay: Callable[[Failure], Replayed]) -> Replayed:
    """Judge a missed deadline by the run that was found: the small one may fail without the bug."""
    found = failure.original
    if found is None or is_saved_run(found.replay(), found):
        return replay(failure)
    replayed = replay(replace(found, scenario=found.scenario.replace(default_seed=0)))
    if replayed.verdict == "violated" and is_same_bug(failure.replay().first_violation, failure):
        return replay(failure)
    return replace(replayed, failure=failure)
