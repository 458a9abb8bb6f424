"""A library finds the files of its handlers. If it does not look, they do not change the run."""

# ruff: noqa: PTH102, PTH104, PTH110, PTH116, PTH202, PTH208, SIM115 - as a library calls them

import asyncio
import logging
import os
import shutil
import time
from logging.handlers import RotatingFileHandler, TimedRotatingFileHandler, WatchedFileHandler
from pathlib import Path

import pytest
from programs import results_of, scenario_of

from paxos_des import Program, simulate
from paxos_des.cluster.guard.guard import quiet_nodes

HANDLERS = {
    "plain": logging.FileHandler,
    "delayed": lambda path: logging.FileHandler(path, delay=True),
    "rotating": lambda path: RotatingFileHandler(path, maxBytes=10, backupCount=2),
    "timed": TimedRotatingFileHandler,
    "watched": WatchedFileHandler,
    "touched": lambda path: Path(path).touch() or logging.FileHandler(path),
}
LOOKS = {
    "exists": lambda _: os.path.exists("logs/a"),
    "size": lambda _: os.path.getsize("logs/a"),
    "folder": lambda _: sorted(os.listdir("logs")),
    "fsync": lambda handler: os.fsync(handler.stream),
    "rename": lambda _: (os.rename("logs", "b"), os.listdir("b"), os.rename("b", "logs")),
}


def logger_with(handler):
    logger = logging.Logger("own")  # noqa: LOG001 - it has no other handler
    logger.addHandler(handler)
    return logger


@pytest.mark.parametrize(
    ("kind", "look"),
    sorted({*((one, "size") for one in HANDLERS), *(("plain", one) for one in LOOKS)}),
)
def test_a_log_file_is_as_on_a_real_disk(kind, look, tmp_path, monkeypatch):
    def main(_):
        os.mkdir("logs")
        logger = logger_with(handler := HANDLERS[kind]("logs/a"))
        logger.error("first")
        logger.error("second")
        seen = LOOKS[look](handler)
        logger.error("third")
        handler.close()
        texts = {path.name: path.read_text() for path in Path("logs").iterdir()}
        shutil.rmtree("logs")
        return seen, texts

    monkeypatch.chdir(tmp_path)
    real = main(None)
    with quiet_nodes():
        assert results_of(main) == [real]
    assert results_of(main) == [real]


def test_a_write_to_a_log_that_nobody_has_looked_at_succeeds():
    """A handler would catch the error, and only print it."""

    def main(_):
        with logging.FileHandler("log").stream as stream:
            stream.write("first")
        return Path("log").read_text()

    assert results_of(main) == ["first"]


@pytest.mark.parametrize(("fault", "exists"), [("crash", True), ("wipe", False)])
def test_the_next_life_finds_a_log_file(fault, exists):
    def main(_):
        found = os.path.exists("log")
        logging.FileHandler("log").close()
        return found

    faults = [{"at": "1s", fault: "node-0", "duration": "1s"}]
    assert results_of(main, faults=faults) == [False, exists]


@pytest.mark.parametrize("kind", ["plain", "rotating", "timed", "stream"])
def test_records_that_nobody_looks_at_do_not_change_the_run(kind):
    class Stamps(logging.Formatter):
        def format(self, _):
            return str(time.time())[0]

    def digest(count):
        async def main(node):
            handler = logging.StreamHandler() if kind == "stream" else HANDLERS[kind]("log")
            handler.setFormatter(Stamps())
            for _ in range(count):
                logger_with(handler).error("")
            node.learned(0, time.time_ns())
            await asyncio.sleep(1)

        return simulate(
            scenario_of(type("Host", (Program,), {"packages": (), "main": main}))
        ).digest

    assert digest(0) == digest(3)
