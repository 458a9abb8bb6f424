"""A pool ends at whatever moment one of its processes is killed."""

import multiprocessing
import os
import signal
import threading
import time
from concurrent.futures import BrokenExecutor
from multiprocessing.connection import Connection

import pytest

from paxos_des.support.child_processes import process_pool

PATIENCE_S = 30


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def die_in_the_middle_of_the_result():
    def send_half(pipe, content):
        os.write(pipe.fileno(), content[: len(content) // 2])
        die()

    Connection._send = send_half
    return "x" * 1000


def unpicklable_error():
    raise ValueError(threading.Lock())


@pytest.mark.parametrize("task", [die, die_in_the_middle_of_the_result])
def test_all_unfinished_tasks_fail_when_a_worker_dies(task):
    with process_pool(2) as pool:
        futures = [pool.submit(time.sleep, 600), pool.submit(task), pool.submit(int)]
        for future in futures:
            assert isinstance(future.exception(PATIENCE_S), BrokenExecutor)


def test_a_task_that_is_larger_than_a_pipe_fails_if_its_worker_is_dead():
    with process_pool(1) as pool:
        os.kill(pool.submit(os.getpid).result(), signal.SIGKILL)
        assert isinstance(pool.submit(len, bytes(2**22)).exception(PATIENCE_S), BrokenExecutor)


@pytest.mark.parametrize("victim", [0, 1])
def test_the_pool_ends_if_an_idle_worker_is_killed(victim):
    before = set(multiprocessing.active_children())
    with process_pool(2) as pool:
        assert list(pool.map(abs, [-1, -2, -3])) == [1, 2, 3]
        workers = [one for one in multiprocessing.active_children() if one not in before]
        workers[victim].kill()

    assert workers[1 - victim].exitcode in (0, -signal.SIGKILL)
    assert set(multiprocessing.active_children()) == before


def test_an_exception_reaches_the_caller_and_leaves_the_worker_usable():
    with process_pool(1) as pool:
        error = pool.submit(int, "x").exception()
        assert type(error) is ValueError
        assert "Traceback" in str(error.__cause__)
        assert "pickle" in str(pool.submit(unpicklable_error).exception())
        assert pool.submit(int, "7", base=8).result() == 7
