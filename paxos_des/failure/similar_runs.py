"""Runs that are similar to that of a failure: they find its bug again after the code changed."""

from itertools import count

import msgspec

from paxos_des.failure.failure import Failure, is_same_bug
from paxos_des.failure.possible_runs import is_possible
from paxos_des.failure.size_limits import fault_of, limit_trace
from paxos_des.sim.choices import Choice, Random
from paxos_des.simulation.run import require_simulated, simulate

Schedule = tuple[Choice, ...]

EVENTS_PER_START = 300
"""Starting a run takes as long as so many events."""


def with_current_code(failure: Failure, events: int) -> Failure | None:
    """Return a failure as it is with today's code, if need be that of a similar run: see
    `find_again`.
    """
    run = failure.replay()
    if not is_same_bug(run.first_violation, failure):
        return find_again(failure, events)
    if run.digest == failure.digest:
        return failure
    return Failure.of(failure.scenario, run.unverified_schedule(), failure.check, failure.found)


def find_again(failure: Failure, events: int) -> Failure | None:
    """Search for a failure in similar runs, until they have had so many events; None if none has
    it.
    """
    for number in count():
        if events <= 0:
            break
        schedule, seed = _similar_run(failure.schedule, number)
        run = simulate(
            failure.scenario,
            seed=seed,
            schedule=schedule,
            checks=(failure.check,),
            record="nothing",
            extend=limit_trace,
        )
        if is_same_bug(require_simulated(run).first_violation, failure):
            similar = Failure.of(
                failure.scenario, run.unverified_schedule(), failure.check, failure.found
            )
            if similar is not None and is_possible(similar):
                return similar
        events -= run.stats.events + EVENTS_PER_START
    return None


def _similar_run(schedule: Schedule, number: int) -> tuple[Schedule, int | None]:
    """Return the schedule and the seed of a run that is similar to one with the given schedule.

    Either the times differ, by up to 2 or 10 %, and all else has its default. Or all overrides, or
    only the faults, are as they were, and all else is random.
    """
    match number % 4:
        case 2:
            return schedule, number
        case 3:
            return tuple(one for one in schedule if one.key.kind == "fault"), number
        case way:
            random = Random(number, "similar runs")
            return tuple(shift_times(one, (50, 10)[way], random) for one in schedule), None


def shift_times(override: Choice, share: int, random: Random) -> Choice:
    """Return an override with other times: each differs by at most one part in `share`."""

    def shifted(time_us: int) -> int:
        return time_us + random.randrange(2 * (time_us // share) + 1) - time_us // share

    answer, fault = override.answer, fault_of(override)
    if override.key.kind in ("delay", "duplicate-delay", "timer", "fsync"):
        answer = shifted(int(answer))
    elif fault is not None and override.key.kind == "fault":
        times = {"at_us": shifted(fault.at_us)}
        if fault.duration_us is not None:
            times["duration_us"] = max(1, shifted(fault.duration_us))
        answer = msgspec.structs.replace(fault, **times).to_text()
    return Choice(override.key, answer)
