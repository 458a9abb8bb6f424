"""A node's log handlers, params and sockets behave as in a process of its own."""

import asyncio
import codecs
import gc
import logging
import socket
import sys
import warnings
from contextlib import suppress
from dataclasses import dataclass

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


def test_a_library_can_set_up_its_standard_input():
    def main(_):
        sys.stdin.reconfigure(errors="replace")
        return sys.stdin.readable()

    assert results_of(main) == [True]


def test_a_program_redirects_a_client_and_emits_a_copy_of_an_event():
    @dataclass
    class Redirected:
        targets: list

    class Redirects(Program):
        packages = ()

        def on_request(self, request):
            self.emit(event := Redirected(["as emitted"]))
            event.targets.clear()
            self.redirect(request, self.name)

    run = simulate(scenario_of(Redirects, requests=1, horizon="100ms"), record="trace")
    trace = str([*run.trace])
    assert "as emitted" in trace
    assert "'Redirect'" in trace


def test_an_error_handler_of_codecs_ends_with_its_node():
    def main(_):
        codecs.register_error("of-a-node", lambda error: ("?", error.end))
        return "é".encode("ascii", "of-a-node")

    assert results_of(main) == [b"?"]
    with pytest.raises(LookupError, match="unknown error handler name"):
        "é".encode("ascii", "of-a-node")


def test_a_task_that_catches_everything_is_finalized_with_its_node():
    async def catch_all():
        while True:
            with suppress(BaseException):
                await asyncio.sleep(1)

    [task] = results_of(lambda _: asyncio.create_task(catch_all()))
    assert gc.is_finalized(task.get_coro())
