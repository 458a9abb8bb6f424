"""Where a table comes from: its scenario, its seeds, and the version that made it.

A table has this as JSON in `attrs["paxos_des"]`, which pandas keeps in Parquet files. It is one
string, because pandas copies `attrs` deeply in each operation.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from paxos_des.scenario.scenario import Scenario
from paxos_des.support.version import __version__, python_version
from paxos_des.sweep.plan import Point, Settings

if TYPE_CHECKING:
    import pandas as pd

ATTRIBUTE = "paxos_des"
FORMAT_VERSION = 3
"""Tables of version 1 have no provenance, and count a request's time from when it was sent. In
version 2, `warm_up` is always a time.
"""


def provenance_of(table: "pd.DataFrame") -> dict[str, Any]:
    """Return how a table was made; nothing if it does not say so.

    The keys are `version`, `python`, `format_version`, `scenario` (its `to_dict()`), `points` (the
    varied `columns` of each, and its `changes` of the scenario), `seed` (the first),
    `replications`, `warm_up` (a time, or `failed_at`), `deadline`, and the names of `metrics` and
    `extend`.
    """
    return dict(json.loads(table.attrs.get(ATTRIBUTE, "{}")))


provenance = provenance_of  # as released; in `paxos_des.sweep`, this module has that name


def is_measured(table: "pd.DataFrame", *columns: str) -> bool:
    """Whether a table has these columns, and no metric or varied key has replaced one."""
    origin = provenance_of(table)
    varied = (key for point in origin.get("points", ())[:1] for key in point["columns"])
    return set(columns) <= set(table).difference(origin.get("metrics", ()), varied)


def scenarios_of(origin: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the keys of each point of a provenance."""
    return [origin["scenario"] | point["changes"] for point in origin.get("points", ())]


def fails_by_chance(origin: Mapping[str, Any]) -> bool:
    keys = ("failure_probability", "random_failures")
    return any(one.get(key) for one in scenarios_of(origin) for key in keys)


def has_closed_loop(origin: Mapping[str, Any]) -> bool:
    """Whether, by this provenance, some clients wait for answers before they ask again."""
    scenarios = scenarios_of(origin)
    return any(one["arrivals"] == "closed" and one["max_in_flight"] != "all" for one in scenarios)


def provenance_text(
    scenario: Scenario,
    points: Sequence[Point],
    settings: Settings,
    metrics: Collection[str],
    extend: object,
) -> str:
    """Return the provenance of a sweep, as its table has it."""
    full = scenario.to_full_dict()
    found = {
        "version": __version__,
        "python": python_version(),
        "format_version": FORMAT_VERSION,
        "warm_up": "failed_at",
        **settings.to_dict(),
        "metrics": list(metrics),
        "extend": None if extend is None else getattr(extend, "__name__", type(extend).__name__),
        "scenario": scenario.to_dict(),
        "points": [{"columns": one.cells, "changes": _changes(full, one)} for one in points],
    }
    return json.dumps(found)


def _changes(base: Mapping[str, Any], point: Point) -> dict[str, Any]:
    return {key: one for key, one in point.scenario.to_full_dict().items() if one != base.get(key)}
