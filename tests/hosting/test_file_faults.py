"""Mistakes with files are found, and their corrections pass."""

# These calls of files are the subject.
# ruff: noqa: ASYNC230, ASYNC240, PTH123, PTH208, SIM115

import asyncio
import errno
import mmap
import os
import shlex
import sys
import tracemalloc
from pathlib import Path

import pytest
from hosting import durable_logs as logs
from programs import outcome, results_of, scenario_of

from paxos_des import Program, Scenario, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.hosting.files import inodes
from paxos_des.program_hooks import program_hooks
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.untried import Untried
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.describe import describe
from paxos_des.testing import UntestedWarning

FAILS = {"at": "1s", "fsync-fails": "node-0", "duration": "1s"}
LOSS = {"at": "3s", "power-loss": "node-0", "duration": "1ms"}
EIO = ("OSError", errno.EIO)


def with_faults(kind, kinds, **disk_faults):
    nemesis = {"kinds": kinds, "bounded": "no", "every": "50ms", "lasts": ["1ms", "40ms"]}
    return Scenario(
        protocol=kind,
        nodes=1,
        clients=1,
        requests=12,
        max_in_flight=1,
        think_max="40ms",
        client_retries="off",
        request_timeout="60ms",
        fsync="uniform 1ms 9ms",
        disk_faults=disk_faults,
        nemesis=nemesis | {"until": "600ms"},
    )


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    ("wrong", "right", "kinds", "disk_faults", "words"),
    [
        (logs.KeepsTornEnd, logs.Appends, ["power-loss"], {"torn": 0.9}, "tear an append"),
        (logs.SyncsNoFolder, logs.Segments, ["power-loss"], {"lost_names": 0.3}, "undo node-0's"),
        (logs.TrustsOrder, logs.Segments, ["crash"], {}, "list its folders in order"),
        (logs.Retries, logs.WritesAgain, ["power-loss", "fsync-fails"], {}, "get an OSError"),
    ],
)
def test_a_mistake_is_found_and_shrunk_and_its_twin_passes(wrong, right, kinds, disk_faults, words):
    scenario, twin = (with_faults(one, kinds, **disk_faults) for one in (wrong, right))
    run = next(one for seed in range(60) if (one := simulate(scenario, seed=seed)).first_violation)
    assert simulate(twin, schedule=run.schedule).first_violation is None

    small = shrink(Failure.of(scenario, run.schedule, run.first_violation.check, {})).failure
    assert len(small.schedule) <= 4
    assert any(words in describe(one) for one in small.schedule)
    assert small.replay().first_violation is not None
    mended = small.scenario.replace(protocol=right)
    assert simulate(mended, schedule=small.schedule).first_violation is None


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("right", [logs.Appends, logs.WritesAgain, logs.Segments])
def test_correct_logs_survive_all_faults_of_files(right):
    scenario = with_faults(right, ["crash", "power-loss", "fsync-fails"], torn=0.9, lost_names=0.5)
    assert [seed for seed in range(40) if simulate(scenario, seed=seed).first_violation] == []


@pytest.mark.parametrize("key", ["torn", "lost_names"])
def test_a_search_names_what_is_off_and_how_to_switch_it_on(key):
    def is_named(kind, **disk_faults):
        scenario = with_faults(logs.Appends, [kind], **disk_faults)
        sentences = Untried(scenario, "pct", (), is_default=False).sentences(1)
        return any(f"--set disk_faults.{key}=" in one for one in sentences)

    assert is_named("power-loss")
    assert not is_named("power-loss", **{key: 0.5})
    assert not is_named("crash")


@pytest.mark.parametrize("kinds", ["all", "swarm"])
def test_the_advice_to_add_a_loss_of_power_keeps_the_other_kinds(kinds):
    scenario = with_faults(logs.Appends, kinds)
    attempt = RandomDelays(scenario, ("no-exceptions",)).attempt(0)
    (sentence,) = program_hooks().untried_in_run(attempt.usage, scenario)
    advised = scenario.with_settings([shlex.split(sentence.partition("--set")[2])[0]])
    assert advised.fault_kinds == {*scenario.fault_kinds, "power-loss"}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("kinds", "off"),
    [(["crash"], ["fsync-fails and power-loss"]), (["power-loss", "fsync-fails"], [])],
)
def test_a_search_names_the_faults_of_files_that_are_off(kinds, off):
    scenario = with_faults(logs.Appends, kinds).replace(requests=1)
    report = fuzz(scenario, seeds=range(30), jobs=1, shrink=False)  # it varies the faults
    assert [one.partition(":")[0] for one in report.not_tried if "wrote files" in one] == off


def flush_map(number):
    with mmap.mmap(number, 0) as mapped:
        mapped.flush()


def write_through(_):
    os.write(os.open("log", os.O_WRONLY | os.O_SYNC), b"new")


@pytest.mark.parametrize("end", [LOSS, {"at": "3s", "crash": "node-0", "duration": "1ms"}])
@pytest.mark.parametrize("sync", [os.fsync, flush_map, write_through])
def test_a_failed_fsync_tells_each_open_file_once_and_never_writes_the_data(sync, end):
    async def main(node):
        if node.now:
            return Path("log").read_bytes()
        Path("log").write_bytes(b"old")
        os.sync()
        await asyncio.sleep(1.5)
        one, other = (os.open("log", os.O_RDWR) for _ in range(2))
        os.write(one, b"new")
        found = [outcome(os.fsync if sync.__name__ == "fsync" else sync, one)]
        later = os.open("log", os.O_RDWR)
        found += [outcome(os.fsync, number) for number in (later, other, other)]
        return [*found, Path("log").read_bytes()]

    found = results_of(main, faults=[FAILS, end], disk_faults={"torn": 1})
    assert found == [[EIO, None, EIO, None, b"new"], b"old"]


def lives(reaction, *, after_s=0, is_awaited=True):
    """Return a run in which a node reacts to a failed fsync, and when its lives have begun."""
    began = []

    class Stops(Program):
        packages = ()

        async def main(self):
            began.append((round(self.now, 2), os.listdir()))
            if not self.now:
                await asyncio.sleep(1.5)
                self.task = asyncio.create_task(self.store())
                if is_awaited:
                    await self.task

        async def store(self):
            try:
                os.fsync(open("log", "wb", buffering=0))
            except OSError as error:
                await asyncio.sleep(after_s)
                reaction(error)
            raise ZeroDivisionError

    run = simulate(scenario_of(Stops, faults=[FAILS]))
    return run, began[:]


def raise_it(error):
    raise error


def wrap_it(error):
    raise RuntimeError from error


def exit_at_once(_):
    try:
        os._exit(1)
    finally:
        Path("cleaned").touch()


@pytest.mark.parametrize(("after_s", "restart_s"), [(0, 2), (1, 2.5)])
@pytest.mark.parametrize("reaction", [raise_it, wrap_it, sys.exit, exit_at_once])
def test_ending_at_a_failed_fsync_is_a_crash(reaction, after_s, restart_s):
    run, began = lives(reaction, after_s=after_s)
    assert (run.verdict, began) == ("ok", [(0, []), (restart_s, ["log"])])


def test_a_node_outlives_a_task_that_ends_at_a_failed_fsync():
    run, began = lives(wrap_it, is_awaited=False)
    assert (run.verdict, len(began)) == ("ok", 1)
    assert [what.split()[0] for what in run.tolerated] == ["RuntimeError"]


def test_another_exception_after_a_failed_fsync_is_a_violation():
    assert "ZeroDivisionError" in lives(str)[0].first_violation.message


def test_without_a_seed_a_failed_fsync_crashes_the_node_unseen():
    """Failures that earlier versions have saved rely on that."""
    seen = []

    async def main(_):
        await asyncio.sleep(1.5)
        seen.append(outcome(os.fsync, os.open("log", os.O_CREAT)))

    kind = type("Syncs", (Program,), {"packages": (), "main": main})
    run = simulate(scenario_of(kind, faults=[FAILS]), schedule=())
    assert (run.verdict, seen) == ("ok", [None, None])


def test_an_exit_without_a_failed_fsync_is_unknown():
    with pytest.raises(NotSimulatedError, match=r"os\._exit"):
        results_of(lambda _: os._exit(1))


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"faults": [FAILS]}, "the Program called no fsync"),
        ({"disk_faults": {"lost_names": 0.5}}, "lost_names has no effect"),
    ],
)
def test_a_setting_without_effect_is_named(keys, words):
    async def write(_):
        await asyncio.sleep(1.5)
        Path("log").write_text("unsynced")

    with pytest.warns(UntestedWarning, match=words):
        results_of(write, **keys)


def test_the_work_of_an_fsync_is_that_of_its_changes(monkeypatch):
    """Count the bytes that are edited, and the memory that one more fsync takes."""
    edited, edit = [], inodes.edit
    monkeypatch.setattr(inodes, "edit", lambda *it: (edited.append(len(it[1][3])), edit(*it))[1])

    def append(_):
        number = os.open("log", os.O_CREAT | os.O_WRONLY)
        for size in (2**22, 1, 1, 1):
            tracemalloc.start()
            os.write(number, bytes(size))
            os.fsync(number)
            peak = tracemalloc.get_traced_memory()[1]
            tracemalloc.stop()
        return peak

    assert results_of(append)[0] < 2**16
    assert edited == [2**22, 1, 1, 1]
