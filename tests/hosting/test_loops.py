"""A library may use executors and control its loops, without any setting."""

# ruff: noqa: PLC0415 - an adapter imports its library inside the methods

import ast
import asyncio
import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor
from importlib import import_module, invalidate_caches
from pathlib import Path

import pytest
from programs import scenario_of

from paxos_des import Program, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.describe import describe

GUESTS = Path(__file__).parent / "guests"
CRASH = {"at": "500ms", "crash": "node-0", "duration": "100ms"}
ASKING = {"requests": 4, "clients": 2, "stop_when": "answered", "request_timeout": "2s"}


def program(main=Program.main, **members):
    return type("Host", (Program,), {"packages": (), "main": main} | members)


@pytest.fixture(scope="module")
def real_results():
    command = [sys.executable, GUESTS / "loop_programs.py"]
    return ast.literal_eval(subprocess.check_output(command, text=True))  # noqa: S603


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("members", [{}, {"shuffles_tasks": True}, {"threads": True}], ids=str)
@pytest.mark.filterwarnings("ignore:.*shuffles_tasks has no effect")
def test_programs_give_the_same_results_as_in_plain_python(real_results, monkeypatch, members):
    monkeypatch.syspath_prepend(GUESTS)
    for name, expected in real_results.items():
        for seed in range(3):
            found = []

            def main(_, name=name, found=found):
                found.append(import_module("loop_programs").PROGRAMS[name]())

            kind = program(main, packages=["loop_programs"], **members)
            run = simulate(scenario_of(kind), seed=seed)
            assert (name, run.gap, run.first_violation, found) == (name, None, None, [expected])


# Who runs the loop.


async def echo(reader, writer):
    writer.write(await reader.readline())
    writer.close()


async def listen(node):
    node.loop = asyncio.get_running_loop()
    await asyncio.sleep(0.001)
    return await asyncio.start_server(echo, port=7000)


async def serve(node):
    await (await listen(node)).serve_forever()


async def ask(node, request):
    await asyncio.sleep(0.1)
    reader, writer = await asyncio.open_connection(node.peers[0], 7000)
    writer.write(b"hello\n")
    node.reply(request, (await reader.read()).decode())
    writer.close()


def forever(node):
    asyncio.set_event_loop(loop := asyncio.new_event_loop())
    node.task = asyncio.ensure_future(serve(node))
    loop.run_forever()


def after_another_loop(node):
    asyncio.run(asyncio.sleep(0))
    asyncio.new_event_loop().run_until_complete(listen(node))


def only_set(node):
    asyncio.set_event_loop(asyncio.new_event_loop())
    node.task = asyncio.ensure_future(serve(node))


async def on_same_loop(node, request):
    await asyncio.sleep(0)
    assert asyncio.get_running_loop() is node.loop
    await ask(node, request)


MAINS = {
    "complete": lambda node: asyncio.get_event_loop().run_until_complete(listen(node)),
    "run": lambda node: asyncio.run(serve(node)),
    "forever": forever,
    "second": after_another_loop,
    "set": only_set,
    "async": serve,
}
HANDLERS = {
    "async": on_same_loop,
    "complete": lambda *both: asyncio.get_event_loop().run_until_complete(on_same_loop(*both)),
    "run": lambda *both: asyncio.run(ask(*both)),
    "task": lambda *both: asyncio.create_task(on_same_loop(*both)),
}


def assert_all_answered(kind):
    found = []

    class Recording(kind):
        def reply(self, request, result):
            found.append(result)
            super().reply(request, result)

    run = simulate(scenario_of(Recording, nodes=2, **ASKING), seed=1, ignore="hidden-state")
    assert (run.gap, run.first_violation, run.verdict) == (None, None, "ok")
    assert found == ["hello\n"] * 4


@pytest.mark.parametrize("main", MAINS)
@pytest.mark.parametrize("handler", HANDLERS)
def test_a_server_keeps_serving_however_it_was_started(main, handler):
    assert_all_answered(program(MAINS[main], on_request=HANDLERS[handler]))


def in_own_thread(node):
    loop = asyncio.new_event_loop()
    loop.run_until_complete(listen(node))
    threading.Thread(target=loop.run_forever).start()


def from_thread(node, request):
    asyncio.run_coroutine_threadsafe(on_same_loop(node, request), node.loop).result()


@pytest.mark.parametrize("main", [in_own_thread, *MAINS.values()], ids=["thread", *MAINS])
@pytest.mark.parametrize("handler", [on_same_loop, from_thread, HANDLERS["run"]])
def test_likewise_with_threads(main, handler):
    assert_all_answered(program(main, on_request=handler, threads=True))


@pytest.fixture
def library(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)

    def write(source):
        (tmp_path / "guest.py").write_text(source)
        invalidate_caches()

    return write


AT_IMPORT = """
import asyncio
async def echo(reader, writer):
    writer.write(await reader.readline())
    writer.close()
loop = asyncio.get_event_loop()
loop.run_until_complete(asyncio.sleep(0.05))
server = loop.run_until_complete(asyncio.start_server(echo, port=7000))
"""


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("threads", [False, True])
@pytest.mark.parametrize("end", ["", "loop.run_forever()"])
def test_a_module_runs_the_loop_when_it_is_imported(library, is_async, threads, end):
    async def main(_):
        task, loop = asyncio.current_task(), import_module("guest").loop
        assert (asyncio.current_task(), asyncio.get_running_loop()) == (task, loop)
        await asyncio.sleep(1)

    async def on_request(node, request):
        assert import_module("guest").server.is_serving()
        await ask(node, request)

    library(AT_IMPORT + end)
    start = main if is_async else lambda _: import_module("guest")
    assert_all_answered(program(start, on_request=on_request, packages=["guest"], threads=threads))


def test_plain_requests_that_wait_come_one_after_another():
    found = []

    def on_request(node, request):
        found.append("start")
        found.append(asyncio.run(asyncio.sleep(0.2, "end")))
        node.reply(request)

    assert simulate(scenario_of(program(on_request=on_request), **ASKING)).verdict == "ok"
    assert found == ["start", "end"] * 4


def test_a_loop_that_was_stopped_runs_no_further():
    found = []

    async def main(_):
        asyncio.get_running_loop().call_later(0.25, asyncio.get_running_loop().stop)
        while True:
            found.append(await asyncio.sleep(0.1))

    assert simulate(scenario_of(program(main))).first_violation is None
    assert len(found) == 2


class OwnLoop(asyncio.SelectorEventLoop):
    pass


async def in_processes(_):
    await asyncio.get_running_loop().run_in_executor(ProcessPoolExecutor(), int)


@pytest.mark.parametrize(
    ("main", "words"),
    [
        (in_processes, "not simulated"),
        (lambda _: OwnLoop(), "uses its own class of event loop"),
        (lambda _: threading.Thread(target=int).start(), "uses a thread"),
        (lambda _: time.sleep(1), "time.sleep"),
    ],
)
def test_what_is_not_simulated_is_unknown(main, words):
    run = simulate(scenario_of(program(main)))
    assert run.verdict == "unknown"
    assert words in run.gap


# Verdicts.


@pytest.mark.parametrize(("error", "verdict"), [(KeyError, "violated"), (TimeoutError, "ok")])
@pytest.mark.parametrize("where", ["first", "second", "job"])
def test_tasks_are_judged_alike_on_every_loop(where, error, verdict):
    async def fail():
        raise error

    async def start():
        await asyncio.sleep(0.1, asyncio.create_task(fail()))

    mains = {
        "first": lambda _: start(),
        "second": lambda _: asyncio.run(start()),
        "job": lambda _: asyncio.to_thread(asyncio.run, start()),
    }
    assert simulate(scenario_of(program(mains[where]))).verdict == verdict


def test_the_exception_of_a_job_that_nobody_awaits_is_listed():
    async def main(_):
        asyncio.get_running_loop().run_in_executor(None, {}.pop, 1)

    run = simulate(scenario_of(program(main)))
    assert run.verdict == "ok"
    assert "KeyError" in str(run.tolerated)


class Tickets(Program):
    """A request reads a counter, stores the next number in a job, and then counts."""

    packages = ()

    def main(self):
        self.count, self.lock = 0, asyncio.Lock()

    async def on_request(self, request):
        number = self.count
        await asyncio.to_thread(Path("count").write_text, str(number + 1))
        self.count = number + 1
        self.learned(number, f"{request.client}#{request.number}")
        self.reply(request)


class LockedTickets(Tickets):
    async def on_request(self, request):
        async with self.lock:
            await super().on_request(request)


def test_a_request_that_comes_during_a_job_is_found_and_its_twin_passes():
    keys = ASKING | {"delay": "uniform 1ms 5ms"}
    buggy, twin = scenario_of(Tickets, **keys), scenario_of(LockedTickets, **keys)
    run = next(run for seed in range(20) if (run := simulate(buggy, seed=seed)).verdict != "ok")
    assert simulate(buggy, schedule=run.schedule).digest == run.digest
    small = shrink(Failure.of(buggy, run.schedule, run.first_violation.check)).failure
    assert len(small.schedule) <= 2, [describe(one) for one in small.schedule]
    assert simulate(twin, schedule=run.schedule).verdict == "ok"
    assert all(simulate(twin, seed=seed).verdict == "ok" for seed in range(20))


def test_a_job_may_take_time():
    async def main(node):
        await asyncio.sleep(0.001)
        await asyncio.to_thread(abs, 1)
        assert node.now < 0.002

    scenario = scenario_of(program(main))
    assert simulate(scenario, schedule=()).verdict == "ok"
    run = next(run for seed in range(20) if (run := simulate(scenario, seed=seed)).verdict != "ok")
    assert any("job abs" in describe(one) for one in run.schedule)
    assert all(simulate(scenario.replace(stall_max="0s"), seed=n).verdict == "ok" for n in range(9))


CLEANS_UP = """
import asyncio, logging, os, time
def note():
    print("cleans up")
    logging.error("cleans up")
    open("cleaned", "w").close()
def job():
    try: time.sleep(9)
    finally: note()
async def work():
    try: await asyncio.to_thread(job)
    finally: note()
def main(found):
    found.append(os.listdir())
    try: asyncio.run(work())
    except BaseException: asyncio.run(work())
    finally: note()
"""


def test_after_a_crash_nothing_has_an_effect(library, capfd, caplog):
    library(CLEANS_UP)
    found, policy = [], asyncio.events._event_loop_policy
    hooks = sys.get_asyncgen_hooks()
    kind = program(lambda _: import_module("guest").main(found), packages=["guest"])
    assert simulate(scenario_of(kind, faults=[CRASH])).first_violation is None
    assert (found, capfd.readouterr(), caplog.records) == ([[], []], ("", ""), [])
    assert (asyncio.events._event_loop_policy, sys.get_asyncgen_hooks()) == (policy, hooks)
    assert not os.path.exists("cleaned")  # noqa: PTH110


def test_run_app_of_aiohttp_serves():
    def main(_):
        from aiohttp import web

        async def hello(_):
            return web.Response(text=await asyncio.to_thread(str, "hello\n"))

        app = web.Application()
        app.router.add_get("/", hello)
        web.run_app(app, port=7000, print=None)

    async def on_request(node, request):
        import aiohttp

        async with aiohttp.request("GET", f"http://{node.peers[0]}:7000") as response:
            node.reply(request, await response.text())

    assert_all_answered(program(main, on_request=on_request))
