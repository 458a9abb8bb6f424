"""An exception from outside is no finding: it reaches the caller, whatever code it interrupts."""

import _thread
import asyncio
import bdb
import gc
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest
from hypothesis import Phase, given, settings
from shell import in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.hosting.isolation.process_settings import SETTINGS
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.scenario.user_code import hash_of
from paxos_des.search.exploring.exploration import explore
from paxos_des.search.failures import Failure
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sweep import sweep
from paxos_des.testing import LiveCluster, assert_safe, runs

pytestmark = [
    pytest.mark.skipif(not hasattr(signal, "SIGUSR1"), reason="needs signals of POSIX"),
]


class Trigger:
    """Calls `action` at one call of `pull`."""

    left, action = -1, None

    @classmethod
    def pull(cls):
        cls.left -= 1
        if cls.left == 0:
            cls.action()


class OwnError(BaseException):
    pass


def raises(error, *_):
    raise error


@pytest.fixture
def arm():
    """Return a function that has a signal handler called at a pull of the trigger."""
    before, clock = signal.getsignal(signal.SIGUSR1), time.time
    on_interrupt = signal.getsignal(signal.SIGINT)  # a job in the background ignores it

    def arm(handler, after=1):
        if isinstance(handler, BaseException):
            handler = partial(raises, handler)
        signal.signal(signal.SIGUSR1, handler)
        Trigger.left, Trigger.action = after, partial(_thread.interrupt_main, signal.SIGUSR1)
        return handler

    yield arm
    Trigger.left = -1
    signal.signal(signal.SIGUSR1, before)
    assert time.time is clock
    assert gc.isenabled()
    assert signal.getsignal(signal.SIGINT) is on_interrupt


class Plain(Node):
    def on_request(self, request):
        Trigger.pull()
        self.reply(request)


class Catches(Node):
    def on_request(self, request):
        with suppress(BaseException):
            Trigger.pull()
        self.reply(request)


class Wraps(Node):
    def on_request(self, request):
        try:
            Trigger.pull()
        except BaseException as error:
            raise KeyError(request) from error
        self.reply(request)


class Runs(Node):
    def run(self):
        while True:
            _, request = yield self.receive()
            Trigger.pull()
            self.reply(request)


class Sleeps(Node):
    def on_request(self, request):
        self.start_process(self.answer(request))

    def answer(self, request):
        yield self.sleep(0.001)
        Trigger.pull()
        self.reply(request)


class Watched(Node):
    invariants = (lambda _: Trigger.pull(),)

    def on_request(self, request):
        self.reply(request)


class Modelled(Node):
    @staticmethod
    def model(state, _):
        Trigger.pull()
        return state, None

    def on_request(self, request):
        self.reply(request)


class Role(Acceptor):
    def on_message(self, sender, message):
        Trigger.pull()
        super().on_message(sender, message)


class Hosted(Program):
    packages = ()

    def main(self):
        pass

    async def on_request(self, request):
        await asyncio.gather(self.work(), return_exceptions=False)
        self.reply(request)

    async def work(self):
        await asyncio.sleep(0.001)
        Trigger.pull()


class CleansUp(Hosted):
    async def main(self):
        try:
            await asyncio.Event().wait()
        finally:
            Trigger.pull()

    async def work(self):
        pass


PLACES = [Plain, Wraps, Runs, Sleeps, Watched, Modelled, Role, Hosted, CleansUp]
ERRORS = [SystemExit, TimeoutError, OwnError, AssertionError, pytest.fail.Exception]


def scenario_of(kind):
    keys = {"nodes": 1} if kind is CleansUp else {}  # others would end in a later test
    return Scenario(protocol=kind, requests=2, **keys)


@pytest.mark.parametrize("kind", [*PLACES, Catches])
@pytest.mark.parametrize("error_type", ERRORS)
def test_the_exception_of_a_signal_handler_reaches_the_caller(arm, kind, error_type):
    error = error_type("stop")
    handler = arm(error)
    with pytest.raises(error_type) as raised:
        simulate(scenario_of(kind))
    assert raised.value is error
    assert signal.getsignal(signal.SIGUSR1) is handler
    assert simulate(scenario_of(kind)).verdict == "ok"


@pytest.mark.parametrize("kind", PLACES)
@pytest.mark.parametrize("error_type", [bdb.BdbQuit, pytest.exit.Exception])
def test_quitting_a_debugger_reaches_the_caller(arm, kind, error_type):
    arm(signal.SIG_IGN)
    Trigger.action = partial(raises, error_type())
    with pytest.raises(error_type):
        simulate(scenario_of(kind))


@pytest.mark.parametrize("kind", [Plain, Runs, Sleeps, Watched, Role, Hosted])
@pytest.mark.parametrize("action", [sys.exit, pytest.fail, partial(raises, TimeoutError())])
def test_the_same_exception_of_a_node_is_a_finding(arm, kind, action):
    arm(partial(raises, OwnError()))
    Trigger.action = action
    run = simulate(scenario_of(kind), record="nothing")
    assert run.verdict == "violated" or run.tolerated


def test_a_finding_stays_one_while_the_caller_handles_a_timeout(arm):
    arm(TimeoutError())
    try:
        Trigger.pull()
    except TimeoutError:
        Trigger.left, Trigger.action = 1, sys.exit
        verdict = simulate(scenario_of(Plain)).verdict
    assert verdict == "violated"


def deletes_arguments(number, frame):
    del number, frame
    raise TimeoutError


def resets_itself(number, _):
    signal.signal(number, signal.SIG_IGN)
    raise TimeoutError


class Handler:
    def __call__(self, number, frame):
        del number, frame
        raise TimeoutError


@pytest.mark.parametrize("handler", [deletes_arguments, resets_itself, Handler(), TimeoutError()])
def test_any_handler_stops_the_built_in_protocol(arm, monkeypatch, handler):
    monkeypatch.setattr(Acceptor, "_on_accept", lambda *_: Trigger.pull())
    arm(handler)
    with pytest.raises(TimeoutError):
        simulate(Scenario(requests=1))


@pytest.mark.parametrize("kind", [Plain, Hosted])
def test_a_handler_that_returns_is_no_part_of_the_run(arm, capsys, kind):
    digest, seen = simulate(scenario_of(kind)).digest, []
    arm(lambda *_: (seen.append(os.getpid()), time.time(), print("noted")))  # noqa: T201
    assert simulate(scenario_of(kind)).digest == digest
    assert (seen, capsys.readouterr().out) == ([os.getpid()], "noted\n")


def test_a_signal_while_the_guard_is_set_up_leaves_nothing_replaced(arm, monkeypatch):
    monkeypatch.setattr("logging.setLogRecordFactory", lambda _: Trigger.pull())
    for after in (1, 2):  # when it begins, and when it ends
        stream = sys.stdout
        arm(TimeoutError(), after)
        with pytest.raises(TimeoutError):
            simulate(scenario_of(Plain))
        assert sys.stdout is stream


def test_a_run_does_not_begin_if_a_node_catches_the_exception_as_it_starts(arm):
    fired = []

    class CatchesAtStart(Node):
        def on_start(self):
            self.set_timer("later", 0.001)
            with suppress(BaseException):
                Trigger.pull()

        def on_timer(self, _):
            fired.append(self.name)

    arm(TimeoutError())
    with pytest.raises(TimeoutError):
        simulate(Scenario(protocol=CatchesAtStart, requests=0))
    assert not fired


def pull_before(monkeypatch, step):
    real = getattr(SETTINGS, step)
    monkeypatch.setattr(SETTINGS, step, lambda *arguments: (Trigger.pull(), real(*arguments))[1])


@pytest.mark.parametrize("step", ["save", "restore"])
def test_a_signal_while_the_process_is_changed_leaves_it_as_it_was(arm, monkeypatch, step):
    class Changes(Program):
        packages = ()

        def main(self):
            os.environ["SET_BY_A_NODE"] = "yes"

    pull_before(monkeypatch, step)
    arm(TimeoutError())
    with pytest.raises(TimeoutError):
        simulate(Scenario(protocol=Changes, requests=0, horizon="1ms"))
    assert "SET_BY_A_NODE" not in os.environ


@pytest.mark.parametrize("step", ["save", "restore"])
def test_a_signal_in_a_late_cleanup_leaves_the_process_as_it_was(arm, monkeypatch, step):
    live, lost = LiveCluster(Scenario(protocol=Hosted, nodes=1, requests=0)), []
    live.advance(1)
    pull_before(monkeypatch, step)
    monkeypatch.setattr(sys, "unraisablehook", lambda one: lost.append(one.exc_type))
    arm(TimeoutError())
    del live
    gc.collect()
    assert lost == [TimeoutError]  # as from any `__del__`


def test_a_handler_has_the_real_clock_while_ended_nodes_are_freed(arm, monkeypatch):
    monkeypatch.setattr("paxos_des.hosting.process.FREE_EVERY", 0)
    monkeypatch.setattr("paxos_des.hosting.process.GROWTH", 0)
    monkeypatch.setattr("paxos_des.hosting.process.free_remains", Trigger.pull)
    seen = []
    arm(lambda *_: seen.append(time.time()))
    assert simulate(scenario_of(Hosted)).verdict == "ok"
    assert len(seen) == 1


class Fails(Plain):
    def on_request(self, request):
        super().on_request(request)
        assert request.number < 1


SEARCHES = {
    "fuzz": (lambda _: fuzz(scenario_of(Plain), range(9)), 5),
    "shrink": (shrink, 5),
    "replay": (replay_failure, 1),
    "explore": (lambda _: explore(scenario_of(Plain)), 1),
    "explore a node that catches it": (lambda _: explore(scenario_of(Catches)), 1),
    "sweep": (lambda _: sweep({"drop": [0]}, scenario_of(Plain), replications=3, jobs=1), 3),
}


@pytest.mark.parametrize("name", SEARCHES)
def test_a_timeout_ends_a_search(arm, name):
    scenario = Scenario(protocol=Fails, requests=3)
    failure = Failure.of(scenario, simulate(scenario).schedule, "no-exceptions", {})
    search, after = SEARCHES[name]
    arm(TimeoutError(), after)
    with pytest.raises(TimeoutError):
        search(failure)
    assert Trigger.left == 0  # nothing ran afterwards


def test_a_timeout_ends_a_test_of_hypothesis(arm):
    @settings(database=None, derandomize=True, phases=[Phase.generate])
    @given(runs(scenario_of(Plain)))
    def is_safe(run):
        assert_safe(run)

    arm(OwnError(), 3)
    with pytest.raises(OwnError):
        is_safe()


def test_an_interrupted_cluster_does_not_go_on(arm):
    live = LiveCluster(scenario_of(Watched))
    arm(TimeoutError())
    with pytest.raises(TimeoutError):
        live.advance(1_000_000)
    assert not live.judge()
    with pytest.raises(InputError, match="interrupted"):
        live.advance(1)


def test_a_command_ends_as_interrupted(arm):
    arm(TimeoutError("too late"))
    code, _, complaint = in_process("run", "--protocol", f"{__name__}:Plain")
    assert (code, complaint) == (130, "paxos-des: interrupted: TimeoutError: too late\n")


STOPS = """
from paxos_des import Node

class Stop(Node):
    def on_request(self, request):
        breakpoint()
        self.reply(request)
"""


def test_quitting_pdb_ends_a_command(tmp_path):
    (tmp_path / "stop.py").write_text(STOPS)
    command = [sys.executable, "-m", "paxos_des", "run", "--protocol", "stop.py:Stop"]
    done = subprocess.run(
        command, cwd=tmp_path, input="q\n", capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stdout.count("(Pdb)")) == (130, 1)


CELL = """
import time
from paxos_des import Node, Scenario, simulate

class Slow(Node):
    def on_request(self, request):
        for _ in range(100_000_000):
            pass
        self.reply(request)

class Quick(Node):
    def on_request(self, request):
        self.reply(request)

class ReadsClock(Node):
    def on_request(self, request):
        self.reply(request, time.time())

for kind in (Slow, Quick, ReadsClock):
    run = simulate(Scenario(protocol=kind, requests=1, handler_cpu_limit="200ms"))
    print(run.first_violation.message if run.first_violation else run.verdict)
"""


@pytest.mark.extras
def test_the_guard_works_in_a_kernel_of_jupyter():
    from nbclient import NotebookClient  # noqa: PLC0415 - it takes long
    from nbformat.v4 import new_code_cell, new_notebook  # noqa: PLC0415

    notebook = new_notebook(cells=[new_code_cell(CELL)])
    NotebookClient(notebook, kernel_name="python3", timeout=120).execute()

    slow, quick, reads = "".join(one["text"] for one in notebook.cells[0].outputs).splitlines()
    assert "does not return within 200 ms" in slow
    assert "line 6, in on_request" in slow
    assert quick == "ok"
    assert "time.time gives another result" in reads


def test_a_timeout_is_not_taken_for_a_missing_file(arm):
    class Slow(type(Path())):
        def stat(self):
            Trigger.pull()

    arm(TimeoutError())
    with pytest.raises(TimeoutError):
        hash_of(Slow(__file__))


def test_an_interrupted_run_leaves_no_process_to_the_garbage_collector():
    loops = []

    def interrupt(_):
        loops.extend(
            one
            for one in gc.get_objects()
            if type(one).__name__ == "generator" and one.__name__ == "_run_loop" and one.gi_frame
        )
        raise KeyboardInterrupt

    gc.collect()
    scenario = Scenario(protocol="multi-paxos")
    with pytest.raises(KeyboardInterrupt):
        simulate(scenario, extend=lambda cluster: cluster.env.call_at(9, interrupt, 0))
    assert loops
    assert not any(one.gi_frame for one in loops)
