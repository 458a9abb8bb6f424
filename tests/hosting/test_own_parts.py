"""A node's log handlers, params and sockets behave as in a process of its own."""

import logging
import socket
import warnings

import pytest
from programs import results_of, scenario_of

from paxos_des import Program, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.search.fuzzing.fuzz import fuzz


class Audits(Program):
    packages = ()

    def main(self):
        self.seen, handler = [], logging.Handler()
        handler.emit = lambda record: self.seen.append(record.msg)
        logging.getLogger("audit").addHandler(handler)

    def on_request(self, request):
        self.seen.clear()
        logging.getLogger("audit").error({"by": self.name})
        assert self.seen == [{"by": self.name}]
        self.seen.clear()
        self.reply(request)

    def tick(self):
        assert not self.seen


@pytest.mark.lengthy
@pytest.mark.filterwarnings("ignore:no node ever reached another")
def test_a_handler_gets_the_records_of_its_node_as_they_were_made():
    scenario = scenario_of(Audits, nodes=2, requests=2, horizon="200ms")
    assert simulate(scenario, seed=0).verdict == "ok"
    assert not fuzz(scenario, seeds=range(1), jobs=1, shrink=False).violated


def test_a_param_that_only_a_thread_reads_has_an_effect():
    class Reads(Program):
        packages, threads, params = (), True, {"answer": 1}  # noqa: RUF012

        def on_request(self, request):
            self.reply(request, self.params["answer"])

    with warnings.catch_warnings(action="error"):
        assert simulate(scenario_of(Reads, requests=1, params={"answer": 2})).verdict == "ok"


def test_sending_until_the_buffer_is_full_is_unknown():
    def fill(_):
        with socket.create_server(("localhost", 7)), socket.socket() as one:
            one.connect(("localhost", 7))
            while True:
                one.send(bytes(2**22))

    with pytest.raises(NotSimulatedError, match="a send buffer that fills"):
        results_of(fill)
