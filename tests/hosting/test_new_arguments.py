"""Stand-ins accept what the functions of Python 3.15 accept, and rewriting does not show."""

import mmap
import os
import queue
import select
import socket
import threading
import time
from contextlib import suppress
from decimal import Decimal
from importlib import import_module
from pathlib import Path

import pytest
from programs import outcome, results_of, scenario_of

from paxos_des import Program, simulate


def join(timeout):
    thread = threading.Thread(target=time.sleep, args=(1,))
    thread.start()
    thread.join(timeout)


def acquire(timeout):
    with (lock := threading.Lock()):
        lock.acquire(timeout=timeout)


def receive(timeout):
    one, other = socket.socketpair()
    with one, other, suppress(TimeoutError):
        one.settimeout(timeout)
        one.recv(1)


def get(timeout):
    with suppress(queue.Empty):
        queue.SimpleQueue().get(timeout=timeout)


WAITS = {
    "sleep": lambda timeout: time.sleep(timeout),  # noqa: PLW0108 - the replaced one
    "join": join,
    "lock": acquire,
    "event": lambda timeout: threading.Event().wait(timeout),
    "socket": receive,
    "select": lambda timeout: select.select([], [], [], timeout),
    "poll": lambda timeout: select.poll().poll(timeout * 1000),
    "queue": get,
}


def run_of(main, **members):
    return simulate(scenario_of(type("Host", (Program,), {"packages": (), "main": main} | members)))


@pytest.mark.parametrize("wait", WAITS)
def test_a_decimal_is_a_timeout(wait):
    def main(_):
        start = time.monotonic()
        WAITS[wait](Decimal("0.25"))
        durations.append(round(time.monotonic() - start, 2))

    durations = []

    assert run_of(main, threads=True, stall_max=0).first_violation is None
    assert durations[0] == 0.25


def test_a_decimal_is_a_timestamp_and_text_is_not():
    def touch(_):
        Path("file").touch()
        os.utime("file", (Decimal(1), Decimal("2.5")))
        return Path("file").stat().st_mtime, outcome(os.utime, "file", ("1", "2"))

    assert results_of(touch) == [(2.5, ("TypeError", None))]


def test_a_map_need_not_track_its_file(tmp_path, monkeypatch):
    def use(_=None):
        Path("file").write_bytes(b"ab")
        with Path("file").open("r+b") as file, mmap.mmap(file.fileno(), 0, trackfd=False) as mapped:
            mapped[:1] = b"c"
            return outcome(mapped.size), outcome(mapped.resize, 3), file.read()

    monkeypatch.chdir(tmp_path)

    assert results_of(use) == [use()]


def test_reloading_the_environment_is_refused_under_its_own_name():
    assert "os.reload_environ" in run_of(lambda _: os.reload_environ()).gap


ANNOTATED = """
from annotationlib import Format, call_evaluate_function, get_annotations
from typing import Annotated

class Item:
    kind: Annotated[int, {3, 2, 1}]

def use(*items: *tuple[Annotated[int, {1}]]) -> Annotated[int, dict(default_factory=set)]: ...

type Kind = Annotated[int, {1, 2}]

def texts():
    found = [get_annotations(one, format=Format.STRING) for one in (Item, use)]
    return found, call_evaluate_function(Kind.evaluate_value, Format.STRING)

def order():
    return list(get_annotations(Item)["kind"].__metadata__[0])
"""


def test_annotations_keep_their_text_and_their_sets_keep_their_order(tmp_path, monkeypatch):
    def read(_):
        module = import_module("annotated_items")
        return module.texts(), module.order()

    (tmp_path / "annotated_items.py").write_text(ANNOTATED)
    monkeypatch.syspath_prepend(tmp_path)
    exec(ANNOTATED, real := {})  # noqa: S102

    assert results_of(read, ["annotated_items"]) == [(real["texts"](), [3, 2, 1])]
