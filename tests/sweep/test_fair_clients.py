"""A sweep measures the protocol, and not the way in which its clients pick a node."""

import json
import warnings
from functools import partial
from random import Random
from typing import ClassVar, NamedTuple

import numpy as np
import pytest
from shell import ROOT, in_process
from sizes import combined, sized

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.sweep import load_table, provenance_of, read_plan, rerun, summarize, sweep
from paxos_des.sweep.plan import points_of
from paxos_des.sweep.provenance import scenarios_of

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

STEADY = Scenario.named("steady")
SIMPY = f"{ROOT}/experiments/simpy_paxos.py"
PROTOCOLS = {
    "paxos": "multi-paxos",
    "simpy": f"leader={SIMPY}:Leader,acceptor={SIMPY}:Acceptor",
    "raft": f"{ROOT}/experiments/raft/raft.py:Raft",
    "vr": f"{ROOT}/experiments/viewstamped/vr.py:Replica",
}
SEEDS = sized(ci=1, full=10)
CLOSED = {"arrivals": "closed", "max_in_flight": 1, "clients": 3, "delay": "10ms"}
CLOSED |= {"warm_up": "1s", "horizon": "1900ms"}


class Forward(NamedTuple):
    request: object


class Leaderless(Node):
    def on_request(self, request):
        self.reached(self.name)
        self.reply(request)


class Redirects(Node):
    def on_request(self, request):
        if self.name == "node-1":
            self.reply(request)
        else:
            self.redirect(request, "node-1")


class NamesDeadLeaderAtFirst(Redirects):
    def on_request(self, request):
        if self.now < 0.1:
            self.redirect(request, "node-0")
        else:
            super().on_request(request)


class Forwards(Node):
    def on_request(self, request):
        if self.name == "node-1":
            self.reply(request)
        else:
            self.send("node-1", Forward(request))

    def on_message(self, _, message):
        self.reply(*message)


class Chain(Forwards):
    """Only the head takes requests, and only the tail responds."""

    def on_request(self, request):
        if self.name == "node-2":
            self.send("node-1", Forward(request))


def brief_sweep(vary, scenario=STEADY, **keys):
    usual = {"delay": "1ms", "horizon": "500ms", "warm_up": "200ms", "deadline": "100ms"}
    return sweep(vary, scenario, replications=1, **usual | keys)


def warnings_of(function, *arguments, **keys):
    with warnings.catch_warnings(record=True, action="always") as caught:
        function(*arguments, **keys)
    return "\n".join(str(one.message) for one in caught)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(("size", "name"), combined([3, 5, 7], PROTOCOLS))
def test_a_majority_serves_every_request_in_four_message_delays(name, size):
    vary = {"protocol": [PROTOCOLS[name]], "acceptors": [size]}
    vary |= {"failed_acceptors": range(size // 2 + 2), "failed_order": ["index", "random"]}
    load = {"interarrival_max": "90ms", "horizon": "2600ms", "delay": "1ms"}

    table = sweep(vary, warm_up="2s", deadline="100ms", replications=SEEDS, **load)

    for row in table.itertuples():
        if row.failed_acceptors > size // 2:
            assert row.availability == 0
        else:
            assert (row.availability, np.median(row.latency_us)) == (1, 4_000)


@pytest.mark.parametrize(("size", "name"), combined([3, 5, 7], PROTOCOLS))
def test_a_failover_costs_the_election_and_one_client_timeout(name, size):
    vary = {"protocol": [PROTOCOLS[name]], "acceptors": [size]}
    keys = {"delay": "1ms", "request_timeout": "50ms", "heartbeat_interval": "50ms"}
    keys |= {"heartbeat_timeout": "200ms", "horizon": "2s", "warm_up": "800ms"}
    victims = [f"leader-{index}" for index in range(3)] if name == "simpy" else ["primary"]
    vary["victim"] = {one: {"faults": [{"at": "1s", "fail": one}]} for one in victims}

    table = sweep(vary, deadline="500ms", replications=SEEDS, **keys)

    assert table["no_answer_us"].max() > 50_000
    for row in table.itertuples():
        election_us = 300_000 if name == "simpy" else sum(row.leaderless_us)
        # A request times out within two periods, and then takes a few message delays.
        assert row.no_answer_us <= election_us + 2 * 50_000 + 10_000
        assert max(row.latency_us) <= election_us + 3 * 50_000 + 10_000


@pytest.mark.parametrize(
    ("protocol", "delays"),
    [(Leaderless, 2), (Redirects, 2), (NamesDeadLeaderAtFirst, 2), (Forwards, 2), (Chain, 3)],
)
def test_a_client_finds_the_shortest_path(protocol, delays):
    table = brief_sweep({}, protocol=protocol, failed_nodes=1)

    assert set(table["latency_us"][0]) == {1_000 * delays}


@pytest.mark.parametrize("retries", ["on", "off"])
def test_a_client_leaves_a_silent_node(retries):
    keys = {"faults": [{"at": "50ms", "fail": "node-2"}], "request_timeout": "20ms"}

    table = brief_sweep({}, protocol=Leaderless, client_retries=retries, **keys)

    assert set(table["latency_us"][0]) == {2_000}


def test_a_lost_request_is_retried_at_the_node_that_responds():
    cut = {"at": "250ms", "cut": ["client-0", "node-1"], "duration": "30ms"}

    table = brief_sweep(
        {}, protocol=Redirects, failed_nodes=1, faults=[cut], request_timeout="60ms"
    )

    assert 60_000 < max(table["latency_us"][0]) <= 2 * 60_000 + 2_000


def test_clients_of_a_leaderless_protocol_use_every_node():
    keys = {"nodes": 5, "clients": 5, "requests": 200, "max_in_flight": 5}

    run = simulate(Scenario(protocol=Leaderless, client_routing="sticky", **keys), seed=0)

    assert min(run.reached[f"node-{index}"] for index in range(5)) > 30


def test_round_robin_costs_paxos_a_redirect_too():
    table = brief_sweep({"client_routing": ["sticky", "round-robin"]})

    assert list(map(set, table["latency_us"])) == [{4_000}, {4_000, 6_000}]


def test_only_sweeps_of_the_default_workload_become_sticky(tmp_path):
    (tmp_path / "plan.toml").write_text("[vary]\ndrop = [0]")
    (tmp_path / "derived.toml").write_text('from = "steady"')
    planned = read_plan(tmp_path / "plan.toml")["scenario"]
    saved = Scenario.from_dict(STEADY.to_dict(), where="an old table")

    def routing(scenario):
        return points_of({"protocol": [Redirects]}, scenario)[0][0].scenario.client_routing

    assert routing(planned) == routing(Scenario.load(tmp_path / "derived.toml")) == "sticky"
    assert routing(saved) == routing(Scenario()) == STEADY.client_routing == "auto"


def test_a_row_replays_from_its_provenance():
    metrics = {"events": lambda run: run.stats.events}
    table = brief_sweep({}, protocol=Redirects, metrics=metrics)
    (keys,) = scenarios_of(provenance_of(table))

    run = simulate(Scenario.from_dict(keys, where="table"), seed=0)

    assert run.stats.events == table["events"][0]


@pytest.mark.parametrize("routing", ["auto", "sticky", "round-robin"])
def test_a_comparison_says_if_the_routing_differs(routing):
    scenario = Scenario(requests=2, client_routing=routing)

    said = warnings_of(sweep, {"protocol": ["multi-paxos", Redirects]}, scenario, replications=1)

    assert ("routing differs" in said) == (routing == "auto")


@pytest.mark.parametrize("routing", ["sticky", "round-robin"])
def test_an_ignored_first_contact_gets_a_warning(routing):
    keys = {"first_contact": "highest", "client_routing": routing, "max_in_flight": 1}

    said = warnings_of(simulate, Scenario(protocol=Redirects, requests=2, **keys), seed=0)

    assert ("first_contact" in said) == (routing == "round-robin")


@pytest.mark.parametrize(("name", "node"), [("raft", "node-0"), ("simpy", "acceptor-0")])
def test_failed_acceptors_applies_to_each_protocol_of_a_comparison(name, node):
    vary = {"protocol": ["multi-paxos", PROTOCOLS[name]]}

    for points, _ in (
        points_of(vary | {"failed_acceptors": [1]}, STEADY),
        points_of(vary, STEADY.replace(failed_acceptors=1)),
    ):
        assert [one.scenario.failed_names for one in points] == [("acceptor-0",), (node,)]


def test_each_protocol_keeps_its_own_count_of_failures():
    scenario = STEADY.replace(failed_acceptors=2, failed_nodes=1)

    points, _ = points_of({"protocol": ["multi-paxos", Redirects]}, scenario)

    assert [len(one.scenario.failed_names) for one in points] == [2, 1]


def test_a_point_keeps_its_own_count_of_failures():
    vary = {"protocol": [Redirects], "failed_nodes": [1]}

    points, _ = points_of(vary, STEADY.replace(failed_acceptors=2))

    assert len(points[0].scenario.failed_names) == 1


def test_shared_failures_come_with_the_shared_size():
    points, _ = points_of(
        {"protocol": [Redirects]}, STEADY.replace(acceptors=7, failed_acceptors=2)
    )

    assert (len(points[0].scenario.leader_names), len(points[0].scenario.failed_names)) == (7, 2)


def test_a_protocol_without_acceptors_is_compared_with_a_paxos_that_has_lost_some():
    protocols = ["multi-paxos", {"front": Leaderless, "back": Redirects}]

    with pytest.warns(UserWarning, match="none of front, back"):
        points, _ = points_of({"protocol": protocols}, STEADY.replace(failed_acceptors=1))

    assert [len(one.scenario.failed_names) for one in points] == [1, 0]


class RedirectsToBackEnd(Node):
    def on_request(self, request):
        if self.name == "front-1":
            self.reply(request)
        elif self.name.startswith("front"):
            self.redirect(request, "back-0")


@pytest.mark.parametrize("routing", ["sticky", "round-robin"])
def test_a_client_returns_from_a_silent_node_that_it_would_not_ask(routing):
    groups = {"front": RedirectsToBackEnd, "back": RedirectsToBackEnd}
    scenario = Scenario(protocol=groups, clients_ask="front", client_routing=routing, requests=1)

    assert simulate(scenario).stats.answered == 1


def test_a_table_with_reordered_columns_and_no_provenance_is_summarized():
    table = sweep({"nodes": [1]}, protocol=Leaderless, replications=2, horizon="1.2s")
    table = table[sorted(table)]
    table.attrs.clear()

    assert len(summarize(table, "availability", by="nodes")) == 1


def test_only_a_comparison_goes_on_if_a_protocol_has_no_acceptors():
    groups, vary = {"front": Leaderless, "back": Redirects}, {"failed_acceptors": [0, 1]}

    points, (reason,) = points_of({"protocol": ["multi-paxos", groups]} | vary, STEADY)

    assert [len(one.scenario.failed_names) for one in points] == [0, 1, 0]
    assert "front, back" in reason
    with pytest.raises(InputError, match="front, back"):
        points_of(vary, STEADY.replace(protocol=groups))


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize("way", ["keywords", "options", "plan"])
@pytest.mark.parametrize(
    "varied", [(), ("acceptors",), ("failed_acceptors",), ("acceptors", "failed_acceptors")]
)
@pytest.mark.parametrize(("name", "group"), [("raft", "node"), ("simpy", "acceptor")])
def test_acceptor_counts_apply_to_a_custom_protocol_alone(name, group, varied, way, tmp_path):
    keys = {"protocol": PROTOCOLS[name], "acceptors": 7, "failed_acceptors": 2, "horizon": "50ms"}
    vary = {key: [keys.pop(key)] for key in varied}
    sets, varies = ([f"{key}={value!r}" for key, value in one.items()] for one in (keys, vary))
    brief = {"replications": 1, "deadline": "10ms", "diagnose": False}

    if way == "keywords":
        table = sweep(vary, **keys, **brief)
    elif way == "plan":
        (tmp_path / "plan.toml").write_text("\n".join(["[scenario]", *sets, "[vary]", *varies]))
        table = sweep(**read_plan(tmp_path / "plan.toml"), **brief)
    else:
        options = [*(f"--set={one}" for one in sets), *(f"--vary={one}" for one in varies)]
        in_process("sweep", *options, "--quick", "--deadline=10ms", f"--out={tmp_path}")
        table = load_table(tmp_path / "table.parquet")

    scenario = rerun(table, 0).scenario
    assert (len(scenario.groups[group]), scenario.failed_names) == (7, (f"{group}-0", f"{group}-1"))


def test_nodes_is_never_overridden_silently():
    five = STEADY.replace(protocol=Leaderless, nodes=5)
    compared = {"protocol": ["multi-paxos", Leaderless], "acceptors": [3]}

    assert "3 acceptors, Leaderless has 5 nodes" in warnings_of(brief_sweep, compared, nodes=5)
    assert "overrides nodes" in warnings_of(brief_sweep, {"acceptors": [3]}, five)
    assert "overrides nodes" in warnings_of(brief_sweep, {}, five, acceptors=3)
    assert not warnings_of(brief_sweep, compared)
    with pytest.raises(InputError, match="acceptors or nodes"):
        brief_sweep({}, protocol=Leaderless, nodes=5, acceptors=3)


@pytest.mark.parametrize("seed", range(sized(ci=1, full=40)))
@pytest.mark.parametrize("arrivals", ["open", "closed"])
@pytest.mark.parametrize("name", PROTOCOLS)
def test_any_majority_has_the_throughput_on_paper(name, arrivals, seed):
    random = Random(f"{name} {arrivals} {seed}")  # noqa: S311
    size, clients, delay_ms = random.choice([3, 5, 7]), random.randint(1, 5), random.randint(4, 10)
    keys = {"acceptors": size, "failed_acceptors": random.randint(0, size // 2), "clients": clients}
    keys |= {"failed_order": "random", "delay": f"{delay_ms}ms", "arrivals": arrivals}
    if arrivals == "open":
        keys |= {"interarrival_min": "125ms", "interarrival_max": "125ms"}
        expected = 8 * clients
    else:
        keys["max_in_flight"] = 1
        busy = min(clients, 2) if name == "simpy" else clients  # it decides one slot at a time
        expected = busy * 1_000 / (4 * delay_ms)

    table = sweep(
        {},
        protocol=PROTOCOLS[name],
        warm_up="2s",
        horizon="4500ms",
        seed=seed,
        replications=1,
        diagnose=False,
        **keys,
    )

    assert table["throughput"][0] == pytest.approx(expected, rel=0.02)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", ["simpy", "raft"])
def test_the_first_election_costs_no_availability(name):
    table = sweep({"failed_acceptors": [0, 1, 2]}, protocol=PROTOCOLS[name], replications=3)

    assert list(summarize(table, "availability")["estimate"]) == [1, 1, 0]


@pytest.mark.parametrize("nodes", [3, 5])
def test_a_closed_loop_finds_the_head_of_a_chain(nodes):
    table = brief_sweep({}, protocol=Chain, nodes=nodes, **CLOSED | {"clients": nodes})

    assert table["throughput"][0] == pytest.approx(nodes / 0.03, rel=0.02)


class Serial(Node):
    def run(self):
        while True:
            _, request = yield self.receive(Request)
            yield self.env.timeout(0.03)
            self.reply(request)


@pytest.mark.parametrize(
    "keys",
    [
        {"delay": "300ms"},
        {"links": [{"from": "node-*", "to": "client-*", "delay": "500ms"}]},
        {"fsync": "300ms"},
        {"receive_cost": "300ms", "requests": 6},
        {"requests": 90},
    ],
    ids=str,
)
def test_a_slow_or_busy_cluster_gets_each_request_once(keys):
    scenario = Scenario(protocol=Serial, client_routing="sticky", requests=9).replace(**keys)

    assert simulate(scenario).stats.messages["Request"] == scenario.requests


@pytest.mark.parametrize(
    "keys",
    [{}, {"request_timeout": "3s"}, {"client_retries": "off"}],
    ids=str,
)
def test_a_client_obeys_its_settings_and_is_reported_if_blocked(keys):
    run = partial(brief_sweep, {}, protocol=Leaderless, failed_nodes=1, **CLOSED, **keys)

    assert "blocked for the whole measurement" in warnings_of(run, warm_start="off")
    assert not warnings_of(run)


class KeepsServingReads(Node):
    """`node-2` loses the lead at 50 ms, and then responds only to every other request."""

    def on_request(self, request):
        if self.name != "node-2" or self.now < 0.05 or request.number % 2:
            self.reply(request)


def test_a_client_follows_the_node_that_completes_a_retry():
    keys = {"request_timeout": "70ms", "warm_up": "400ms", "horizon": "800ms"}

    assert set(brief_sweep({}, protocol=KeepsServingReads, **keys)["latency_us"][0]) == {2_000}


@pytest.mark.parametrize("protocol", [Redirects, Forwards])
def test_a_client_settles_although_every_request_times_out(protocol):
    keys = CLOSED | {"delay": "40ms", "request_timeout": "25ms", "nodes": 5, "clients": 5}

    assert set(brief_sweep({}, protocol=protocol, **keys)["latency_us"][0]) == {80_000}


@pytest.mark.parametrize("routing", ["auto", "round-robin"])
@pytest.mark.parametrize("protocol", [Redirects, Leaderless])
def test_redirects_are_blamed_on_a_routing_that_nobody_chose(protocol, routing):
    scenario = Scenario(protocol=protocol, requests=9, max_in_flight=1, client_routing=routing)

    said = warnings_of(sweep, {}, scenario, replications=1)

    assert ("client_routing" in said) == (protocol is Redirects and routing == "auto")


class Lottery(Node):
    """The seed decides who leads. The leader needs one acknowledgement, and is never replaced."""

    def on_start(self):
        if self.name == "node-0":
            self.send(self.nodes, ("leader", self.random.choice(self.nodes)))

    def on_request(self, request):
        if self.name == self.leader:
            self.send(self.peers, ("copy", request))
        else:
            self.redirect(request, self.leader)

    def on_message(self, sender, message):
        match message:
            case "leader", name:
                self.leader = name
            case "copy", request:
                self.send(sender, ("copied", request))
            case "copied", request:
                self.reply(request)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    "fault",
    [{"crash": "node-1"}, {"pause": "node-1"}, {"partition": [["node-1"], ["node-0", "node-2"]]}],
    ids=lambda fault: next(iter(fault)),
)
def test_intervals_allow_for_a_fault_that_misses_the_leader(fault):
    keys = {"faults": [{"at": "200ms", **fault}], "drop": 0.03, "horizon": "500ms"}
    keys["links"] = [{"from": "node-*", "to": "node-*", "drop": 0}]
    keys["client_routing"] = "sticky"  # a search for servers would double the simulations
    table = sweep(
        {},
        protocol=Lottery,
        deadline="50ms",
        replications=sized(ci=150, full=3_000),
        diagnose=False,
        **keys,
    )

    for runs in (3, 5, 10):
        for column in ("availability", "throughput"):
            found = summarize(table.assign(trial=table["seed"] // runs), column, by="trial")
            truth = table[column].mean()
            assert ((found["low"] <= truth) & (truth <= found["high"])).mean() >= 0.9


def test_perfect_runs_print_an_interval_if_the_leader_is_unknown():
    keys = ('faults=[{at="100ms",crash="node-0"}]', "horizon=400ms")
    command = ("sweep", "--protocol", f"{__file__}:Redirects", "--quick", "--deadline", "100ms")

    assert "100.0% (15.8" in in_process(*command, *(f"--set={key}" for key in keys))[1]


class Elects(Redirects):
    params: ClassVar = {"election": 1}

    def on_start(self):
        self.believes("node-1")


class Resends(Leaderless):
    params: ClassVar = {"resend": 1}


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("varied", [{}, {"params.resend": [3]}])
def test_a_param_applies_to_the_protocols_that_declare_it(step, varied):
    vary = {"protocol": ["multi-paxos", Elects, Resends][::step]} | varied

    table = brief_sweep(vary, acceptors=3, params={"election": 2, "resend": 4 if varied else 3})

    found = [one["params"] for one in scenarios_of(provenance_of(table))]
    assert found[::step] == [{}, {"election": 2}, {"resend": 3}]


def test_a_param_that_is_set_beside_the_wrong_protocol_is_reported():
    levels = {"a": {"protocol": Resends}, "b": {"protocol": Elects, "params.resend": 4}}

    points, (reason,) = points_of({"variant": levels}, STEADY)

    assert (len(points), "resend" in reason) == (1, True)


def test_a_param_that_no_protocol_declares_is_rejected():
    with pytest.raises(InputError, match="one of election, resend"):
        brief_sweep({"protocol": [Elects, Resends]}, params={"other": 2})
    with pytest.raises(InputError, match="other"):
        brief_sweep({"protocol": [Elects, Resends], "params.other": [2]})


@pytest.mark.parametrize("failed_at", ["0ms", "100ms"])
def test_perfect_runs_print_an_interval_if_a_failure_spared_the_primary(failed_at):
    keys = ("nodes=3", "failed_nodes=1", f"failed_at={failed_at}", "horizon=400ms")
    command = ("sweep", "--protocol", f"{__file__}:Elects", "--quick", "--deadline", "100ms")

    _, printed, _ = in_process(*command, "--jobs", "1", *(f"--set={key}" for key in keys))

    assert ("100.0% (15.8" in printed) == (failed_at != "0ms")


def test_a_single_raft_node_is_its_own_majority():
    table = brief_sweep({}, protocol=PROTOCOLS["raft"], nodes=1, warm_up="300ms")

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)


@pytest.mark.parametrize("body", ["pass", "def believes(self, node): pass"])
def test_no_advised_election_timeout_is_below_the_heartbeat_interval(body, tmp_path):
    source = (ROOT / "experiments/raft/raft.py").read_text()
    (tmp_path / "own.py").write_text(f"{source}\nclass Own(Raft):\n    {body}\n")
    keys = {"protocol": f"{tmp_path}/own.py:Own", "request_timeout": "5ms", "horizon": "1s"}

    said = warnings_of(sweep, {}, deadline="100ms", replications=3, warm_start="off", **keys)

    assert "set params.election_timeout=0.075 " in said


def test_a_sweep_prints_its_first_violation_but_no_node_output(tmp_path):
    (tmp_path / "loud.py").write_text(
        "from paxos_des import Node\n"
        "class Loud(Node):\n"
        "    def on_request(self, request):\n"
        "        print('chatter')\n"
        "        assert request.number < 2, 'too many'\n"
        "        self.reply(request)\n"
    )
    command = ("sweep", "--protocol", f"{tmp_path}/loud.py:Loud", "--quick", "--jobs", "1")

    code, printed, errors = in_process(*command, "--out", str(tmp_path / "out"))

    assert (code, "too many" in printed, "chatter" in printed + errors) == (1, True, False)
    assert "too many" in json.loads(in_process(*command, "--json")[1])["violation"]
