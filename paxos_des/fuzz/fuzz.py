"""Fuzzing: tries a schedule for each seed, shrinks failures, and reports each bug once.

A failure is repeated, saved and told as soon as it is found; shrinking follows. So nothing is lost
if the run is interrupted or killed.

Workers try chunks of seeds in any order. Their results are processed in the order of the seeds. So
bugs, counts and behaviours do not depend on the number of processes, or on how often the run was
interrupted and continued. `coverage-guided` learns within rounds of seeds, so its workers get whole
rounds.
"""

import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Collection, Generator
from concurrent.futures import Executor, Future
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec
import numpy as np

from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.check_selection import checks_of, current_checks, make_check_suite
from paxos_des.errors import InputError, NotSimulatedError, mismatch
from paxos_des.failure import Failure, check_size
from paxos_des.fuzz.journal import Journal
from paxos_des.fuzz.report import Bug, FuzzProgress, FuzzReport
from paxos_des.fuzz.strategies import DEFAULT, STRATEGIES
from paxos_des.fuzz.worker import (
    BYTES_PER_BEHAVIOUR,
    Chunk,
    Finding,
    FuzzConfig,
    RemoteWorker,
    ShrinkReport,
    Worker,
    shrink_within_budget,
)
from paxos_des.scenario.own_protocol import stop_import
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.scenario.user_code import hash_of, hashes_of
from paxos_des.shrink.shrink import signature
from paxos_des.sim.trace import Trace
from paxos_des.simulation.guard.guard import quiet_nodes
from paxos_des.simulation.untested import IdleSettings, warn_of_unused_classes
from paxos_des.support.first_release import compat
from paxos_des.workers.pool import ALONE_S, usable_cores, worker_pool
from paxos_des.workers.shipment import OtherRunError, UnsendableError

CHUNKS_AHEAD = 4
"""Chunks per process that are tried while a failure is shrunk."""
CHUNK_S = 0.2
"""How long a chunk should take. A failure is told when its chunk has ended."""
KNOWN_IN_A_ROW_MAX = 4
"""After so many known signatures in a row, failures are skipped."""

GAP_DIVISOR = 2
"""After n failures, n / 2 are skipped. So about 30 of the first 100,000 are shrunk."""
NOT_SHRUNK = "not-shrunk"
"""The folder for failures as they were found."""


def fuzz(  # noqa: PLR0913 - each is an option of its own
    scenario: Scenario,
    seeds: range,
    *,
    strategy: str = DEFAULT,
    checks: Collection[str] = CHECKS,
    jobs: int | None = 1,
    executor: Executor | None = None,
    max_failures: int | None = None,
    folder: Path | None = None,
    save: Callable[[Failure, Path], object] = Failure.save,
    on_progress: Callable[[FuzzProgress], object] = bool,
    tell: Callable[[str], object] = str,
) -> FuzzReport:
    """Try a schedule for each seed, shrink the failures, and report each bug once.

    Parameters
    ----------
    seeds
        A range with step 1.
    strategy
        Name of the strategy that chooses the schedules.
    checks
        Names of the checks that judge the runs.
    jobs
        Number of processes; with 1, everything runs in this process. With more, each process
        imports the main module, which therefore needs `if __name__ == "__main__":`. None: this
        process starts alone, and all cores join if the search is long.
    executor
        What tries the seeds instead, for example that of a Dask client; `jobs` is then the number
        of its workers.
    max_failures
        Stop after so many distinct failures; None: try all seeds.
    folder
        Where failures and the journal are saved. If the folder has a journal of the same run and
        the same code, the run continues where it stopped.
    save
        Saves a shrunk failure in a file of the folder.
    on_progress
        Called after each chunk of seeds, and before a failure is shrunk.
    tell
        Called with a sentence when something happens: a failure was found and saved, or shrunk.

    Raises
    ------
    InputError
        If an argument is wrong, the folder cannot be used or belongs to another run, the strategy
        cannot explore the scenario, or a worker process dies.
    NotSimulatedError
        If a hosted library uses something that is not simulated, before any bug is found.
    """
    stop_import()
    starts_alone = jobs is None and executor is None
    jobs = usable_cores() if jobs is None else jobs
    checks, folder = current_checks(scenario, checks), results_folder(folder)
    strategy = strategy if strategy in STRATEGIES else compat("old_keys").new_strategy(strategy)
    _check_arguments(scenario, seeds, checks, jobs)
    warn_of_unused_classes(scenario)
    config = FuzzConfig(
        scenario=scenario,
        strategy=strategy,
        checks=checks_of(scenario) if tuple(checks) == CHECKS else tuple(checks),
        first_seed=seeds.start,
    )
    with ExitStack() as stack:
        stack.enter_context(quiet_nodes())
        worker = stack.enter_context(closing(Worker(config)))
        idle = IdleSettings([worker.watch])
        idle.warn(are_runs_over=False)
        journal, before = None, 0
        if folder is not None:
            check_size(scenario, "scenario")  # else a failure would be found that cannot be saved
            journal = stack.enter_context(closing(Journal(folder, config, seeds.start)))
            if journal.has_other_code:
                tell("the code has changed since the last run with this folder: starting again")
            before = sum(chunk.stop - chunk.start for chunk in journal.chunks)
        worker.start_process()
        report = FuzzReport(
            scenario=scenario, strategy=strategy, checks=config.checks, seeds=seeds,
            jobs=min(jobs, len(seeds)), before=min(before, len(seeds)),
            named_checks=() if tuple(checks) in (CHECKS, checks_of(scenario)) else config.checks,
        )  # fmt: skip
        fuzzer = _Fuzzer(
            config=config, worker=worker, journal=journal, folder=folder, save=save,
            on_progress=on_progress, tell=tell, report=report, executor=executor,
            starts_alone=starts_alone,
        )  # fmt: skip
        report = fuzzer.run(max_failures)
    idle.warn()
    return report


def results_folder(folder: Path | None) -> Path | None:
    """Return a folder, or one inside it if it has results of version 0.1.0."""
    with suppress(OSError):  # the journal reports it
        if folder is not None and (journal := folder / "hunt.jsonl").is_file():
            folder = compat("old_failures").folder_after_hunt(journal)
    return folder


def _check_arguments(scenario: Scenario, seeds: range, checks: Collection[str], jobs: int) -> None:
    if not seeds or seeds.step != 1:
        raise InputError(mismatch("seeds", "a range with step 1 that is not empty", str(seeds)))
    if jobs < 1:
        raise InputError(mismatch("jobs", "an integer from 1", str(jobs)))
    if not checks:
        raise InputError(mismatch("checks", "at least one", "none"))
    make_check_suite(scenario, checks, Trace("nothing"))  # an InputError for an unknown check


class ShrinkThrottle:
    """Decides which failures of one check are shrunk.

    Shrinking takes up to a minute, and a bug may show under every second seed. So all failures are
    shrunk until several in a row have a known signature; then fewer and fewer are.
    """

    def __init__(self) -> None:
        self._count = 0
        self._next = 1
        self._known_in_a_row = 0

    def is_next(self) -> bool:
        """Count a failure, and return whether to shrink it."""
        self._count += 1
        return self._count >= self._next

    def on_signature(self, *, is_new: bool) -> None:
        """Take into account whether a failure, once shrunk, had a new signature."""
        self._known_in_a_row = 0 if is_new else self._known_in_a_row + 1
        gap = 0 if self._known_in_a_row < KNOWN_IN_A_ROW_MAX else self._count // GAP_DIVISOR
        self._next = self._count + 1 + gap


@dataclass(kw_only=True)
class _Fuzzer:
    """The state of one fuzzing run."""

    config: FuzzConfig
    worker: Worker
    journal: Journal | None
    folder: Path | None
    save: Callable[[Failure, Path], object]
    on_progress: Callable[[FuzzProgress], object]
    tell: Callable[[str], object]
    report: FuzzReport
    executor: Executor | None
    starts_alone: bool
    bugs: dict[str, Bug] = field(default_factory=dict)
    throttles: defaultdict[str, ShrinkThrottle] = field(
        default_factory=lambda: defaultdict(ShrinkThrottle)
    )
    behaviours: list[bytes] = field(default_factory=list)
    has_run_away: bool = False

    def run(self, max_failures: int | None) -> FuzzReport:
        began_s, report = time.perf_counter(), self.report
        with closing(self._chunks()) as chunks:
            for chunk in chunks:
                if self._process(chunk, max_failures):
                    break
                self._notify()
        self._notify()
        if not self.has_run_away and report.gap is None:
            # The last seed, as by then this process has kept most from earlier runs.
            report.difference = self.worker.why_not_reproducible(report.seeds[report.schedules - 1])
        behaviours = np.frombuffer(b"".join(self.behaviours), np.uint64)
        _, counts = np.unique(behaviours, return_counts=True)
        report.behaviours, report.once = len(counts), int(np.count_nonzero(counts == 1))
        report.bugs = tuple(self.bugs.values())
        report.seconds = time.perf_counter() - began_s
        return report

    def _chunks(self) -> Generator[Chunk]:
        """Yield the results of all seeds in their order: first those from the journal."""
        seeds = self.report.seeds
        for chunk in () if self.journal is None else self.journal.chunks:
            if chunk.start < seeds.stop:
                yield chunk
        untried = seeds[self.report.before :]
        if not untried:
            return
        with closing(self._try(untried)) as new:
            for chunk in new:
                if self.journal is not None:
                    self.journal.add(chunk)
                yield chunk

    def _try(self, seeds: range) -> Generator[Chunk]:
        """Yield the results of some seeds, from this process or from workers."""
        jobs, spent_s = self.report.jobs, 0.0
        if self.executor is not None or (jobs > 1 and not self.starts_alone):
            yield from self._try_in_workers(seeds)
            return
        self.report.jobs = 1
        for chunk in _try_here(self.worker, seeds):
            yield chunk
            spent_s += chunk.seconds
            rest = range(chunk.stop, seeds.stop)
            shared = len(rest) - self._left_in_round(rest.start)
            shared_s = spent_s * shared / (chunk.stop - seeds.start)
            if jobs > 1 and min(spent_s, shared_s) > ALONE_S:
                self.report.jobs = min(jobs, 1 + -(-shared // self.worker.round_size))
                yield from self._try_in_workers(rest)
                return

    def _left_in_round(self, seed: int) -> int:
        """Return how many seeds there are from this one to the start of a round."""
        return -self.worker.place_in_round(seed) % self.worker.round_size

    def _try_in_workers(self, seeds: range) -> Generator[Chunk]:
        """Yield the results of some seeds in their order; workers try them in any order."""
        scenario, jobs = self.config.scenario, self.report.jobs
        begun = seeds[: self._left_in_round(seeds.start) if self.starts_alone else 0]
        size, unsent, files = 1, seeds[len(begun) :], hashes_of(scenario.protocol)
        results: deque[Future[Chunk]] = deque()
        try:
            with worker_pool(RemoteWorker(self.config), [scenario], jobs, self.executor) as submit:
                while seeds:
                    while unsent and len(results) < jobs * CHUNKS_AHEAD:
                        count = size + self._left_in_round(unsent.start + size)
                        results.append(submit(unsent[:count]))
                        unsent = unsent[count:]
                    yield from _try_here(self.worker, begun)
                    seeds, begun = seeds[len(begun) :], range(0)
                    chunk = results.popleft().result()
                    size, seeds = _next_size(chunk), range(chunk.stop, seeds.stop)
                    # The worker has run the code of this process, whatever its own files hold.
                    files |= {one: hash_of(Path(one)) for one in chunk.files if Path(one).exists()}
                    yield msgspec.structs.replace(chunk, files=files)
                    files = {}
        except OtherRunError:  # a finding, which the report explains
            self.tell(
                "a worker does not reproduce the runs of this process: going on without workers"
            )
        except UnsendableError:
            if not self.starts_alone:
                raise
        if seeds:
            self.report.jobs = 1
            yield from _try_here(self.worker, seeds)

    def _process(self, chunk: Chunk, max_failures: int | None) -> bool:
        """Process the results of a chunk; return whether the search is over."""
        report = self.report
        stop, is_over = min(chunk.stop, report.seeds.stop), False
        for finding in chunk.findings:
            if finding.seed >= stop:
                break
            if finding.check is None:
                self._process_unknown(finding)
                is_over = finding.gap is not None
                continue
            report.violated += 1
            is_next = self.throttles[finding.check].is_next() or finding.is_runaway
            if not is_next or (whole := self.worker.with_schedule(finding)).replay is None:
                report.not_shrunk[finding.check] += 1
                continue
            self._process_failure(whole, finding.check)
            if finding.is_runaway:
                self.has_run_away = True
                self.tell(f"seed {finding.seed}: the search ends here: each such run takes seconds")
            if finding.is_runaway or len(self.bugs) == max_failures:
                stop, is_over = finding.seed + 1, True
        self.behaviours.append(chunk.behaviours[: BYTES_PER_BEHAVIOUR * (stop - chunk.start)])
        report.steps = max(report.steps, chunk.steps)
        report.unanswered += chunk.unanswered.count("1", 0, stop - chunk.start)
        for counts in (counts for seed, counts in chunk.tolerated.items() if seed < stop):
            report.tolerated.update(counts)
        self.worker.watch.keep(chunk.doubts)
        earlier = report.never_ran if report.schedules else chunk.never_ran
        report.never_ran = (
            () if is_over else tuple(one for one in earlier if one in chunk.never_ran)
        )
        for check, digits in chunk.skipped.items():
            report.skipped += Counter({check: digits.count("1", 0, stop - chunk.start)})
        report.schedules = stop - report.seeds.start
        return is_over

    def _process_unknown(self, finding: Finding) -> None:
        """Count a schedule without a verdict. A gap is an error, unless a bug came before it."""
        report = self.report
        if finding.gap is not None and not self.bugs:
            raise NotSimulatedError(finding.gap)
        report.unknown += 1
        report.gap = finding.gap
        for check in finding.undecided:
            report.undecided.setdefault(check, []).append(finding.seed)
        report.errors += [] if finding.error is None else [(finding.seed, finding.error)]

    def _process_failure(self, finding: Finding, check: str) -> None:
        """Add a failure to the bugs. Shrink it, unless an earlier run has done so."""
        report = None if self.journal is None else self.journal.shrunk.get(finding.seed)
        if report is not None and report.check == check:
            failure = self._load(report)
            if failure is not None or not self._is_new(report):
                self._add(report, failure)
                return
        report, failure = self._shrink(finding, check)
        if self.journal is not None:
            self.journal.add(report)
            self.journal.sync()
        self._add(report, failure)

    def _add(self, report: ShrinkReport, failure: Failure | None) -> None:
        """Count a failure that was shrunk. `failure` is required if the signature is new."""
        self.throttles[report.check].on_signature(is_new=self._is_new(report))
        if report.signature is None:
            self.report.not_reproduced[report.seed] = report.reason
        elif report.signature in self.bugs:
            self.bugs[report.signature].count += 1
        else:
            assert failure is not None, f"the new signature {report.signature} has no failure"
            bug = self.bugs[report.signature] = Bug(failure, report)
            found = bug.as_found
            bug.is_run_of_seed = found is not None and self.worker.is_run_of_seed(
                found, report.seed
            )

    def _shrink(self, finding: Finding, check: str) -> tuple[ShrinkReport, Failure | None]:
        """Repeat a failure, save it, tell it, and shrink it, unless its bug is known."""
        seed, failure = finding.seed, self.worker.repeat(finding)
        note = self.report.about_seed(seed)
        if isinstance(failure, str):
            self.tell(f"seed {seed}: {check} was violated, but not again: {failure}{note}")
            return ShrinkReport(seed, check, reason=failure), None
        if not failure.scenario.definition.is_asynchronous and signature(failure) in self.bugs:
            return ShrinkReport(seed, check, signature(failure)), None  # see `signature`
        at = ""
        if self.folder is not None:
            file = self.folder / NOT_SHRUNK / f"{check}-seed-{seed}.json"
            file.parent.mkdir(exist_ok=True)
            failure.save(file)
            at = f" ({file})"
        self.tell(f"seed {seed}: {check} is violated: {failure.message}{note}{at}")
        self._notify(is_shrinking=True)
        report, shrunk = shrink_within_budget(failure)
        after = f"the same bug as before, {report.signature}"
        if self._is_new(report):
            after = f"shrunk to {pluralize(len(shrunk.failure.schedule), 'override')}"
            if self.folder is not None:
                file = self.folder / report.file
                self.save(shrunk.failure, file)
                after += f" ({file})"
        self.tell(f"seed {seed}: {after}")
        if shrunk.was_interrupted:
            raise KeyboardInterrupt
        return report, shrunk.failure

    def _is_new(self, report: ShrinkReport) -> bool:
        return report.signature is not None and report.signature not in self.bugs

    def _load(self, report: ShrinkReport) -> Failure | None:
        """Return a failure that an earlier run saved; None if its file is gone or damaged."""
        if self.folder is None or not self._is_new(report):
            return None
        try:
            return Failure.load(self.folder / report.file)
        except InputError:
            return None

    def _notify(self, *, is_shrinking: bool = False) -> None:
        self.on_progress(FuzzProgress(self.report.schedules, len(self.bugs), is_shrinking))


def _try_here(worker: Worker, seeds: range) -> Generator[Chunk]:
    """Yield the results of some seeds, which are tried in this process."""
    size = 1
    while seeds:
        chunk = worker.try_seeds(seeds[:size])
        seeds, size = seeds[size:], _next_size(chunk)
        yield chunk


def _next_size(chunk: Chunk) -> int:
    """Return how many seeds take `CHUNK_S`. The size grows slowly: the first runs may be short."""
    count = chunk.stop - chunk.start
    return max(1, min(4 * count, int(CHUNK_S * count / max(chunk.seconds, 1e-6))))
