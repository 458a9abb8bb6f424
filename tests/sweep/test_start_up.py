"""A sweep's clients find a server without doing anything that the user's settings rule out."""

import json
import shlex
import warnings
from random import Random
from typing import ClassVar

import pytest
from shell import in_process
from sizes import sized

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.sweep import provenance_of, rerun, sweep
from paxos_des.sweep.provenance import ATTRIBUTE
from paxos_des.sweep.server_search import with_connections

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

BRIEF = {"horizon": "900ms", "deadline": "500ms", "replications": 2, "diagnose": False}
SLOW_START = 1  # a seed with which `Counter` starts after the first early retry
CLOSED = {"arrivals": "closed", "max_in_flight": 1, "delay": "10ms"}


def count(state, _):
    total = (state or 0) + 1
    return total, total


class Counter(Node):
    """Requests wait for the first election, and then go to the leader. A retry counts twice."""

    operations = (("increment",),)
    model = count
    params: ClassVar = {"overflows_at": 1_000}

    def run(self):
        yield self.env.timeout(self.random.uniform(0.1, 0.4))
        total = 0
        while True:
            _, request = yield self.receive(Request)
            if self.name != "node-0":
                self.send("node-0", request)
            else:
                total = (total + 1) % self.params["overflows_at"]
                self.reply(request, total)


class Strict(Node):
    """Drops requests until it has started, and fails if one is repeated or overtaken."""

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


def repeated_requests(run):
    return run.stats.messages["Request"] - run.stats.answered - run.stats.unanswered


@pytest.mark.parametrize("seed", range(sized(ci=5, full=400)))
def test_no_request_is_lost_or_repeated_however_the_cluster_starts(seed):
    pick = Random(seed).choice  # noqa: S311
    nodes, start = pick([3, 5]), pick([0, 0.003, 0.13, 0.25])
    failed, others = pick(range(nodes // 2 + 1)), pick(["ignore", "redirect", "forward", "echo"])
    params = {"start": start, "leader": f"node-{pick(range(failed, nodes))}", "others": others}
    keys = {"nodes": nodes, "failed_nodes": failed, "clients": pick([1, 3]), "params": params}
    load = pick([{"interarrival_max": "90ms"}, CLOSED])

    table = sweep({}, protocol=Strict, seed=seed, **BRIEF | {"replications": 1}, **keys, **load)

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)
    assert table["no_answer_us"][0] <= 1.2e6 * start + 100_000
    if others in ("ignore", "echo"):
        assert repeated_requests(rerun(table, 0)) == 0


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


def found(**keys):
    scenario = Scenario(client_routing="sticky", early_retries="off", requests=100, **keys)
    return {one.client: one for one in with_connections(scenario, 0, None).connections}


@pytest.mark.parametrize("seed", range(sized(ci=4, full=60)))
def test_the_search_serves_a_light_load_as_well_as_early_retries_do(seed):
    pick = Random(seed).choice  # noqa: S311
    clients = pick([6, 12, 30])
    keys = BRIEF | COSTS[seed % len(COSTS)] | {"replications": 1, "horizon": "1500ms"}
    keys |= {"deadline": "800ms", "arrivals": "poisson", "arrival_rate": 10 / clients}
    keys |= {"protocol": Elects, "clients": clients, "seed": seed}

    ours, theirs = (sweep({}, **keys, **more) for more in ({}, {"early_retries": "on"}))

    assert ours["verdict"][0] == "ok"
    assert ours["availability"][0] >= theirs["availability"][0]


@pytest.mark.parametrize("costs", COSTS, ids=str)
def test_the_search_does_not_depend_on_the_number_of_clients(costs):
    alone, crowd = (found(protocol=Elects, clients=clients, **costs) for clients in (1, 20))

    assert len(crowd) == 20
    assert {(one.node, one.at_us) for one in crowd.values()} == {
        (one.node, one.at_us) for one in alone.values()
    }


@pytest.mark.parametrize("cut_off", ["client-0", "client-1"])
def test_a_client_that_is_cut_off_searches_for_itself(cut_off):
    faults = [{"at": "0ms", "partition": [[cut_off], ["node-*"]], "duration": "700ms"}]

    connections = found(protocol=Strict, clients=3, faults=faults)

    assert connections.pop(cut_off).at_us >= 700_000
    assert [one.at_us < 400_000 for one in connections.values()] == [True, True]


class Staggered(Node):
    def on_request(self, request):
        if self.now > (0.15 if self.name == "node-0" else 0.1):
            self.reply(request)


def test_the_first_contact_is_kept_even_if_another_node_starts_sooner():
    assert found(protocol=Staggered, first_contact="node-0")["client-0"].node == "node-0"


@pytest.mark.parametrize("start", [0, 0.15])
@pytest.mark.parametrize("leader", ["node-0", "node-2"])
def test_a_protocol_may_rely_on_consecutive_numbers(leader, start):
    params = {"start": start, "leader": leader, "in_order": True}
    keys = BRIEF | CLOSED | {"replications": 1, "horizon": "1300ms", "deadline": "800ms"}

    table = sweep({}, protocol=Strict, params=params, **keys)

    assert (table["verdict"][0], table["availability"][0]) == ("ok", 1)


class ReadsAtOnce(Strict):
    operations = (("put", "x", 1), *[("get", "x")] * 9)

    def on_request(self, request):
        if request.operation[0] == "get":
            self.reply(request)
        else:
            super().on_request(request)


def test_a_read_does_not_prove_that_a_node_serves_writes():
    assert set(sweep({}, protocol=ReadsAtOnce, **BRIEF)["availability"]) == {1}


def test_a_cluster_that_never_answers_gets_its_whole_load():
    table = sweep({}, protocol=Strict, failed_nodes=2, **BRIEF)

    assert (set(table["availability"]), table["found_connections"].count()) == ({0}, 0)
    assert table["no_answer_us"].min() > 800_000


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
        for its_table in (table, table.drop(columns="found_connections")):
            assert [rerun(its_table, at).verdict for at in table.index] == list(table["verdict"])


@pytest.mark.parametrize("keys", [{"client_routing": "sticky"}, {"early_retries": "on"}], ids=str)
def test_early_retries_that_the_user_asks_for_keep_their_runs_and_violations(keys):
    table = sweep({}, protocol=Counter, **BRIEF | {"replications": 1, "seed": SLOW_START}, **keys)
    plain = simulate(
        "steady", protocol=Counter, horizon="900ms", client_routing="sticky", seed=SLOW_START
    )

    assert table["verdict"][0] == "violated"
    assert rerun(table, 0).digest == plain.digest


def test_a_row_that_version_10_measured_without_early_retries_is_rerun_so():
    table = sweep({}, protocol=Counter, request_timeout="2s", **BRIEF)
    origin = provenance_of(table)
    del origin["points"][0]["changes"]["request_timeout_max"]
    table = table.drop(columns="found_connections").assign(early_retry_violation="linearizability")
    table.attrs[ATTRIBUTE] = json.dumps(origin)

    with warnings.catch_warnings(action="error"):
        assert {rerun(table, at).verdict for at in table.index} == {"ok"}


@pytest.mark.filterwarnings("error:client_routing has no effect")
def test_sticky_routing_has_an_effect_even_with_one_node():
    keys = {"protocol": Counter, "nodes": 1, "client_routing": "sticky", "horizon": "900ms"}

    assert "violated" in {simulate("steady", seed=seed, **keys).verdict for seed in range(6)}


def connected(**keys):
    connections = [{"client": "client-0", "node": "node-1", "at": "500ms"}]
    usual = {"requests": 2, "client_routing": "sticky", "connections": connections}
    return Scenario(protocol=Strict, **usual | keys)


@pytest.mark.parametrize("retries", ["on", "off"])
def test_a_timeout_begins_when_the_client_connects(retries):
    run = simulate(connected(request_timeout="50ms", client_retries=retries))

    assert (run.stats.answered, repeated_requests(run)) == (2, 0)
    assert min(run.stats.reply_us) > 500_000


def test_a_client_that_restarts_connects_at_once():
    run = simulate(connected(faults=[{"at": "350ms", "crash": "client-0", "duration": "1ms"}]))

    assert (run.stats.answered, max(run.stats.reply_us) < 400_000) == (2, True)


@pytest.mark.parametrize(
    "names", [[("client-1", "node-0")], [("client-0", "node-3")], [("client-0", "node-0")] * 2]
)
def test_wrong_connections_are_rejected(names):
    with pytest.raises(InputError, match="connections"):
        connected(connections=[{"client": client, "node": node} for client, node in names])


def reported(*options):
    brief = ("--set=horizon=900ms", "--deadline=500ms", "--replications=1", "--jobs=1", "--json")
    return json.loads(in_process("sweep", f"--protocol={__file__}:Counter", *brief, *options)[1])


def exit_code(command):
    return in_process(*shlex.split(command)[1:])[0]


@pytest.mark.parametrize("setting", ["params.overflows_at=30", "request_timeout=20ms"])
def test_the_printed_commands_repeat_a_violation(setting, tmp_path):
    report = reported(f"--set={setting}", f"--out={tmp_path}")

    assert (report["violated"], report["warnings"]) == (1, [])
    assert exit_code(report["command"]) == exit_code(report["worst_command"]) == 1
