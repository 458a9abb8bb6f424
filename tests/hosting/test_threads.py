"""Threads behave as real ones do, end with their node, and never hang the simulator."""

import _thread
import asyncio
import gc
import json
import logging
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import nullcontext
from importlib import import_module, invalidate_caches
from pathlib import Path
from textwrap import dedent

import pytest
import shared_state
from programs import scenario_of
from threaded_code import PROGRAMS

from paxos_des import Program, simulate
from paxos_des.hosting.threads.threads import Strand

CRASH = [{"at": "1s", "crash": "node-0", "duration": "1s"}]


def started(function, *arguments):
    (thread := threading.Thread(target=function, args=arguments)).start()
    return thread


def run_of(function, packages=(), seed=None, members=(), **keys):
    """Return a run whose `main` is a function of the node, and what that has returned."""
    results = []
    own = {"packages": packages, "threads": True, **dict(members)}
    kind = type("Host", (Program,), own | {"main": lambda node: results.append(function(node))})
    return simulate(scenario_of(kind, **keys), seed=seed), results


def results_of(function, *arguments, **keys):
    run, results = run_of(function, *arguments, **keys)
    assert run.verdict == "ok", run.gap or run.first_violation.message
    return results


@pytest.fixture
def guest(tmp_path, monkeypatch):
    """Turns source with a function `main` into the first arguments of `run_of`."""
    monkeypatch.syspath_prepend(tmp_path)

    def write(source):
        (tmp_path / "guest.py").write_text(dedent(source))
        invalidate_caches()
        return lambda node: import_module("guest").main(node), ["guest"]

    return write


@pytest.mark.parametrize("name", PROGRAMS)
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # `sys.exit`
def test_a_program_has_the_results_of_real_threads(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    real = getattr(import_module("threaded_code"), name)()

    def main(_):
        return getattr(import_module("threaded_code"), name)()

    for seed in (None, 1, 2, 3):
        assert results_of(main, ["threaded_code"], seed, stall_max="2ms") == [real], seed


@pytest.mark.parametrize(
    "call", [lambda: started(int), lambda: time.sleep(1), lambda: threading.Event().wait()]
)
def test_without_the_setting_the_gap_says_to_set_it(call):
    run, _ = run_of(lambda _: call(), members={"threads": False})
    assert run.gap.endswith(": set threads = True in the adapter")


def test_a_class_may_have_an_attribute_threads_of_its_own():
    class Old(Program):
        packages = ()

        def main(self):
            self.threads = [1]
            asyncio.get_running_loop()

    assert simulate(scenario_of(Old)).verdict == "ok"


def test_requests_ticks_and_coroutines_may_wait():
    class Waiting(Program):
        packages, threads = (), True

        async def main(self):
            self.lock, self.ticks = threading.Lock(), 0
            await asyncio.sleep(0.2)
            with self.lock:
                time.sleep(1)  # noqa: ASYNC251 - it blocks the loop
            self.learned(0, self.ticks)

        def tick(self):
            with self.lock:
                self.ticks += 1

        def on_request(self, request):
            time.sleep(2)
            self.reply(request, self.ticks)

    run = simulate(scenario_of(Waiting, requests=2, request_timeout="3s"))
    assert run.verdict == "ok"
    assert [one["time_us"] // 100_000 for one in run.trace if one["event"] == "learn"] == [12]


# Ends.


def test_no_line_runs_after_a_crash(guest):
    source = """
        import os, threading, time
        def stubborn(adapter):
            while True:
                try: time.sleep(9)
                except BaseException: adapter.late = "except"
                finally: open("late", "w").close()
        def main(node):
            threading.Thread(target=stubborn, args=[type(node)]).start()
            return os.path.exists("late"), getattr(node, "late", None)
    """
    assert results_of(*guest(source), faults=CRASH) == [(False, None)] * 2


def test_a_thread_of_the_adapter_that_catches_everything_ends_and_is_freed():
    def stubborn():
        while True:
            try:  # noqa: SIM105 - a context manager would be unwound too
                time.sleep(9)
            except BaseException:  # noqa: BLE001, S110
                pass

    def main(_):
        shared_state.LOCK.acquire()
        started(stubborn)

    def unfinished():
        gc.collect()
        return {one for one in gc.get_objects() if type(one) is Strand and not one.is_done}

    tracer, of_other_tests = sys.gettrace(), unfinished()
    assert len(results_of(main, faults=CRASH)) == 2
    assert unfinished() <= of_other_tests
    assert (shared_state.LOCK.locked(), sys.gettrace()) == (False, tracer)


@pytest.mark.parametrize(
    ("line", "verdict", "tolerated"),
    [
        ("raise KeyError", "violated", 0),
        ("raise ConnectionError", "ok", 1),
        ("sys.exit(3)", "ok", 0),
        ("threading.excepthook = lambda _: None; raise KeyError", "ok", 0),
    ],
)
def test_an_exception_that_ends_a_thread_counts_like_that_of_a_task(
    guest, line, verdict, tolerated
):
    source = f"""
        import sys, threading
        def work(): {line}
        def main(node):
            (thread := threading.Thread(target=work)).start()
            thread.join()
    """
    run, results = run_of(*guest(source))
    assert (run.verdict, len(run.tolerated), len(results)) == (verdict, tolerated, verdict == "ok")


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("with a: a.acquire()", "MainThread (guest.py, line 7, in main) waits for a lock that it"),
        ("with a: other(a.acquire).join()", "MainThread (guest.py, line 7, in main) waits for"),
        (
            "other(take, a, b); other(take, b, a)",
            "take (guest.py, line 4, in take) waits for take#2; take#2 (guest.py, line 4, in take)",
        ),
    ],
)
def test_a_deadlock_names_the_line_of_each_thread(guest, body, words):
    source = f"""
        import threading, time
        a, b = threading.Lock(), threading.Lock()
        def take(x, y): x.acquire(); time.sleep(1); y.acquire(); y.release(); x.release()
        def other(f, *values): (t := threading.Thread(target=f, args=values)).start(); return t
        def main(node):
            {body}
    """
    assert f"DeadlockError: {words}" in run_of(*guest(source))[0].first_violation.message


def test_a_writer_that_waits_for_the_last_reader_is_no_deadlock(guest):
    source = """
        import sys, threading, time
        writing, readers = threading.Lock(), []
        def read(seconds):
            readers.append(1)
            if len(readers) == 1: writing.acquire()
            time.sleep(seconds)
            readers.pop()
            if not readers: writing.release()
        def main(node):
            read(0)
            (last := threading.Timer(0.1, read, [0.3])).start()
            read(0.2)
            assert sys._current_frames()[last.ident]
            with writing: return readers
    """
    run, results = run_of(*guest(source))
    assert (run.verdict, results) == ("ok", [[]])


def test_a_long_computation_takes_little_time(guest):
    source = """
        import queue, time
        def main(node):
            number, before, items = 0, time.monotonic(), queue.Queue()
            for item in range(999):
                items.put(item)
            while number < 300_000:
                number += 1
            return time.monotonic() - before < 0.02
    """
    assert results_of(*guest(source)) == [True]


def test_the_guard_stops_an_endless_thread_of_the_adapter():
    def endless():
        while True:
            pass

    run, _ = run_of(lambda _: started(endless), handler_cpu_limit="100ms")
    assert "does not return within 100 ms" in run.first_violation.message
    assert run.first_violation.message.endswith("in endless)")


def test_ctrl_c_in_a_thread_ends_the_run_even_if_it_is_caught(request):
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, before))

    def interrupted():
        try:
            _thread.interrupt_main()
            started(int).join()
        except KeyboardInterrupt:
            time.sleep(1)
            late.append(1)

    late = []
    with pytest.raises(KeyboardInterrupt):
        run_of(lambda _: started(interrupted))
    assert not late


# What shared modules and adapters make when they are imported.


@pytest.mark.parametrize("name", ["LOCK", "RLOCK", "CONDITION", "Lock", "STORED"])
def test_threads_take_turns_at_a_real_lock_and_nodes_do_not(name):
    def main(_):
        lock = shared_state.Lock() if name == "Lock" else getattr(shared_state, name)
        before = time.monotonic()

        def hold():
            lock.acquire()
            time.sleep(1)
            lock.release()

        thread = started(hold)
        with shared_state.LOCK if name == "STORED" else lock:
            time.sleep(1)
        thread.join()
        return round(time.monotonic() - before)

    assert results_of(main, nodes=2) == [2, 2]


@pytest.mark.parametrize(
    "call",
    [
        lambda: shared_state.EVENT.wait(),  # noqa: PLW0108 - the gap names this line
        lambda: shared_state.POOL.submit(int),
        lambda: shared_state.QUEUE.get(timeout=1),
        lambda: shared_state.SIMPLE_QUEUE.get(timeout=1),
        lambda: shared_state.SEMAPHORE.acquire(timeout=1),
        lambda: shared_state.CONDITION.acquire() and shared_state.CONDITION.wait(),
    ],
)
def test_a_wait_at_what_all_nodes_share_is_a_gap(call):
    run, _ = run_of(lambda _: call())
    assert f"(test_threads.py, line {call.__code__.co_firstlineno}," in run.gap


@pytest.mark.parametrize("threads", [False, True])
def test_a_lock_that_a_lone_thread_acquires_twice_is_a_gap(threads):
    members = {"threads": threads}
    run, _ = run_of(lambda _: [shared_state.LOCK.acquire() for _ in "12"], members=members)
    assert re.search(r"a wait for a lock that .* \(test_threads.py", run.gap)
    assert not shared_state.LOCK.locked()


@pytest.mark.parametrize(("pause", "takes_lock"), [("time.sleep(1)", True), ("int()", False)])
@pytest.mark.parametrize("lock", ["threading.Lock()", "contextlib.nullcontext()"])
def test_an_invariant_sees_half_of_a_change_only_outside_of_a_lock(guest, lock, pause, takes_lock):
    source = f"""
        import contextlib, threading, time
        def main(node):
            node.lock, node.money = {lock}, [1, 0]
            time.sleep(1)
            with node.lock:
                node.money[0] -= 1; {pause}; node.money[1] += 1
    """

    def is_whole(nodes):
        with nodes[0].lock if takes_lock else nullcontext():
            assert sum(nodes[0].money) == 1

    members = {"invariants": [is_whole]}
    verdicts = {run_of(*guest(source), seed, members)[0].verdict for seed in range(12)}
    assert ("violated" in verdicts) == ("null" in lock)


def test_a_datagram_socket_tells_the_own_address_but_reaches_no_other_host():
    def main(node):
        with socket.socket(type=socket.SOCK_DGRAM) as one:
            one.connect(("192.0.2.1", 9))
            assert one.getsockname()[0] == node.address_of(node.name)
            one.send(b"x")

    assert "uses the host '192.0.2.1'" in run_of(main)[0].gap


@pytest.mark.parametrize("name", ["PLAIN", "COUNTED", "local", "Counted"])
def test_each_thread_has_its_own_values_in_a_shared_local(name):
    def main(_):
        local, found = getattr(shared_state, name), []
        local = local() if callable(local) else local

        def count(step):
            local.value = getattr(local, "value", 0) + step
            time.sleep(1)
            found.append(local.value)

        for thread in [started(count, step) for step in (1, 2)]:
            thread.join()
        return found

    assert results_of(main, nodes=2) == [[1, 2]] * 2
    assert (vars(shared_state.PLAIN), shared_state.COUNTED.value) == ({}, 0)


def test_functions_that_were_imported_by_name_tell_threads_apart():
    def main(_):
        found = []
        thread = started(lambda: found.extend([shared_state.get_ident(), current()]))
        thread.join()
        return found == [thread.ident, thread]

    def current():
        return shared_state.current_thread()

    assert results_of(main) == [True]


def test_a_loop_of_the_adapter_that_polls_an_event_ends():
    def main(_):
        threading.Timer(0.01, (event := threading.Event()).set).start()
        while not event.is_set():
            pass

    assert results_of(main) == [None]


def test_a_select_that_was_imported_by_name_waits_for_simulated_sockets():
    def main(_):
        near, far = socket.socketpair()
        threading.Timer(1, far.send, [b"x"]).start()
        return shared_state.select([near], [], [], 2)[0] == [near]

    assert results_of(main) == [True]


def test_a_thread_waits_for_a_module_that_another_one_imports(guest, tmp_path):
    (tmp_path / "slow.py").write_text("import time\ntime.sleep(1)\nvalue = 1")
    source = """
        import threading
        def read():
            import slow
            return slow.value
        def main(node):
            threading.Thread(target=read).start()
            return read()
    """
    assert results_of(guest(source)[0], ["guest", "slow"]) == [1]


# Repetition.


def test_the_level_of_logging_changes_no_run(guest, caplog):
    source = """
        import logging, threading, time
        def text(): return "text"
        class Shown:
            def __str__(self): return text()
        def main(node):
            for _ in range(9):
                time.sleep(0.01)
                logging.getLogger("guest").info("%s", Shown())
    """

    def digests():
        return [run_of(*guest(source), seed)[0].digest for seed in range(6)]

    quiet = digests()
    with caplog.at_level(logging.INFO):
        assert digests() == quiet


def digests_of_programs(seeds):
    def main(node):
        module = import_module("threaded_code")
        node.learned(0, repr([module.pools(), module.conditions(), module.web()]))

    return {str(seed): run_of(main, ["threaded_code"], seed)[0].digest for seed in seeds}


def test_runs_repeat_in_another_process_in_another_order():
    code = (
        "import json, test_threads as t; print(json.dumps(t.digests_of_programs(range(9, -1, -1))))"
    )
    folders = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    variables = os.environ | {"PYTHONPATH": folders, "PYTHONHASHSEED": "7"}
    printed = subprocess.check_output([sys.executable, "-c", code], env=variables)  # noqa: S603
    assert json.loads(printed) == digests_of_programs(range(10))
