"""Infers the rules of a run that was saved without `rules`, by running it under each candidate.

Later corrections need no change here, because they only get a new number.

- A failure file, token or trace gets the values that reproduce its digest. If the code has changed,
  a failure file gets the values that best fit its schedule.
- A pinned example, `simulate(..., schedule=[...])` without a seed, gets the current values, unless
  older ones use more of its overrides, or only older ones violate its `checks`.
- An old failure file may also lack `clients_ask`. It gets the groups that reproduce the digest or,
  if the code has changed, the groups that expose the bug.

Wrongly inferring an old rule could make correct code fail (`crash_rules` is harmless, and
`progress_rules` affects only progress checks). Inference is therefore restricted:

- A failure file gets such a rule only if that reproduces its digest, or if the violation has merely
  moved to a different source line. A token does not describe its violation, so it also gets such a
  rule if an exception then violates the same check; `old_replays` decides what that proves.
- A pinned example gets one only when needed to apply all its overrides, and never gets the old
  `default_random`, `timer_rules`, `value_rules`, `override_rules` or `rules`.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import reduce
from itertools import combinations

from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.corrected_rules import (
    CORRECTIONS,
    RULES_OF_CHECKS,
    RunInput,
    has_unstated_groups,
    unstated_rules,
)
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run, fits_schedule
from paxos_des.compat.old_digests import had_digest
from paxos_des.compat.old_errors import is_lifted_ban
from paxos_des.errors import ScenarioError, raise_if_from_outside
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.failure import (
    Failure,
    is_same_bug,
    is_same_violation,
    is_saved_run,
    replay_schedule,
)
from paxos_des.sim.trace import Recording
from paxos_des.support.text import warn_about_input

_TRIED_TOGETHER = (
    ("timer_rules", "value_rules", "rules"),
    ("progress_rules",),
    RULES_OF_CHECKS,
    ("override_rules",),
)


def rules_of_file(run: RunInput, *, has_made_with: bool) -> list[Scenario]:
    """Return the scenario of a file with each set of rules that may have made it, the latest first.

    A file that says what it was made with is later than all rules that were not always saved.
    """
    old = {one.key: one.old for one in unstated_rules(run) if one.is_always_saved}
    scenario = run.scenario.replace(**old) if old else run.scenario
    unnumbered = scenario.with_given_keys(scenario.given_keys - {"rules"})
    older = () if has_made_with else older_rules(run._replace(scenario=unnumbered))
    scenarios = [scenario, *older, *_with_other_groups_asked(scenario)]
    # Most runs are the same by today's rules, which a fix has to meet.
    for keys in _TRIED_TOGETHER:
        if today := {key: getattr(Scenario, key) for key in keys if key in old}:
            scenarios = [*(one.replace(**today) for one in scenarios), *scenarios]
    return scenarios


def _with_other_groups_asked(scenario: Scenario) -> Iterator[Scenario]:
    """Yield a scenario for each other choice of groups. If clients ask processes, each release had
    its own rule for that choice. Only the digest tells which one a file has.
    """
    if not has_unstated_groups(scenario):
        return
    kinds = scenario.definition.kinds
    with_run = tuple(group for group, kind in kinds.items() if hasattr(kind, "run"))
    others = [one for one in scenario.definition.groups_with_processes if one not in with_run]
    for size in range(0 if with_run else 1, len(others) + 1):
        for chosen in combinations(others, size):
            if {*with_run, *chosen} != set(scenario.groups_asked):
                with suppress(ScenarioError):  # `first_contact` may name another group
                    yield scenario.replace(clients_ask=",".join(with_run + chosen))


def older_rules(run: RunInput) -> Iterator[Scenario]:
    """Yield the scenario with more and more old rules, for the keys that it does not state."""
    scenario, unstated = run.scenario, unstated_rules(run)
    for one in reversed([one for one in CORRECTIONS if one.is_tried]):
        if one.key in scenario.given_keys and getattr(scenario, one.key) != one.old:
            return  # a release with this correction also has the earlier ones
        if one in unstated:
            yield (scenario := scenario.replace(**{one.key: one.old}))


def unsound_rules(scenario: Scenario, check: str | None = None) -> dict[str, str | int]:
    """Return the keys for whose old rules correct code may fail a check, or any, each with its
    value for today.
    """
    unsound = (one for one in CORRECTIONS if not one.is_sound)
    if check is not None and not is_final_check(scenario, check):
        unsound = (one for one in unsound if not one.is_safe)
    today = {one.key: getattr(Scenario, one.key) for one in unsound}
    return {key: value for key, value in today.items() if getattr(scenario, key) != value}


def best_fitting_run(run: Run, record: Recording) -> Run:
    """Return the run of code that any release may have printed, by the rules that it fits best.

    Correct code may fail by an unsound rule. So that counts only if it alone uses all overrides.
    """
    stated = run.scenario
    for scenario in older_rules(RunInput(stated, run.overrides)):
        if fits_schedule(run):
            break
        with quiet_nodes():
            old = Run(scenario, None, run.overrides, record, run.checks, None, None, run.stop_at)
        check = old.first_violation.check if old.first_violation else None
        unsound = unsound_rules(scenario, check).keys() - unsound_rules(run.scenario).keys()
        if not unsound or (run.unused_overrides and not old.unused_overrides):
            run = better_fit(run, old)
        elif better_fit(run, old) is old and old.verdict == "violated" != run.verdict:
            older, today = (
                ", ".join(f"{key}={getattr(one, key)!r}" for key in sorted(unsound))
                for one in (scenario, stated)
            )
            warn_about_input(
                f"took today's rules, but with {older} this run is violated; add that to its "
                f"scenario if a release with these rules has printed it, or else {today}"
            )
            break
    return run


def better_fit(new: Run, old: Run) -> Run:
    """Return one of two runs of a schedule. That with older rules counts only if it uses more
    overrides or has a violation that the other lacks, and is no worse in either way.
    """
    gains = (
        len(new.unused_overrides) - len(old.unused_overrides),
        (old.verdict == "violated") - (new.verdict == "violated"),
    )
    return old if min(gains) >= 0 < max(gains) else new


def scenario_of_digest(scenarios: list[Scenario], saved: Failure) -> Scenario:
    """Return the scenario whose rules give a digest or, if the code has changed, fit best."""
    schedule, check = saved.schedule, saved.check
    runs: list[Run] = []
    for scenario in scenarios:
        try:
            with quiet_nodes():
                runs.append(replay_schedule(scenario, schedule, check))
        except Exception as error:  # noqa: BLE001 - a replay reports it
            raise_if_from_outside(error)
            continue
        if is_saved_run(runs[-1], saved) and _has_saved_reason(runs[-1], saved):
            return scenario
    if same := [one.scenario for one in runs if is_saved_run(one, saved)]:
        return same[0]
    for run in () if saved.message else runs:
        if had_digest(run, saved.digest):
            return run.scenario
    # Correct code may fail by an unsound rule, so only the saved violation can select one.
    if same := [one.scenario for one in runs if _has_saved_violation(one, saved)]:
        return same[0]
    unsound = unsound_rules(scenarios[0], check)
    runs = [one for one in runs if unsound_rules(one.scenario, check) == unsound]
    # Any protocol misses a deadline if clients ask the wrong group.
    failing = [one for one in runs if is_same_bug(one.first_violation, saved)]
    has_bug = failing and not is_final_check(scenarios[0], check)
    asked = (failing[0].scenario if has_bug else scenarios[0]).clients_ask
    runs = [one for one in runs if one.scenario.clients_ask == asked]
    return reduce(better_fit, runs).scenario if runs else scenarios[0]


def _has_saved_reason(run: Run, saved: Failure) -> bool:
    """Return whether a run is violated. Two rules may reject one answer for different reasons."""
    violation = run.first_violation
    if violation is None:
        return False
    return saved.check != "exactly-once" or violation.message == saved.message


def _has_saved_violation(run: Run, saved: Failure) -> bool:
    """Return whether only the line of a violation has changed, as it does after any edit."""
    violation = run.first_violation
    if violation is None or violation.line is None or run.unused_overrides:
        return False
    if is_lifted_ban(violation) and not is_same_violation(run, saved):
        return False
    if not saved.message:  # a token; asking another group could make any protocol raise
        has_same_groups = run.scenario.clients_ask == saved.scenario.clients_ask
        return violation.check == saved.check and (has_same_groups or run._has_package_calls)
    has_moved = violation.line != saved.violation.line
    return has_moved and violation.time_us == saved.time_us and is_same_bug(violation, saved)
