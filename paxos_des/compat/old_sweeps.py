"""Runs old plans with today's `sweep`, and reads the folders of old sweeps."""

import warnings
from dataclasses import dataclass
from functools import cached_property
from math import nan
from pathlib import Path
from typing import Any, Literal

import msgspec
import pandas as pd
import pyarrow as pa

from paxos_des import __version__
from paxos_des.compat.notices import notify
from paxos_des.compat.old_failures import NEW_RESULTS
from paxos_des.compat.old_metrics import measured_columns, metric_functions
from paxos_des.compat.old_plans import Plan, PlanPoint
from paxos_des.errors import InputError
from paxos_des.support.files import short_path, write_bytes
from paxos_des.sweep.runner import sweep
from paxos_des.sweep.store import FAILURES, TABLE, _replace_table

_PLAN = "plan.json"
_SEEDS_PER_POINT = 10**7


class _Head(msgspec.Struct):
    format: Literal["paxos-des-sweep"]
    version: Literal[1, 2]
    paxos_des: str
    plan: dict[str, Any]
    folder: str = "."


@dataclass(frozen=True)
class Results:
    """A plan, and its table with a row for each run."""

    plan: Plan
    table: pd.DataFrame

    def __len__(self) -> int:
        return len(self.table)

    @cached_property
    def columns(self) -> dict[str, list[Any]]:
        return dict(pa.Table.from_pandas(self.table, preserve_index=False).to_pydict())

    @property
    def measured(self) -> list[str]:
        """The measured columns that have one number for each run."""
        return list(self.table.loc[:, "broken":].select_dtypes("number"))

    def points(self, where: dict[str, Any]) -> list[PlanPoint]:
        points = self.plan.points
        return [
            one for one in points if where.items() <= (one.cells | {"case": one.case.name}).items()
        ]


@dataclass(frozen=True)
class Swept:
    """What a sweep has done."""

    plan: Plan
    folder: Path
    points: int
    runs: int
    violated: int
    unknown: int
    failures: tuple[Path, ...]

    def results(self) -> Results:
        return Results(self.plan, pd.read_parquet(self.folder / TABLE))


def read_results(folder: str | Path) -> Results:
    folder = Path(folder)
    try:
        head = msgspec.json.decode((folder / _PLAN).read_bytes(), type=_Head)
        table = pd.read_parquet(folder / TABLE)
    except (OSError, ValueError, msgspec.DecodeError, pa.ArrowException) as error:
        message = f"{short_path(folder)}: expected the {_PLAN} and {TABLE} of a sweep: {error}"
        raise InputError(message) from None
    return Results(Plan(Path(head.folder), short_path(folder / _PLAN), **head.plan), table)


def folder_for_output(folder: Path) -> Path:
    """Return a folder, or one inside it if it has the results of version 0.1.0."""
    try:
        is_old = msgspec.json.decode((folder / _PLAN).read_bytes(), type=_Head).version == 1
    except (OSError, ValueError, msgspec.DecodeError):
        is_old = False
    if is_old:
        notify(f"{short_path(folder)} has results of version 0.1.0: new files go to {NEW_RESULTS}/")
    return folder / NEW_RESULTS if is_old else folder


def sweep_plan(plan: Plan, out: str | Path, **options: Any) -> Swept:  # noqa: ANN401 - passed on
    """Run a plan as one sweep for each case, or for each point if it has seeds of its own."""
    folder, columns = folder_for_output(Path(out)), measured_columns(plan)
    if any(case.stop for case in plan.cases):
        notify("stop of version 0.1.0 was removed: each point gets its `most` runs")
    groups: dict[object, list[PlanPoint]] = {}
    for point in plan.points:
        key = point.number if point.case.weather == "own" else point.case.name
        groups.setdefault(key, []).append(point)
    runs = pd.concat(
        [_run(plan, one, folder, options) for one in groups.values()], ignore_index=True
    )
    runs["messages_per_value"] = runs["messages"].astype(float) / runs["chosen"].astype(
        float
    ).replace(0, nan)
    cells = pd.DataFrame(
        {"point": one.number, "case": one.case.name, **one.cells} for one in plan.points
    )
    for name in plan.varied:  # cases may differ in the type of a column
        if cells[name].dtype == object:
            cells[name] = cells[name].map(str, na_action="ignore")
    table = cells.loc[runs["point"]].reset_index(drop=True)
    table = table.join(runs[["replication", "seed", "verdict"]]).assign(
        violated=runs["violation"], failure=runs["failure"], broken=None
    )
    table = table.assign(**{old: runs[new] for old, new in columns.items()}).infer_objects()
    _replace_table(folder, table.to_parquet())
    head = _Head("paxos-des-sweep", 2, __version__, plan.keys, str(plan.folder))
    write_bytes(folder / _PLAN, msgspec.json.encode(head))
    violated, unknown = (int((table["verdict"] == one).sum()) for one in ("violated", "unknown"))
    failures = tuple(folder / name for name in table["failure"].dropna())
    return Swept(plan, folder, len(plan.points), len(table), violated, unknown, failures)


def _run(
    plan: Plan, points: list[PlanPoint], folder: Path, options: dict[str, Any]
) -> pd.DataFrame:
    first = points[0]
    seed = plan.seed + (first.case.weather == "own") * (1 + first.number) * _SEEDS_PER_POINT
    part = f"parts/{first.number}"
    # These warnings would name the numbers of points, and are about columns that old plans lack.
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* (clients ask again sooner|requests waited for)")
        runs = sweep(
            {"point": {one.number: one.scenario.to_dict() for one in points}},
            first.scenario,
            metrics=metric_functions(plan),
            out=folder / part,
            replications=first.case.replications,
            seed=seed,
            warm_up=f"{plan.measure.warm_up_us}us",
            deadline="1us",  # the plan's may be longer than a run; only its own metrics use it
            **options,
        )
    failures = runs["failure"].map(lambda name: f"{part}/{FAILURES}/{name}", na_action="ignore")
    return runs.assign(replication=runs["seed"] - seed, failure=failures)
