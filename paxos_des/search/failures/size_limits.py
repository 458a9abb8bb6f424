"""Limits of what a failure may ask for, as it may come from a stranger."""

from collections.abc import Iterable, Mapping
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import RunTooLongError
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice
from paxos_des.support.files import reject_file

ENTRIES_MAX = 1_000_000
ENCODED_MAX = 500_000_000
"""Maximum length of a replay, in trace entries and in bytes: about twenty seconds."""

REQUESTS_MAX = 100_000
LINKS_MAX = 50_000
STEPS_MAX = 100_000
ITEMS_MAX = 2_000
MATCHES_MAX = 100_000
"""Maximum size of a scenario in a failure file: requests, directed links, steps of the nemesis,
items in a list, and pairs of a link with a rule or fault. All this is set up before a run starts,
which takes seconds at this size."""


def limit_trace(cluster: Cluster) -> None:
    """Limit the length of a run. Pass this function to `simulate` as `extend`."""
    cluster.trace.check_length = _reject_long_run


def _reject_long_run(entries: int, encoded: int) -> None:
    if entries > ENTRIES_MAX or encoded > ENCODED_MAX:
        message = (
            f"replay: expected a violation within {ENTRIES_MAX:,} trace entries "
            f"and {ENCODED_MAX:,} bytes, got a longer run"
        )
        raise RunTooLongError(message)


def check_size(scenario: Scenario, where: str, schedule: Iterable[Choice] = ()) -> None:
    """Reject a scenario, or the faults of a schedule, that would take too long to set up."""
    # Leaders that also vote count as two, so that saved failures of large clusters still open.
    leaders = len(scenario.roles.servers) - len(scenario.roles.voters) or 2
    links = leaders * len(scenario.node_names)
    model = scenario.nemesis
    steps = 0 if model is None else (model.until_us - model.from_us) // model.every_us
    faults = (*scenario.faults, *map(fault_of, schedule))
    injections = sum(max(1, fault.count) for fault in faults if fault is not None)
    for size, maximum, what in (
        (scenario.requests, REQUESTS_MAX, "requests"),
        (links, LINKS_MAX, "leader-node pairs"),
        (steps, STEPS_MAX, "nemesis steps"),
        ((len(scenario.links) + injections) * links, MATCHES_MAX,
         "pairs of a link and a rule or fault"),
    ):  # fmt: skip
        if size > maximum:
            reject_file(
                where, f"expected at most {maximum:,} {what} in a failure file, got {size:,}"
            )
    check_lists(scenario.to_dict(), where)


def check_lists(keys: Mapping[str, Any], where: str) -> None:
    for key, value in keys.items():
        if isinstance(value, list | dict) and len(value) > ITEMS_MAX:
            message = f"expected at most {ITEMS_MAX:,} items in a failure file, got {len(value):,}"
            reject_file(f"{where}, {key[:60]}", message)
