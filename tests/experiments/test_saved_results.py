"""The saved tables of the studies contain what the current code simulates."""

import json
from pathlib import Path

import pandas as pd
import pytest
from sizes import sized

from paxos_des.sweep import read_plan, sweep

TABLES = sorted((Path(__file__).parents[2] / "experiments").glob("*/results/*.parquet"))
FILE_COLUMNS = ["failure"]  # a path, which depends on the output directory
RETIRED_COLUMNS = ["start_up_latency_us", "found_connections", "early_retry_violation"]


def middle_point(vary):
    """Keep only the middle value of each varied key."""
    point = {}
    for key, values in vary.items():
        middle = list(values)[len(values) // 2]
        point[key] = {middle: values[middle]} if isinstance(values, dict) else [middle]
    return point


def plain_values(column):
    """Return lists and numbers, since a column's dtype depends on the other rows of its table."""
    return json.loads(column.to_json(orient="values"))


@pytest.mark.sampled(every=5)
@pytest.mark.filterwarnings("ignore::UserWarning")  # advice, mostly about having too few runs
@pytest.mark.parametrize("path", TABLES, ids=lambda path: f"{path.parts[-3]}-{path.stem}")
def test_the_first_seed_gives_the_saved_rows(path):
    plan = read_plan(path.parents[1] / f"{path.stem}.toml")
    vary = sized(ci=middle_point(plan["vary"]), full=plan["vary"])
    keys = [*vary, "seed"]
    saved = pd.read_parquet(path).drop(columns=FILE_COLUMNS).set_index(keys)
    saved = saved.drop(columns=RETIRED_COLUMNS, errors="ignore")

    rerun = sweep(**plan | {"vary": vary, "replications": 1}).set_index(keys)
    unsent = [name for name in saved if name.startswith("messages.") and name not in rerun]
    rerun = rerun.assign(**dict.fromkeys(unsent, 0))

    for column in saved:
        assert plain_values(rerun[column]) == plain_values(saved.loc[rerun.index, column]), column
