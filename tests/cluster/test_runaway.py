"""Endless handlers and storms are findings, and output of nodes has a label."""

import bdb
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import current_thread

import pytest
from cluster import runaway_nodes as nodes
from hypothesis import given, settings
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.cli import run_progress
from paxos_des.cluster.guard.watchdog import Watchdog
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.scenario_passes import numeric_keys
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.testing import runs


def scenario(protocol, **keys):
    small = {"handler_cpu_limit": "50ms", "event_limit": 100, "requests": 1, "delay": "5ms"}
    return Scenario(protocol=protocol, **small | keys)


@pytest.mark.parametrize(
    ("name", "handler"),
    [
        ("Loop", "on_request"),
        ("Catches", "on_start"),
        ("InHelper", "on_start"),
        ("InProcess", "tick"),
        ("InInvariant", "never_ends"),
    ],
)
def test_an_endless_loop_is_a_violation_that_replays(name, handler):
    lines = Path(nodes.__file__).read_text().splitlines()
    (line,) = (at for at, text in enumerate(lines, 1) if text.endswith(f"# {name}"))
    before = sys.gettrace(), sys.stdout

    run = simulate(scenario(getattr(nodes, name)), seed=1)

    message = run.first_violation.message
    assert message.startswith("node-")
    assert f", {handler}: RunawayError" in message
    assert f"handler_cpu_limit=1s (runaway_nodes.py, line {line}," in message
    assert simulate(run.scenario, seed=1).digest == run.digest
    assert (sys.gettrace(), sys.stdout) == before


@pytest.mark.parametrize("has_thread_clock", [True, False])
def test_loops_end_in_any_thread(has_thread_clock, monkeypatch):
    if not has_thread_clock:
        monkeypatch.delattr(time, "pthread_getcpuclockid", raising=False)
    scenarios = [scenario(one) for one in (nodes.Catches, nodes.Answers, nodes.Loop)]
    with ThreadPoolExecutor(3) as pool:
        verdicts = [run.verdict for run in pool.map(simulate, scenarios)]
    assert verdicts == ["violated", "ok", "violated"]


def test_the_thread_that_looks_for_loops_outlasts_the_gap_between_two_runs():
    watchdog, wakes = Watchdog(), []

    def wait(_):
        wakes.append(None)
        if len(wakes) <= 3:  # a whole run
            watchdog.watch(bool)
            watchdog.watch(None)

    watchdog._thread, watchdog._must_stop.wait = current_thread(), wait
    watchdog._run()

    assert (len(wakes), watchdog._thread) == (4, None)


def test_a_run_that_begins_during_another_one_leaves_the_real_clock():
    outer, inner, real = scenario(nodes.Answers), scenario(nodes.Answers), time.monotonic

    simulate(outer, extend=lambda it: it.env.call_at(1, lambda _: simulate(inner), None))
    simulate(inner)

    assert time.monotonic is real


@pytest.mark.parametrize("name", ["Storm", "ToItself", "SendsForever", "Ticks"])
def test_a_storm_is_a_violation_that_replays(name):
    run = simulate(scenario(getattr(nodes, name), grace_period="1s", handler_cpu_limit="3s"))

    assert ("timers" if name == "Ticks" else "Ping messages") in run.first_violation.message
    assert "event_limit=1000 " in run.first_violation.message
    assert simulate(run.scenario, schedule=run.schedule).digest == run.digest


def test_a_higher_limit_lets_the_run_end():
    busy = scenario(nodes.Ticks, delay="1ms")
    assert simulate(busy).verdict == "violated"
    assert simulate(busy.replace(event_limit=10_000)).verdict == "ok"


def test_many_requests_and_many_short_handlers_are_no_runaway():
    busy = scenario(nodes.Works, requests=3_000, nodes=1, delay="1us", params={"rounds": 3_000})
    assert simulate(busy).verdict == "ok"


def test_time_without_the_processor_does_not_count():
    assert simulate(scenario(nodes.Waits)).verdict == "ok"


def test_time_under_a_debugger_does_not_count():
    slow = scenario(nodes.Works, handler_cpu_limit="1ms", params={"rounds": 300_000})
    before = sys.gettrace()
    try:
        assert bdb.Bdb().runcall(simulate, slow).verdict == "ok"
    finally:
        sys.settrace(before)


def test_output_has_node_and_time_and_appears_once(capsys, caplog):
    run = simulate(scenario(nodes.Talks, nodes=1))
    assert run.trace

    assert capsys.readouterr() == ("", "[5 ms node-0] got 0\n")
    assert caplog.messages == ["[5 ms node-0] logs 0"]


def test_a_search_drops_the_output(capsys, caplog):
    assert fuzz(scenario(nodes.Talks, nodes=1), range(2)).schedules == 2

    assert (capsys.readouterr(), caplog.messages) == (("", ""), [])


def test_prints_never_break_json(tmp_path):
    file = tmp_path / "loud.py"
    file.write_text(Path(nodes.__file__).read_text() + "print('imported')\n")

    code, out, error = in_process("run", "--protocol", f"{file}:Talks", "--json")

    assert (code, json.loads(out)["verdict"]) == (0, "ok")
    assert "imported" in error
    assert "] got 1\n" in error


def test_a_long_run_shows_progress_and_warns_of_memory(monkeypatch):
    assert in_process("run", "--set", "requests=100", "--json")[2] == ""
    for name in ("QUIET_S", "MANY_REQUESTS", "MUCH_MEMORY_BYTES"):
        monkeypatch.setattr(run_progress, name, 0)

    _, out, error = in_process("run", "--set", "requests=100", "--json")

    assert json.loads(out)["verdict"] == "ok"
    for words in ("gigabytes of memory", "of 100 requests sent", "GB of memory so far"):
        assert words in error


def options(name):
    limits = ["--set", "handler_cpu_limit=200ms", "--set", "event_limit=100"]
    return ["--protocol", f"{nodes.__file__}:{name}", *limits, "--jobs", "2"]


@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize("name", ["Catches", "Storm"])
def test_fuzz_stops_at_a_runaway_and_saves_a_failure_that_replays(name, tmp_path):
    code, _, told = in_process("fuzz", *options(name), "--seeds", "0:1000", "--out", str(tmp_path))

    assert code == 1
    assert "seed 0: stopping the search" in told
    (file,) = tmp_path.glob("no-exceptions-*.json")
    code, out, _ = in_process("replay", str(file), "--trust")
    assert code == 1
    assert "the same as when" in out


def test_shrinking_does_not_lower_the_limits():
    assert not {"event_limit", "handler_cpu_limit_us"} & {*numeric_keys(scenario(nodes.Loop))}


@pytest.mark.unbudgeted("main use")
def test_a_sweep_counts_endless_loops_as_violated(tmp_path):
    plan = ["--vary", "nodes=3,5", "--quick", "--out", str(tmp_path)]
    code, out, _ = in_process("sweep", *options("Loop"), *plan)

    assert code == 1
    assert "0 ok, 2 violated, 2 unknown" in out  # the second run of each size is skipped


def test_hypothesis_reports_an_endless_loop():
    tried = set()

    @settings(max_examples=5)
    @given(runs(scenario(nodes.Catches)))
    def holds(run):
        tried.add((run.seed, run.overrides))
        assert run.verdict != "violated", run.first_violation.message

    with pytest.raises(AssertionError, match="RunawayError"):
        holds()
    assert len(tried) == 1  # each other one would take the whole limit


def slow_or_endless(**keys):
    return scenario(nodes.SlowOrEndless, handler_cpu_limit="500ms", nodes=1, clients=1, **keys)


def test_a_slow_pass_of_a_loop_that_was_once_endless_is_no_violation():
    run = simulate(slow_or_endless(requests=2, max_in_flight=1))

    assert run.first_violation.time_us == 15_000
    assert simulate(slow_or_endless()).verdict == "ok"
    assert simulate(run.scenario).digest == run.digest


def test_shrinking_does_not_turn_an_endless_loop_into_a_slow_one():
    failure = Failure.of(slow_or_endless(requests=2, max_in_flight=1), (), "no-exceptions")

    assert shrink(failure, runs_max=8).failure.time_us > 7_500
