"""`paxos-des sweep`: run every combination of some scenario keys, and draw what clients see."""

import warnings
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from shlex import quote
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
from paxos_des.errors import InputError
from paxos_des.report.failure_text import with_import
from paxos_des.scenario.scenario import pluralize
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.intervals import summarize
from paxos_des.sweep.plan import DEFAULT, parse_vary, read_plan
from paxos_des.sweep.runner import FAILURES, TABLE
from paxos_des.sweep.runner import sweep as run_sweep
from paxos_des.workers.dask_cluster import dask_executor

if TYPE_CHECKING:
    import pandas as pd

POINTS_SHOWN = 40
QUICK = 2


def sweep(  # noqa: PLR0913 - one for each option
    *,
    plan: Path | None,
    vary: Sequence[str],
    scenario: str | None,
    settings: Sequence[str],
    protocol: str | None,
    replications: int | None,
    out: Path,
    jobs: int | None,
    dask: str | None,
    quick: bool,
    plot: bool,
    as_json: bool,
) -> int:
    wanted = _arguments(plan, vary, scenario, settings, protocol)
    if replications or quick:
        wanted["replications"] = replications or QUICK
    if plot:
        # Other sweeps need no Matplotlib; if it is missing, this is reported before the sweep.
        from paxos_des.sweep.plot import plot_service, save  # noqa: PLC0415
    with (
        progress("runs") as line,
        _cluster(dask, jobs, line.tell) as executor,
        warnings.catch_warnings(record=True) as left_out,
    ):

        def on_progress(done: int, runs: int, violated: int) -> None:
            line.show(done, runs, f"{violated:,} violated")

        warnings.simplefilter("always")
        table = run_sweep(
            **wanted, out=out, jobs=jobs or 1, executor=executor, on_progress=on_progress
        )
    varied = list(wanted["vary"])
    counts = {str(name): int((table["verdict"] == name).sum()) for name in EXIT_CODES}
    failures = [out / FAILURES / name for name in table["failure"].dropna()]
    points = _points(table, varied)
    is_measured = not table["availability"].isna().all()  # not if each run violates a check
    figures = save(plot_service(table, varied), out / "service") if plot and is_measured else []
    if as_json:
        document: dict[str, Any] = {"runs": len(table), **counts, "table": str(out / TABLE)}
        document |= {"failures": list(map(str, failures)), "figures": list(map(str, figures))}
        print_json(document | {"points": points.to_dict("records")})
    else:
        print_text(*(str(one.message) for one in left_out))
        print_table(_rows(points))
        told = ", ".join(f"{count:,} {name}" for name, count in counts.items())
        print_text("", f"{pluralize(len(table), 'run')}: {told}")
        print_table([("table", str(out / TABLE)), *(("figure", str(one)) for one in figures)])
        if failures:
            plugins = with_import(wanted["scenario"].protocol)
            command = f"paxos-des replay {quote(str(failures[0]))}{plugins}"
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
    if plan is not None and (vary or scenario or protocol):
        message = "sweep: a PLAN contains what --vary, --scenario and --protocol say"
        raise InputError(message)
    if plan is not None:
        wanted = read_plan(plan)
        return wanted | {"scenario": wanted["scenario"].with_settings(settings)}
    if not vary:
        message = "sweep: expected a PLAN, or --vary KEY=VALUES"
        raise InputError(message)
    values = dict(map(parse_vary, vary))
    if len(values) < len(vary):
        message = "--vary: expected each key once, with all its values: KEY=VALUE,VALUE"
        raise InputError(message)
    return {"vary": values, "scenario": scenario_of(scenario or DEFAULT, settings, protocol)}


def _cluster(
    address: str | None, jobs: int | None, tell: Callable[[str], object]
) -> AbstractContextManager[Executor | None]:
    if address is None:
        return nullcontext()
    if address != "local" and jobs is not None:
        message = "--jobs: expected --dask local or no --dask: a cluster has its own processes"
        raise InputError(message)
    return dask_executor(address, jobs or 1, tell)


def _points(table: "pd.DataFrame", varied: list[str]) -> "pd.DataFrame":
    """Return what clients see at each point: availability, and quantiles of the latency in µs."""
    columns = {"availability": ("availability", "mean")}
    columns |= {f"latency_{one}_us": ("latency_us", one) for one in ("p50", "p99")}
    points = table.groupby(varied, sort=False)
    found = points.agg(runs=("seed", "size"), deadline_us=("deadline_us", "max")).reset_index()
    for name, (column, statistic) in columns.items():
        one = summarize(table, column, by=varied, statistic=statistic)
        found = found.merge(one[[*varied, "estimate"]].rename(columns={"estimate": name}))
    return found


def _rows(points: "pd.DataFrame") -> Iterator[Row]:
    shown = [name for name in points if name != "deadline_us"]
    yield [name.removesuffix("_us").replace("_", " ") for name in shown]
    for point in points.head(POINTS_SHOWN).to_dict("records"):
        limit_us = point.pop("deadline_us")
        yield [_cell(name, value, limit_us) for name, value in point.items()]
    if len(points) > POINTS_SHOWN:
        yield ["…", *[""] * (len(shown) - 1)]


def _cell(name: str, value: Any, limit_us: float) -> str:  # noqa: ANN401 - of any type
    if value != value:  # noqa: PLR0124 - NaN: it was not measured
        return "-"
    if name == "availability":
        return f"{value:.1%}"
    if not name.endswith("_us"):
        return str(value)
    if value >= limit_us:
        return f"over {format_duration(int(limit_us))}"
    return format_duration(round(value))
