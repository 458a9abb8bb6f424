"""Runs of a fix without faults or losses, in which its check has something to judge."""

from collections.abc import Iterator

from paxos_des.cluster.run import Run
from paxos_des.scenario.calm import fault_free
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures.failure import Failure
from paxos_des.search.failures.searched import BEFORE_SHRINKING, scenario_as_found
from paxos_des.search.failures.similar_runs import OtherBugs

SEEDS = 3
"""The check has to pass in one of this many runs."""
REQUESTS_PER_CLIENT = 10
"""They have at most so many requests."""
END_US = 15_000_000
"""The shortest horizon."""


def calm_runs(failure: Failure, others: OtherBugs | None, *checks: str) -> Iterator[Run]:
    """Yield runs of the scenario in which a failure was found, without its faults and losses."""
    scenario, found = _calm_scenario_of(failure), failure.original or failure
    operations = tuple(one for one in found.schedule if one.key.kind == "operation")
    checks = others.checks(*checks) if others else checks
    for seed in range(SEEDS):
        run = failure.simulate(
            scenario, () if seed else operations, seed=seed, checks=checks, record="nothing"
        )
        if others:
            others.note(run, found)
        yield run


def _calm_scenario_of(failure: Failure) -> Scenario:
    found = scenario_as_found(failure)
    is_known = failure.original is not None or BEFORE_SHRINKING in failure.found
    if not is_known and found.to_dict().get("max_slots") == 1:  # shrinking may have set this limit
        found = found.derive(max_slots="unbounded")
    # Only from before shrinking is it known that the check could judge beside the failed nodes.
    return fault_free(found, heals=is_known).derive(
        requests=min(found.requests, REQUESTS_PER_CLIENT * found.clients),
        liveness_deadline=None,
        horizon_us=max(found.horizon_us, END_US),
    )
