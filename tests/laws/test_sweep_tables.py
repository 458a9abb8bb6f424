"""The table of a sweep is enough for its summary and its figures, also from a file or filtered."""

# ruff: noqa: S311 - seeded test data

import json
from io import BytesIO, StringIO
from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import pytest
from matplotlib import pyplot as plt
from shell import in_process
from sizes import sized

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.sweep import compare, load_table, plot_metric, plot_service, save, summarize, sweep
from paxos_des.sweep.plan import parse_vary
from paxos_des.sweep.provenance import protocol_names

SHORT = Scenario.named("steady").replace(requests=4, stop_when="answered")
OPTIONS = ("--set=requests=2", "--set=stop_when=answered", "--quick", "--jobs=1")
VALUES = {
    "acceptors": [5, 3],
    "failed_acceptors": [0, 2],
    "delay": ["2ms", "1ms"],
    "clients": [1, 2],
}
WAYS = (
    lambda table: pd.read_csv(StringIO(table.to_csv())),
    lambda table: pd.read_parquet(BytesIO(table.to_parquet())),
    lambda table: table.reset_index(),
    lambda table: table[table.columns[::-1]],
    lambda table: table.convert_dtypes(),
)


@pytest.fixture(autouse=True)
def empty_folder_and_no_windows(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    plt.switch_backend("agg")
    yield
    plt.close("all")


def lines_of(axes):
    return [one for one in axes.lines if one.get_linestyle() != "None"]


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("seed", range(sized(ci=len(WAYS), full=15)))
def test_a_table_knows_its_varied_keys(seed):
    random = Random(seed)
    keys = random.sample(list(VALUES), 1 + (seed + 1) % 3)
    table = sweep({key: VALUES[key] for key in keys}, SHORT, replications=2, seed=seed)
    if seed % 2:
        key = random.choice(keys)
        table = table[table[key] == random.choice(VALUES[key])]
    exact = list(table.groupby(keys, sort=False)["availability"].mean())

    again = WAYS[seed % len(WAYS)](table)

    pd.testing.assert_frame_equal(summarize(again), summarize(table, by=keys), check_dtype=False)
    assert list(summarize(again, "availability")["estimate"]) == exact
    for axes in (plot_metric(again), plot_service(again).axes[0]):
        assert sorted(y for one in lines_of(axes) for y in one.get_ydata()) == sorted(exact)
        pixels = [
            at for one in lines_of(axes) for at in one.get_transform().transform(one.get_xydata())
        ]
        assert len(np.unique(np.round(pixels), axis=0)) == len(exact), "a marker hides another"


def test_joined_tables_are_not_mixed_in_silence():
    table = sweep({"acceptors": [3, 5]}, SHORT, replications=1)
    joined = pd.concat([table.assign(day=1), table.assign(day=2)])

    for function in (summarize, plot_metric, plot_service):
        with pytest.raises(InputError, match="name them with"):
            function(joined)
    assert len(lines_of(plot_metric(joined, hue="day"))) == 2


def test_a_csv_has_every_latency():
    table = sweep({}, SHORT.replace(requests=9), replications=1)

    with np.printoptions(threshold=7):
        (text,) = WAYS[0](table)["latency_us"]

    assert json.loads(text) == list(table["latency_us"][0])
    assert isinstance(table["latency_us"][0].mean(), float)


@pytest.mark.parametrize("file", ["out/table.parquet", "saved.parquet"])
def test_a_table_that_is_read_again_gives_the_same_csv(file):
    table = sweep({"acceptors": [3, 5]}, SHORT.replace(requests=9), replications=2, out="out")
    table.to_parquet("saved.parquet")

    again = load_table(file)

    with np.printoptions(threshold=7):
        assert again[again["seed"] == 1].to_csv() == table[table["seed"] == 1].to_csv()
    assert again.attrs == table.attrs


@pytest.mark.parametrize(
    ("file", "says"), [("none", "cannot read file"), ("text", "a Parquet table")]
)
def test_a_file_that_is_no_table_is_refused(file, says):
    Path("text").write_text("seed,verdict")

    with pytest.raises(InputError, match=says):
        load_table(file)


def test_one_panel_is_saved_alone():
    axes = plot_metric(sweep({"acceptors": "3:6:2"}, SHORT, replications=1), "latency_us")

    assert save(axes, "one.pdf") == [*Path().iterdir()] == [Path("one.pdf")]
    assert axes.get_ylabel() == "latency (ms)"


def test_the_csv_of_the_command_has_the_numbers_of_its_json():
    _, text, _ = in_process("sweep", "--vary=acceptors=3,5", *OPTIONS, "--csv=s.csv", "--json")

    saved = pd.read_csv("s.csv").drop(columns="lower_bounds").replace(np.inf, np.nan)
    np.testing.assert_allclose(
        saved, pd.DataFrame(json.loads(text)["points"])[[*saved]].astype(float)
    )
    assert [*Path().iterdir()] == [Path("s.csv")]


@pytest.mark.unbudgeted("main use")
def test_without_a_folder_all_rows_are_printed_and_no_file_is_replaced():
    Path("service.pdf").write_bytes(b"mine")

    code, text, _ = in_process("sweep", "--vary=max_in_flight=1:43", *OPTIONS, "--plot")

    assert (code, text.count("100.0%"), Path("service.pdf").read_bytes()) == (0, 42, b"mine")
    assert Path("service-2.png").is_file()


@pytest.mark.parametrize(
    ("text", "values"), [("10:40:10", [10, 20, 30]), ("0:2, 5", [0, 1, 5]), ("1-3", ["1-3"])]
)
def test_ranges_have_steps_and_stand_in_lists(text, values):
    assert parse_vary(f"key={text}") == ("key", values)


@pytest.mark.parametrize(
    "names",
    [
        {"C:\\a\\raft.py:Raft": "Raft", "multi-paxos": "multi-paxos"},
        {"a/old.py:Raft": "old.py:Raft", "a/new.py:Raft": "new.py:Raft"},
        {"a/r.py:Raft": "a/r.py:Raft", "b/r.py:Raft": "b/r.py:Raft"},
    ],
)
def test_protocols_have_the_shortest_names_that_differ(names):
    assert protocol_names(names) == names


@pytest.mark.parametrize(
    "key", ["latency_p50_us", "latency_p99_us", "no_answer_us", "no_answer_max_us"]
)
def test_printed_names_work_in_functions(key):
    table = sweep({"acceptors": [3, 5]}, SHORT, replications=2)
    expected, short = summarize(table)[key], key.removesuffix("_us")

    for name in (key, short, short.replace("_", " ")):
        assert list(summarize(table, name)["estimate"]) == list(expected)
    np.testing.assert_allclose(lines_of(plot_metric(table, short))[0].get_ydata(), expected / 1000)
    with pytest.raises(InputError, match="expected none for latency_p99"):
        summarize(table, "latency_p99", statistic="p50")
    (difference,) = compare(table, short, "acceptors", 3)["estimate"]
    assert difference == expected[1] - expected[0]


def test_a_sweep_without_varied_keys_says_what_to_write():
    with pytest.raises(InputError, match=r"as in sweep\(\{'clients': \[1, 2\]\}\)"):
        sweep(clients=[1, 2], replications=2)
