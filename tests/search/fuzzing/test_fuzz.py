"""Fuzzing: what it counts, which bugs it reports, and when it stops."""

import os
import signal
from itertools import count
from pathlib import Path
from re import escape
from typing import Any
from unittest.mock import ANY

import pytest
from fuzzing import BROKEN, NAME, FakeStrategy, fuzz_with, shrink_nothing, summary, use

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import ShrinkThrottle, fuzz
from paxos_des.search.fuzzing.strategies.random_delays import Attempt
from paxos_des.search.shrinking.shrink import Shrunk, shrink

CHECKS = ("agreement",)
SHRINK = "paxos_des.search.fuzzing.worker.shrink"


def test_counts_verdicts_and_behaviours(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SHRINK, shrink_nothing)
    strategy = FakeStrategy({7: "agreement"}, unknown=frozenset({3, 4}), behaviours=30)

    report = fuzz_with(strategy, monkeypatch, seeds=range(2, 42))

    assert sorted(set(strategy.tried)) == list(range(2, 42))
    assert (report.schedules, report.violated, report.unknown) == (40, 1, 2)
    assert (report.behaviours, report.once) == (30, 20)
    assert report.steps == 41
    assert report.verdict == "violated"
    for unknown, verdict in ((50, "ok"), (51, "unknown")):
        found = fuzz_with(FakeStrategy(unknown=frozenset(range(unknown))), monkeypatch)
        assert found.verdict == verdict, unknown


def test_a_bug_is_reported_once_and_counted(monkeypatch: pytest.MonkeyPatch) -> None:
    report = fuzz_with(FakeStrategy({20: "agreement", 50: "agreement"}), monkeypatch)

    (bug,) = report.bugs
    assert (bug.failure.check, bug.report.seed, bug.count) == ("agreement", 20, 2)
    assert bug.report.before > len(bug.failure.schedule)
    assert bug.failure.found == {"seed": 20, "strategy": NAME, "given keys": ANY, "made with": ANY}
    assert bug.failure.replay().first_violation is not None


def test_stops_after_max_failures_distinct_bugs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SHRINK, shrink_nothing)
    fails = {5: "agreement", 6: "agreement", 30: "chosen-once", 60: "promises"}

    report = fuzz_with(FakeStrategy(fails), monkeypatch, max_failures=2)

    assert report.schedules == 31
    assert report.violated == 3
    assert report.behaviours == 10
    assert [bug.failure.check for bug in report.bugs] == ["agreement", "chosen-once"]


def test_a_failure_that_does_not_replay_is_reported_apart(monkeypatch: pytest.MonkeyPatch) -> None:
    report = fuzz_with(FakeStrategy({5: "exactly-once"}), monkeypatch)

    assert report.bugs == ()
    assert report.not_reproduced == {5: "an error in the strategy fake"}
    assert report.verdict == "unknown"


def test_few_failures_are_shrunk_if_every_seed_has_the_same_bug(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shrunk = []

    def shrink_and_note(failure: Failure, **limits: Any) -> Shrunk:  # noqa: ANN401 - those of `shrink`
        shrunk.append(failure)
        return shrink(failure, **limits | {"runs_max": 100})

    monkeypatch.setattr(SHRINK, shrink_and_note)

    report = fuzz_with(FakeStrategy(dict.fromkeys(range(100), "promises")), monkeypatch)

    (bug,) = report.bugs
    assert len(shrunk) == bug.count < 15
    assert report.not_shrunk == {"promises": 100 - bug.count}


def test_the_throttle_shrinks_ever_fewer_failures_with_known_signatures() -> None:
    throttle = ShrinkThrottle()
    shrunk = []
    for number in range(1, 1_001):
        if throttle.is_next():
            shrunk.append(number)
            throttle.on_signature(is_new=number in (1, shrunk[5] if len(shrunk) > 5 else 0))

    assert shrunk[:5] == [1, 2, 3, 4, 5]
    assert len(shrunk) < 30
    assert shrunk[-1] > 500


def test_a_failure_is_told_at_once_and_when_it_is_shrunk(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(SHRINK, shrink_nothing)
    order: list[str] = []
    progress: list[Any] = []

    def save(failure: Failure, path: Path) -> None:
        order.append(f"saved {failure.check} as {path.name}")

    report = fuzz_with(
        FakeStrategy({5: "agreement"}),
        monkeypatch,
        folder=tmp_path,
        save=save,
        tell=order.append,
        on_progress=progress.append,
    )

    (bug,) = report.bugs
    told, found, saved, shrunk = order
    assert told == "seed 5: agreement is violated"
    assert "not-shrunk" in found
    assert saved == f"saved agreement as {bug.report.file}"
    assert shrunk.startswith(f"seed 5: shrunk to {len(bug.failure.schedule)} overrides (")
    assert (progress[-1].schedules, progress[-1].failures) == (100, 1)


class Learner(FakeStrategy):
    """Does something else each time."""

    def __init__(self) -> None:
        super().__init__()
        self.numbers = count()

    def attempt(self, seed: int) -> Attempt:
        number = next(self.numbers)
        self.fails = {seed: "agreement"} if number < 2 else {}
        return super().attempt(seed)


def test_the_schedule_is_saved_with_a_failure_as_a_strategy_may_learn(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(SHRINK, shrink_nothing)
    learner = Learner()
    use(learner, monkeypatch)

    report = fuzz(BROKEN, range(20), strategy=NAME)

    assert (report.bugs[0].report.seed, report.bugs[0].count) == (0, 2)
    assert learner.tried == list(range(20))  # no seed was run again to get its schedule


@pytest.mark.spawn
def test_two_processes_report_the_same_as_one() -> None:
    one, two = (
        fuzz(BROKEN, range(500), strategy="random-delays", checks=CHECKS, jobs=jobs, max_failures=1)
        for jobs in (1, 2)
    )

    assert summary(one) == summary(two)
    assert one.bugs[0].failure == two.bugs[0].failure
    assert one.schedules < 50


@pytest.mark.spawn
def test_the_death_of_a_worker_process_is_reported() -> None:
    parent = os.getpid()

    class Dying(Node):
        def on_start(self):
            if os.getpid() != parent:
                os.kill(os.getpid(), signal.SIGKILL)

    with pytest.raises(InputError, match="lost a worker process"):
        fuzz(Scenario(protocol=Dying, requests=0), range(1000), strategy="random-delays", jobs=2)


def test_rejects_wrong_arguments() -> None:
    refused: tuple[tuple[str, dict[str, Any]], ...] = (
        (
            "seeds: expected a range with step 1 that is not empty, got range(0, 0)",
            {"seeds": range(0)},
        ),
        ("got range(0, 10, 2)", {"seeds": range(0, 10, 2)}),
        ("jobs: expected an integer from 1, got 0", {"jobs": 0}),
        ("checks: expected at least one, got none", {"checks": ()}),
        ("did you mean 'agreement'", {"checks": ("agrement",)}),
        ("did you mean 'random-delays'", {"strategy": "random-dleays"}),
        ("unknown protocol 'nobodys'", {"scenario": BROKEN.replace(protocol="nobodys")}),
    )
    for text, keys in refused:
        with pytest.raises(InputError, match=escape(text)):
            fuzz(**{"scenario": BROKEN, "seeds": range(10), "strategy": "random-delays", **keys})


def test_a_failed_assertion_is_reported_with_its_seed_and_stops_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Breaking(FakeStrategy):
        def attempt(self, seed: int) -> Attempt:
            assert seed != 12, "twelve\nis too much"
            return super().attempt(seed)

    report = fuzz_with(Breaking(), monkeypatch, seeds=range(20))

    ((seed, message),) = report.errors
    assert seed == 12
    assert message.startswith("twelve is too much")
    assert (report.schedules, report.unknown, report.violated) == (20, 1, 0)
    assert report.verdict == "unknown"


def test_the_folder_may_be_a_text(tmp_path):
    fuzz(Scenario.named("duel"), range(2), folder=str(tmp_path))

    assert (tmp_path / "journal.jsonl").is_file()
