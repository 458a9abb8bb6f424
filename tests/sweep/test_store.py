"""A folder loses no results, and its files say where they come from."""

import json
import shutil
from pathlib import Path

import pandas as pd
from PIL import Image
from shell import in_process

from paxos_des import Scenario, __version__, simulate
from paxos_des.sweep import sweep
from paxos_des.sweep.plot import new_figure, plot_metric, save
from paxos_des.sweep.provenance import provenance_of

SMALL = Scenario(requests=5, acceptors=3, leaders=1)


def test_another_sweep_moves_the_table_with_its_figure(tmp_path):
    tables, figures = [], []
    for size in (1, 2, 3):
        table = sweep({"acceptors": [size]}, SMALL, replications=1, out=tmp_path)
        assert not (tmp_path / "service.svg").exists()
        figure, axes = new_figure()
        plot_metric(table, axes, x="acceptors", y="availability")
        save(figure, tmp_path / "service.svg")
        figures.append((tmp_path / "service.svg").read_bytes())
        tables.append((tmp_path / "table.parquet").read_bytes())
    sweep({"acceptors": [3]}, SMALL, replications=1, out=tmp_path)  # the same one moves nothing

    folders = [*sorted(tmp_path.glob("earlier/*")), tmp_path]
    assert [(one / "table.parquet").read_bytes() for one in folders] == tables
    assert [(one / "service.svg").read_bytes() for one in folders] == figures


def test_the_numbers_of_a_release_are_kept_but_not_used_again(tmp_path):
    old = Path(__file__).parents[1] / "releases/0139ed0/sweep"
    out = shutil.copytree(old, tmp_path / "out")
    command = "sweep --vary failed_acceptors=0,3 --set requests=10 --quick --json --out"

    (moved,) = json.loads(in_process(*command.split(), str(out))[1])["earlier"]

    assert Path(moved, "table.parquet").read_bytes() == (old / "table.parquet").read_bytes()
    assert provenance_of(pd.read_parquet(old / "table.parquet")) == {}
    assert len(list(out.glob("points/*"))) == 2 * len(list(old.glob("points/*")))
    assert pd.read_parquet(out / "table.parquet")["throughput"].notna().all()


def test_a_run_can_be_repeated_from_the_metadata_of_a_table_or_figure(tmp_path):
    vary = {"net": {"slow": {"delay": "exponential 9ms"}}}
    sweep(vary, SMALL, replications=1, seed=7, out=tmp_path)
    table = pd.read_parquet(tmp_path / "table.parquet")
    figure, axes = new_figure()
    plot_metric(table, axes, x="net", y="latency_us")
    png, *others = save(figure, tmp_path / "figure")

    with Image.open(png) as image:
        (origin,) = json.loads(image.text["Description"])

    assert origin == provenance_of(table)
    assert origin["version"] == __version__
    assert all(b"exponential 9ms" in file.read_bytes() for file in others)
    scenario = Scenario(**origin["scenario"] | origin["points"][0]["changes"])
    run = simulate(scenario, seed=origin["seed"])
    assert list(run.stats.reply_us) == list(table["latency_us"][0])
