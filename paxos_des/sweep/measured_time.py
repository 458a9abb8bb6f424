"""Chooses the time that a sweep measures, and names it.

Without a warm-up, measuring starts at `failed_at`. A horizon that the user has not set moves by as
much, so that the measured time is as long as without failures.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from msgspec.structs import replace

from paxos_des.errors import ScenarioError
from paxos_des.scenario import parse
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.decisions import DECIDED
from paxos_des.sweep.plan import Point, Settings, Vary, points_of
from paxos_des.sweep.provenance import has_values, is_measured, provenance_of
from paxos_des.sweep.service import Window

if TYPE_CHECKING:
    import pandas as pd


def planned_points(
    vary: Vary, scenario: Scenario, given: Mapping[str, object]
) -> tuple[list[Point], list[str], Settings]:
    """Return what `points_of` does, with the horizons that the points need; and the settings."""
    settings: Settings = parse.convert(given, Settings, "sweep")
    points, left_out = points_of(vary, scenario, settings.replications)
    if not any(one.scenario.failed_at_us and one.scenario.may_fail_nodes for one in points):
        return points, left_out, replace(settings, warm_up_us=settings.warm_up_us or 0)
    points = [Point(one.cells, _with_horizon(one.scenario, settings)) for one in points]
    return points, left_out, settings


def window_of(scenario: Scenario, settings: Settings) -> Window:
    warm_up_us = scenario.failed_at_us if settings.warm_up_us is None else settings.warm_up_us
    return Window(warm_up_us, settings.deadline_us)


def _with_horizon(scenario: Scenario, settings: Settings) -> Scenario:
    warm_up_us, deadline_us = window_of(scenario, settings)
    if settings.warm_up_us is not None and warm_up_us + deadline_us < scenario.horizon_us:
        return scenario  # the user has chosen this time
    if "horizon" not in scenario.given_keys:
        longer = scenario.replace(horizon_us=scenario.horizon_us + warm_up_us)
        return longer.with_given_keys(scenario.given_keys)
    if settings.warm_up_us is None and scenario.horizon_us <= warm_up_us:
        horizon, start, deadline = map(
            format_duration, (scenario.horizon_us, warm_up_us, deadline_us)
        )
        message = (
            f"nothing to measure: expected a horizon more than {deadline} (deadline) after "
            f"{start} (failed_at), got {horizon}"
        )
        raise ScenarioError(message)
    return scenario


def measured_time(table: "pd.DataFrame") -> str:
    """Say in a sentence which time a table has measured; nothing if the table does not tell."""
    has_requests = "availability" in table and table["availability"].notna().any()
    what = "Measured: requests that arrive" if has_requests else "Measured:"
    sentences = [f"{what} {time}."] if (time := _time_in_words(table)) else []
    if has_values(table, DECIDED):
        sentences.append("The first decision is timed from 0 s, in the runs that decide.")
    return " ".join(sentences)


def _time_in_words(table: "pd.DataFrame") -> str:
    columns, origin = ["measured_from_us", "measured_until_us"], provenance_of(table)
    if not is_measured(table, *columns) or (times := table[columns].dropna()).empty:
        return f"from {origin['warm_up']} on" if "warm_up" in origin else ""  # an older table
    starts, ends = (times[one] for one in columns)
    if len(set(starts)) == 1 and len(set(ends)) > 1:
        return f"from {_times(starts)} on; the end depends on the run, and is {_times(ends)}"
    if len(set(starts)) == 1:
        return f"from {_times(starts)} to {_times(ends)}"
    if len(set(ends - starts)) == 1:
        return f"for {_times(ends - starts)} from failed_at"
    return f"from failed_at to {_times(ends)}"


def _times(times_us: "pd.Series") -> str:
    first, last = (format_duration(int(one)) for one in (times_us.min(), times_us.max()))
    return first if first == last else f"between {first} and {last}"
