"""One search by the worker of `fuzz`, with the CPU time and the outcome of each run.

This module also runs with the package of an earlier commit, back to release 0.11.
"""

import signal
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import msgspec

from experiments.detection.kinds import without_part
from experiments.detection.proofs import Proof
from paxos_des import Scenario
from paxos_des.checks.check import Violation
from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import checks_of
from paxos_des.cluster.simulation import Simulation
from paxos_des.search import Failure, shrink
from paxos_des.search.fuzzing import default_search
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.runaways import schedule_to_save
from paxos_des.search.fuzzing.strategies import DEFAULT
from paxos_des.search.fuzzing.worker import FuzzConfig, Worker

SEEDS_APART = 1_000_000
"""The distance between the first seeds of two searches."""
LEAST_S = 1e-4
"""The least time of a run. A coarse CPU clock can give 0, and rates divide by it."""
OVERRUN = 2
"""A search or a shrinker is interrupted in the middle of a run at this multiple of its limit."""


class Job(msgspec.Struct, frozen=True):
    """What to search. The search ends at the first limit that it reaches."""

    keys: dict[str, Any]
    seconds: float  # of CPU time
    first_seed: int = 0
    seeds: int = SEEDS_APART
    events: int | None = None
    max_failures: int = 1
    counts_stuck: bool = False  # whether a stuck run is a failure
    scenario: str | None = None
    checks: tuple[str, ...] = ()
    strategy: str = DEFAULT
    without: str | None = None  # a part of the search
    shrink_s: float = 0
    twin: dict[str, Any] | None = None  # the keys with which to replay the first failure


class Sample(msgspec.Struct, array_like=True):
    """The run of one seed."""

    kind: str
    cpu_s: float
    has_failed: bool


class Result(msgspec.Struct):
    """The runs of a search, and its first failure."""

    samples: list[Sample] = []
    cpu_s: float = 0  # includes the time between the samples
    events: int = 0  # trace entries
    messages: int = 0
    has_overrun: bool = False
    first_s: float = 0  # CPU time up to the first failure
    first_seeds: int = 0
    shrink_s: float = 0
    check: str | None = None
    overrides: int = 0
    summary: int = 0  # characters, after shrinking
    proof: Proof | None = None
    fails_twin: bool = False

    @property
    def failures(self) -> int:
        return sum(sample.has_failed for sample in self.samples)


class _Stop(KeyboardInterrupt):
    """Ends a search. The simulator would blame an ordinary exception on the protocol."""


def config_of(job: Job) -> FuzzConfig:
    """Return the configuration that `fuzz` would give its workers."""
    if job.scenario is None:
        keys = dict(job.keys)
        scenario = Unnamed(keys.pop("protocol"), keys).scenario(job.strategy)
    else:
        scenario = Scenario.named(job.scenario).replace(**job.keys)
    is_named = job.scenario is not None
    is_default = not is_named and job.strategy == DEFAULT
    if hasattr(default_search, "as_fuzzed"):  # since release 0.15
        scenario, is_default = default_search.as_fuzzed(scenario, job.strategy, is_named=is_named)
    return FuzzConfig(
        scenario=scenario,
        strategy=job.strategy,
        checks=job.checks or checks_of(scenario),
        first_seed=job.first_seed,
        is_default=is_default,
    )


def search(job: Job) -> tuple[Result, Failure | None]:
    """Return a search's result and its first failure; without a twin, a stuck run will do."""
    with without_part(job.without), closing(Worker(config_of(job))) as worker:
        result, first = _measure(job, worker)
    if first is None or (violation := first.violation or _stall_of(first)) is None:
        return result, None
    began_s = time.process_time()
    found = {"seed": job.first_seed + result.first_seeds - 1, "strategy": job.strategy}
    failure = Failure.of(first.scenario, schedule_to_save(first), violation.check, found)
    assert failure is not None, f"{job}: the failure cannot be replayed"
    if job.shrink_s:
        with interrupted_after(OVERRUN * job.shrink_s):
            failure = shrink(failure, seconds_max=job.shrink_s).failure
        result.shrink_s = time.process_time() - began_s
        result.summary = len(failure.explain())
    result.proof = Proof.of(failure)
    result.check, result.overrides = failure.check, len(failure.schedule)
    if job.twin:
        result.fails_twin = result.proof.replay(job.twin).verdict == "violated"
    return result, failure


def _stall_of(attempt: Attempt) -> Violation | None:
    """Return the missed deadline of a stuck run. An older commit has it in the field `stall`."""
    is_stuck = getattr(attempt, "is_stuck", False)
    return attempt.violation if is_stuck else getattr(attempt, "stall", None)


def _measure(job: Job, worker: Worker) -> tuple[Result, Attempt | None]:
    result, first, failures, finish = Result(), None, 0, Simulation.finish
    attempt_seed, began_s = worker._strategy.attempt, time.process_time()

    def counted(simulation: Simulation) -> None:
        finish(simulation)
        result.events += simulation.trace.events
        result.messages += sum(simulation.cluster.network.sent_by_type.values())

    def timed(seed: int) -> Attempt:
        nonlocal first, failures
        start_s = time.process_time()
        attempt = attempt_seed(seed)
        end_s = time.process_time()
        has_failed = job.counts_stuck if _stall_of(attempt) else bool(attempt.violation)
        kind = getattr(attempt, "kind", "") or job.strategy  # an older commit names no kinds
        result.samples.append(Sample(kind, max(end_s - start_s, LEAST_S), has_failed))
        if (has_failed and not failures) or (_stall_of(attempt) and first is None and not job.twin):
            first = attempt
            result.first_s, result.first_seeds = end_s - began_s, seed - job.first_seed + 1
        failures += has_failed
        is_spent = end_s - began_s >= job.seconds or (job.events and result.events >= job.events)
        if is_spent or failures == job.max_failures:
            raise _Stop
        return attempt

    with (
        patch.object(Simulation, "finish", counted),
        patch.object(worker, "_strategy", SimpleNamespace(attempt=timed)),
        interrupted_after(OVERRUN * job.seconds) as interrupts,
    ):
        worker.try_seeds(range(job.first_seed, job.first_seed + job.seeds))
    result.cpu_s, result.has_overrun = max(time.process_time() - began_s, LEAST_S), bool(interrupts)
    return result, first


@contextmanager
def interrupted_after(limit_s: float) -> Iterator[list[int]]:
    """Leave the block after so many CPU seconds: one run with a storm of messages can take minutes.
    Yield a list that gets the signal of each interrupt.
    """
    interrupts: list[int] = []

    def interrupt(number: int, _: object) -> None:
        interrupts.append(number)
        raise _Stop

    earlier = signal.signal(signal.SIGPROF, interrupt)
    # It repeats, because `shrink` takes the first interrupt, and then runs its best result again.
    signal.setitimer(signal.ITIMER_PROF, limit_s, limit_s / 2)
    try:
        with suppress(_Stop):
            yield interrupts
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, earlier)
