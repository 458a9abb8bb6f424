"""`paxos-des sweep` with an old plan, and `paxos-des plot`."""

from collections.abc import Sequence
from pathlib import Path

from paxos_des.cli.console import EXIT_CODES, print_json, print_table, progress
from paxos_des.compat.notices import notify
from paxos_des.compat.old_plans import Plan
from paxos_des.compat.old_sweeps import Results, folder_for_output, read_results, sweep_plan
from paxos_des.scenario.parse import reject
from paxos_des.support.files import write_text
from paxos_des.support.first_release import compat
from paxos_des.support.text import csv_cell
from paxos_des.sweep.intervals import summarize
from paxos_des.sweep.store import TABLE
from paxos_des.workers.dask_cluster import requested_executor


def sweep_file(
    path: Path,
    out: Path,
    jobs: int | None,
    dask: str | None,
    *,
    quick: bool,
    plot: bool,
    as_json: bool,
) -> int:
    plan = Plan.load(path)
    drawing = compat("old_figures") if plot else None  # only figures need Matplotlib
    notify(f"{plan.where} is a plan of version 0.1.0: its axes are now [vary], see docs/sweeps.md")
    with progress("runs") as line, requested_executor(dask, jobs, line.tell) as executor:
        swept = sweep_plan(
            plan.quick() if quick else plan,
            out,
            jobs=jobs or 1,
            on_progress=lambda done, runs, _: line.show(done, runs, "of this part"),
            executor=executor,
        )
    results, folder = swept.results(), swept.folder
    write_text(folder / "summary.csv", _summary(results))
    figures = drawing.save_figures(results, drawing.figures_for(results), folder) if drawing else []
    document = {name: getattr(swept, name) for name in ("points", "runs", "violated", "unknown")}
    document |= {"table": str(folder / TABLE), "summary": str(folder / "summary.csv")}
    _print(
        document | {"failures": list(map(str, swept.failures)), "figures": figures}, as_json=as_json
    )
    if swept.violated:
        return EXIT_CODES["violated"]
    return EXIT_CODES["unknown" if swept.unknown == swept.runs else "ok"]


def plot_folder(
    *, folder: Path, only: Sequence[str], formats: Sequence[str], plan: Path | None, as_json: bool
) -> int:
    results, drawing = read_results(folder), compat("old_figures")
    if plan is not None:
        results = Results(Plan.load(plan), results.table)
    specs = {spec.name: spec for spec in drawing.figures_for(results)}
    for name in only:
        if name not in specs:
            reject("--only", name, f"one of {', '.join(specs)}")
    chosen = [specs[name] for name in only or specs]
    figures = drawing.save_figures(results, chosen, folder_for_output(folder), formats)
    _print({"figures": figures}, as_json=as_json)
    return EXIT_CODES["ok" if figures else "unknown"]


def _summary(results: Results) -> str:
    """Return a CSV file with the mean of each column at each point, and its interval."""
    points = results.table.groupby("point")
    found = points[["case", *results.plan.varied]].first().assign(runs=points.size())
    for column in results.measured:
        one = summarize(results.table, column, ["point"]).set_index("point")
        found[[column, f"{column}_low", f"{column}_high"]] = one[["estimate", "low", "high"]]
    return str(found.map(csv_cell).rename(columns=csv_cell).to_csv(lineterminator="\n"))


def _print(document: dict[str, object], *, as_json: bool) -> None:
    if as_json:
        print_json(document)
        return
    lists = {key: value if isinstance(value, list) else [value] for key, value in document.items()}
    print_table([(key, str(one)) for key, values in lists.items() for one in values])
