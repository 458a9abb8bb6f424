"""Which requests were late because of their client, and when a sweep says so."""

import json
import warnings
from dataclasses import dataclass

import pytest
from shell import ROOT, in_process

from paxos_des import Node, Scenario
from paxos_des.sweep import read_plan, sweep

pytestmark = pytest.mark.filterwarnings("ignore:.*if clients ask again sooner")


@dataclass(frozen=True)
class Ask:
    number: int
    is_answer: bool = False


class Echo(Node):
    """After a restart, it ignores requests for a time."""

    params = {"recovery": 0.001, "color": 0}  # noqa: RUF012
    is_ready = True

    def on_restart(self):
        self.is_ready = False
        self.set_timer("ready", self.params["recovery"])

    def on_timer(self, _):
        self.is_ready = True

    def on_request(self, request):
        if self.is_ready:
            self.reply(request, self.params["color"])


class Slow(Node):
    """Answers each second request after 2.5 s."""

    def on_start(self):
        self.waiting = {}

    def on_request(self, request):
        if request.number % 2:
            self.reply(request)
        elif request.number not in self.waiting:
            self.waiting[request.number] = request
            self.set_timer(request.number, 2.5)

    def on_timer(self, number):
        self.reply(self.waiting[number])


class OnlyFirst(Node):
    def on_request(self, request):
        if self.name == "node-0":
            self.reply(request)


class OnlyReads(Node):
    operations = (("get", "x"), ("put", "x", 1))

    def on_request(self, request):
        if request.operation[0] == "get":
            self.reply(request)


class NeedsAll(Node):
    """Answers when all peers have, or with `shards`, the one that has the key."""

    params = {"shards": False}  # noqa: RUF012

    def on_start(self):
        self.waiting = {}

    def on_request(self, request):
        owner = self.nodes[request.number // 3 % 3]
        asked = {owner} if self.params["shards"] else set(self.nodes)
        self.waiting[request.number] = request, asked
        self.send(sorted(asked), Ask(request.number))

    def on_message(self, sender, message):
        if not message.is_answer:
            self.send(sender, Ask(message.number, is_answer=True))
            return
        request, missing = self.waiting[message.number]
        missing.discard(sender)
        if not missing:
            self.reply(request)


STEADY = Scenario.named("steady").replace(
    delay="1ms", interarrival_min="100ms", interarrival_max="100ms"
)
TAKEOVER = {"faults": [{"at": "950ms", "crash": "primary"}], "heartbeat_interval": "50ms"}


def row_of(keys, **settings):
    return sweep({}, STEADY.replace(**keys), replications=1, **settings).iloc[0]


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": Echo, "failed_nodes": 1},
        {"protocol": Echo, "failed_nodes": 2},  # no majority, but it answers
        {"protocol": Echo, "failed_nodes": 1, "horizon": "10s"},  # the retries are answered
        {"protocol": Echo, "failed_nodes": 1, "max_in_flight": 1},  # others wait in the client
        {"protocol": Echo, "failed_nodes": 2, "max_in_flight": 1, "request_timeout": "200ms"},
        {"protocol": Echo, "failed_nodes": 1, "client_retries": "off"},
        {"protocol": Echo, "drop": 0.2},
        {"protocol": OnlyFirst, "warm_start": "off"},  # the client has to find the server
        TAKEOVER | {"heartbeat_timeout": "200ms"},
    ],
)
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_all_late_requests_are_due_to_clients_if_the_cluster_works(keys):
    row = row_of(keys | {"client_routing": "round-robin"} if "failed_nodes" in keys else keys)

    assert 0 < row["late_by_timeout"] == pytest.approx(1 - row["availability"])


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": Echo, "failed_nodes": 3},
        {"protocol": Echo, "delay": "600ms", "failed_nodes": 1},  # no node could be in time
        {"protocol": Echo, "drop": 1},
        {"protocol": Echo, "delay": "200ms", "max_in_flight": 1},  # the client is overloaded
        {"failed_acceptors": 3, "failed_at": "1s", "max_in_flight": 1},
        {"protocol": Echo, "faults": [{"at": "0s", "cut": ["client-0", "*"]}]},
        {"protocol": Slow, "nodes": 1, "horizon": "3s"},
        {"protocol": NeedsAll, "failed_nodes": 1, "failed_at": "1s"},
        {"failed_acceptors": 3, "failed_at": "1s", "drop": 0.1},
        {"faults": [{"at": "50ms", "partition": "quorum-loss"}], "drop": 0.1},
        {"faults": [{"at": "500ms", "crash": "primary"}], "heartbeats": "off"},
    ],
)
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_none_is_if_the_cluster_could_not_have_answered(keys):
    row = row_of(keys)

    assert (row["late_by_timeout"], row["availability"] < 0.9) == (0, True)


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": OnlyReads, "failed_nodes": 2},
        {"protocol": NeedsAll, "failed_nodes": 1, "params.shards": True},
    ],
)
def test_only_those_are_that_another_node_would_have_answered(keys):
    row, short = row_of(keys), row_of(keys | {"request_timeout": "50ms"})

    assert row["availability"] + row["late_by_timeout"] == pytest.approx(short["availability"])
    assert short["availability"] < 0.9


def test_only_requests_count_whose_deadline_is_after_the_takeover():
    row = row_of(TAKEOVER | {"heartbeat_timeout": "1500ms", "warm_start": "off"})  # a fixed phase

    # Of 20 requests, those from 1 s on are lost. A new primary leads from about 2.45 s.
    assert (row["availability"], row["late_by_timeout"]) == (9 / 20, 6 / 20)


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({"quorums": "flexible 4 2", "failed_acceptors": 3, "failed_at": "1s"}, (1, 1)),
        ({"quorums": "flexible 4 2", "failed_acceptors": 4, "failed_at": "1s"}, (0, 0)),
        ({"quorums": "flexible 4 2", "failed_acceptors": 2}, (0, 0)),  # there is no election
        ({"protocol": Echo, "failed_nodes": 2, "first_contact": "node-2"}, (1, 0)),
        ({"protocol": NeedsAll, "failed_nodes": 1, "failed_at": "1s"}, (0, 1)),  # a majority is up
    ],
)
def test_a_cluster_has_the_quorum_that_it_declares(keys, expected):
    row = row_of(keys)

    assert (row["availability"], row["quorum_up"]) == expected


def test_a_primary_has_its_quorum_for_phase_2_also_while_nobody_asks():
    faults = [{"at": "1010ms", "crash": f"acceptor-{one}", "duration": "50ms"} for one in range(3)]

    assert row_of({"quorums": "flexible 4 2", "faults": faults})["quorum_up"] == 1
    assert row_of({"faults": faults})["quorum_up"] == pytest.approx(1 - 0.05 / 3.06)


def test_reads_prove_no_quorum():
    row = row_of({"protocol": OnlyReads, "failed_nodes": 2})

    assert row["availability"] > 0 == row["quorum_up"] < row["answered_without_quorum"]


CLOSED = STEADY.replace(
    protocol=Echo, nodes=1, arrivals="closed", max_in_flight=1, think_min="200ms",
    think_max="200ms", horizon="6s", params={"recovery": 0.4},
    faults=[{"at": "500ms", "crash": "node-0", "duration": "1ms"}],
)  # fmt: skip
RECOVERY = {"params.recovery": [0.4, 1.2]}
CUT = {"at": "500ms", "cut": ["client-0", "*"]}
OPEN = {"arrivals": "open", "max_in_flight": "all", "think_min": "0us", "think_max": "0us"}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("vary", "keys", "is_hidden"),
    [
        (RECOVERY, {}, True),
        (RECOVERY, {"horizon": "3s"}, True),  # it ends before the timeout
        (RECOVERY, {"client_retries": "off"}, True),
        (RECOVERY | {"params.color": [0, 1]}, {}, True),
        ({"params.recovery": [2.2, 3.6]}, {}, True),  # both end at one retry
        (RECOVERY, {"request_timeout": "100ms"}, False),
        (RECOVERY, {"faults": [*CLOSED.faults, CUT]}, False),  # the fault hides it
        (RECOVERY, OPEN, False),  # new requests show it
        (RECOVERY, {"faults": [], "delay": "700ms"}, False),  # the network is slow
    ],
)
def test_a_sweep_warns_if_the_timeout_hides_when_the_cluster_works_again(vary, keys, is_hidden):
    with warnings.catch_warnings(record=True, action="always") as caught:
        sweep(vary, CLOSED.replace(**keys), replications=1, deadline="100ms")

    assert sum("ask again sooner" in str(one.message) for one in caught) == is_hidden


@pytest.mark.parametrize(
    ("name", "keys", "runs"),
    [
        ("adversarial-pump/program-of-2009", {}, 1),
        ("heartbeat-timeouts/crash", {"clocks": [{"node": "leader-0", "rate": 1.5}]}, 4),
    ],
)
def test_long_waits_with_other_reasons_get_no_warning(name, keys, runs):
    plan = read_plan(ROOT / "experiments" / f"{name}.toml")
    with warnings.catch_warnings(record=True, action="always") as caught:
        table = sweep(**plan | {"scenario": plan["scenario"].replace(**keys), "replications": runs})

    assert not [one for one in caught if "answers resume" in str(one.message)]
    assert table["no_answer_us"].max() > plan["scenario"].request_timeout_us


def test_a_hidden_takeover_is_reported_also_when_the_sweep_is_repeated(tmp_path):
    command = (
        "sweep --vary heartbeat_timeout=200ms,1s --set heartbeat_interval=50ms --set horizon=8s "
        '--set faults=[{at="1s",crash="primary"}] --quick --jobs 1 --out'
    )
    arguments = (*command.split(), str(tmp_path))

    (warning,) = json.loads(in_process(*arguments, "--json")[1])["warnings"]
    code, printed, _ = in_process(*arguments)

    assert "57.0% of the requests were late, but are answered in time if clients ask" in warning
    assert (code, printed.splitlines()[0]) == (0, f"{warning} [biased-measurement]")
    assert "late by timeout" in printed
