"""What an "ok" does not tell is reported: nodes without contact, and logged exceptions."""

import asyncio
import json
import logging
import socket
import traceback
import warnings
from contextlib import suppress
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from programs import scenario_of
from shell import in_process

from paxos_des import Node, Program, simulate
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.testing import UntestedWarning, assert_safe, runs

NONE = "no node ever reached another"
LOG = logging.getLogger("test_empty_ok")


class Greeter(Program):
    packages = ()
    params = {"bind": "0.0.0.0", "host": "", "port": 7, "udp": False}  # noqa: S104, RUF012

    async def main(self):
        params, loop = self.params, asyncio.get_running_loop()
        here = params["bind"], 7
        there = params["host"] or self.nodes[self.nodes.index(self.name) - 1]
        if params["udp"]:
            link, _ = await loop.create_datagram_endpoint(asyncio.DatagramProtocol, here)
            link.sendto(b"hello", (there, params["port"]))
        else:
            await loop.create_server(asyncio.Protocol, *here)
            with suppress(ConnectionError):
                await loop.create_connection(asyncio.Protocol, there, params["port"])
        LOG.error("as if it had failed", exc_info=KeyError())


def never(_):
    raise AssertionError


def test_the_cause_is_named_also_if_a_deadline_was_missed():
    kind = type("Waiting", (Greeter,), {"eventually": (never,)})
    keys = {"nodes": 2, "params": {"bind": "localhost"}, "liveness_deadline": "1s"}
    run = simulate(scenario_of(kind, **keys))
    assert run.verdict == "violated"
    assert "only as localhost" in run.no_contact


def greeting(nodes=2, **params):
    return scenario_of(Greeter, nodes=nodes, params=params, horizon="1s")


@pytest.mark.parametrize("udp", [False, True])
@pytest.mark.parametrize(
    ("mistake", "cause"),
    [
        ({"host": "localhost"}, "use node names as hosts, or set shares_localhost = True"),
        ({"host": "127.0.0.1", "port": 8}, "use node names as hosts"),
        ({"port": 8}, "nothing listens, such as port 8 of node-"),
        ({"bind": "localhost"}, "listens on port 7 only as localhost"),
    ],
)
def test_a_wrong_address_is_named_as_the_cause(udp, mistake, cause):
    run = simulate(greeting(udp=udp, **mistake))
    assert run.no_contact.startswith(NONE)
    assert cause in run.no_contact
    assert simulate(greeting(udp=udp)).no_contact is None


def test_one_node_needs_no_contact():
    assert simulate(greeting(nodes=1, host="localhost")).no_contact is None


def test_packets_that_do_not_arrive_are_no_contact():
    lost = greeting(udp=True).replace(transport="datagram", drop=1.0)
    assert "nothing that they sent has arrived" in simulate(lost).no_contact


class Hello(NamedTuple):
    pass


@pytest.mark.parametrize("strategy", ["random-delays", "pct"])
@pytest.mark.parametrize("to_peers", [False, True])
def test_plain_nodes_have_contact_if_they_send_to_another(strategy, to_peers):
    class Talker(Node):
        def on_start(self):
            self.send(self.peers if to_peers else self.name, Hello())

        def on_message(self, sender, message):
            pass

    scenario = scenario_of(Talker, nodes=2, transport="datagram")
    report = fuzz(scenario, range(3), strategy=strategy, jobs=1)
    assert (report.no_contact is None, report.failure_bound < 1) == (to_peers, to_peers)


def test_a_search_without_contact_warns_and_claims_no_bound():
    with pytest.warns(UntestedWarning, match="use node names"):
        report = fuzz(greeting(host="localhost"), range(2), strategy="random-delays", jobs=1)
    assert report.failure_bound == 1


@pytest.mark.usefixtures("no_fresh_process")
def test_the_commands_have_the_rows_also_with_jobs_and_a_journal(tmp_path):
    options = "--protocol", greeting().protocol, "--set", "transport=ordered"
    options += "--set", "nemesis=none", "--set", "horizon=1s", "--set", "params.port=8"
    assert f"no contact   {NONE}" in in_process("run", *options)[1]
    search = "fuzz", *options, "--strategy", "random-delays", "--out", str(tmp_path)
    for seeds, jobs in ((6, 2), (4, 1), (8, 1)):
        _, said, errors = in_process(*search, "--seeds", f"0:{seeds}", f"--jobs={jobs}")
        assert NONE in said
        assert NONE not in errors
        assert "probability" not in said
        assert f" {3 * seeds} KeyError (test_empty_ok.py" in said
    document = json.loads(in_process(*search, "--seeds", "0:8", "--jobs=1", "--json")[1])
    assert document["confidence"]["failure_probability_max"] is None


@pytest.mark.parametrize(("host", "count"), [("localhost", 2), ("", 0)])
def test_assertions_warn_once_for_a_run_or_a_test(host, count):
    @settings(max_examples=3)
    @given(runs(greeting(host=host)))
    def test(run):
        assert_safe(run)

    with warnings.catch_warnings(record=True, action="always") as found:
        assert_safe(simulate(greeting(host=host)))
        test()
    assert sum(NONE in str(one.message) for one in found) == count


def fail():
    raise KeyError


def in_callback(handler):
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(handler)
    loop.call_soon(fail)


WAYS = {
    "exception": lambda _: LOG.exception("failed"),  # noqa: LOG004 - its caller handles one
    "exc_info": lambda error: LOG.debug("failed", exc_info=error),
    "tuple": lambda error: LOG.log(25, "", exc_info=(KeyError, error, error.__traceback__)),
    "argument": lambda error: LOG.warning("failed: %r", error),
    "adapter": lambda _: logging.LoggerAdapter(LOG).exception("failed"),
    "print_exc": lambda _: traceback.print_exc(),
    "format_exc": lambda _: LOG.error(traceback.format_exc()),
    "future": lambda error: asyncio.Future().set_exception(error),
    "silent handler": lambda _: in_callback(lambda *_: None),
    "handler": lambda _: in_callback(lambda _, it: LOG.error("", exc_info=it["exception"])),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_logged_exception_counts_once_at_any_level(way, monkeypatch, request):
    class Catcher(Program):
        packages = ()

        def main(self):
            LOG.error("no exception")
            try:
                fail()
            except KeyError as error:
                LOG.info("no exception either")
                WAYS[way](error)

    monkeypatch.setattr(LOG, "propagate", False)
    monkeypatch.setattr(LOG, "handlers", [logging.StreamHandler()])
    request.addfinalizer(lambda: LOG.setLevel(logging.NOTSET))
    found, method = [], logging.Logger.isEnabledFor
    for level in (logging.DEBUG, logging.CRITICAL):
        LOG.setLevel(level)
        found.append(simulate(scenario_of(Catcher)))
    what = f"KeyError (test_empty_ok.py, line {fail.__code__.co_firstlineno + 1}, in fail)"
    assert [(run.verdict, run.logged, run.tolerated) for run in found] == [
        ("ok", {what: 1}, {})
    ] * 2
    assert found[0].digest == found[1].digest
    assert logging.Logger.isEnabledFor is method


def test_an_error_that_is_logged_in_an_except_clause_counts():
    class Catcher(Program):
        packages = ()

        def main(self):
            try:
                fail()
            except KeyError as error:
                LOG.error(f"failed: {error}")  # noqa: G004, TRY400 - as libraries do

    assert list(simulate(scenario_of(Catcher)).logged.values()) == [1]


def test_a_handler_that_keeps_records_does_not_keep_a_socket_open(caplog):
    def connect():
        link = socket.socket()
        link.settimeout(0)
        link.connect(("node-1", 7))

    class Dropper(Program):
        packages = ()

        def main(self):
            self.server = socket.create_server(("", 7))
            try:
                connect()
            except OSError:
                LOG.info("%s is busy", self.name, exc_info=True)

    digests = set()
    for level in (logging.ERROR, logging.INFO):
        caplog.set_level(level)
        digests.add(simulate(scenario_of(Dropper, nodes=2)).digest)
    assert len(digests) == 1
    assert "node-0 is busy" in caplog.messages[0]
    assert "BlockingIOError" in caplog.records[0].exc_text


def test_the_exception_of_an_aiohttp_handler_is_listed():
    aiohttp = pytest.importorskip("aiohttp", reason="it is not a dependency")
    web = pytest.importorskip("aiohttp.web", reason="likewise")

    class Server(Program):
        packages = ()

        async def main(self):
            async def handle(_):
                fail()

            await asyncio.get_running_loop().create_server(web.Server(handle), "localhost", 80)
            async with aiohttp.ClientSession() as session, session.get("http://localhost") as got:
                assert got.status == 500

    run = simulate(scenario_of(Server))
    assert run.verdict == "ok"
    assert [(what[-8:], count) for what, count in run.logged.items()] == [("in fail)", 1)]
