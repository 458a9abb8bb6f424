"""Programs with a race each. With `fixed`, they have none."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext


def together(*functions):
    with ThreadPoolExecutor(len(functions)) as pool:
        for future in [pool.submit(one) for one in functions]:
            future.result()


def lost_update(fixed):
    lock, total = threading.Lock() if fixed else nullcontext(), [0]

    def add():
        with lock:
            before = int(total[0])
            total[0] = before + 1

    together(add, add)
    assert total == [2]


def lock_order(fixed):
    locks = threading.Lock(), threading.RLock()

    def move(first, second):
        with first:  # noqa: SIM117 - a thread stalls between statements
            with second:
                pass

    together(lambda: move(*locks), lambda: move(*locks[:: 1 if fixed else -1]))


def stolen_item(fixed):
    changed, items = threading.Condition(), []

    def take():
        with changed:
            while not items:
                changed.wait()
                if not fixed:
                    break
            items.pop()

    def take_later():
        time.sleep(0.0015)
        take()

    def give():
        for _ in range(2):
            time.sleep(0.001)
            with changed:
                items.append(1)
                changed.notify()

    together(take, give, take_later)


def early_signal(fixed):
    ready, found = threading.Event(), {}

    def give():
        if not fixed:
            ready.set()
        found["value"] = 1
        ready.set()

    together(lambda: ready.wait() and found["value"], give)


def first_comes_first(fixed):
    go, done, found = threading.Event(), threading.Event(), {}

    def read():
        go.wait()
        assert (fixed and done.wait()) or found

    together(lambda: (go.wait(), found.update(value=1), done.set()), read, go.set)
