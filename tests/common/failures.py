"""Failures for tests: one that chance finds at once; others that hold all kinds of decision."""

from contextlib import suppress
from functools import cache

from paxos_des import Scenario, simulate
from paxos_des.checks.check import Violation
from paxos_des.errors import InputError
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure, replay
from paxos_des.sim.choices import Choice

DUEL = Scenario.named("duel").replace(protocol="accept-below-promise")


@cache
def duel_failure() -> Failure:
    """Return what the first seed finds, where acceptors ignore their promises."""
    run = simulate(DUEL, seed=0, checks=("agreement",))
    found = Failure.of(DUEL, run.schedule, "agreement", {"seed": 0, "strategy": "random-delays"})
    assert found is not None
    return found


@cache
def supposed_failures() -> tuple[Failure, ...]:
    """Return schedules that break nothing, and say that they do: with pumps, disks and faults."""
    scenarios = (
        Scenario.named("2009-adversarial").replace(
            requests=2, drop=0.1, duplicate=0.1, state_machine="list",
            operations={"append": 1, "read": 1},
        ),
        Scenario.named("crashes").replace(requests=3),
        Scenario.named("everything").replace(requests=3),
        Scenario.named("disk-faults").replace(requests=3),
    )  # fmt: skip
    return tuple(
        Failure(
            scenario=scenario,
            check="agreement",
            message="something was supposed to break",
            time_us=1_000,
            schedule=simulate(scenario, seed=seed).schedule,
            digest="0" * 64,
            found={"seed": seed},
        )
        for seed, scenario in enumerate(scenarios)
    )


def removable(failure: Failure) -> tuple[Choice | Fault, ...]:
    """Return each override and each fault without which the check is still violated.

    If there is none, the failure is 1-minimal (Zeller and Hildebrandt, *Simplifying and Isolating
    Failure-Inducing Input*, IEEE TSE 2002, section 3.2).
    """
    schedule, faults = failure.schedule, failure.scenario.faults
    found: list[Choice | Fault] = []
    for place, override in enumerate(schedule):
        if is_violated(failure.scenario, schedule[:place] + schedule[place + 1 :], failure.check):
            found.append(override)
    for place, fault in enumerate(faults):
        with suppress(InputError):  # the scenario may need the fault
            rest = failure.scenario.replace(faults=faults[:place] + faults[place + 1 :])
            if is_violated(rest, schedule, failure.check):
                found.append(fault)
    return tuple(found)


def is_violated(scenario: Scenario, schedule: tuple[Choice, ...], check: str) -> bool:
    try:
        return violated_by(scenario, schedule, check) is not None
    except Exception:  # noqa: BLE001 - an exception in the protocol is another failure
        return False


def violated_by(scenario: Scenario, schedule: tuple[Choice, ...], check: str) -> Violation | None:
    """Return the violation of a check that a schedule causes; None if it causes none, or if a node
    raises an exception first.
    """
    violation = replay(scenario, schedule, check, "nothing").first_violation
    return violation if violation is not None and violation.check == check else None


def assert_explained(run):
    """Return the explanation of a violation, whose steps are few, short and in order."""
    told = explanation_of(run)
    times_us = [one.time_us for one in told.moments]
    assert 1 <= len(told.to_json()["why"]) <= 19, str(told)
    assert all(len(one.lines()) <= 30 for one in told.moments), str(told)
    assert times_us == sorted(times_us)
    return told
