"""A sweep estimates the downtime per year when failures are too rare to sample."""

import json
import shlex
from math import isinf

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

from paxos_des import Node, VoteCast
from paxos_des.sweep import compare, load_table, rerun, summarize, sweep

THREE_CITIES = {
    "latency_matrix": "ibm-cloud-2024-08-25",
    "regions": {"*": "Dallas", "node-2": "Frankfurt"},
}
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


class Lenient(Majority):
    """It needs fewer nodes than it declares."""

    needed = 1


class ThreeVote(Majority):
    members = ("node-0", "node-1", "node-2")

    def on_start(self):
        super().on_start()
        if self.name in self.members:
            self.emit(VoteCast(0, 1, "members", voters=self.members))

    def on_request(self, request):
        if self.name in self.members:
            self.emit(VoteCast(0, 1, "members", voters=self.members))
        super().on_request(request)


class Forgetful(Majority):
    """A node that has restarted never helps again."""

    def on_start(self):
        super().on_start()
        self.has_restarted = "started" in self.storage
        self.storage["started"] = True

    def on_message(self, sender, message):
        if not self.has_restarted:
            super().on_message(sender, message)


class Fragile(Majority):
    def on_start(self):
        super().on_start()
        assert "started" not in self.storage
        self.storage["started"] = True


class Spare(Node):
    """node-0 needs one helper, and takes another if that one has been silent for `after` seconds.
    Meanwhile it serves on credit, so clients notice nothing, but a second failure is fatal.
    """

    nodes_needed = ("node-0", 1)
    params = frozendict(after=30, polls=False)

    def on_start(self):
        self.helpers, self.heard = ["node-1", "node-2"], {}
        self.set_timer("beat", 1)
        for name in self.helpers if self.name == "node-0" else ():
            self.hear(name)

    def hear(self, name):
        self.heard[name] = self.now
        if not self.params["polls"]:
            self.set_timer(name, self.params["after"])

    def is_alive(self, name):
        return self.now - self.heard.get(name, -9) < 2.5

    def on_timer(self, name):
        if name != "beat":
            return self.replace(name)
        self.set_timer("beat", 1)
        if self.name != "node-0":
            return self.send("node-0", "alive")
        for helper in self.helpers if self.params["polls"] else ():
            if self.now - self.heard[helper] > self.params["after"]:
                self.replace(helper)
        return None

    def replace(self, name):
        spares = [one for one in self.peers if one not in self.helpers and self.is_alive(one)]
        if name in self.helpers and spares and any(map(self.is_alive, self.helpers)):
            self.helpers[self.helpers.index(name)] = spares[0]
            self.send(spares[0], "join")

    def on_message(self, sender, message):
        if message == "alive":
            self.hear(sender)

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
        elif any(map(self.is_alive, self.helpers)):
            self.reply(request)


@pytest.mark.parametrize("size", [3, 5])
@pytest.mark.sampled(every=2)
def test_the_time_without_a_majority_is_the_binomial_one(size):
    found = seconds(swept(yearly(Majority, nodes=size)))

    exact = YEAR_S * at_least_down(size // 2 + 1, size)
    assert found["no_quorum"] == pytest.approx(exact, rel=0.002)
    assert found["downtime_low"] <= found["downtime"] <= found["downtime_high"] < exact + 30
    parts = ("no_quorum", "failovers", "recoveries", "stalled", "background")
    assert sum(found[name] for name in parts) == pytest.approx(found["downtime"])


def test_service_is_measured_and_not_taken_from_the_declared_quorum():
    found = seconds(swept(yearly(Lenient, request_timeout="200ms")))

    assert found["downtime"] == pytest.approx(YEAR_S * DOWN**3, abs=2)


def test_the_reported_voters_decide_what_a_quorum_is():
    found = seconds(swept(yearly(ThreeVote, nodes=4)))

    assert found["no_quorum"] == pytest.approx(YEAR_S * at_least_down(2, 3), rel=0.05)
    assert found["stalled"] == 0


def test_a_region_fails_as_one_and_its_clients_stay_up():
    regional = entry("Dallas", down="1h")
    found = seconds(swept(yearly(Majority, entry(), regional, arrival_rate=1, **THREE_CITIES)))

    down = 1 / 8761
    exact = YEAR_S * (down + (1 - down) * at_least_down(2, 3))
    assert found["downtime"] == pytest.approx(exact, rel=0.005)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("polls", [False, True], ids=["timer", "polling"])
def test_the_runs_wait_for_a_slow_replacement(polls):
    """Without the wait, a third of the double failures would stop the service: 940 s a year."""
    scenario = yearly(Spare, entry("node-[1-3]"), nodes=4, params={"polls": polls}, arrival_rate=1)

    table = swept(scenario, replications=3)

    assert seconds(table)["downtime"] < 30
    assert table["downtime_doubt"].isna().all()


class Counts(Spare):
    """It counts missed heartbeats."""

    def on_start(self):
        super().on_start()
        self.missed = dict.fromkeys(self.helpers, 0)

    def hear(self, name):
        self.heard[name] = self.now

    def on_timer(self, name):
        super().on_timer(name)
        for helper in self.helpers if self.name == "node-0" else ():
            self.missed[helper] = 0 if self.is_alive(helper) else self.missed.get(helper, 0) + 1
            if self.missed[helper] > self.params["after"]:
                self.replace(helper)


class Checkpoints(Majority):
    """It has slow work that no failure causes."""

    def on_start(self):
        super().on_start()
        self.saved_at = self.now

    def on_request(self, request):
        if self.now - self.saved_at > 2_000:
            self.saved_at = self.storage["checkpoint"] = self.now
        super().on_request(request)


@pytest.mark.unbudgeted("fixed bug")
def test_the_runs_wait_for_a_replacement_that_no_timer_announces():
    keys = {"nodes": 4, "params": {"polls": True, "after": 150}, "request_timeout": "20s"}
    table = swept(yearly(Spare, entry("node-[1-3]"), arrival_rate=1, **keys), replications=3)

    assert seconds(table)["downtime"] < 30
    assert table["downtime_doubt"].isna().all()


@pytest.mark.unbudgeted("fixed bug")
def test_the_runs_wait_for_a_protocol_that_counts_ten_minutes_of_heartbeats():
    keys = {"nodes": 4, "params": {"after": 600}, "arrival_rate": 1, "request_timeout": "5s"}
    found = seconds(swept(yearly(Counts, entry("node-[1-3]"), **keys)))

    both_helpers = 2 * 600 * DOWN / 2  # the second fails before the first has been replaced
    truth = YEAR_S * DOWN**3 + both_helpers
    assert found["downtime_low"] <= truth <= found["downtime_high"] < 200
    assert found["downtime"] == pytest.approx(truth, abs=15)


class GivesUp(Spare):
    """It stops serving while a helper has been silent for long, or fails an assertion."""

    params = frozendict(after=300, polls=True, raises=False)

    def replace(self, _):
        assert not self.params["raises"]

    def on_request(self, request):
        silences = (self.now - self.heard.get(name, self.now) for name in self.helpers)
        if max(silences) < self.params["after"]:
            super().on_request(request)


@pytest.mark.unbudgeted("fixed bug")
def test_a_stall_that_begins_minutes_after_a_failure_counts():
    scenario = yearly(GivesUp, entry("node-[12]"), arrival_rate=1, request_timeout="10s")

    found = seconds(swept(scenario))

    truth = YEAR_S * at_least_down(1, 2)
    assert found["downtime"] == pytest.approx(truth, rel=0.01)
    assert found["downtime_low"] <= truth <= found["downtime_high"]


def test_an_exception_minutes_after_a_failure_is_a_violation():
    table = swept(yearly(GivesUp, entry("node-[12]"), params={"raises": True}, arrival_rate=1), 1)

    assert list(table["verdict"]) == ["violated"]


class Unannounced(Majority):
    """Three of the four stores are members, but nothing says which."""

    nodes_needed = 1
    members = ("store-0", "store-1", "store-2")


def test_members_need_not_be_announced():
    keys = {"nodes": {"front": 1, "store": 4}, "clients_ask": "front"}
    table = swept(yearly({"front": Unannounced, "store": Majority}, entry("store-*"), **keys), 1)

    exact_us = 1e6 * YEAR_S * at_least_down(2, 3)
    assert list(table["downtime_us"]) == pytest.approx([exact_us], rel=0.01)


def test_slow_work_of_a_healthy_cluster_is_no_reaction():
    assert swept(yearly(Checkpoints), 1)["downtime_doubt"].isna().all()


def test_a_timer_that_is_too_slow_to_wait_for_opens_the_interval():
    keys = {"nodes": 5, "params": {"after": 3_600}, "arrival_rate": 1, "request_timeout": "2s"}
    table = swept(yearly(Spare, entry("node-[1-4]"), **keys))

    found = seconds(table)
    assert (found["downtime_low"], found["downtime_high"]) == (0, float("inf"))
    assert "biased-measurement" in {one["kind"] for one in table.attrs["diagnostics"]}


def test_a_cluster_that_never_recovers_has_an_open_interval():
    found = seconds(swept(yearly(Forgetful, request_timeout="2s", arrival_rate=1)))

    assert found["stalled"] > 100 * found["no_quorum"]
    assert isinf(found["downtime_high"])


def test_message_loss_that_made_no_request_late_still_widens_the_interval():
    found = seconds(swept(yearly(Majority, drop=1e-9)))

    assert found["background"] == 0
    assert found["downtime_high"] > YEAR_S / 2_000


@pytest.mark.parametrize(
    "keys",
    [
        {"arrivals": "closed", "arrival_rate": 100, "requests": 20},
        {"max_in_flight": 1},
        {"faults": [{"at": "1s", "fail": "node-0"}]},
        {"random_failures": [entry("*")]},
        {"random_failures": [entry(), entry("node-0", up="exponential 500s", down="1s")]},
        {"random_failures": [entry(down="exponential 8760h")]},
    ],
    ids=["closed", "window", "faults", "clients", "mixed", "mostly down"],
)
def test_a_broken_assumption_gives_a_warning_and_no_number(keys):
    table = swept(yearly(Majority).replace(**keys))

    assert "downtime_us" not in summarize(table)
    assert table["downtime_doubt"].notna().all()
    warned = {(one["kind"], one["subject"]) for one in table.attrs["diagnostics"]}
    assert ("biased-measurement", "random_failures") in warned


def test_a_plan_whose_plain_runs_meet_the_failures_gets_no_warning():
    often = entry(up="exponential 1h", down="exponential 1h", start="stationary")

    table = swept(yearly(Majority, often), replications=4)

    assert "random_failures" not in {one["subject"] for one in table.attrs["diagnostics"]}


def test_a_violation_during_an_outage_gives_a_failure_that_replays_and_no_number(tmp_path):
    table = swept(yearly(Fragile), out=tmp_path)

    assert list(table["verdict"]) == ["violated"] * 2
    assert "downtime_us" not in summarize(table)
    assert rerun(table, 0).verdict == "violated"
    assert in_process("replay", str(tmp_path / "failures" / table["failure"][0]))[0] == 1


def test_a_resumed_sweep_has_the_rows_of_a_fresh_one(tmp_path):
    scenario = yearly(Majority, entry("node-[01]"), arrival_rate=1)
    swept(scenario, replications=1, out=tmp_path)
    swept(scenario, out=tmp_path)

    fresh, resumed = swept(scenario), load_table(tmp_path / "table.parquet")
    assert list(resumed["downtime_us"]) == list(fresh["downtime_us"])


def test_rerun_and_the_worst_command_give_the_run_with_the_outages(tmp_path):
    plan = tmp_path / "yearly.toml"
    plan.write_text(
        'from = "steady"\narrivals = "poisson"\narrival_rate = 2\n[[random_failures]]\n'
        'node = "acceptor-*"\ntime_to_failure = "8760h"\ntime_to_repair = "48h"\n'
    )
    options = "--replications=1", "--jobs=1", "--json", f"--out={tmp_path}"
    document = json.loads(in_process("sweep", str(plan), *options)[1])

    run = rerun(load_table(tmp_path / "table.parquet"), 0)
    again = in_process(*shlex.split(document["worst_command"])[1:], "--json")[1]
    assert run.scenario.faults
    assert json.loads(again)["digest"] == run.digest
    assert document["points"][0]["downtime_high_us"] is None  # one run gives no interval


def test_workers_give_the_same_estimates():
    machines = entry("acceptor-0", down="exponential 10s")
    scenario = yearly("multi-paxos", machines, leaders=1, arrival_rate=1)

    alone, shared = (
        sweep({"acceptors": [1, 3]}, scenario, replications=6, jobs=jobs, diagnose=False)
        for jobs in (1, 2)
    )

    assert list(shared["downtime_us"]) == list(alone["downtime_us"])


def test_the_mean_availability_is_that_of_the_long_run():
    table = sweep({"nodes": [1, 3]}, yearly(Majority), replications=2, diagnose=False)
    points = summarize(table)
    exact = [1 - DOWN, 1 - at_least_down(2, 3)]

    assert list(points["availability"]) == pytest.approx(exact, abs=3e-7)
    assert list(summarize(table, "availability")["estimate"]) == list(points["availability"])
    assert (points["availability_low"] < points["availability"]).all()
    assert points["quorum_up"].isna().all()
    (gain,) = compare(table, "availability", by="nodes", base=1)["estimate"]
    assert gain == pytest.approx(exact[1] - exact[0], rel=0.01)


def test_a_placement_may_leave_a_failing_region_empty():
    scenario = yearly(Majority, entry(), entry("Frankfurt", down="48h"), **THREE_CITIES)
    placements = [{"*": "Dallas"}, THREE_CITIES["regions"]]
    table = sweep({"regions": placements}, scenario, replications=1, error=["idle-setting"])
    empty, used = summarize(table)["no_quorum_us"] / 1e6

    assert empty == pytest.approx(YEAR_S * at_least_down(2, 3), rel=0.002)
    assert used > 1.5 * empty
