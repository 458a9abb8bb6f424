"""A failed task or a wait at a lock is judged by what the library then does."""

import asyncio
import socket
import threading
import time
from contextlib import suppress

import pytest
from programs import scenario_of

from paxos_des import Program, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.failures.tokens import failure_of, token_of
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.testing import LiveCluster

FAILS_US, HORIZON_US = 100_001, 5_000_000


def hosting(main, *, threads=False, **keys):
    kind = type("Host", (Program,), {"packages": (), "main": main, "threads": threads})
    return scenario_of(kind, **keys)


async def fail(kind=KeyError):
    await asyncio.sleep(0.1)
    raise kind


def keeping(then, seconds=1, kind=KeyError, **keys):
    """Return a scenario whose node keeps a task that fails, and later calls a function."""

    async def main(node):
        node.jobs = {1: asyncio.create_task(fail(kind))}
        await asyncio.sleep(seconds)
        await then(node.jobs)

    return hosting(main, **keys)


async def status(jobs):
    return jobs[1].exception()


async def stop(jobs):
    with suppress(Exception):
        await jobs[1]


async def cancel(jobs):
    jobs[1].cancel()


async def drop(jobs):
    jobs.clear()


async def pass_on(jobs):
    await jobs[1]


async def pass_to_a_task(jobs):
    jobs[2] = asyncio.create_task(pass_on(jobs))


async def go_on(_):
    while True:  # noqa: ASYNC110 - as a heartbeat does
        await asyncio.sleep(1)


@pytest.mark.parametrize("threads", [False, True])
@pytest.mark.parametrize("seconds", [1, 30], ids=["in the run", "after its end"])
@pytest.mark.parametrize("then", [status, stop, cancel])
def test_an_exception_that_is_asked_for_later_is_only_listed(then, seconds, threads):
    run = simulate(keeping(then, seconds, threads=threads))
    assert (run.verdict, list(run.tolerated.values())) == ("ok", [1])


@pytest.mark.parametrize("threads", [False, True])
@pytest.mark.parametrize(
    ("then", "seconds", "time_us"),
    [
        (drop, 0, FAILS_US),
        (drop, 1, 1_000_001),
        *((then, 30, HORIZON_US) for then in (drop, go_on, pass_on, pass_to_a_task)),
    ],
)
def test_any_other_violates_when_it_is_dropped_or_the_run_ends(then, seconds, time_us, threads):
    found = simulate(keeping(then, seconds, threads=threads)).first_violation
    assert (found.exception, found.line.function, found.time_us) == ("KeyError", "fail", time_us)


@pytest.mark.parametrize(("then", "verdict"), [(cancel, "violated"), (status, "ok")])
def test_cancelling_does_not_hide_a_failed_assertion(then, verdict):
    assert simulate(keeping(then, kind=AssertionError)).verdict == verdict


@pytest.mark.parametrize("duration", ["1s", "10s"])
def test_a_crash_before_the_question_is_no_violation(duration):
    crash = {"at": "500ms", "crash": "node-0", "duration": duration}
    assert simulate(keeping(status, faults=[crash])).verdict == "ok"


def test_the_run_may_end_while_the_owner_waits_for_another_node():
    async def main(node):
        node.kept = []
        await asyncio.start_server(lambda *ends: node.kept.append(ends), node.name, 1)
        reader, _writer = await asyncio.open_connection(node.peers[0], 1)
        for task in [asyncio.create_task(one) for one in (reader.read(), fail())]:
            with suppress(KeyError, ConnectionError):
                await task

    assert simulate(hosting(main, nodes=2)).verdict == "ok"


def test_the_adapter_may_collect_its_own_exceptions():
    async def main(_):
        job = asyncio.get_running_loop().run_in_executor(None, lambda: 1 / 0)
        await asyncio.gather(fail(), asyncio.sleep(1), return_exceptions=True)
        assert job.exception()

    assert simulate(hosting(main)).verdict == "ok"


def test_a_kept_task_that_fails_at_a_gap_makes_the_run_unknown():
    async def serve():
        socket.socket(socket.AF_INET6)

    def main(node):
        node.task = asyncio.ensure_future(serve())

    assert "IPv6" in simulate(hosting(main)).gap


def test_what_a_node_does_after_the_end_is_not_in_the_run(capsys):
    async def main(node):
        task = asyncio.create_task(fail())
        await asyncio.sleep(30)
        node.learned(0, "late")
        print(repr(task.exception()))  # noqa: T201
        raise ValueError

    run = simulate(hosting(main))
    assert (run.violations, len(run.leader_histories["node-0"])) == ((), 0)
    assert capsys.readouterr() == ("", "")


@pytest.mark.parametrize(("then", "count"), [(status, 0), (go_on, 1)])
def test_a_live_cluster_judges_a_kept_task(then, count):
    cluster = LiveCluster(keeping(then))
    cluster.advance(500_000)
    assert len(cluster.judge()) == count


def test_the_failure_of_a_kept_task_is_shrunk_and_shown(tmp_path):
    scenario = keeping(go_on, faults=[{"at": "2s", "pause": "node-0", "duration": "1s"}])
    small = shrink(Failure.of(scenario, (), "no-exceptions")).failure
    small.timeline(tmp_path / "page.html")
    assert (small.scenario.faults, small.replay().digest) == ((), small.digest)


def test_the_token_of_a_kept_task_fails_at_the_horizon():
    failure = Failure.of(keeping(go_on), (), "no-exceptions")
    assert failure_of(token_of(failure, 10_000)).time_us == HORIZON_US


def wait_inside(lock):
    with lock:
        lock.acquire()


def wait_after_use(lock):
    lock.acquire()
    lock.release()
    lock.acquire()
    with lock:
        pass


@pytest.mark.parametrize("wait", [wait_inside, wait_after_use])
@pytest.mark.parametrize("seconds", [1, 30])
@pytest.mark.parametrize(("call", "error"), [("release", None), ("locked", "DeadlockError")])
def test_a_thread_may_wait_at_its_own_lock_for_another_one(wait, seconds, call, error):
    def main(_):
        threading.Thread(target=wait, args=[lock := threading.Lock()]).start()
        time.sleep(seconds)
        getattr(lock, call)()

    run = simulate(hosting(main, threads=True))
    assert (run.gap, run.first_violation and run.first_violation.exception) == (None, error)
