"""Small programs that use executors and control loops. As a script, it prints their results."""

import asyncio
import contextvars
import inspect
import os
import socket
import tempfile
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

PROGRAMS = {}
SHORT_S = 0.01


def program(function):
    is_async = inspect.iscoroutinefunction(function)
    PROGRAMS[function.__name__] = (lambda: asyncio.run(function())) if is_async else function
    return function


def error_of(function, *arguments):
    try:
        return function(*arguments)
    except (RuntimeError, KeyError, SystemExit) as error:
        return repr(error)
    finally:
        for one in filter(asyncio.iscoroutine, arguments):
            one.close()


async def fail():
    await asyncio.sleep(SHORT_S)
    raise KeyError(1)


@program
async def jobs_have_results_errors_and_contexts():
    variable = contextvars.ContextVar("variable")
    variable.set(7)
    calls = (variable.get,), ({}.pop, 1), (error_of, asyncio.get_running_loop)
    jobs = [asyncio.to_thread(*call) for call in calls]
    is_other = await asyncio.to_thread(threading.get_ident) != threading.get_ident()
    return repr(await asyncio.gather(*jobs, return_exceptions=True)), is_other


@program
async def the_loop_goes_on_while_a_job_waits():
    found, event = [], threading.Event()
    job = asyncio.create_task(asyncio.to_thread(lambda: found.append(event.wait())))
    found.append(await asyncio.sleep(SHORT_S, "slept"))
    event.set()
    await job
    return found


@program
async def a_job_outlasts_its_timeout():
    event = threading.Event()
    try:
        return await asyncio.wait_for(asyncio.to_thread(event.wait), SHORT_S)
    except TimeoutError:
        event.set()
        return "timeout"


@program
async def one_worker_keeps_the_order_and_its_pool_waits():
    found, loop = [], asyncio.get_running_loop()
    with ThreadPoolExecutor(1) as pool:
        jobs = [
            loop.run_in_executor(pool, lambda n: (time.sleep(SHORT_S / n), found.append(n)), n)
            for n in (1, 2, 3)
        ]
        last = asyncio.wrap_future(pool.submit(len, found))
    return found[:], await last, len(await asyncio.gather(*jobs)), error_of(pool.submit, int)


@program
async def jobs_share_a_lock_and_a_file():
    lock = threading.Lock()

    def append(file):
        with lock:
            size = file.tell()
            time.sleep(SHORT_S)
            file.write(b"%d" % size)
            os.fsync(file)

    with tempfile.TemporaryFile(buffering=0) as file:
        await asyncio.gather(*[asyncio.to_thread(append, file) for _ in range(3)])
        return os.pread(file.fileno(), 9, 0)


async def shout(reader, writer):
    writer.write((await reader.readline()).upper())
    writer.close()


@program
async def a_job_calls_the_server_of_its_loop():
    def call(address):
        with socket.create_connection(address) as connection:
            connection.sendall(b"hello\n")
            return connection.recv(9)

    async with await asyncio.start_server(shout, "127.0.0.1") as server:
        return await asyncio.to_thread(call, server.sockets[0].getsockname())


@program
async def a_job_calls_back():
    loop, found = asyncio.get_running_loop(), []

    def job():
        loop.call_soon_threadsafe(found.append, "callback")
        for coroutine in (asyncio.sleep(SHORT_S, "slept"), fail()):
            future = asyncio.run_coroutine_threadsafe(coroutine, loop)
            found.append(error_of(future.result))
        return asyncio.run(asyncio.sleep(SHORT_S, "own loop"))

    return await asyncio.to_thread(job), found


@program
async def the_default_executor_is_set_and_shut_down():
    loop, found = asyncio.get_running_loop(), []
    loop.set_default_executor(ThreadPoolExecutor(1, "mine"))
    loop.run_in_executor(None, lambda: found.append(threading.current_thread().name))
    await loop.shutdown_default_executor()
    return found, error_of(loop.run_in_executor, None, int)


@program
async def a_running_loop_refuses_control():
    loop = asyncio.get_running_loop()
    with closing(asyncio.new_event_loop()) as other:
        runs = loop.run_until_complete, other.run_until_complete, asyncio.run
        found = [error_of(run, fail()) for run in runs]
    return found, error_of(loop.run_forever), error_of(loop.close), loop.is_running()


@program
def a_loop_runs_stops_and_closes():
    asyncio.set_event_loop(loop := asyncio.new_event_loop())
    found = [loop.is_running(), asyncio.get_event_loop() is loop]
    task = asyncio.ensure_future(asyncio.sleep(5 * SHORT_S, "slept"))
    loop.call_soon(loop.stop)
    found += error_of(loop.run_until_complete, task), loop.is_running()
    found += loop.run_until_complete(task), error_of(loop.run_until_complete, fail())
    loop.call_soon(lambda: (found.append("first"), loop.call_soon(found.append, "second")))
    loop.stop()
    loop.run_forever()
    found += "between", error_of(asyncio.get_running_loop)
    loop.call_later(SHORT_S, loop.stop)
    loop.run_forever()
    loop.close()
    found += error_of(loop.run_until_complete, fail()), error_of(loop.call_later, 1, int)
    return found, error_of(loop.call_soon, int), error_of(loop.run_forever), loop.is_closed()


@program
def run_cancels_tasks_and_closes_generators():
    found = []

    async def numbers():
        try:
            yield 1
        finally:
            found.append(await asyncio.sleep(0, "closed"))

    async def wait():
        try:
            await asyncio.Future()
        finally:
            found.append("cancelled")

    async def main():
        kept = numbers(), asyncio.create_task(wait())
        await asyncio.sleep(await anext(kept[0]) * SHORT_S)
        return asyncio.get_running_loop(), kept, len(asyncio.all_tasks())

    first, second = asyncio.run(main()), asyncio.run(main(), debug=True)
    states = first[0] is second[0], first[0].is_closed(), second[2]
    return found, states, error_of(asyncio.get_event_loop)


@program
def a_runner_keeps_its_loop_and_context():
    variable = contextvars.ContextVar("variable", default=0)

    async def count():
        variable.set(variable.get() + 1)
        return variable.get()

    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        found = [runner.run(count()), error_of(runner.run, fail()), runner.run(count())]
    return found, error_of(runner.run, count())


@program
def an_exit_leaves_the_loop():
    async def leave():
        await asyncio.sleep(SHORT_S)
        raise SystemExit(3)

    return error_of(asyncio.run, leave())


@program
def a_policy_makes_the_loops():
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):

        class Policy(asyncio.DefaultEventLoopPolicy):
            made = 0

            def new_event_loop(self):
                self.made += 1
                return super().new_event_loop()

        asyncio.set_event_loop_policy(policy := Policy())
        found = asyncio.run(asyncio.to_thread(error_of, asyncio.get_event_loop))
        return found, policy.made, asyncio.get_event_loop_policy() is policy


if __name__ == "__main__":
    print({name: function() for name, function in PROGRAMS.items()})  # noqa: T201
