"""A table of another release is read correctly, or else refused."""

import json
import warnings

import pytest
from yearly_failures import (
    Majority,
    short_loaded_trials,  # noqa: F401 - a fixture
    swept,
    yearly,
)

from paxos_des.errors import InputError
from paxos_des.sweep import compare, load_table, plot_metric, provenance_of, rerun, summarize, sweep

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def with_provenance(table, **changes):
    table.attrs["paxos_des"] = json.dumps(provenance_of(table) | changes)
    return table


def small_table():
    return sweep({"acceptors": [1, 3]}, horizon="1200ms", replications=1, diagnose=False, jobs=1)


@pytest.mark.parametrize("version", [15, "next"])
def test_a_table_of_a_later_format_is_refused(version, tmp_path):
    table = with_provenance(small_table(), format_version=version)
    table.to_parquet(tmp_path / "later.parquet")

    for read in (
        lambda: load_table(tmp_path / "later.parquet"),
        lambda: summarize(table),
        lambda: summarize(table, "messages", by="acceptors"),
        lambda: compare(table, "messages", by="acceptors", base=1),
        lambda: plot_metric(table, y="messages"),
        lambda: rerun(table, 0),
    ):
        with pytest.raises(InputError, match="format_version"):
            read()


@pytest.mark.parametrize(
    "make", [small_table, lambda: swept(yearly(Majority, nodes=1), 1)], ids=["plain", "staged"]
)
def test_rerun_names_another_release_only_if_the_run_differs(make):
    table = make()
    made_with = provenance_of(table)["made_with"]
    for versions in made_with.values():
        versions["paxos_des"] = "0.17.0"
    table = with_provenance(table, version="0.17.0", made_with=made_with)

    with warnings.catch_warnings(record=True, action="always") as caught:
        rerun(table, 0)
    assert not [one for one in caught if "rerun" in str(one.message)]

    with pytest.warns(UserWarning, match=r"0\.17\.0.*messages"):
        rerun(table.assign(messages=-1), 0)
