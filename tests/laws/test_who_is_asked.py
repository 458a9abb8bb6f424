"""A group that waits for requests in vain is named, and a failure records whom clients asked."""

import json
import warnings

import pytest
from shell import in_process

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.search import Failure
from paxos_des.search.failures.edits import checksum_of
from paxos_des.testing import UntestedWarning


class Front(Node):
    def on_request(self, request):
        self.reply(request)


class Forwards(Node):
    def on_request(self, request):
        self.send("back-0", request)


class Back(Node):
    def on_start(self):
        self.start_process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            self.reply(request)


def test_a_group_that_waits_for_a_request_in_vain_is_named():
    scenario = Scenario(protocol={"front": Front, "back": Back}, requests=2)

    with pytest.warns(UntestedWarning, match="in back has no effect.*clients_ask=front,back"):
        simulate(scenario, seed=0)
    with warnings.catch_warnings(action="error"):
        assert simulate(scenario.replace(clients_ask="front,back"), seed=0).ok
        assert simulate(scenario.replace(protocol={"front": Forwards, "back": Back}), seed=0).ok


class Relay(Node):
    def run(self):
        while True:
            _, message = yield self.receive()
            self.learned(0, self.name)  # the bug
            self.send("back-0", message)


class Store(Node):
    def run(self):
        while True:
            _, message = yield self.receive()
            self.learned(0, message)


class Copies(Node):
    def run(self):
        while True:
            _, request = yield self.receive(Request)
            self.send("back-0", request.number)


def test_a_failure_records_the_group_that_clients_asked():
    scenario = Scenario(protocol={"front": Copies, "back": Store}, clients=1, requests=2)
    scenario = scenario.replace(clients=1, nodes={"front": 1, "back": 1}, max_in_flight=2)

    saved = Failure.of(scenario, (), "stable-history").to_dict()

    assert saved["scenario"]["clients_ask"] == "front"


@pytest.mark.parametrize("asked", ["front", "back,front"])
def test_files_without_clients_ask_get_the_groups_of_their_run(asked, tmp_path):
    keys = {"nodes": {"back": 1, "front": 2}, "requests": 6, "clients_ask": asked}
    scenario = Scenario(protocol={"back": Back, "front": Relay}, **keys)
    failure = Failure.of(scenario, (), "agreement")
    document = failure.to_dict()
    del document["scenario"]["clients_ask"]
    document["checksum"] = checksum_of(document)
    simulate(scenario).trace.save(path := tmp_path / "trace.jsonl")
    first, _, events = path.read_text().partition("\n")
    header = json.loads(first)
    del header["scenario"]["clients_ask"]
    path.write_text(f"{json.dumps(header)}\n{events}")

    loaded = Failure.from_dict(document, "old", trust=True)

    assert (loaded.scenario.clients_ask, loaded.replay().digest) == (asked, failure.digest)
    assert in_process("show", str(path), "--step", "1", "--trust")[0] == 0
