"""`paxos-des sweep`: run every combination of some scenario keys, and draw what clients see."""

import os
import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from math import isnan, nan
from pathlib import Path
from typing import TYPE_CHECKING, Any

from paxos_des.cli.console import (
    EXIT_CODES,
    Row,
    print_command,
    print_json,
    print_table,
    print_text,
    progress,
)
from paxos_des.cli.files import scenario_of
from paxos_des.cluster.untested import NOTHING_TO_JUDGE
from paxos_des.errors import FailureError, InputError, ScenarioError
from paxos_des.scenario.parse import read_toml
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.search.failures import check_size
from paxos_des.search.failures.shell_commands import file_command, scenario_words, shell_command
from paxos_des.sim.describe import format_duration
from paxos_des.support.files import reject_os_errors, short_path
from paxos_des.support.first_release import compat
from paxos_des.sweep.cautions import has_clients_share
from paxos_des.sweep.intervals import estimates
from paxos_des.sweep.measured_time import measured_time, planned_points
from paxos_des.sweep.outages import NO_ANSWER
from paxos_des.sweep.plan import DEFAULT, SETTINGS, is_old_plan, is_plan, parse_vary, read_plan
from paxos_des.sweep.provenance import fails_by_chance, has_closed_loop, provenance_of
from paxos_des.sweep.runner import sweep as run_sweep
from paxos_des.sweep.store import EARLIER, FAILURES, FIGURE, TABLE
from paxos_des.workers.dask_cluster import requested_executor

if TYPE_CHECKING:
    import pandas as pd

POINTS_SHOWN = 40
QUICK = 2
SHARES = ("availability", "late_by_timeout", "quorum_up")
CLOSED_LOOP = (
    "These clients ask no more while they wait, so availability understates an outage "
    "(--set arrivals=open)."
)


def sweep(  # noqa: C901, PLR0913 - one for each option
    *,
    plan: Path | None,
    vary: Sequence[str],
    scenario: str | None,
    settings: Sequence[str],
    protocol: str | None,
    replications: int | None,
    seed: int | None = None,
    warm_up: str | None,
    deadline: str | None,
    out: Path,
    jobs: int | None,
    dask: str | None,
    quick: bool,
    plot: bool,
    as_json: bool,
) -> int:
    has_new_options = any((vary, scenario, settings, protocol, replications, warm_up, deadline))
    if plan is not None and not has_new_options and seed is None and _is_old_plan(plan):
        old = compat("old_sweep_commands").sweep_file
        return int(old(plan, out, jobs, dask, quick=quick, plot=plot, as_json=as_json))
    wanted = _arguments(plan, vary, scenario, settings, protocol)
    if replications or quick:
        wanted["replications"] = replications or QUICK
    given = {"seed": seed, "warm_up": warm_up, "deadline": deadline}
    wanted |= {key: value for key, value in given.items() if value is not None}
    earlier = _earlier(out)
    if plot:
        # Other sweeps need no Matplotlib; if it is missing, this is reported before the sweep.
        from paxos_des.sweep.plot import plot_service, save  # noqa: PLC0415
    with (
        progress("runs") as line,
        requested_executor(dask, jobs, line.tell) as executor,
        warnings.catch_warnings(record=True) as left_out,
    ):

        def on_progress(done: int, runs: int, violated: int) -> None:
            line.show(done, runs, f"{violated:,} violated")

        warnings.simplefilter("always")
        table = run_sweep(**wanted, out=out, jobs=jobs, executor=executor, on_progress=on_progress)
    varied = list(wanted["vary"])
    counts = {str(name): int((table["verdict"] == name).sum()) for name in EXIT_CODES}
    failures = [out / FAILURES / name for name in table["failure"].dropna()]
    points = _points(table, varied)
    command = _first_violated(table, wanted, out) if counts["violated"] else None
    moved = sorted(_earlier(out) - earlier)
    figures = save(plot_service(table, varied, details=True), out / FIGURE) if plot else []
    if as_json:
        document: dict[str, Any] = {"runs": len(table), **counts, "table": str(out / TABLE)}
        document |= {"failures": list(map(str, failures)), "figures": list(map(str, figures))}
        document |= {"command": command, "warnings": [str(one.message) for one in left_out]}
        document |= {"measured": measured_time(table)}
        print_json(document | {"earlier": moved, "points": points.to_dict("records")})
    else:
        print_text(*(str(one.message) for one in left_out))
        print_table(_rows(points, table, varied))
        if measured := measured_time(table):
            print_text(measured)
        if counts["violated"]:
            print_text("Violated runs are not measured.")
        if has_closed_loop(provenance_of(table)) and (points["availability"] < 1).any():
            print_text(CLOSED_LOOP)
        told = ", ".join(f"{count:,} {name}" for name, count in counts.items())
        print_text("", f"{pluralize(len(table), 'run')}: {told}")
        if (table.loc[table["verdict"] == "unknown", "throughput"] == 0).any():
            print_text(f"A run is unknown if {NOTHING_TO_JUDGE}.")
        print_table([("table", str(out / TABLE)), *(("figure", str(one)) for one in figures)])
        for place in moved:
            print_text(f"The results of the sweep before are now in {place}")
        if command is not None:
            print_command("To replay the first failure", command)
    if counts["violated"]:
        return EXIT_CODES["violated"]
    return EXIT_CODES["unknown" if counts["unknown"] == len(table) else "ok"]


def _arguments(
    plan: Path | None,
    vary: Sequence[str],
    scenario: str | None,
    settings: Sequence[str],
    protocol: str | None,
) -> dict[str, Any]:
    """Return the arguments for the Python function: those of a plan, or of the options."""
    values = dict(map(parse_vary, vary))
    if len(values) < len(vary):
        message = "--vary: expected each key once, with all its values: KEY=VALUE,VALUE"
        raise InputError(message)
    if plan is not None and scenario:
        message = "sweep: expected a PLAN or --scenario, got both"
        raise InputError(message)
    if plan is not None and not _is_scenario(plan, has_vary=bool(vary)):
        wanted = read_plan(plan, further=values)
        base = wanted["scenario"].replace(**({} if protocol is None else {"protocol": protocol}))
        return wanted | {"scenario": base.with_settings(settings)}
    if not vary:
        message = "sweep: expected a PLAN, or --vary KEY=VALUES"
        raise InputError(message)
    name = scenario or (DEFAULT if plan is None else str(plan))
    try:
        return {"vary": values, "scenario": scenario_of(name, settings, protocol)}
    except ScenarioError:  # `--vary` may have a key that a table of `--set` needs
        inner = [f"{key}={one[0]}" for key, one in values.items() if "." in key and one]
        return {"vary": values, "scenario": scenario_of(name, [*settings, *inner], protocol)}


def _is_file(path: Path) -> bool:
    return path.suffix == ".toml" or len(path.parts) > 1 or os.path.lexists(path)


def _is_scenario(path: Path, *, has_vary: bool) -> bool:
    """Whether the argument names a scenario, and no plan."""
    if str(path) in Scenario.names() or not _is_file(path):
        return True
    return has_vary and not is_plan(keys := read_toml(path)) and not is_old_plan(keys)


def _is_old_plan(path: Path) -> bool:
    return not _is_scenario(path, has_vary=False) and is_old_plan(read_toml(path))


def _first_violated(table: "pd.DataFrame", wanted: dict[str, Any], out: Path) -> str:
    """Return the command that repeats the first violated run; by its seed if no file can."""
    settings = {key: value for key, value in wanted.items() if key in SETTINGS}
    points, *_ = planned_points(wanted["vary"], wanted["scenario"], settings)  # as in the table
    number = list(table["verdict"]).index("violated")
    row, scenario = table.iloc[number], points[number * len(points) // len(table)].scenario
    if isinstance(row["failure"], str):
        with suppress(FailureError):
            check_size(scenario, "sweep")
            return file_command("replay", out / FAILURES / row["failure"], scenario.protocol)
    return shell_command("run", *scenario_words(scenario), "--seed", str(row["seed"]))


def _earlier(out: Path) -> set[str]:
    with reject_os_errors(f"{short_path(out)}: cannot use folder"):
        return set(map(str, out.glob(f"{EARLIER}/*")))


def _points(table: "pd.DataFrame", varied: list[str]) -> "pd.DataFrame":
    """Return what clients see at each point. `lower_bounds` names the times that depend on
    requests without an answer. Shares have the ends of their intervals, too.
    """
    columns = {name: (name, "mean") for name in (*SHARES, "throughput", NO_ANSWER)}
    columns |= {f"latency_{one}_us": ("latency_us", one) for one in ("p50", "p99")}
    points = table.assign(violated=table["verdict"] == "violated").groupby(varied, sort=False)
    found = points.agg(
        runs=("seed", "size"), violated=("violated", "sum"), deadline_us=("deadline_us", "max")
    ).reset_index()
    bounds = {}
    for name, (column, statistic) in columns.items():
        if name in varied:
            continue
        one = estimates(table, column, varied, statistic)
        found[name], bounds[name] = one["estimate"], one["is_lower_bound"]
        if name in SHARES:
            found[f"{name}_low"], found[f"{name}_high"] = one["low"], one["high"]
    found["lower_bounds"] = [[name for name in bounds if bounds[name][at]] for at in found.index]
    return found


def _rows(points: "pd.DataFrame", table: "pd.DataFrame", varied: list[str]) -> Iterator[Row]:
    ends = (f"{name}_{end}" for name in SHARES for end in ("low", "high"))
    is_by_chance = fails_by_chance(provenance_of(table))
    matters = {
        "violated": points["violated"].any(),
        "late_by_timeout": has_clients_share(table),
        "quorum_up": is_by_chance,
    }
    hidden = {*varied, "deadline_us", "lower_bounds", *ends}
    shown = [name for name in points if name not in hidden and matters.get(name, True)]
    spread = ("availability", "quorum_up") * is_by_chance  # these are printed with intervals
    titles = [*varied, *(name.removesuffix("_us") + " (95%)" * (name in spread) for name in shown)]
    yield [name.replace("_", " ") for name in titles]
    first = (points["violated"] == 0).sort_values(kind="stable").index[:POINTS_SHOWN]
    for point in points.loc[sorted(first)].to_dict("records"):
        cells = (_cell(name, point) + _interval(name, point) * (name in spread) for name in shown)
        yield [*(str(point[name]) for name in varied), *cells]
    if len(points) > POINTS_SHOWN:
        yield ["…", *[""] * (len(titles) - 1)]


def _interval(name: str, point: dict[str, Any]) -> str:
    low, high = point.get(f"{name}_low", nan), point.get(f"{name}_high", nan)
    return "" if isnan(low) else f" ({100 * low:.1f}-{100 * high:.1f})"


def _cell(name: str, point: dict[str, Any]) -> str:
    value = point[name]
    if isnan(value):
        return "-"
    if name in SHARES:  # only all and none are 100 % and 0 %
        return f"{min(max(value, 0.001), 0.999) if 0 < value < 1 else value:.1%}"
    if name == "throughput":
        return f"{value:,.1f}/s" if value >= 1 else f"{value:.2g}/s"
    if name in point["lower_bounds"]:
        return f"over {format_duration(int(value if name == NO_ANSWER else point['deadline_us']))}"
    return format_duration(round(value)) if name.endswith("_us") else str(value)
