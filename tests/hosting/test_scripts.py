"""A script as a node, its standard input, and pipes."""

import fcntl
import io
import os
import select
import socket
import sys
from importlib import invalidate_caches
from itertools import count
from pathlib import Path
from textwrap import dedent

import pytest
from programs import outcome, results_of, scenario_of

from paxos_des import Program, simulate
from paxos_des.errors import ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink

NUMBERS = count()
CRASH = [{"at": "1s", "crash": "node-0", "duration": "1s"}]


@pytest.fixture
def run_source(tmp_path, monkeypatch):
    """Runs the `__main__` of a new package. Returns the run, and each life's list `found`."""
    monkeypatch.syspath_prepend(tmp_path)

    def run(source, *arguments, start=None, threads=True, **keys):
        (package := tmp_path / f"script{next(NUMBERS)}").mkdir()
        (package / "__init__.py").write_text("NAME = 'package'")
        (package / "__main__.py").write_text("import sys; found = []\n" + dedent(source))
        invalidate_caches()
        found = {}

        def main(node):
            if start is not None:
                return start(node, package.name)
            node.run_script(package.name, *(one or node.name for one in arguments))
            return node.script.found.append("returned")

        def look(nodes):
            found.update({id(one.script.found): one.script.found for one in nodes if one.script})

        members = {"packages": [package.name], "threads": threads, "invariants": [look]}
        kind = type("Script", (Program,), members | {"main": main})
        return simulate(scenario_of(kind, **keys)), [*found.values()]

    return run


def test_each_life_has_its_own_arguments_and_main_module(run_source):
    source = """
        import argparse, pickle, time
        from . import NAME
        class State: pass
        if __name__ == "__main__":
            time.sleep(0.1)
            import colorsys, __main__
            parser = argparse.ArgumentParser()
            parser.add_argument("words", nargs="*")
            found += parser.parse_args().words
            found += NAME, type(pickle.loads(pickle.dumps(State()))) is State is __main__.State
    """
    before = sys.argv, sys.modules["__main__"], sys.stdin
    run, found = run_source(source, "", 80, Path("a"), nodes=2, faults=CRASH)
    assert run.verdict == "ok"
    assert found == [[f"node-{at}", "80", "a", "package", True, "returned"] for at in (0, 1, 0)]
    assert before == (sys.argv, sys.modules["__main__"], sys.stdin)


@pytest.mark.parametrize("end", ["pass", "sys.exit()", "sys.exit(0)"])
def test_the_process_ends_with_its_last_thread_that_is_no_daemon(run_source, end):
    source = f"""
        import socket, threading, time
        def count(name, times):
            for _ in range(times):
                time.sleep(0.4)
                found.append(name)
        if sys.argv[1] == "node-0":
            server = socket.create_server(("", 80))
            threading.Thread(target=count, args=["daemon", 9], daemon=True).start()
            threading.Timer(0.5, count, ["other", 1]).start()
            {end}
        else:
            for _ in range(2):
                time.sleep(0.6)
                found.append(socket.socket().connect_ex(("node-0", 80)) == 0)
    """
    run, found = run_source(source, "", nodes=2)
    assert run.verdict == "ok"
    assert found == [["returned", "daemon", "daemon", "other"], [True, False, "returned"]]


@pytest.mark.parametrize("threads", [False, True])
def test_another_exit_is_a_violation(run_source, threads):
    run, _ = run_source("sys.exit('the log is corrupt')", threads=threads)
    assert run.first_violation.check == "no-exceptions"
    assert "SystemExit: the log is corrupt" in run.first_violation.message


@pytest.mark.parametrize(
    ("source", "complaint"),
    [
        ("import argparse; argparse.ArgumentParser().parse_args()", "unrecognized arguments: -x"),
        ("import click; click.command('run')(lambda: None)()", "No such option"),
        ("sys.exit('Usage: run PORT')", "Usage: run PORT"),
        ("sys.exit(2)", "it exits with status 2 at once"),
    ],
)
def test_wrong_arguments_are_a_mistake_of_the_adapter(run_source, source, complaint):
    with pytest.raises(ScenarioError, match=rf"refuses the arguments \['-x'\]: {complaint}"):
        run_source(source, "-x")


async def in_coroutine(node, name):
    node.run_script(name)


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        (lambda node, name: node.run_script(f"{name}.py"), "the name of a module"),
        (lambda node, name: node.run_script(f"{name} --port 80"), "the name of a module"),
        (lambda node, _: node.run_script(None), "the name of a module"),
        (lambda node, _: node.run_script("json.tool"), "a module that is in `packages`"),
        (lambda node, name: node.run_script(f"{name}.missing"), "a module, or a package with"),
        (lambda node, name: node.run_script(f"{name}.__main__.x"), "a module, or a package with"),
        (lambda node, name: node.run_script(name, ["-x"]), "a text, number or path"),
        (lambda node, name: [node.run_script(name) for _ in "12"], "one call"),
        (in_coroutine, "a call in `def main`"),
    ],
)
def test_a_wrong_call_gets_a_sentence(run_source, start, expected):
    with pytest.raises(ScenarioError, match=rf"Script\.run_script: expected {expected}"):
        run_source("", start=start)


@pytest.mark.parametrize(
    "read",
    [
        "input('> ')",
        "list(sys.stdin)",
        "sys.__stdin__.buffer.readline()",
        "import signal; signal.pause()",
        "import select; select.select([sys.stdin], [], [])",
        "import cmd; cmd.Cmd().cmdloop()",
    ],
)
def test_a_wait_for_input_or_a_signal_lasts_for_good(run_source, read):
    timer = "import threading; threading.Timer(1, found.append, ['goes on']).start()"
    run, found = run_source(f"{timer}\n{read}")
    assert (run.verdict, found) == ("ok", [["goes on"]])
    assert "set threads = True" in run_source(read, threads=False)[0].gap


def test_a_script_of_asyncio_needs_no_threads(run_source):
    source = """
        import asyncio
        async def main():
            found.append(await asyncio.sleep(0.5, sys.argv[1]))
            sys.exit(0)
        asyncio.run(main())
    """
    run, found = run_source(source, "", threads=False, nodes=2, faults=CRASH)
    assert (run.verdict, found) == ("ok", [[f"node-{at}", "returned"] for at in (0, 1, 0)])


def test_only_a_debugger_reads_the_real_input(run_source, monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.StringIO("!found.append(42)\ncontinue\nmine\n"))
    tracer = sys.gettrace()
    run, found = run_source("import pdb; pdb.Pdb(readrc=False).set_trace()\ninput()")
    sys.settrace(tracer)
    assert (run.verdict, found, sys.stdin.read()) == ("ok", [[42]], "mine\n")


def test_an_adapter_can_type_for_its_node(run_source):
    def start(node, name):
        sys.stdin = io.StringIO(f"{node.name}\n")
        node.run_script(name)

    _, found = run_source("import time; time.sleep(1); found += [input()]", start=start, nodes=2)
    assert found == [["node-0"], ["node-1"]]


def use_pipes(_):
    reader, writer = os.pipe()
    fcntl.fcntl(reader, fcntl.F_SETFL, fcntl.fcntl(reader, fcntl.F_GETFL) | os.O_NONBLOCK)
    found = [os.get_blocking(reader), os.get_blocking(writer), outcome(os.read, reader, 1)]
    found += outcome(os.read, writer, 1), outcome(os.write, reader, b"x"), os.write(writer, b"ab")
    found += select.select([reader], [], [], 0)[0] == [reader], os.read(reader, 1), os.close(writer)
    found += os.read(reader, 9), os.read(reader, 9), os.close(reader), outcome(os.read, reader, 1)
    reader, writer = os.pipe()
    found += os.close(reader), outcome(os.write, writer, b"x"), os.close(writer)
    for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
        left, right = socket.socketpair(type=kind)
        with left, right:
            found += left.send(b"a"), left.send(b"b"), right.recv(9)
            if kind == socket.SOCK_STREAM:
                found += right.close(), left.recv(1), outcome(left.send, b"c")
    return found


def test_pipes_and_pairs_of_sockets_are_like_real_ones():
    assert results_of(use_pipes) == [use_pipes(None)]


def test_a_pipe_wakes_a_thread(run_source):
    source = """
        import os, threading
        reader, writer = os.pipe()
        threading.Timer(1, os.write, [writer, b"wake"]).start()
        found.append(os.read(reader, 9))
    """
    assert run_source(source)[1] == [[b"wake", "returned"]]


class Masters(Program):
    packages = ("chosen_master",)
    params = {"fixed": False}  # noqa: RUF012
    threads = shares_localhost = True

    def main(self):
        ports = [8000 + self.nodes.index(node) for node in (self.name, *self.peers)]
        self.run_script("chosen_master", *ports, *["--fixed"] * self.params["fixed"])

    def tick(self):
        while self.script.won:
            self.learned(self.script.won.pop(), self.name)


def test_a_race_in_a_script_is_found_and_shrunk_and_its_twin_passes(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).with_name("guests"))
    scenario = scenario_of(Masters, nodes=3, horizon="500ms")
    run = next(one for seed in range(300) if (one := simulate(scenario, seed=seed)).first_violation)
    failure = Failure.of(scenario, run.schedule, "agreement", {})
    assert len(failure.schedule) > 3
    small = shrink(failure).failure
    assert len(small.schedule) == 1
    assert small.replay().first_violation.check == "agreement"
    twin = scenario.replace(params={"fixed": True})
    assert simulate(twin, schedule=run.schedule).verdict == "ok"
    assert {simulate(twin, seed=seed).verdict for seed in range(10)} == {"ok"}


@pytest.mark.parametrize("threads", [False, True])
def test_a_script_has_no_event_loop_until_it_sets_one(run_source, threads):
    source = """
        import asyncio
        try:
            asyncio.get_event_loop()
        except RuntimeError:
            found.append("none")
        asyncio.set_event_loop(asyncio.new_event_loop())
        found.append(asyncio.get_event_loop().run_until_complete(asyncio.sleep(0.1, "ran")))
    """
    run, found = run_source(source, threads=threads)

    assert (run.first_violation, found) == (None, [["none", "ran", "returned"]])
