"""The answer comes first, and in time.

- A failure is printed before its page is written, and before the search goes on.
- Wherever the time of `--max-seconds` ends, nothing more is simulated, and the report is true.
- A run of a search ends at its first violation.
"""

import json
import sys
import time
from random import Random
from types import SimpleNamespace

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.cli import files
from paxos_des.cluster.simulation import Simulation
from paxos_des.search import Failure, fuzz, replay_failure
from paxos_des.search.failures.lookup import as_failure
from paxos_des.search.fuzzing import worker
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.worker import Worker
from paxos_des.search.shrinking.shrink import Shrunk
from paxos_des.support.time_limit import TimeIsUp, time_limit

pytestmark = pytest.mark.usefixtures("restored_import_path")

SEARCH = ("fuzz", "duel", "--protocol", "accept-below-promise", "--jobs", "1")
MENCIUS = "experiments/own_protocols/mencius.py:RevokesWithoutVote"
SUMMARY = " --step "


def note_output_at(monkeypatch, owner, name):
    """Return a list that gets what was printed before each call of a function."""
    printed, function = [], getattr(owner, name)

    def noting(*arguments):
        printed.append(sys.stdout.getvalue())
        return function(*arguments)

    monkeypatch.setattr(owner, name, noting)
    return printed


def test_a_failure_is_printed_before_its_page_and_before_further_seeds(monkeypatch, tmp_path):
    at_pages = note_output_at(monkeypatch, files, "save_page")
    at_seeds = note_output_at(monkeypatch, Worker, "try_seeds")

    _, printed, _ = in_process(*SEARCH, "--seeds", "3", "--out", str(tmp_path))

    assert SUMMARY in at_pages[0]
    assert SUMMARY in at_seeds[1]
    assert printed.splitlines()[0].endswith("violated")
    assert str(next(tmp_path.glob("*.html")).with_suffix(".json")) in printed
    assert "open the .html file of the same name" in printed


def test_shrink_prints_its_result_before_it_writes_the_page(monkeypatch, tmp_path):
    at_pages = note_output_at(monkeypatch, files, "save_page")
    in_process("show", "volatile-vote", "--html", str(tmp_path / "small.html"))

    in_process("shrink", "accept-below-promise", "--out", str(tmp_path / "small.json"))

    assert [SUMMARY in printed for printed in at_pages] == [True]
    assert "volatile-vote" not in (tmp_path / "small.html").read_text("utf-8")


@pytest.fixture
def clock(monkeypatch):
    """Count runs. In the one with the number `late_from`, real time jumps beyond any limit."""
    clock, run = SimpleNamespace(runs=0, late_from=sys.maxsize, late_runs=0), Simulation.run

    def counted_run(simulation):
        clock.runs += 1
        run(simulation)
        clock.late_runs += clock.runs >= clock.late_from

    def jumping(read):
        return lambda: read() + (1e6 if clock.runs >= clock.late_from else 0)

    monkeypatch.setattr(Simulation, "run", counted_run)
    monkeypatch.setattr("paxos_des.support.time_limit.monotonic", jumping(time.monotonic))
    names = "time", "monotonic", "perf_counter"
    stand_in = SimpleNamespace(**{name: jumping(getattr(time, name)) for name in names})
    for module in ("fuzz", "worker"):
        monkeypatch.setattr(f"paxos_des.search.fuzzing.{module}.time", stand_in)
    return clock


def ends_to_try(runs):
    """Return the first and the last runs of a command, which have most of its parts, and more."""
    others = Random(0).sample(range(1, runs + 1), 2)  # noqa: S311
    return sorted({*range(1, 7), *others, *range(runs - 14, runs + 1, 3)})


@pytest.mark.unbudgeted("fixed bug")
def test_a_search_has_a_true_report_wherever_its_time_ends(clock, tmp_path):
    def search(folder, *options):
        out = ("--out", str(tmp_path / folder))
        return in_process(*SEARCH, "--seeds", "1", "--max-seconds", "1000", *out, *options)

    search("whole")
    files = sorted(file.name for file in (tmp_path / "whole").iterdir())
    outcomes = set()
    for end in ends_to_try(clock.runs):
        clock.runs, clock.late_from = 0, end
        code, printed, _ = search(str(end))
        saved = list((tmp_path / str(end)).glob("*.json"))

        assert clock.late_runs == 0
        assert code == (1 if saved else 3)
        assert ("0 violated" in printed) == (end == 1)
        assert ("time ran out before its run" in printed) == (end > 1 and not saved)
        has_page = any((tmp_path / str(end)).glob("*.html"))
        assert ("--html" in printed) == bool(saved and not has_page)
        outcomes.add((code, has_page))
        clock.late_from = sys.maxsize
        assert all(Failure.load(file).replay().verdict == "violated" for file in saved)
        if end in (2, 5):  # without a schedule, and without shrinking
            assert search(str(end))[0] == 1
            assert sorted(file.name for file in (tmp_path / str(end)).iterdir()) == files
    assert outcomes >= {(3, False), (1, False)}


def test_shrink_keeps_a_failure_wherever_its_time_ends(clock, tmp_path):
    (bug,) = fuzz("duel", 1, protocol="accept-below-promise", shrink=False).bugs
    bug.failure.save(tmp_path / "found.json")

    def shrink(name):
        options = ("--max-seconds", "1000", "--json", "--out", str(tmp_path / name))
        return in_process("shrink", str(tmp_path / "found.json"), *options)

    clock.runs = 0
    shrink("whole.json")
    for end in ends_to_try(clock.runs)[::2]:
        clock.runs, clock.late_from = 0, end
        code, printed, _ = shrink(f"{end}.json")
        clock.late_from = sys.maxsize

        assert (code, clock.late_runs) == (3 if end == 1 else 0, 0)
        assert code or Failure.load(json.loads(printed)["file"]).replay().verdict == "violated"


@pytest.mark.unbudgeted("fixed bug")
def test_a_continued_search_never_makes_a_saved_failure_larger(clock, tmp_path):
    def size_after(runs):
        clock.runs, clock.late_from = 0, runs
        options = {"strategy": "random-delays", "max_seconds": 1000, "folder": tmp_path}
        (bug,) = fuzz(protocol=MENCIUS, seeds=1, **options).bugs
        assert Failure.load(tmp_path / bug.report.file).schedule == bug.failure.schedule
        return bug.report.before, len(bug.failure.schedule)

    befores, sizes = zip(*map(size_after, (40, 3, 1, 8)), strict=True)

    assert len(set(befores)) == 1
    assert [befores[0], *sizes] == sorted([befores[0], *sizes], reverse=True)
    assert sizes[0] < befores[0]


def test_shrinking_that_ends_shortly_before_the_deadline_is_continued_later(monkeypatch):
    now_s = [0]

    def shrink(failure, **_):
        now_s[0] = 8
        return Shrunk(failure=failure, runs=1, is_minimal=False, before=1)

    monkeypatch.setattr(worker, "shrink", shrink)
    monkeypatch.setattr(worker, "time", SimpleNamespace(monotonic=lambda: now_s[0]))
    failure = as_failure("accept-below-promise")

    assert worker.shrink_within_budget(failure, deadline_s=10)[0].is_unfinished
    assert not worker.shrink_within_budget(failure, deadline_s=100)[0].is_unfinished


def test_ctrl_c_while_a_failure_is_printed_leaves_only_that_failure(tmp_path):
    def interrupt(_):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        fuzz("duel", 1, protocol="accept-below-promise", folder=tmp_path, on_bug=interrupt)

    assert len(list(tmp_path.glob("*.json"))) == 1


@pytest.mark.parametrize("slow", ["on_start", "on_request", "model"])
def test_no_further_call_of_a_protocol_follows_the_limit(slow, monkeypatch):
    calls = []

    class Register(Node):
        def on_start(self):
            calls.append("on_start")

        def on_request(self, request):
            calls.append("on_request")
            self.reply(request)

        def model(state, _):  # noqa: N805 - a model has no node
            calls.append("model")
            return state, None

    monkeypatch.setattr("paxos_des.support.time_limit.monotonic", lambda: 60 * calls.count(slow))
    with time_limit(1), pytest.raises(TimeIsUp):
        simulate(Scenario(protocol=Register, requests=6))

    assert calls.index(slow) == len(calls) - 1


class Ticking(Node):
    """It answers no request."""

    def on_start(self):
        self.set_timer("tick", 0.5)

    def on_timer(self, _):
        self.set_timer("tick", 0.5)

    def on_request(self, request):
        pass


class RaisesAtStart(Ticking):
    def on_start(self):
        super().on_start()
        assert self.name != "node-0"


class DisagreesAtStart(Ticking):
    def on_start(self):
        super().on_start()
        self.learned(0, self.name)


LONG = {"horizon": "600s", "requests": 3, "request_timeout": "5s"}
STUCK = {"protocol": Ticking, "liveness_deadline": "1s"}


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": RaisesAtStart},
        {"protocol": DisagreesAtStart},
        STUCK,
        STUCK | {"nemesis": {"kinds": ["crash"], "every": "1s", "until": "3s"}, "disks": "on"},
        STUCK | {"faults": [{"at": "1s", "pause": "node-0", "duration": "5s"}]},
    ],
)
def test_a_run_of_a_search_ends_at_its_first_violation(keys):
    scenario = Scenario(**LONG, **keys)
    whole = simulate(scenario, seed=1)

    attempt = RandomDelays(scenario, whole.checks).attempt(1)

    found = attempt.violation.check, attempt.violation.time_us
    assert found == (whole.first_violation.check, whole.first_violation.time_us)
    assert attempt.steps < whole.stats.events / 10
    failure = Failure.of(attempt.scenario, attempt.schedule(), attempt.violation.check)
    assert (failure.check, failure.time_us) == found


@pytest.mark.parametrize("protocol", [RaisesAtStart, DisagreesAtStart])
def test_a_violation_at_the_start_is_saved_and_shrunk_without_a_long_run(protocol, monkeypatch):
    ends_us, finish = [], Simulation.finish

    def noting_finish(simulation):
        ends_us.append(simulation.env.now)
        finish(simulation)

    monkeypatch.setattr(Simulation, "finish", noting_finish)
    monkeypatch.setattr(Worker, "why_not_reproducible", lambda *_: None)
    monkeypatch.setattr("paxos_des.search.profile._period_us", lambda *_: 0)  # it takes longer

    (bug,) = fuzz(protocol=protocol, seeds=3).bugs

    assert (bug.failure.schedule, bug.count) == ((), 3)
    assert max(ends_us) < 1_000_000
    assert replay_failure(bug.failure).verdict == "violated"


class AnswersAfterRestart(Ticking):
    is_awake = False

    def on_restart(self):
        self.is_awake = True

    def on_request(self, request):
        if self.is_awake:
            self.reply(request)


@pytest.mark.parametrize(
    "fault",
    [
        {"at": "50s", "crash": "node-0", "duration": "1ms"},
        {"at": "0s", "crash": "node-0", "duration": "50s", "when": "after-send"},
    ],
)
def test_a_search_does_not_end_a_run_before_a_fault_that_starts_the_deadline_again(fault):
    keys = {"nodes": 1, "liveness_deadline": "10s", "faults": [fault], "disks": "on"}
    scenario = Scenario(protocol=AnswersAfterRestart, **LONG, **keys)

    assert RandomDelays(scenario, ("liveness",)).attempt(1).verdict == "ok"
