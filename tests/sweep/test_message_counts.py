"""A sweep counts the messages of each type."""

from collections import Counter
from dataclasses import dataclass

import pandas as pd
import pytest
from shell import ROOT, in_process

from paxos_des import Node
from paxos_des.sweep import compare, load_table, rerun, summarize, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

BRIEF = {"replications": 2, "horizon": "400ms", "deadline": "100ms", "diagnose": False}


@dataclass(frozen=True)
class Reply:
    """Has the name of the message to clients."""


class Chatty(Node):
    params = {"replies": 0}  # noqa: RUF012

    def on_request(self, request):
        for _ in range(self.params["replies"]):
            self.send(self.peers, Reply())
        if self.params["replies"] == -1:
            raise ValueError
        self.reply(request)

    def on_message(self, *_): ...


def counts_of(row):
    counts = row.filter(like="messages.")
    return {name.removeprefix("messages."): count for name, count in counts.items()}


def test_each_row_has_the_counts_of_its_run_and_0_for_other_types():
    protocols = ["multi-paxos", f"{ROOT}/experiments/simpy_paxos.py"]
    table = sweep({"protocol": protocols, "failed_acceptors": [0, 3]}, acceptors=5, **BRIEF)

    for index, row in table.iterrows():
        run, sent = rerun(table, index), Counter()
        for event in run.trace:
            if event["event"] == "send" and event["time_us"] > run.load_started_us:
                sent[event["message"]["type"]] += len(event["to"])
        counts = counts_of(row)
        assert counts == {name: sent.get(name, 0) for name in counts}
        assert sum(counts.values()) == sum(sent.values()) > 0
    assert 0 in list(table["messages.Accepted"])


def test_a_column_means_the_same_type_in_every_row():
    table = sweep({"params.replies": [0, 1, -1]}, protocol=Chatty, **BRIEF)
    silent, chatty, violated = (counts_of(row) for _, row in table[::2].iterrows())

    assert silent["Reply (client)"] == chatty["Reply (client)"] > 0
    assert (silent["Reply"], chatty["Reply"]) == (0, table["messages"][2])
    assert all(map(pd.isna, violated.values()))


def test_workers_and_resuming_give_the_same_table(tmp_path):
    vary = {"failed_acceptors": [3, 0]}
    alone = sweep(vary, **BRIEF)
    sweep({"failed_acceptors": [3]}, out=tmp_path, **BRIEF)

    pd.testing.assert_frame_equal(sweep(vary, out=tmp_path, jobs=2, **BRIEF), alone)
    pd.testing.assert_frame_equal(load_table(tmp_path / "table.parquet"), alone)


def test_the_csv_ends_with_the_mean_counts(tmp_path):
    options = "--vary=drop=0,0.2", "--replications=2", "--horizon=1200ms", "--no-diagnose"
    in_process("sweep", *options, "--jobs=1", f"--out={tmp_path}", f"--csv={tmp_path}/s.csv")
    table = load_table(tmp_path / "table.parquet")
    means = table.filter(regex="^messages").groupby(table["drop"]).mean()

    saved = pd.read_csv(tmp_path / "s.csv").iloc[:, -len(means.columns) :]

    assert saved.to_dict("list") == means.to_dict("list")
    assert saved["messages.Accept"].min() > 0


def test_joined_tables_count_a_missing_type_as_0_unless_a_run_has_no_counts():
    up, down = (sweep({"failed_acceptors": [count]}, **BRIEF) for count in (0, 3))
    old = down.drop(columns=down.filter(like="messages.").columns).assign(failed_acceptors=4)
    table, column = pd.concat([up, down, old]), "messages.Accepted"
    expected = pytest.approx([up[column].mean(), 0, float("nan")], nan_ok=True)

    assert column not in down
    assert list(summarize(table)[column]) == expected
    assert list(summarize(table, column)["estimate"]) == expected
    assert compare(table, column, "failed_acceptors", 0)["estimate"][0] == -up[column].mean()


def test_a_metric_keeps_its_name():
    table = sweep({}, metrics={"messages.Accept": lambda _: -1}, **BRIEF)

    assert list(table["messages.Accept"]) == [-1, -1]
