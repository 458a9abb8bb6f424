"""Replaces all timing of a failure by one stall of a thread.

A race that was found needs the random numbers and delays which brought two threads together, so no
override can be removed alone. In the default schedule, the same threads often meet at another time.
"""

from itertools import islice, product

import msgspec

from paxos_des.errors import InputError
from paxos_des.program_hooks import program_hooks
from paxos_des.search.failures import fault_of
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule
from paxos_des.sim.choices import Choice, ChoiceKey

RUNS_MAX = 150
LINES_MIN, SAMPLES_MAX = 8, 12
"""If a failure has stalls at fewer lines, up to so many random runs add theirs."""
_COPIES = range(1, 9)


def _stalls(schedule: Schedule) -> list[Choice]:
    ones = (one for one in schedule if one.key.kind == "system")
    return [one for one in ones if msgspec.json.decode(one.key.what).get("system") == "stall"]


def with_single_stall(
    oracle: Oracle, found: FailingSchedule, failing: FailingSchedule
) -> FailingSchedule:
    """Try a long stall at each node and at early times, at the lines where runs have had one."""
    faults = tuple(filter(fault_of, failing.schedule))
    has_threads = program_hooks().has_threads(found.scenario)
    if not has_threads or len(failing.schedule) <= len(faults) + 2:
        return failing
    stalls = _stalls(failing.schedule) + _stalls(found.schedule)
    for seed in range(SAMPLES_MAX):
        if len({one.key.what for one in stalls}) < LINES_MIN:
            choices = WatchedChoices(seed, remember="schedule")
            oracle.sample(failing.scenario, choices, failing.events)
            stalls += _stalls(tuple(choices.remembered))
    longest_us = max((int(one.answer) for one in stalls), default=0)
    try:
        scenario = failing.scenario.replace(horizon_us=found.scenario.horizon_us)
    except InputError:
        scenario = failing.scenario
    lines = dict.fromkeys(one.key.what for one in stalls)
    places = product(_COPIES, lines, scenario.node_names)
    keys = (ChoiceKey("system", (node,), line, copy) for copy, line, node in places)
    schedules = ((*faults, Choice(key, longest_us)) for key in islice(keys, RUNS_MAX))
    return oracle.first_failing((scenario, one) for one in schedules) or failing
