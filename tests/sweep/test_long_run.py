"""A sweep estimates the downtime per year when failures are too rare to sample."""

import json
import shlex
from math import comb, isinf

import pytest
from shell import in_process

from paxos_des import Node, Scenario, VoteCast
from paxos_des.sweep import compare, load_table, rerun, summarize, sweep

YEAR_S = 365 * 86_400
DOWN = 48 / (8760 + 48)
"""The share of time for which a machine is down."""
THREE_CITIES = {
    "latency_matrix": "ibm-cloud-2024-08-25",
    "regions": {"*": "Dallas", "node-2": "Frankfurt"},
}
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def entry(node="node-*", up="exponential 8760h", down="exponential 48h", **others):
    return {"node": node, "time_to_failure": up, "time_to_repair": down, **others}


def yearly(protocol, *entries, **keys):
    keys = {"arrivals": "poisson", "arrival_rate": 2, "request_timeout": "200ms"} | keys
    return Scenario.named("steady").replace(
        protocol=protocol, random_failures=list(entries or [entry()]), **keys
    )


def swept(scenario, replications=2, **options):
    return sweep({}, scenario, replications=replications, diagnose=False, **options)


def seconds(table):
    (point,) = summarize(table).to_dict("records")
    return {name.removesuffix("_us"): point[name] / 1e6 for name in point if name.endswith("_us")}


def at_least_down(count, size):
    return sum(comb(size, k) * DOWN**k * (1 - DOWN) ** (size - k) for k in range(count, size + 1))


class Majority(Node):
    """Any node serves a request once a majority has confirmed it, so there is no failover."""

    def on_start(self):
        self.waiting = {}

    @property
    def members(self):
        return self.nodes

    @property
    def needed(self):
        return len(self.members) // 2 + 1

    def on_request(self, request):
        self.waiting[request] = set()
        self.send(self.members, ("ask", request))

    def on_message(self, sender, message):
        kind, request = message
        if kind == "ask":
            self.send(sender, ("confirm", request))
        elif request in self.waiting:
            self.waiting[request].add(sender)
            if len(self.waiting[request]) >= self.needed:
                del self.waiting[request]
                self.reply(request)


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
def test_the_time_without_a_majority_is_the_binomial_one(size):
    found = seconds(swept(yearly(Majority, nodes=size)))

    exact = YEAR_S * at_least_down(size // 2 + 1, size)
    assert found["no_quorum"] == pytest.approx(exact, rel=0.002)
    assert found["downtime_low"] <= found["downtime"] <= found["downtime_high"] < exact + 30
    parts = ("no_quorum", "failovers", "recoveries", "stalled", "background")
    assert sum(found[name] for name in parts) == pytest.approx(found["downtime"])


def test_service_is_measured_and_not_taken_from_the_declared_quorum():
    found = seconds(swept(yearly(Lenient)))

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
@pytest.mark.parametrize(
    ("protocol", "params"),
    [(Spare, {"polls": True, "after": 1_800}), (Counts, {"after": 600})],
    ids=["clock", "counter"],
)
def test_polling_that_is_too_slow_to_wait_for_opens_the_interval(protocol, params):
    keys = {"nodes": 4, "params": params, "arrival_rate": 1, "request_timeout": "2s"}
    found = seconds(swept(yearly(protocol, entry("node-[1-3]"), **keys)))

    assert (found["downtime_low"], found["downtime_high"]) == (0, float("inf"))


class GivesUp(Spare):
    """Where it should replace a helper, it stops serving, or fails an assertion."""

    params = frozendict(after=480, polls=True, raises=False)
    has_given_up = False

    def replace(self, _):
        assert not self.params["raises"]
        self.has_given_up = True

    def on_request(self, request):
        if self.name == "node-0" and not self.has_given_up:
            super().on_request(request)


class Quiet(Spare):
    """Only the receiver of its messages shows that it has replaced a helper."""

    def on_timer(self, name):
        super().on_timer(name)
        if self.name == "node-0":
            self.send(self.helpers, "data")

    def replace(self, name):
        self.helpers[self.helpers.index(name)] = "node-3"


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("protocol", "keys"),
    [
        (GivesUp, {}),
        (GivesUp, {"params": {"raises": True}}),
        (Quiet, {"params": {"polls": True, "after": 480}, "clients": 12, "arrival_rate": 0.1}),
    ],
    ids=["stall", "exception", "link"],
)
def test_each_sign_of_a_slow_reaction_opens_the_interval(protocol, keys):
    keys = {"nodes": 4, "arrival_rate": 1, "request_timeout": "2s"} | keys

    assert isinf(seconds(swept(yearly(protocol, entry("node-[1-3]"), **keys)))["downtime_high"])


class Front(Spare):
    nodes_needed = 1

    def on_start(self):
        self.helpers, self.heard = ["store-0", "store-1"], {"store-0": 0, "store-1": 0}
        self.set_timer("beat", 1)

    def on_timer(self, name):
        self.set_timer(name, 1)
        for helper in self.helpers:
            if self.now - self.heard[helper] > 480 and self.is_alive("spare-0"):
                self.helpers[self.helpers.index(helper)] = "spare-0"
                self.send("spare-0", "join")

    def on_request(self, request):
        if any(map(self.is_alive, self.helpers)):
            self.reply(request)


class Store(Node):
    nodes_needed = 1

    def on_start(self):
        self.set_timer("beat", 1)

    def on_timer(self, name):
        self.set_timer(name, 1)
        self.send("front-0", "alive")

    def on_message(self, sender, message): ...


class Standby(Store):
    nodes_needed = 0


@pytest.mark.unbudgeted("fixed bug")
def test_a_spare_in_its_own_group_is_up_while_the_runs_wait_for_it():
    groups = {"front": Front, "store": Store, "spare": Standby}
    keys = {"nodes": {"front": 1, "store": 2, "spare": 1}, "clients_ask": "front"}
    scenario = yearly(groups, entry("s*"), arrival_rate=1, request_timeout="2s", **keys)

    assert isinf(seconds(swept(scenario))["downtime_high"])


class Unannounced(Majority):
    """Three of the four stores are members, but nothing says which."""

    nodes_needed = 1
    members = ("store-0", "store-1", "store-2")


def test_every_run_fails_busy_nodes_and_quiet_ones():
    keys = {"nodes": {"front": 1, "store": 4}, "clients_ask": "front"}
    table = swept(yearly({"front": Unannounced, "store": Majority}, entry("store-*"), **keys), 3)

    exact_us = 1e6 * YEAR_S * at_least_down(2, 3)
    assert list(table["downtime_us"]) == pytest.approx([exact_us] * 3, rel=0.01)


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
    assert len(run.scenario.faults) > 2
    assert json.loads(again)["digest"] == run.digest
    assert document["points"][0]["downtime_high_us"] is None  # one run gives no interval


def test_workers_give_the_same_estimates():
    machines = entry("acceptor-*")
    scenario = yearly("multi-paxos", machines, acceptors=1, leaders=1, arrival_rate=1)

    alone, shared = (swept(scenario, replications=6, jobs=jobs) for jobs in (1, 2))

    assert list(shared["downtime_us"]) == list(alone["downtime_us"])


def test_the_mean_availability_is_that_of_the_long_run():
    table = sweep({"nodes": [3, 5]}, yearly(Majority), replications=2, diagnose=False)
    points = summarize(table)
    exact = [1 - at_least_down(2, 3), 1 - at_least_down(3, 5)]

    assert list(points["availability"]) == pytest.approx(exact, abs=3e-7)
    assert list(summarize(table, "availability")["estimate"]) == list(points["availability"])
    assert (points["availability_low"] < points["availability"]).all()
    assert points["quorum_up"].isna().all()
    (gain,) = compare(table, "availability", by="nodes", base=3)["estimate"]
    assert gain == pytest.approx(exact[1] - exact[0], rel=0.01)


def test_a_placement_may_leave_a_failing_region_empty():
    scenario = yearly(Majority, entry(), entry("Frankfurt", down="48h"), **THREE_CITIES)
    placements = [{"*": "Dallas"}, THREE_CITIES["regions"]]
    table = sweep({"regions": placements}, scenario, replications=1, error=["idle-setting"])
    empty, used = summarize(table)["no_quorum_us"] / 1e6

    assert empty == pytest.approx(YEAR_S * at_least_down(2, 3), rel=0.002)
    assert used > 1.5 * empty
