"""Plays timed faults and the nemesis more slowly, so that a longer timeout does not pass as a fix.

Starts and lengths grow together, so the faults keep their order. So do the gaps between requests,
or the clients would finish before the first fault.
"""

from collections.abc import Iterator
from contextlib import suppress
from math import inf
from typing import Any

from msgspec.structs import replace

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import is_final_check
from paxos_des.errors import ScenarioError
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.strategy import Strategy

FACTORS = (2, 4, 8)
_KEEP_THEIR_LENGTH = ("hold-timers", "clock-rate")
"""A correct protocol with leases may rely on a bound for these."""
_TIMES = (
    "horizon_us", "failed_at_us", "fault_jitter_us", "think_min_us", "think_max_us",
    "interarrival_min_us", "interarrival_max_us",
)  # fmt: skip


class SlowerScripts(Strategy):
    """The seeds take turns at the scenario's own pace and at each slower one. No fault grows beyond
    `longest_us`. The slower runs check only safety.
    """

    def __init__(self, scenario: Scenario, checks: tuple[str, ...], longest_us: float) -> None:
        self._turns = [(RandomDelays(scenario, checks), "")]
        safety = tuple(check for check in checks if not is_final_check(scenario, check))
        for factor in FACTORS:
            pace = f"with the faults played {factor} times as slowly"
            with suppress(ScenarioError):  # a time would exceed its limit
                for slower in _slower(scenario, factor, longest_us):
                    self._turns.append((RandomDelays(slower, safety), pace))

    def attempt(self, seed: int) -> Attempt:
        runs, pace = self._turns[seed % len(self._turns)]
        return runs.attempt(seed).of_kind(pace)


def _slower(scenario: Scenario, factor: int, longest_us: float) -> Iterator[Scenario]:
    keys: dict[str, Any] = {key: factor * getattr(scenario, key) for key in _TIMES}
    keys["liveness_deadline"] = "none"
    keys["faults"] = tuple(
        _slower_fault(one, scenario, factor, longest_us) for one in scenario.faults
    )
    if scenario.failed_for_us is not None:
        keys["failed_for_us"] = _longer(scenario.failed_for_us, factor, longest_us)
    if scenario.arrivals == "poisson":
        keys["arrival_rate"] = scenario.arrival_rate / factor
    if (nemesis := scenario.nemesis) is not None:  # its end would heal the timed faults
        times = {key: factor * getattr(nemesis, key) for key in ("from_us", "every_us", "until_us")}
        if longest_us == inf:
            # All its faults share one range, so those that keep their length need their own turn.
            if skipped := [kind for kind in nemesis.may_draw if kind in _KEEP_THEIR_LENGTH]:
                yield scenario.derive(nemesis=replace(nemesis, **times), **keys)
            times["lasts_us"] = tuple(factor * length_us for length_us in nemesis.lasts_us)
            nemesis = replace(nemesis, without=(*nemesis.without, *skipped))
        keys["nemesis"] = replace(nemesis, **times)
    yield scenario.derive(**keys)


def _slower_fault(fault: Fault, scenario: Scenario, factor: int, longest_us: float) -> Fault:
    longest_us = 0 if fault.kind in _KEEP_THEIR_LENGTH else longest_us
    duration_us = fault.duration_us
    if duration_us is None and fault.rule.lasts and longest_us < inf:
        duration_us = _time_until_ended(fault, scenario)
    return replace(
        fault,
        at_us=factor * fault.at_us,
        duration_us=duration_us and _longer(duration_us, factor, longest_us),
        interval_us=_longer(fault.interval_us, factor, longest_us),
    )


def _longer(length_us: int, factor: int, longest_us: float) -> int:
    return int(max(length_us, min(factor * length_us, longest_us)))


def _time_until_ended(fault: Fault, scenario: Scenario) -> int | None:
    """Return how long a fault lasts until another entry or the nemesis may end it."""
    ends_us = [
        other.at_us
        for other in scenario.faults
        if other.kind == "heal-all" or fault.ends_like in other.rule.ends
    ]
    ends_us.append(scenario.healed_us or 0)
    return min((end_us - fault.at_us for end_us in ends_us if end_us > fault.at_us), default=None)
