"""A sweep lists the lasting outages of any quorum rule, and names those that cost the most."""

import csv
import io
import json
from itertools import product
from math import prod

import numpy as np
import pandas as pd
import pytest
from shell import in_process
from yearly_failures import (
    DOWN,
    YEAR_S,
    Majority,
    at_least_down,
    entry,
    seconds,
    short_loaded_trials,  # noqa: F401 - a fixture
    swept,
    yearly,
)

from paxos_des.sweep import load_table, summarize, sweep
from paxos_des.sweep.long_run import chain, outage_listing, staged_run

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
PLAN = """
from = "steady"
arrivals = "poisson"
arrival_rate = 2

[[random_failures]]
node = "node-*"
time_to_failure = "exponential 8760h"
time_to_repair = "exponential 48h"
"""


def assert_right(table, lasting_s, rel=0.01, failovers_s=None):
    """Unless a test knows what the failovers cost, they count as measured."""
    found = seconds(table)
    truth_s = lasting_s + (failovers_s or found["failovers"])
    assert found["downtime"] == pytest.approx(truth_s, rel=rel, abs=15)
    assert found["downtime_low"] <= truth_s <= found["downtime_high"] < 2 * truth_s + 60


def outages_of(table):
    return {one["cause"]: one for one in summarize(table)["costliest_outages"][0]}


def markov_downtime_s(hours, step, memory):
    """Solve a chain in which `step(down, memory)` gives its service and the next memory."""
    states, moves = [(frozenset(), True, memory)], []
    for source, (down, _, known) in enumerate(states):
        for unit, times in enumerate(hours):
            if (new := (down ^ {unit}, *step(down ^ {unit}, known))) not in states:
                states.append(new)
            moves.append((source, states.index(new), 1 / times[unit in down]))
    balance = np.zeros((len(states), len(states)))
    for source, target, rate in moves:
        balance[[target, source], source] += rate, -rate
    balance[0] = 1
    shares = np.linalg.solve(balance, np.eye(len(states))[0])
    return YEAR_S * shares[[not serves for _, serves, _ in states]].sum()


def test_a_machine_may_both_break_and_reboot():
    table = swept(yearly(Majority, entry(), entry(up="exponential 720h", down="exponential 2h")))

    down = 1 - (1 - DOWN) * 720 / 722
    assert_right(table, YEAR_S * (3 * down**2 - 2 * down**3))


@pytest.mark.unbudgeted("fixed bug")
def test_hourly_restarts_of_the_leaders_leave_the_time_without_a_quorum_in_both_bounds():
    restarts = entry("leader-*", "exponential 1h", "exponential 2s")
    scenario = yearly("multi-paxos", entry("acceptor-*"), restarts, acceptors=3, leaders=3)

    found = seconds(swept(scenario))

    truth_s = YEAR_S * at_least_down(2, 3)
    assert found["no_quorum"] == pytest.approx(truth_s, rel=0.001)
    assert found["downtime_low"] > 0.8 * truth_s
    assert found["unseen_stall"] < 0.1 * found["downtime"]


@pytest.mark.unbudgeted("fixed bug")
def test_reboots_leave_only_the_tolerated_share_untried():
    reboots = entry(up="exponential 720h", down="exponential 10m")

    found = seconds(swept(yearly(Majority, entry(), reboots, nodes=5), 1))

    assert found["unseen_stall"] < 0.06 * found["downtime"]


def test_failures_of_a_millisecond_in_a_thousand_years_get_an_estimate():
    found = seconds(swept(yearly(Majority, entry(up="exponential 8760000h", down="1ms"))))

    assert 0 <= found["downtime_low"] <= found["downtime"] <= found["downtime_high"] < 0.1


class Witness(Majority):
    """The last node only votes. A data node serves only if it has missed no request."""

    def on_request(self, request):
        if self.name != self.nodes[-1]:
            self.waiting[request] = set()
            self.send(self.nodes, ("ask", request, self.storage.get("count", 0)))

    def on_message(self, sender, message):
        kind, request, count = message
        known = self.storage.get("count", 0)
        if kind == "store":
            self.storage["count"] = max(known, count)
        elif kind == "ask" and count >= known:
            self.send(sender, ("confirm", request, count))
        elif kind == "confirm" and request in self.waiting:
            self.waiting[request].add(sender)
            if len(self.waiting[request]) >= self.needed:
                del self.waiting[request]
                self.send(self.nodes, ("store", request, known + 1))
                self.reply(request)


@pytest.mark.unbudgeted("fixed bug")
def test_a_stale_data_node_and_a_witness_do_not_serve():
    def step(down, current):
        serves = len(down) < 2 and bool(current - down - {2})
        return serves, frozenset({0, 1, 2} - down) if serves else current

    table = swept(yearly(Witness, request_timeout="500ms"))

    assert_right(table, markov_downtime_s([(8760, 48)] * 3, step, frozenset({0, 1, 2})))
    assert {cause: one["source"] for cause, one in outages_of(table).items()} == {
        "node-0 and node-1 down": "no_quorum_us",
        "node-0 and node-2 down": "no_quorum_us",
        "node-1 and node-2 down": "no_quorum_us",
        "node-0 down, after node-1 missed requests": "stalled_us",
        "node-1 down, after node-0 missed requests": "stalled_us",
    }


class Weighted(Majority):
    """Nothing declares that node-0 has two of the five votes."""

    def is_quorum(self, nodes, _request):
        return len(nodes) + ("node-0" in nodes) >= 3


def weighted_truth_s():
    lost = (flags for flags in product((0, 1), repeat=4) if sum(flags) + flags[0] >= 3)
    return YEAR_S * sum(prod(DOWN if flag else 1 - DOWN for flag in flags) for flags in lost)


def test_an_undeclared_quorum_rule_is_measured():
    table = swept(yearly(Weighted, nodes=4))

    assert_right(table, weighted_truth_s())
    assert list(outages_of(table))[:3] == [f"node-0 and node-{other} down" for other in (1, 2, 3)]


def test_the_states_beyond_the_limit_on_events_count_in_the_upper_bound(monkeypatch):
    monkeypatch.setattr(outage_listing, "QUICK_SHARE", 1e-9)

    table = swept(yearly(Weighted, nodes=4))

    found = seconds(table)
    assert found["downtime_low"] <= weighted_truth_s() <= found["downtime_high"]
    assert found["unseen_stall"] > weighted_truth_s() / 2
    assert summarize(table)["downtime_unfinished"][0] == outage_listing.OUT_OF_WORK


def test_calculations_count_towards_the_limit_on_work(monkeypatch):
    monkeypatch.setattr(chain, "MOVE_WORK", outage_listing.EVENTS_MAX)

    table = swept(yearly(Weighted, nodes=4), 1)

    assert list(table["downtime_unfinished"]) == [outage_listing.OUT_OF_WORK]
    assert table["downtime_doubt"].isna().all()


class ThreeGroups(Majority):
    """A quorum is two stores in each of two groups, out of three groups of three."""

    nodes_needed = 1
    members = tuple(f"store-{number}" for number in range(9))

    def is_quorum(self, nodes, _request):
        groups = (self.members[first : first + 3] for first in (0, 3, 6))
        return sum(len(nodes.intersection(group)) >= 2 for group in groups) >= 2


@pytest.mark.unbudgeted("fixed bug")
def test_a_fatal_set_counts_although_it_was_first_tried_as_a_shortcut():
    keys = {"nodes": {"front": 1, "store": 9}, "clients_ask": "front", "request_timeout": "20s"}
    stores = entry("store-[0-5]", "exponential 392h", "exponential 8h")

    table = swept(yearly({"front": ThreeGroups, "store": Majority}, stores, **keys), 1)

    group = 3 * 0.02**2 - 2 * 0.02**3
    truth_s = YEAR_S * group**2
    assert seconds(table)["downtime"] == pytest.approx(truth_s, rel=0.05)
    assert table["downtime_unfinished"].isna().all()


class AnyNode(Majority):
    """It declares a majority, but one node is enough."""

    needed = 1


def test_an_untried_state_is_not_listed_as_an_outage(monkeypatch):
    monkeypatch.setattr(outage_listing, "QUICK_SHARE", 0)
    monkeypatch.setattr(outage_listing._Lister, "_repeat_slowly", lambda *_: True)

    assert outages_of(swept(yearly(AnyNode), 1)) == {}


def test_each_seed_has_its_own_limit_on_events(monkeypatch):
    scenario = yearly(Majority, nodes=1)
    monkeypatch.setattr(staged_run, "EVENTS_MAX", 1)

    assert list(swept(scenario)["downtime_doubt"]) == [staged_run.TOO_LONG] * 2


def test_a_point_whose_single_failures_exceed_the_limit_gets_no_number(monkeypatch):
    monkeypatch.setattr(outage_listing, "EVENTS_MAX", 500)

    table = swept(yearly(Majority))

    assert "downtime_us" not in summarize(table)
    assert table["downtime_doubt"].notna().all()


@pytest.mark.parametrize("flaky", [0, 1])
def test_a_candidate_leads_for_as_long_as_it_stays_up(flaky):
    """An election needs both acceptors, so losing the leader is fatal while one is down."""

    def step(down, leader):
        if leader is None or leader in down:
            leader = None if 2 in down else min({0, 1} - down, default=None)
        return leader is not None, leader

    hours = [(8760, 0.2), (8760, 0.2), (1000, 48)]
    hours[flaky] = 29, 0.2
    names = "leader-0", "leader-1", "acceptor-0"
    entries = (
        entry(name, f"{up}h", f"{down}h") for name, (up, down) in zip(names, hours, strict=True)
    )
    keys = {"acceptors": 2, "leaders": 2, "quorums": "flexible 2 1", "heartbeat_interval": "2s"}

    found = seconds(swept(yearly("multi-paxos", *entries, heartbeat_timeout="5s", **keys), 1))

    lasting_s = found["no_quorum"] + found["stalled"]
    assert lasting_s == pytest.approx(markov_downtime_s(hours, step, 0), rel=0.03)
    assert 5 < found["failovers"] < 20  # two a year, which take about five seconds each


@pytest.mark.unbudgeted("fixed bug")
def test_a_failover_of_minutes_is_no_stall():
    keys = {"acceptors": 1, "leaders": 3, "heartbeat_timeout": "3m", "heartbeat_interval": "10s"}
    keys |= {"arrival_rate": 0.3, "request_timeout": "10s"}

    table = swept(yearly("multi-paxos", entry("leader-*"), **keys), replications=3)

    assert seconds(table)["stalled"] == 0
    assert_right(table, YEAR_S * DOWN**3, rel=0.15, failovers_s=185)


class NeedsFirstNode(Majority):
    """Every fifth request also needs node-0."""

    def on_start(self):
        super().on_start()
        self.numbers = {}

    def is_quorum(self, nodes, request):
        is_special = self.numbers.setdefault(request, len(self.numbers)) % 5 == 4
        return len(nodes) >= self.needed and ("node-0" in nodes or not is_special)


def test_a_partial_stall_is_named_with_its_share_of_late_requests():
    table = swept(
        yearly(NeedsFirstNode, entry("node-0"), request_timeout="5s", client_routing="sticky")
    )

    assert_right(table, YEAR_S * DOWN / 5, rel=0.15)
    assert outages_of(table)["node-0 down"]["late"] == pytest.approx(0.2, rel=0.15)


def test_a_zone_is_named_in_place_of_its_nodes():
    zone = entry("zone-a", down="exponential 4h")
    table = swept(yearly(Majority, entry(), zone, regions={"node-[01]": "zone-a"}))

    assert_right(table, YEAR_S * (4 / 8764 + 8760 / 8764 * at_least_down(2, 3)))
    assert next(iter(outages_of(table))) == "zone-a down"


def test_a_table_from_before_the_list_keeps_its_interval():
    table = swept(yearly(Majority, nodes=1))
    old = table.drop(columns="costliest_outages").assign(unseen_stall_us=1e12)

    (point,) = summarize(old).to_dict("records")

    assert point["costliest_outages"] == []
    assert point["downtime_high_us"] <= summarize(table)["downtime_high_us"][0]


def test_pandas_writes_the_outages_of_a_summary_as_json():
    summary = summarize(swept(yearly(Majority, nodes=1), 1))

    (row,) = csv.DictReader(io.StringIO(summary.to_csv()))

    assert json.loads(row["costliest_outages"]) == summary["costliest_outages"][0] != []


def test_pandas_can_compare_the_rows_of_a_summary():
    summary = summarize(swept(yearly(Majority, nodes=1), 1))

    assert len(pd.concat([summary, summary]).drop_duplicates()) == 1
    assert summary["costliest_outages"][0][0]["cause"] == "node-0 down"


def test_an_interrupted_sweep_lists_no_point_again(tmp_path, monkeypatch):
    def interrupt(done, *_):
        if done == 10:  # the first five runs of both points
            raise KeyboardInterrupt

    arguments = {"arrival_rate": [0.2, 0.3]}, yearly(Majority, entry(down="5s"), nodes=1)
    options = {"replications": 6, "diagnose": False}
    fresh = sweep(*arguments, **options)
    with pytest.raises(KeyboardInterrupt):
        sweep(*arguments, **options, out=tmp_path, on_progress=interrupt)
    monkeypatch.setattr(outage_listing, "EVENTS_MAX", 0)  # another list would give no estimate
    sweep(*arguments, **options, out=tmp_path)

    resumed = load_table(tmp_path / "table.parquet")
    assert list(resumed["downtime_us"]) == list(fresh["downtime_us"])


@pytest.fixture
def command(tmp_path, monkeypatch):
    """Return a function that sweeps a subclass of `Majority` with this body."""

    def run(body, *options):
        (tmp_path / "mine.py").write_text(
            f"from yearly_failures import Majority\n\nclass Mine(Majority):\n{body}\n"
        )
        return in_process("sweep", "plan.toml", "--protocol=mine.py:Mine", "--quick", *options)

    monkeypatch.chdir(tmp_path)
    (tmp_path / "plan.toml").write_text(PLAN)
    return run


def downtime_tables(printed):
    return printed.partition("In the long run")[2].partition("Cluster:")[0]


@pytest.mark.unbudgeted("main use")
def test_the_outages_are_printed_and_exported(command, tmp_path, snapshot):
    printed = command("    pass", "--csv=summary.csv", "--out=out")[1]
    (point,) = json.loads(command("    pass", "--json", "--out=out")[1])["points"]

    assert downtime_tables(printed) == snapshot
    with (tmp_path / "summary.csv").open() as lines:
        assert (
            json.loads(next(csv.DictReader(lines))["costliest_outages"])
            == point["costliest_outages"]
        )
    total_us = sum(one["downtime_us"] for one in point["costliest_outages"])
    assert total_us == pytest.approx(point["no_quorum_us"])


def test_an_unfinished_list_is_printed_with_its_reason(command, monkeypatch, snapshot):
    monkeypatch.setattr(outage_listing, "QUICK_SHARE", 0)

    assert downtime_tables(command("    pass", "--set=nodes=4", "--csv=summary.csv")[1]) == snapshot


def test_an_open_interval_is_printed_without_an_estimate(command, snapshot):
    body = "    def on_restart(self):\n        self.waiting, self.is_quorum = {}, lambda *_: False"

    assert downtime_tables(command(body, "--set=nodes=1")[1]) == snapshot


def test_a_violation_in_an_outage_gets_no_false_warning_and_no_advice_that_hides_it(
    command, snapshot
):
    """The bug needs a request after the restart, so the script of one seed may spare another."""
    body = (
        "    def on_restart(self):\n        self.waiting = None\n"
        "    def on_message(self, sender, message):\n"
        "        assert self.waiting is not None\n        super().on_message(sender, message)"
    )

    code, printed, errors = command(body, "--json")

    document = json.loads(printed)
    assert code == 1
    assert [document["violation"], *document["warnings"], errors] == snapshot
