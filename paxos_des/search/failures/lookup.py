"""Finds the failure that an argument names. Every command and function asks `as_failure`."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import FailureError, describe_input, mismatch
from paxos_des.names import did_you_mean
from paxos_des.scenario.scenario import Scenario, built_in_bug, built_in_bugs, with_keywords
from paxos_des.search.failures.failure import Failure, note_on_checks, replay_schedule
from paxos_des.search.failures.searched import note_on_lasts
from paxos_des.search.failures.tokens import failure_of, is_token
from paxos_des.sim.choices import Choice
from paxos_des.sim.trace import Recording
from paxos_des.support.file_kinds import files_in, wrong_kind
from paxos_des.support.files import reject_file, short_path

_NAMES_MAX = 3


def as_failure(
    given: object, *, trust: bool = False, code: Mapping[str, object] | None = None
) -> Failure:
    """Return the failure of a file, a token, a built-in bug, a failed run, or a folder that has
    one. A file wins over a bug of the same name. For `trust` and `code`, see `Failure.load`.
    """
    if isinstance(given, Failure):
        return given
    if isinstance(inner := getattr(given, "failure", None), Failure):  # a `Bug`, or a `Shrunk`
        return inner
    if isinstance(given, Run):
        return _of_run(given)
    name = os.fspath(given) if isinstance(given, os.PathLike) else given
    if isinstance(name, str) and is_token(name):
        return failure_of(name, trust=trust, code=code)
    return Failure.load(_file_of(name), trust=trust, code=code)


def replay(
    scenario: Scenario | Failure | Run | str | Path,
    schedule: tuple[Choice, ...] | None = None,
    check: str | None = None,
    record: Recording = "digest",
    **keys: Any,  # noqa: ANN401 - a seed, and keys of a scenario
) -> Run:
    """Rerun a failure. To verify a fix, use `replay_failure` instead.

    You can also pass a scenario and a schedule, which run with one check and no random choices.
    With a `seed`, `replay` behaves like `simulate`. Traces are limited to a million events and 500
    MB.
    """
    if "seed" in keys and check is None and not isinstance(scenario, Failure | Run):
        return simulate(scenario, schedule=schedule, record=record, **keys)
    if schedule is None and check is None:
        failure = as_failure(scenario)
        changed = with_keywords(failure.scenario, keys, replay)
        return replace(failure, scenario=changed).replay(record)
    if schedule is None or check is None or isinstance(scenario, Failure | Run):
        reject_file("replay", "expected a failure alone, or a scenario, a schedule and a check")
    return replay_schedule(with_keywords(scenario, keys, replay), schedule, check, record)


def only_failure(names: Sequence[str]) -> str:
    """Return the one name, where several failures would make no sense."""
    if names[1:]:
        listed = [short_path(Path(one)) for one in names[:_NAMES_MAX]]
        more = " and more" * (len(names) > _NAMES_MAX)
        message = f"expected one failure, got {len(names):,}: choose from {', '.join(listed)}{more}"
        raise FailureError(message)
    return names[0]


def _file_of(name: object) -> Path:
    if isinstance(name, str) and os.path.lexists(name):
        return Path(only_failure(files_in(name, "failure")))
    if bug := built_in_bug(name):
        return Path(built_in_bugs().mutant.saved_schedule(bug.name))
    if not (isinstance(name, str) and name):
        expected = "a Failure, a failed Run, a file, a token or a built-in bug"
        raise FailureError(mismatch("failure", expected, describe_input(name)))
    if name in Scenario.names():
        raise FailureError(wrong_kind(name, "failure", "scenario"))
    if not Path(name).parent.name and (hint := did_you_mean(name, built_in_bugs().MUTANTS)):
        message = f"no file and no mutant {describe_input(name)}{hint}"
        raise FailureError(message)
    return Path(name)


@quiet_nodes()
def _of_run(run: Run) -> Failure:
    if run.first_violation is None:
        raise FailureError(mismatch("failure", "a failed Run", f"one that is {run.verdict}"))
    found = ({} if run.seed is None else {"seed": run.seed}) | note_on_checks(run._selected)
    found |= note_on_lasts(run.scenario)
    failure = Failure.of(run.scenario, run.schedule, run.first_violation.check, found)
    if failure is None:
        message = "failure: the schedule of this Run alone does not reproduce its violation"
        raise FailureError(message)
    return failure
