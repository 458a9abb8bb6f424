"""Looks for the bug of a failure by following the saved order of its steps."""

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from paxos_des.errors import RunTooLongError
from paxos_des.search.failures.failure import Failure, allows_any_timing, is_same_bug
from paxos_des.search.failures.saved_order import setting_of
from paxos_des.search.failures.similar_runs import OtherBugs, ReplayBudget, similar_failure
from paxos_des.search.step_order.attempts import (
    OrderEvidence,
    follow_laxly,
    schedules_of,
    spare_steps,
)
from paxos_des.search.step_order.saved_steps import SavedStep


class InOrder(NamedTuple):
    """An ordinary run that has the bug, or else the evidence that it is gone."""

    failure: Failure | None = None
    evidence: OrderEvidence | None = None


def find_in_order(failure: Failure, events: int, others: OtherBugs) -> InOrder:
    """Follow the order of a failure, if it has one. If the steps then lead to the bug only with
    impossible timing, spend up to this many events on finding those that it does not need.
    """
    if (order := failure._order) is None:
        return InOrder()
    setting = setting_of(failure, has_any_timing=allows_any_timing(failure.scenario))
    is_bug = partial(is_same_bug, failure=failure)

    def find(spare: Collection[SavedStep]) -> Failure | None:
        for scenario, schedule in schedules_of(setting, order, spare):
            with suppress(RunTooLongError):
                start = partial(failure.simulate, scenario, schedule, record="nothing")
                run = start(checks=others.checks(failure.check))
                if run.first_violation is not None and not is_bug(run.first_violation):
                    others.note(run, failure)
                    run = start()  # another check may have ended it too early
                others.note_coverage(run)
                if found := similar_failure(run, failure):
                    return found
        return None

    if found := find(()):
        return InOrder(found)
    lax = follow_laxly(setting, order, is_bug)
    if lax.evidence.needs_other_timing:
        budget = ReplayBudget(events)
        spare = spare_steps(setting, order, lax, is_bug, budget.spend)
        if spare and (found := find(spare)):
            return InOrder(found)
    return InOrder(evidence=lax.evidence)
