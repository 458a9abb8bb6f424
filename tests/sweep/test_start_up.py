"""A sweep measures a cluster that is already serving, however awkwardly its protocol starts."""

import json
import random
import shlex
import warnings
from random import Random
from typing import ClassVar

import pytest
from shell import in_process
from sizes import sized

from paxos_des import Node, Request, simulate
from paxos_des.sim.describe import format_duration
from paxos_des.sweep import rerun, summarize, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

BRIEF = {"horizon": "900ms", "deadline": "500ms", "replications": 2, "diagnose": False}
CLOSED = {"arrivals": "closed", "max_in_flight": 1, "delay": "10ms"}


def count(state, _):
    total = (state or 0) + 1
    return total, total


class Counter(Node):
    """Requests wait for the first election, and then go to the leader. A retry counts twice."""

    operations = (("increment",),)
    model = count
    params: ClassVar = {"overflows_at": 1_000, "start": 0.0}

    def run(self):
        yield self.env.timeout(self.params["start"] + self.random.uniform(0.1, 0.4))
        total = 0
        while True:
            _, request = yield self.receive(Request)
            if self.name != "node-0":
                self.send("node-0", request)
            else:
                total = (total + 1) % self.params["overflows_at"]
                self.reply(request, total)


class Strict(Node):
    """Drops requests until it has started, and fails if a served one is repeated or overtaken."""

    params: ClassVar = {"start": 0.3, "leader": "node-1", "others": "ignore", "in_order": False}

    def on_start(self):
        self.seen = set()

    def on_request(self, request):
        assert request not in self.seen, "a repeated request"
        if self.now < self.params["start"]:
            return
        if self.name == self.params["leader"]:
            if self.params["in_order"]:
                assert request.number == sum(one.client == request.client for one in self.seen)
            self.seen.add(request)
            if self.params["others"] == "echo":
                self.send(self.peers, ("answer", request))
            else:
                self.reply(request)
        elif self.params["others"] == "redirect":
            self.redirect(request, self.params["leader"])
        elif self.params["others"] == "forward":
            self.send(self.params["leader"], request)

    def on_message(self, _, message):
        match message:
            case "answer", request:
                self.reply(request)
            case request:
                self.on_request(request)


@pytest.mark.parametrize("seed", range(sized(ci=5, full=400)))
def test_no_measured_request_is_lost_however_the_cluster_starts(seed):
    pick = Random(seed).choice  # noqa: S311
    nodes, start = pick([3, 5]), pick([0, 0.003, 0.13, 0.25])
    failed, others = pick(range(nodes // 2 + 1)), pick(["ignore", "redirect", "forward", "echo"])
    params = {"start": start, "leader": f"node-{pick(range(failed, nodes))}", "others": others}
    keys = {"nodes": nodes, "failed_nodes": failed, "clients": pick([1, 3]), "params": params}
    load = pick([{"interarrival_max": "90ms"}, CLOSED])

    table = sweep({}, protocol=Strict, seed=seed, **BRIEF | {"replications": 1}, **keys, **load)

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)
    assert table["no_answer_us"][0] <= 40_000


class Elects(Node):
    """Elects a leader by majority. The other nodes ignore requests."""

    def on_start(self):
        self.term, self.votes = 0, 0
        self.set_timer("election", 0.15, 0.3)

    def on_timer(self, timer):
        if timer == "election":
            self.term, self.votes = self.term + 1, 0
            self.set_timer("election", 0.15, 0.3)
        elif self.votes:
            self.set_timer("heartbeat", 0.05)
        else:
            return
        self.send(self.peers, (timer, self.term))

    def on_message(self, sender, message):
        kind, term = message
        if term > self.term:
            self.term, self.votes = term, 0
            self.send(sender, ("vote", term))
        if term < self.term or self.votes:
            return
        if kind != "vote":
            self.set_timer("election", 0.15, 0.3)
        else:
            self.votes = 1
            self.storage["term"] = term
            self.cancel_timer("election")
            self.on_timer("heartbeat")

    def on_request(self, request):
        if self.votes:
            self.send(self.peers, ("heartbeat", self.term))  # as if to replicate it
            self.reply(request)


COSTS = [
    {"receive_cost": "10ms"},
    {"send_cost": "8ms"},
    {"receive_cost": "3ms", "send_cost": "3ms", "transport": "ordered"},
    {"bandwidth": "20kbit/s"},
    {"receive_cost": "2ms", "disks": "on", "fsync": "20ms"},
    {"faults": [{"at": "0ms", "slow": "node-*", "amount": "10ms"}]},
]


@pytest.mark.parametrize("costs", COSTS, ids=str)
def test_many_clients_get_through_the_start_of_a_slow_cluster(costs):
    keys = BRIEF | costs | {"replications": 1, "horizon": "1500ms", "deadline": "800ms"}

    table = sweep({}, protocol=Elects, clients=12, arrivals="poisson", arrival_rate=0.8, **keys)

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)


@pytest.mark.parametrize("cut_off", ["client-0", "client-1"])
def test_a_client_that_stays_cut_off_does_not_hold_back_the_others(cut_off):
    others = [f"client-{number}" for number in range(3) if f"client-{number}" != cut_off]
    faults = [{"at": "0ms", "partition": [[cut_off], [*others, "node-*"]]}]

    table = sweep({}, protocol=Strict, clients=3, faults=faults, **BRIEF)

    assert table["availability"].mean() == pytest.approx(2 / 3, abs=0.03)


class Staggered(Node):
    def on_request(self, request):
        if self.now > (0.15 if self.name == "node-0" else 0.1):
            self.reply(request)


def test_the_first_contact_is_kept_even_if_another_node_starts_sooner():
    run = rerun(sweep({}, protocol=Staggered, first_contact="node-0", **BRIEF), 0)

    sends = [one for one in run.trace if one["event"] == "send" and one["node"] == "client-0"]
    assert {one["to"][0] for one in sends if one["time_us"] > run.load_started_us} == {"node-0"}


@pytest.mark.parametrize("start", [0, 0.15])
@pytest.mark.parametrize("leader", ["node-0", "node-2"])
def test_a_protocol_may_rely_on_consecutive_numbers(leader, start):
    params = {"start": start, "leader": leader, "in_order": True}
    keys = BRIEF | CLOSED | {"replications": 1, "horizon": "1300ms", "deadline": "800ms"}

    table = sweep({}, protocol=Strict, params=params, **keys)

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)


class ReadsAtOnce(Strict):
    operations = (("read", "x", 1), *[("peek", "x")] * 9)  # names mean nothing

    def on_request(self, request):
        if request.operation[0] == "peek":
            self.reply(request)
        else:
            super().on_request(request)


def test_a_read_does_not_prove_that_a_node_serves_writes():
    assert set(sweep({}, protocol=ReadsAtOnce, **BRIEF)["availability"]) == {1}


def test_a_cluster_that_never_answers_gets_its_whole_load():
    table = sweep({}, protocol=Strict, failed_nodes=2, **BRIEF)

    assert set(table["availability"]) == {0}
    assert (table["measured_requests"].min() > 15, table["no_answer_us"].min()) == (True, 900_000)


@pytest.mark.parametrize("diagnose", [True, False])
def test_a_protocol_that_does_not_deduplicate_passes_without_a_warning(diagnose):
    with warnings.catch_warnings(action="error"):
        table = sweep({}, protocol=Counter, **BRIEF | {"diagnose": diagnose})

    assert (set(table["verdict"]), set(table["availability"])) == ({"ok"}, {1})


class Races(Counter):
    """About one reply in thirty comes at a bad moment."""

    def reply(self, request, total):
        super().reply(request, total + (round(self.now * 1e6) % 30 == 0))


def test_a_row_has_the_verdict_of_its_own_run():
    table = sweep({}, protocol=Races, **BRIEF | {"replications": 4, "horizon": "700ms"})

    assert set(table["verdict"]) == {"ok", "violated"}
    with warnings.catch_warnings(action="error"):
        assert [rerun(table, at).verdict for at in table.index] == list(table["verdict"])


def reported(*options):
    brief = ("--set=horizon=900ms", "--deadline=500ms", "--replications=1", "--jobs=1", "--json")
    return json.loads(
        in_process("sweep", f"--protocol={__file__}:Counter", "--set=nodes=3", *brief, *options)[1]
    )


def exit_code(command):
    return in_process(*shlex.split(command)[1:])[0]


@pytest.mark.parametrize(
    ("setting", "is_retry"),
    [("params.overflows_at=30", False), ("request_timeout=20ms", True), ("params.start=5", True)],
)
def test_the_printed_commands_repeat_a_violation_and_a_retry_is_named(setting, is_retry, tmp_path):
    report = reported(f"--set={setting}", f"--out={tmp_path}")

    assert (report["violated"], ["client_pool" in one for one in report["warnings"]]) == (1, [True])
    assert ("client_retries=off" in report["violation"]) == is_retry
    assert exit_code(report["command"]) == exit_code(report["worst_command"]) == 1


def test_the_printed_command_says_when_the_load_started():
    command = shlex.split(reported()["worst_command"])[1:]
    run = rerun(sweep({}, protocol=Counter, **BRIEF), 0)

    assert run.digest in (printed := in_process(*command)[1])
    assert f"the load started at {format_duration(run.load_started_us)}" in printed


class OnDemand(Node):
    """The first request starts an election, and is dropped."""

    leads_from = None

    def on_request(self, request):
        if self.leads_from is None:
            self.leads_from = self.now + 0.05
        if self.now > self.leads_from:
            self.reply(request)


class SharedRandom(Node):
    """Requests use up the random numbers that also decide the election."""

    leader = ""

    def on_start(self):
        self.set_timer("boot", 0.05)

    def on_timer(self, timer):
        if timer == "boot":
            self.set_timer("election", random.uniform(0.15, 0.3))  # noqa: S311
        elif not self.leader:
            self.send(self.nodes, "won")

    def on_message(self, sender, _):
        self.leader = max(sender, self.leader)

    def on_request(self, request):
        random.random()  # noqa: S311
        if self.leader == self.name:
            self.reply(request)


class Home(Node):
    """Each client has a home node, and the others ignore it."""

    def on_request(self, request):
        if request.client[-1] == self.name[-1]:
            self.reply(request)


class Loading(Node):
    """Refuses at once until it has loaded its data, and then takes 30 ms."""

    params: ClassVar = {"until": 3}

    def on_request(self, request):
        if self.now < self.params["until"]:
            self.refuse(request)
        else:
            self.env.process(self.serve(request))

    def serve(self, request):
        yield self.env.timeout(0.03)
        self.reply(request)


class Sessions(Node):
    """Only node-0 serves, from 6 s on. A client's first request just opens its session."""

    def on_start(self):
        self.sessions = set()

    def on_request(self, request):
        if self.name == "node-0" and self.now > 6:
            if request.client in self.sessions:
                self.reply(request)
            self.sessions.add(request.client)


class Sluggish(Node):
    """For 3 s, it responds only to retries."""

    def on_start(self):
        self.seen = set()

    def on_request(self, request):
        if self.now > 3 or request in self.seen:
            self.reply(request)
        self.seen.add(request)


class Sleeps(Node):
    """Falls asleep after 100 ms without a write, and then needs 400 ms to wake up."""

    operations = (("store", 1), ("look",), ("look",))
    awake_from = awake_until = 0.0

    def on_request(self, request):
        if request.operation[0] == "store" and self.now > self.awake_until:
            self.awake_from = self.now + 0.4
        if request.operation[0] == "store" or self.now < self.awake_until:
            self.awake_until = max(self.now, self.awake_from) + 0.1
        self.env.process(self.serve(request))

    def serve(self, request):
        yield self.env.timeout(max(self.awake_from - self.now, 0))
        self.reply(request)


@pytest.mark.parametrize(
    ("protocol", "keys", "latency_ms"),
    [
        (OnDemand, {"max_in_flight": 1}, 2),
        (SharedRandom, {}, 2),
        (Home, {"clients": 3}, 2),
        (Loading, {}, 32),
        (Loading, {"params": {"until": 25}}, 32),
        (Loading, {"params": {"until": 25}, "client_retries": "off"}, 32),
        (Sluggish, {"nodes": 1, "request_timeout": "100ms"}, 2),
        (Strict, {"params": {"start": 30}}, 2),
        (Strict, {"params": {"start": 30}, "faults": [{"at": "0s", "fail": "node-0"}]}, 2),
        (Sessions, {"clients": 2}, 2),
        (Sessions, {"delay": "200ms", "max_in_flight": "all"}, 400),
    ],
)
def test_an_awkward_start_changes_no_number(protocol, keys, latency_ms):
    table = sweep({}, protocol=protocol, replications=4, diagnose=False, **{"delay": "1ms"} | keys)

    point = summarize(table).iloc[0]
    assert (point["availability"], point["latency_p99_us"]) == (1, 1_000 * latency_ms)
    assert point["throughput"] == pytest.approx(50 * keys.get("clients", 1), rel=0.05)


def test_a_cluster_that_fell_asleep_during_the_pause_is_woken_before_the_load():
    table = sweep({}, protocol=Sleeps, nodes=1, delay="1ms", **BRIEF | {"replications": 10})

    first_requests_us = [latencies[:3] for latencies in table["latency_us"]]
    assert max(map(max, first_requests_us)) == 2_000


class Ticks(Node):
    """Responds to all waiting requests whenever a periodic timer fires."""

    params: ClassVar = {"period": 1.5}

    def on_start(self):
        self.waiting = []
        self.on_timer("tick")

    def on_request(self, request):
        self.waiting.append(request)

    def on_timer(self, timer):
        while self.waiting:
            self.reply(self.waiting.pop())
        self.set_timer(timer, self.params["period"])


class Idles(Ticks):
    """Starts to serve after one period, and then responds at once."""

    def on_request(self, request):
        if self.now > self.params["period"]:
            self.reply(request)


@pytest.mark.parametrize(
    ("protocol", "period", "keys"),
    [
        (Ticks, 0.25, {}),
        (Ticks, 1.5, {}),
        (Ticks, 1.5, {"request_timeout": "100ms"}),
        (Ticks, 1.5, {"fault_jitter": "1ms"}),
        (Idles, 8, {}),
    ],
)
def test_the_load_starts_at_any_phase_of_a_periodic_timer(protocol, period, keys):
    keys = keys | {"params": {"period": period}, "nodes": 1, "horizon": "100ms", "requests": 20}
    keys |= {"protocol": protocol, "warm_start": "on", "ignore": ["all"]}

    runs = [simulate("steady", seed=seed, **keys) for seed in range(10)]

    quarters = {int(4 * (run.load_started_us / 1e6 % period) / period) for run in runs}
    assert len(quarters) > 2


class Boots(Node):
    """node-2 needs one other node for a request, and node-1 needs 6 s to boot."""

    params: ClassVar = {"by": "timer"}

    def on_start(self):
        self.is_ready = self.name != "node-1"
        if self.params["by"] == "timer" and not self.is_ready:
            self.set_timer("boot", 6)

    def on_timer(self, _):
        self.is_ready = True

    def on_request(self, request):
        if self.name == "node-2":
            self.send(self.peers if self.params["by"] == "clock" else "node-0", request)
            self.env.process(self.ask_spare(request))

    def ask_spare(self, request):
        yield self.env.timeout(0.05)
        if self.now > 0.5:
            self.send("node-1", request)

    def on_message(self, sender, request):
        if self.name == "node-2":
            self.reply(request)
        elif self.is_ready or self.now > 6:
            self.send(sender, request)


@pytest.mark.parametrize("by", ["timer", "clock"])
def test_the_load_waits_for_a_node_that_is_still_booting(by):
    keys = {"params": {"by": by}, "faults": [{"at": "100ms", "fail": "node-0"}]}

    table = sweep({}, protocol=Boots, **BRIEF | keys)

    assert list(table["availability"]) == [1, 1]


class Standby(Node):
    def on_request(self, request):
        self.send(self.peers, "alive")
        self.reply(request)

    def on_message(self, sender, _):
        self.believes(sender)


class Listens(Standby):
    def on_start(self):
        self.env.process(self.listen())

    def listen(self):
        while True:
            yield self.receive(str)


@pytest.mark.parametrize("protocol", [Staggered, Standby, Listens])
def test_nodes_that_have_nothing_to_send_do_not_delay_the_load(protocol):
    assert sweep({}, protocol=protocol, **BRIEF)["load_started_us"].max() < 10_000_000


@pytest.mark.parametrize(("start", "expected"), [(5, set()), (25, set()), (500, {"long-timer"})])
def test_only_a_start_that_outlasts_the_warm_up_is_too_slow(start, expected):
    keys = {"params": {"start": start}, "client_retries": "off", "request_timeout": "40s"}

    table = sweep({}, protocol=Counter, **BRIEF, **keys)

    kinds = {one["kind"] for one in table.attrs["diagnostics"]}
    assert kinds & {"long-timer"} == expected
    assert set(table["verdict"]) == {"unknown" if expected else "ok"}


class Declines(Node):
    """node-2 needs node-1 for each write. After 100 ms without it, it declines."""

    def on_start(self):
        self.waiting = set()

    def on_request(self, request):
        if self.name == "node-2":
            self.waiting.add(request)
            self.send("node-1", request)
            self.env.process(self.decline(request))

    def decline(self, request):
        yield self.env.timeout(0.1)
        if request in self.waiting:
            self.refuse(request)

    def on_message(self, sender, request):
        if self.name == "node-1":
            self.send(sender, request)
            return
        self.waiting.discard(request)
        self.learned(request.number, request.number)
        self.reply(request, "error: an application's own")


CUT = {"faults": [{"at": "1s", "cut": ["node-1", "node-2"]}]}


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("keys", "availability"),
    [
        ({}, 1),
        ({"failed_nodes": 1}, 1),
        ({"failed_nodes": 2}, 0),
        ({"failed_nodes": 2, "failed_at": "1s", "warm_up": "0s"}, 0.5),
        (CUT, 0.5),
    ],
    ids=str,
)
def test_a_refusal_is_not_service(keys, availability):
    keys = {"replications": 2, "diagnose": False} | keys

    table = sweep({}, protocol=Declines, **keys)

    assert table["availability"].mean() == pytest.approx(availability, abs=0.03)


def on_table(state, operation):
    state, (name, key) = state or frozenset(), operation
    if (key in state) == (name == "create"):
        return state, "error: it exists" if key in state else "error: no such key"
    return state | {key}, "ok"


def create_or_look_up(random, *_):
    return random.choice(("create", "lookup")), random.randrange(200)


class Table(Node):
    """Logs only changes. From `closes_at` on, it refuses everything."""

    operations = create_or_look_up
    params: ClassVar = {"closes_at": 1e9}
    keys = frozenset()

    def on_request(self, request):
        if self.now > self.params["closes_at"]:
            return self.refuse(request)
        keys, result = on_table(self.keys, request.operation)
        if keys != self.keys:
            self.keys = keys
            self.learned(len(keys) - 1, request)
        return self.reply(request, result)


class ModelledTable(Table):
    model = on_table


class TableWithNewKeys(Table):
    operations = staticmethod(lambda random, _, key: (random.choice(("create", "lookup")), key))


class TableWithSomeHits(Table):
    """Half of the lookups find their key, some while another request is being logged."""

    @staticmethod
    def operations(random, _, number):
        if number == 0 or random.random() < 0.5:
            return "create", number
        return "lookup", random.choice((0, -1))


@pytest.mark.parametrize("protocol", [ModelledTable, TableWithNewKeys, TableWithSomeHits])
def test_an_applications_own_error_is_service_even_if_it_is_not_logged(protocol):
    table = sweep({}, protocol=protocol, nodes=1, delay="15ms", replications=2, diagnose=False)

    assert list(table["availability"]) == [1, 1]


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("closes_at", [0, 10])
def test_a_node_with_a_quorum_can_refuse_too(closes_at):
    keys = {"params": {"closes_at": closes_at}, "warm_up": "10s", "horizon": "12s"}

    table = sweep({}, protocol=TableWithNewKeys, nodes=1, replications=1, diagnose=False, **keys)

    assert table["availability"][0] < 0.03


def test_all_faults_count_from_the_start_of_the_load():
    faults = [{"at": "100ms", "on": {"sends": "Accepted"}, "fail": "it"}]
    keys = {"failed_acceptors": 1, "failed_at": "50ms", "failed_for": "20ms", "horizon": "300ms"}

    run = simulate("steady", warm_start="on", faults=faults, seed=1, **keys)

    changes = [one for one in run.trace if one["event"] in ("fail", "heal")]
    failed_us, healed_us, triggered_us = (one["time_us"] - run.load_started_us for one in changes)
    assert (failed_us, healed_us, 100_000 < triggered_us < 140_000) == (50_000, 70_000, True)
    assert (run.stats.simulated_us, run.ended_us) == (300_000, run.load_started_us + 300_000)


def test_messages_are_lost_by_chance_only_after_the_warm_up():
    run = simulate("steady", warm_start="on", drop=0.5, horizon="300ms", seed=1)

    lost = [one for one in run.trace if one["event"] == "send" and None in one["delays_us"]]
    assert lost[0]["time_us"] >= run.load_started_us > 0


def test_a_job_waits_for_a_fault_after_its_last_request():
    keys = {"requests": 8, "faults": [{"at": "2s", "fail": "acceptor-0"}], "seed": 1}

    run = simulate("steady", warm_start="on", stop_when="answered", **keys)

    assert run.stats.simulated_us >= 2_000_000


def test_a_scenario_with_fast_timers_has_a_short_warm_up():
    keys = {"delay": "2us", "interarrival_min": "10us", "interarrival_max": "30us"}

    assert (
        simulate("steady", warm_start="on", horizon="1ms", seed=1, **keys).load_started_us < 11_000
    )


def test_messages_per_command_leave_out_the_warm_up():
    """Each of five acceptors gets an Accept, and sends its vote to both leaders."""
    (row,) = sweep({}, replications=1, requests=10, acceptors=5).itertuples()

    assert (row.chosen, row.messages) == (7, 7 * 15)


@pytest.mark.parametrize("keys", [{}, {"protocol": Elects}], ids=["paxos", "custom"])
def test_custom_metrics_see_what_the_table_sees(keys):
    metrics = {
        "sent": lambda run: run.stats.messages["Reply"],
        "lasted_us": lambda run: run.stats.simulated_us,
        "worst_us": lambda run: max(run.stats.reply_us),
        "answers": lambda run: run.stats.answered,
        "asked": lambda run: len(run.requests()),
    }

    table = sweep({}, metrics=metrics, requests=12, **BRIEF | keys)

    assert list(table["sent"]) == list(table["messages.Reply"])
    assert list(table["lasted_us"]) == list(table["simulated_us"])
    assert list(table["worst_us"]) == [max(latencies) for latencies in table["latency_us"]]
    assert list(table["answers"]) == list(table["asked"]) == list(table["measured_requests"])


class NeedsHeartbeats(Node):
    """Never calls `learned`, and refuses at once unless it has lately heard from a peer."""

    heard_s = 0.0

    def on_start(self):
        self.on_timer("beat")

    def on_timer(self, _):
        self.send(self.peers, "beat")
        self.set_timer("beat", 0.01)

    def on_message(self, *_):
        self.heard_s = self.now

    def on_request(self, request):
        if self.now < self.heard_s + 0.02:
            self.reply(request, "done")
        else:
            self.refuse(request)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("retries", ["on", "off"])
def test_refusals_behind_a_partition_are_one_long_stall(retries):
    faults = [{"at": "1s", "partition": [["node-0"], ["node-1"], ["node-2"]]}]
    keys = {"client_retries": retries}
    keys |= {"interarrival_min": "20ms", "interarrival_max": "20ms", "diagnose": False}

    table = sweep({}, protocol=NeedsHeartbeats, faults=faults, replications=2, **keys)

    assert table["availability"].mean() == pytest.approx(0.5, abs=0.03)
    assert list(table["no_answer_us"]) == pytest.approx([2e6, 2e6], rel=0.03)


class Misspelt(Staggered):
    invariant = (lambda _: None,)


@pytest.mark.parametrize(
    ("options", "code", "passed"),
    [((), 3, "1 ok apart from the warnings"), (("--ignore=unused-member",), 0, "1 ok")],
)
def test_the_count_of_runs_agrees_with_the_verdict(options, code, passed):
    brief = ("--set=horizon=900ms", "--deadline=500ms", "--replications=1", "--jobs=1")
    protocol = f"--protocol={__file__}:Misspelt"

    result = in_process("sweep", protocol, "--check=no-exceptions", *brief, *options)

    assert result[0] == code
    assert f"1 run: {passed}, 0 violated, 0 unknown" in result[1]
