"""Chooses the time that a sweep measures, and names it.

Without a warm-up, measuring starts at `failed_at`. A horizon that the user has not set moves by as
much, so that the measured time is as long as without failures. With `fault_jitter`, both also
move by each run's offset.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from paxos_des.cluster.check_selection import names_of_checks
from paxos_des.errors import ScenarioError
from paxos_des.scenario import parse
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.decisions import DECIDED
from paxos_des.sweep.plan import Point, Settings, Vary, points_of
from paxos_des.sweep.provenance import has_values, is_measured, provenance_of, scenarios_of
from paxos_des.sweep.service import SlidingWindow, Window

if TYPE_CHECKING:
    import pandas as pd


def planned_points(
    vary: Vary, scenario: Scenario, given: Mapping[str, object]
) -> tuple[list[Point], list[str], Settings]:
    """Return what `points_of` does, with the horizons that the points need; and the settings."""
    if (checks := given.get("checks")) is not None:
        given = {**given, "checks": names_of_checks(cast("Collection[str]", checks))}
    settings: Settings = parse.convert(given, Settings, "sweep")
    points, left_out = points_of(vary, scenario, settings.replications)
    fails_nodes = any(one.scenario.failed_at_us and one.scenario.may_fail_nodes for one in points)
    if fails_nodes:
        points = [Point(one.cells, _with_horizon(one.scenario, settings)) for one in points]
    if any(one.scenario.fault_jitter_us and one.scenario.has_mid_run_faults for one in points):
        points = [Point(one.cells, _with_horizon_jitter(one.scenario)) for one in points]
    elif not fails_nodes:
        settings = replace(settings, warm_up_us=settings.warm_up_us or 0)
    return points, left_out, settings


def window_of(scenario: Scenario, settings: Settings) -> Window:
    if settings.warm_up_us is not None:
        return Window(settings.warm_up_us, settings.deadline_us)
    # A window that starts at 0 s must not slide past a fault that stays there.
    starts_with_fault = scenario.may_fail_nodes or any(not one.at_us for one in scenario.faults)
    if scenario.failed_at_us or (scenario.horizon_jitter == "on" and not starts_with_fault):
        return SlidingWindow(scenario.failed_at_us, settings.deadline_us)
    return Window(0, settings.deadline_us)


def _with_horizon_jitter(scenario: Scenario) -> Scenario:
    is_shifted = scenario.fault_jitter_us and (scenario.failed_at_us or scenario.has_mid_run_faults)
    if is_shifted and scenario.given_keys.isdisjoint(("horizon", "horizon_jitter")):
        return scenario.derive(horizon_jitter="on")
    return scenario


def _with_horizon(scenario: Scenario, settings: Settings) -> Scenario:
    warm_up_us, deadline_us = window_of(scenario, settings)
    if settings.warm_up_us is not None and warm_up_us + deadline_us < scenario.horizon_us:
        return scenario  # the user has chosen this time
    if "horizon" not in scenario.given_keys:
        return scenario.derive(horizon_us=scenario.horizon_us + warm_up_us)
    keys, least_us = "failed_at", warm_up_us
    if scenario.failed_at_us and scenario.fault_jitter_us and scenario.horizon_jitter == "off":
        warm_up_us += scenario.fault_jitter_us
        keys, least_us = "failed_at plus fault_jitter", warm_up_us + deadline_us
    if settings.warm_up_us is None and scenario.horizon_us <= least_us:
        horizon, start, deadline = map(
            format_duration, (scenario.horizon_us, warm_up_us, deadline_us)
        )
        message = (
            f"nothing to measure: expected a horizon more than {deadline} (deadline) after "
            f"{start} ({keys}), got {horizon}"
        )
        raise ScenarioError(message)
    return scenario


def note_on_fixed_timing(points: Sequence[Point]) -> str | None:
    """Return a note if no run of a sweep samples the time of its mid-run faults."""
    scenarios = [point.scenario for point in points if _has_timed_fault(point.scenario)]
    if not scenarios or any(scenario.fault_jitter_us for scenario in scenarios):
        return None
    return "Fault timing is the same in every run; fault_jitter varies it against periodic timers."


def _has_timed_fault(scenario: Scenario) -> bool:
    """Return whether a mid-run fault has a fixed time, unlike one that waits for a step."""
    is_scripted = any(fault.at_us and not fault.trigger for fault in scenario.faults)
    return is_scripted or (scenario.failed_at_us > 0 and scenario.may_fail_nodes)


def measured_time(table: "pd.DataFrame") -> str:
    """Say in a sentence which time a table has measured; nothing if the table does not tell."""
    has_requests = "availability" in table and table["availability"].notna().any()
    what = "Measured: requests that arrive" if has_requests else "Measured:"
    sentences = [f"{what} {time}."] if (time := _time_in_words(table)) else []
    if has_values(table, DECIDED):
        sentences.append("The first decision is timed from 0 s, in the runs that decide.")
    return " ".join(sentences)


def measured_in_summary(table: "pd.DataFrame") -> str:
    """Return `measured_time` for a summary, which unlike a figure also shows the throughput."""
    said = measured_time(table)
    if said and has_values(table, "throughput"):
        return f"{said} Throughput counts all responses from the same start."
    return said


def _time_in_words(table: "pd.DataFrame") -> str:
    columns, origin = ["measured_from_us", "measured_until_us"], provenance_of(table)
    if not is_measured(table, *columns) or (times := table[columns].dropna()).empty:
        return f"from {origin['warm_up']} on" if "warm_up" in origin else ""
    starts, ends = (times[one] for one in columns)
    if len(set(starts)) == 1 and len(set(ends)) > 1:
        return f"from {_times(starts)} on; the end depends on the run, and is {_times(ends)}"
    if len(set(starts)) == 1:
        return f"from {_times(starts)} to {_times(ends)}"
    start, scenarios = "failed_at", scenarios_of(origin)
    if any(keys.get("fault_jitter", "0us") != "0us" for keys in scenarios):
        has_failed_at = any(keys.get("failed_at", "0us") != "0us" for keys in scenarios)
        start = f"{start if has_failed_at else '0 s'} plus each run's jitter"
    if len(set(ends - starts)) == 1:
        return f"for {_times(ends - starts)} from {start}"
    return f"from {start} to {_times(ends)}"


def _times(times_us: "pd.Series") -> str:
    first, last = (format_duration(int(one)) for one in (times_us.min(), times_us.max()))
    return first if first == last else f"between {first} and {last}"
