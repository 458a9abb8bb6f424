"""A fake strategy for tests of fuzzing: the test says which seeds fail, and with which check."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import pytest
from msgspec import structs

from paxos_des import Scenario
from paxos_des.checks.check import Violation
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.report import FuzzReport
from paxos_des.search.fuzzing.strategies import STRATEGIES
from paxos_des.search.fuzzing.strategies.random_delays import Attempt, RandomDelays
from paxos_des.search.shrinking.shrink import Shrunk
from paxos_des.sim.choices import Choice

NAME = "fake"
BROKEN = Scenario.named("duel").replace(protocol="accept-below-promise")


@cache
def failing_schedule(check: str) -> tuple[Choice, ...]:
    """Return the schedule of the first random run that violates a check."""
    strategy = RandomDelays(BROKEN, (check,))
    attempts = (strategy.attempt(seed) for seed in range(30))
    return next((one.schedule() for one in attempts if one.verdict == "violated"), ())


@dataclass
class FakeStrategy:
    """Violates the given check under each seed of `fails`; cannot decide under `unknown`."""

    fails: Mapping[int, str] = field(default_factory=dict)
    unknown: frozenset[int] = frozenset()
    tried: list[int] = field(default_factory=list)
    behaviours: int = 10

    def attempt(self, seed: int) -> Attempt:
        self.tried.append(seed)
        check = self.fails.get(seed)
        violation = None if check is None else Violation(check, "broken", 1, ())
        return Attempt(
            "unknown" if seed in self.unknown else "violated" if violation else "ok",
            violation,
            seed % self.behaviours,
            seed,
            BROKEN,
            lambda: failing_schedule(check or "agreement"),
        )


def shrink_nothing(failure: Failure, **_: object) -> Shrunk:
    """Replace `shrink` in tests that do not depend on how small a failure becomes."""
    return Shrunk(failure=failure, runs=1, is_minimal=False, before=len(failure.schedule))


def use(strategy: Any, monkeypatch: pytest.MonkeyPatch) -> None:  # noqa: ANN401 - any strategy
    """Register a strategy as `NAME`."""
    monkeypatch.setitem(STRATEGIES, NAME, lambda *_: strategy)


def summary(report: FuzzReport) -> dict[str, Any]:
    """Return the parts of a report that do not depend on time, processes and interruptions."""
    return {
        "schedules": report.schedules,
        "verdict": report.verdict,
        "violated": report.violated,
        "unknown": report.unknown,
        "behaviours": (report.behaviours, report.once),
        "bugs": [
            (structs.replace(bug.report, stem=None), bug.failure.schedule, bug.count)
            for bug in report.bugs
        ],
        "not_shrunk": report.not_shrunk,
        "not_reproduced": report.not_reproduced,
    }  # fmt: skip


def fuzz_with(strategy: Any, monkeypatch: pytest.MonkeyPatch, **keys: Any) -> FuzzReport:  # noqa: ANN401 - the arguments of `fuzz`
    """Fuzz with a strategy: by default 100 seeds."""
    use(strategy, monkeypatch)
    seeds = keys.pop("seeds", range(100))
    return fuzz(BROKEN, seeds, strategy=NAME, **keys)
