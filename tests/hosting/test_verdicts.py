"""A run that has not tested its library is never "ok"."""

import asyncio
import time
from contextlib import suppress
from dataclasses import replace
from importlib import import_module, invalidate_caches
from itertools import islice
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from programs import scenario_of
from shell import in_process

from paxos_des import Program, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.search.failures import Failure
from paxos_des.search.failures.similar_runs import find_again
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import STRATEGIES
from paxos_des.testing import UntestedWarning, assert_histories_agree, assert_safe, runs

LINE = r"node-0 uses a blocking time.sleep, .*\(test_verdicts.py, line \d+, in on_request\)"
ADAPTER = """
import time
from paxos_des import Program
class Sleeper(Program):
    packages = []
    def on_request(self, request):
        assert request.number < 2
        self.reply(request)
"""


class Sleeper(Program):
    """After some answers, it blocks in a part of the runs."""

    packages = ()

    def on_request(self, request):
        self.learned(request.number, "value")
        self.reply(request)
        if request.number == 2 and self.random.random() < 0.3:
            time.sleep(1)


SLEEPS = scenario_of(Sleeper, requests=3, clients=1, stop_when="answered")


@pytest.fixture(scope="module")
def with_gap():
    found = [simulate(SLEEPS, seed=seed) for seed in range(10)]
    assert found[0].verdict == "ok"
    return next(run for run in found if run.gap)


def test_a_gap_leaves_no_check_ok(with_gap, tmp_path):
    assert (with_gap.verdict, with_gap.violations) == ("unknown", ())
    assert set(with_gap.verdicts.values()) == {"unknown", "not checked"}
    assert with_gap.gap in [entry.get("error") for entry in with_gap.trace]
    with_gap.timeline(tmp_path / "page.html")
    assert "The verdict is unknown" in with_gap.picture()


@pytest.mark.parametrize("assertion", [assert_safe, assert_histories_agree])
def test_assertions_refuse_a_gap(with_gap, assertion):
    with pytest.raises(NotSimulatedError, match=LINE):
        assertion(with_gap)


def test_a_gap_fails_a_hypothesis_test_that_asserts_nothing():
    with pytest.raises(NotSimulatedError, match=LINE):
        settings(phases=["generate"])(given(runs(SLEEPS))(lambda run: None))()  # noqa: ARG005


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_gap_in_some_seeds_ends_the_search(strategy):
    with pytest.raises(NotSimulatedError, match=LINE):
        fuzz(SLEEPS, range(30), strategy=strategy)


def test_a_gap_in_a_similar_run_ends_the_search_for_a_failure():
    failure = Failure(
        scenario=SLEEPS, check="agreement", message="", time_us=0, schedule=(), digest=""
    )
    with pytest.raises(NotSimulatedError, match=LINE):
        find_again(failure, 30_000)


def test_a_gap_in_some_seeds_ends_a_sweep():
    from paxos_des.sweep import sweep  # noqa: PLC0415 - it imports pandas

    with pytest.raises(NotSimulatedError, match=LINE):
        sweep({"delay": ["1ms"]}, SLEEPS, max_in_flight="all", replications=10)


def test_commands_name_the_gap_of_a_failure_or_trace(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    blocking = ADAPTER.replace("assert request.number < 2", "time.sleep(request.number // 2)")
    (tmp_path / "before.py").write_text(ADAPTER)
    (tmp_path / "after.py").write_text(blocking)
    before, after = (SLEEPS.replace(protocol=f"{one}.py:Sleeper") for one in ("before", "after"))
    replace(Failure.of(before, (), "no-exceptions"), scenario=after).save("failure.json")
    saved = (tmp_path / "failure.json").read_bytes()
    for command in (
        "run --protocol after.py:Sleeper --trace trace.jsonl",
        "run --protocol after.py:Sleeper --json",
        "check trace.jsonl",
        "show trace.jsonl",
        "show trace.jsonl --trust --html page.html",
        *(f"{one} failure.json --trust" for one in ("replay", "replay --json", "show", "shrink")),
    ):
        code, *printed = in_process(*command.split())
        assert code == 3, (command, printed)
        assert "not simulated (after.py, line 7" in "".join(printed), command
    assert (tmp_path / "failure.json").read_bytes() == saved


@pytest.fixture
def failing(tmp_path, monkeypatch):
    """Returns a scenario whose adapter learns each request, and calls a function before a reply."""
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "divider.py").write_text("def divide(number): return 1 / number")
    invalidate_caches()

    def scenario(function, kinds=(ZeroDivisionError,)):
        class Failing(Program):
            packages, tolerated = ("divider",), kinds

            async def on_request(self, request):
                self.learned(request.number, "value")
                function(request.number, import_module("divider"))
                self.reply(request)

        return scenario_of(Failing, requests=4, clients=1, client_retries="off")

    return scenario


def every_other(number, library):
    library.divide(number % 2)


def test_a_task_that_fails_is_a_violation(failing):
    assert "in divide" in simulate(failing(every_other, kinds=())).first_violation.message


def test_tolerated_exceptions_are_counted_by_their_line(failing):
    scenario, what = failing(every_other), "ZeroDivisionError (divider.py, line 1, in divide)"
    run = simulate(scenario)
    assert (run.verdict, run.tolerated) == ("ok", {what: 2})
    options = "--set", "clients=1", "--set", "requests=4", "--set", "client_retries=off"
    assert f"2 {what}" in in_process("run", "--protocol", scenario.protocol, *options)[1]


@pytest.mark.usefixtures("no_fresh_process", "restored_import_path")
def test_fuzz_adds_up_the_tolerated_exceptions_also_of_its_journal(tmp_path):
    file, what = tmp_path / "late.py", "TimeoutError (late.py, line 7, in on_request)"
    source = ADAPTER.replace(
        "assert request.number < 2", "if request.number % 2: raise TimeoutError"
    )
    file.write_text(source.replace("def on_request", "async def on_request"))
    options = "--protocol", f"{file}:Sleeper", "--strategy", "random-delays", "--jobs", "1"
    options += "--set", "requests=4", "--set", "clients=1", "--set", "client_retries=off"
    options += "--set", "nemesis=none", "--set", "drop=0", "--set", "duplicate=0"
    command = "fuzz", *options, "--out", str(tmp_path / "out")
    for seeds in (16, 9, 10):
        code, said, _ = in_process(*command, "--seeds", f"0:{seeds}")
        assert code == 0
        assert f" {2 * seeds} {what}" in said


@pytest.mark.parametrize(
    "wait",
    [lambda *all_: asyncio.gather(*all_, return_exceptions=True), lambda *all_: asyncio.wait(all_)],
)
def test_a_task_that_fails_while_others_are_awaited_is_only_listed(failing, wait):
    async def divide(library):
        library.divide(0)

    def start(_, library):
        asyncio.ensure_future(wait(*map(asyncio.create_task, (divide(library), asyncio.sleep(1)))))  # noqa: RUF006

    run = simulate(failing(start, kinds=()))
    assert (run.verdict, sum(run.tolerated.values())) == ("ok", 4)


@pytest.mark.parametrize(("results", "verdict"), [(1, "violated"), (2, "ok")])
def test_a_task_must_not_fail_after_a_loop_over_as_completed_was_left(failing, results, verdict):
    async def divide(library):
        await asyncio.sleep(0.001)
        library.divide(0)

    async def wait_for_quorum(library):
        completed = asyncio.as_completed([asyncio.sleep(0), divide(library)])
        for result in islice(completed, results):
            with suppress(ZeroDivisionError):
                await result

    def start(_, library):
        asyncio.ensure_future(wait_for_quorum(library))  # noqa: RUF006

    assert simulate(failing(start, kinds=()).replace(grace_period="1s")).verdict == verdict


async def fail_after(seconds, kind=KeyError):
    await asyncio.sleep(seconds)
    raise kind


async def in_turn():
    for task in [asyncio.create_task(fail_after(seconds)) for seconds in (0.2, 0.1)]:
        with suppress(KeyError):
            await task


async def as_they_complete():
    for result in asyncio.as_completed([fail_after(0.1), fail_after(0.2)]):
        with suppress(KeyError):
            await result
        await asyncio.sleep(0.3)


async def through_a_helper():
    async def ask(task):
        with suppress(KeyError):
            await task

    task = asyncio.create_task(fail_after(0.1))
    await asyncio.sleep(0.2)
    await ask(task)


async def through_an_attribute():
    (owner := SimpleNamespace()).tasks = [asyncio.create_task(fail_after(0.1))]
    await asyncio.sleep(0.2)
    await asyncio.gather(*owner.tasks, return_exceptions=True)


async def never_read():
    task = asyncio.create_task(fail_after(0.1))  # noqa: F841, RUF006
    await asyncio.Event().wait()


async def only_the_first():
    for task in [asyncio.create_task(fail_after(seconds)) for seconds in (0.2, 0.1)]:
        with suppress(KeyError):
            await task
        break


async def keep_for_good():
    task = asyncio.create_task(fail_after(0.1))
    try:
        await asyncio.Event().wait()
    finally:
        task.cancel()


async def in_a_group(kind):
    async with asyncio.TaskGroup() as group:
        group.create_task(fail_after(0.1, kind))


@pytest.mark.parametrize(
    ("work", "verdict"),
    [
        *((work, "ok") for work in (in_turn, as_they_complete, lambda: in_a_group(TimeoutError))),
        *((work, "violated") for work in (only_the_first, keep_for_good, never_read)),
        *((work, "ok") for work in (through_a_helper, through_an_attribute)),
        (lambda: in_a_group(KeyError), "violated"),
    ],
)
def test_the_exception_of_a_task_may_be_asked_for_later(work, verdict):
    class Works(Program):
        packages = ()

        def main(self):
            self.task = asyncio.ensure_future(work())

    assert simulate(scenario_of(Works)).verdict == verdict


def test_a_bug_of_the_adapter_is_not_tolerated(failing):
    assert "ZeroDivision" in simulate(failing(lambda *_: 1 / 0)).first_violation.message


def test_a_timeout_of_the_adapter_is_tolerated(failing):
    def time_out(*_):
        raise TimeoutError

    assert sum(simulate(failing(time_out, Program.tolerated)).tolerated.values()) == 4


def test_an_adapter_that_never_answers_is_not_ok(failing):
    scenario = failing(lambda _, library: library.divide(0))
    run = simulate(scenario)
    assert (run.verdict, run.verdicts["agreement"]) == ("unknown", "ok")


@pytest.mark.usefixtures("nothing_waived")
def test_searches_notice_an_adapter_that_never_answers(failing):
    scenario = failing(lambda _, library: library.divide(0))
    assert fuzz(scenario, range(3)).verdict == "unknown"
    examples = runs(scenario, liveness_deadline="none")  # a liveness run would prove the stall
    with pytest.warns(UntestedWarning), pytest.raises(NotSimulatedError, match="no request is"):
        settings(max_examples=3)(given(examples)(assert_histories_agree))()
