"""A sweep shows a custom protocol one request at a time per client, at the full rate."""

import json

import pytest

from paxos_des import Node
from paxos_des.cli.main import main
from paxos_des.search import Failure
from paxos_des.sweep import rerun, sweep

OUTAGE = {"failed_nodes": 1, "failed_at": "100ms", "failed_for": "300ms", "horizon": "1500ms"}
OUTAGE |= {"request_timeout": "50ms", "replications": 1, "diagnose": False}


class Sessions(Node):
    """Remembers each client's latest request, and executes only the next one."""

    cluster_sizes = (1,)

    def operations(random, client, number):  # noqa: N805 - not a method
        return ("add", client, number)

    def on_start(self):
        self.latest = self.storage.map("latest")
        self.log = self.storage.log("log")

    def on_request(self, request):
        assert request.operation[1:] == (request.client, request.number)
        if request.number == self.latest.get(request.client, -1) + 1:
            self.latest[request.client] = request.number
            self.execute(request)
        if request.number == self.latest.get(request.client):
            self.reply(request, "ok")

    def execute(self, request):
        self.learned(len(self.log), request)
        self.log.append(request)


class Forgets(Sessions):
    def model(count, _operation):  # noqa: N805 - not a method
        return (count or 0) + 1, "ok"

    def execute(self, request):
        if request.client != "client-3":
            super().execute(request)


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


def test_a_session_table_is_available_through_an_outage():
    table = sweep({}, protocol=Sessions, **OUTAGE)
    run = rerun(table, 0)

    assert list(table[["verdict", "availability"]].iloc[0]) == ["ok", 1]
    assert run.verdicts["lost-write"] == "ok"


def test_requests_overlap_if_the_user_says_so():
    with pytest.warns(UserWarning, match="queue grows"):  # it ignores requests out of order
        table = sweep({}, protocol=Sessions, max_in_flight="all", **OUTAGE)

    history = rerun(table, 0).leader_histories["node-0"]
    assert {request["client"] for request in history} == {"client-0"}


def test_a_pool_changes_no_measurement():
    table = sweep({"client_pool": ["on", "off"]}, protocol=Echo, drop=0.1, **OUTAGE)

    assert list(table["latency_us"][0]) == list(table["latency_us"][1])


def test_a_lost_write_of_a_pooled_client_is_found_and_replays(tmp_path):
    table = sweep({}, protocol=Forgets, out=tmp_path, **OUTAGE)
    failure = Failure.load(tmp_path / "failures" / table["failure"][0], trust=True)

    assert table["violation"][0] == "lost-write"
    assert failure.replay().digest == failure.digest


def test_clients_keep_their_numbers_when_their_machine_crashes():
    crash = {"at": "200ms", "crash": "client-0", "duration": "50ms"}
    with pytest.warns(UserWarning, match="stops client-0"):
        table = sweep({}, protocol=Sessions, faults=[crash], fsync="1ms", **OUTAGE)

    assert list(table[["verdict", "unanswered"]].iloc[0]) == ["ok", 0]


class KnowsOneClient(Echo):
    def on_request(self, request):
        assert request.client == "client-0"
        super().on_request(request)


def test_the_table_counts_the_client_names():
    keys = {"protocol": Echo, "horizon": "1500ms", "replications": 1, "diagnose": False}

    quick, slow = sweep({"delay": ["100us", "50ms"]}, **keys)["client_names"]

    assert quick < slow
    assert slow >= 5  # 50 requests a second, each of which takes 100 ms


@pytest.mark.parametrize("protocol", ["Echo", "KnowsOneClient"])
def test_the_command_mentions_the_pool_only_if_it_is_used(protocol, capsys, snapshot):
    def notes(*options):
        arguments = ["--protocol", f"{__file__}:{protocol}", "--vary", "delay=50ms", *options]
        main(["sweep", *arguments, "--replications", "1", "--jobs", "1", "--no-diagnose", "--json"])
        return [one for one in json.loads(capsys.readouterr().out)["warnings"] if "names" in one]

    assert notes() == snapshot
    assert notes("--set", "max_in_flight=1") == []
