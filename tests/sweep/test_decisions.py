"""Sweeps of protocols without clients, and the marks that no run of a sweep reached."""

import json
from typing import NamedTuple

import pytest
from shell import in_process

from paxos_des import Node
from paxos_des.sweep import summarize, sweep
from paxos_des.sweep.plot import plot_service

KEYS = {"delay": "5ms", "nodes": 5, "replications": 2}


class Hello(NamedTuple):
    pass


class Majority(Node):
    def on_start(self):
        self.heard = {self.name}
        self.send(self.peers, Hello())

    def on_message(self, sender, _):
        self.heard.add(sender)
        if 2 * len(self.heard) > len(self.nodes):
            self.reached("majority")
            self.learned(0, "value")
            self.set_timer("second", 0.1)

    def on_timer(self, _):
        self.learned(1, "value")


class Marked(Majority):
    must_reach = ("majority", "never")


class Silent(Node):
    def on_start(self):
        pass


def test_runs_decide_exactly_if_a_majority_is_up():
    table = sweep({"failed_nodes": [2, 3]}, protocol=Majority, **KEYS)

    assert list(table["decided"]) == [1, 1, 0, 0]
    assert list(table["first_decision_us"].fillna(-1)) == [5_000, 5_000, -1, -1]


def test_the_table_the_json_and_the_figure_show_decisions():
    command = "sweep", "--protocol", f"{__name__}:Majority", "--vary", "failed_nodes=1,2"
    command += "--set", "delay=5ms", "--quick", "--jobs", "1"

    rows = [line.split() for line in in_process(*command)[1].splitlines()]
    points = json.loads(in_process(*command, "--json")[1])["points"]
    figure = plot_service(sweep({"failed_nodes": [2, 3]}, protocol=Majority, **KEYS))

    assert rows[1:3] == [["1", "2", "100.0%", "5", "ms"], ["2", "2", "0.0%", "-"]]
    assert [(row["decided"], row["first_decision_us"]) for row in points] == [(1, 5_000), (0, None)]
    assert [list(axes.lines[0].get_ydata()) for axes in figure.axes] == [[1, 0], [5]]


def test_a_sweep_in_which_faults_prevent_every_decision_has_a_rate_of_zero():
    assert list(sweep({"failed_nodes": [3]}, protocol=Majority, **KEYS)["decided"]) == [0, 0]


def test_a_protocol_that_never_rests_is_not_simulated_for_long_on_a_fast_network():
    hops = []

    class Ring(Node):
        def on_start(self):
            if self.name == "node-0":
                self.on_message(None, Hello())

        def on_message(self, _, token):
            hops.append(self.now)
            self.send(self.peers[0], token)

    keys = {"delay": "100ms", "horizon": "10s", "replications": 1, "diagnose": False}

    assert sweep({"nodes": [5]}, protocol=Ring, **keys)["decided"].isna().all()
    assert len(hops) < 20_000


def test_a_protocol_that_never_uses_learned_has_no_decision_rate():
    assert sweep({"nodes": [1]}, protocol=Silent, replications=1)["decided"].isna().all()


def test_a_custom_metric_named_decided_is_kept():
    table = sweep({"nodes": [1]}, protocol=Silent, replications=1, metrics={"decided": lambda _: 0})

    assert list(table["decided"]) == [0]
    assert "decided" not in summarize(table)


def test_a_sweep_warns_of_unreached_marks_even_when_it_reuses_its_runs(tmp_path):
    for _ in range(2):
        with pytest.warns(UserWarning, match="no run of Marked reached 'never'") as caught:
            sweep({"failed_nodes": [0, 3]}, protocol=Marked, out=tmp_path, **KEYS)
        assert len(caught) == 1


class Hesitant(Majority):
    def on_start(self):
        self.heard = {self.name}
        self.set_timer("hello", 5)

    def on_timer(self, _):
        self.send(self.peers, Hello())
        self.set_timer("hello", 5)

    def on_message(self, _sender, _):
        self.learned(0, "value")


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize(("keys", "decided"), [({}, 1), ({"horizon": "2s"}, 0)])
def test_the_default_horizon_leaves_a_slow_protocol_time_to_decide(keys, decided):
    table = sweep({"failed_nodes": [0, 1]}, protocol=Hesitant, **KEYS, **keys)

    assert list(table["decided"]) == [decided] * 4
