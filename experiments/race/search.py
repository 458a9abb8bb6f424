"""One search, by a harness or by `fuzz`. It takes a `Job` and prints a `Result`, both as JSON.

This script needs its own process, because a harness replaces the module `paxos_des`. At the top,
it imports only the standard library, so that a harness does not pay for loading our package.
"""

import json
import os
import signal
import sys
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Literal, NamedTuple, NoReturn

HARNESS, SAME_CHECKS, ALL_CHECKS = "harness", "same-checks", "all-checks"
SIDES = HARNESS, SAME_CHECKS, ALL_CHECKS

FUZZ_TARGETS = {
    "service": ["programs.toml"],
    "caspaxos": ["casreg:PROTOCOL", "--set", "client_retries=off"],
}
HARNESS_CHECKS = {
    "service": ["agreement", "linearizability", "no-exceptions", "holders-do-not-interleave"],
    "caspaxos": ["agreement", "linearizability", "no-exceptions"],
}
"""Our names for what each harness checks."""
SERVICE_HORIZON_S = 10
"""Simulated seconds in a run of the service's harness."""
REASON_MAX = 80
"""Characters that are kept of a failure's reason."""

Ending = Literal["failures", "seconds", "seeds", "early"]
"""The limit that ended a search, or "early" if `fuzz` stopped before any of them."""


@dataclass(frozen=True)
class Job:
    """What to search. The search ends at the first limit that it reaches."""

    protocol: str
    side: str
    first_seed: int
    seeds: int
    seconds: float  # of CPU time
    max_failures: int
    subclass: str | None = None
    replaces: str | None = None  # the group of nodes that runs the subclass
    settings: list[str] = field(default_factory=list)  # each KEY=VALUE, for `fuzz`


class FailedRun(NamedTuple):
    seed: int
    at_s: float  # CPU time since the search began
    reason: str  # our check, or the harness's exception
    kind: str  # of run, in our search


@dataclass
class Result:
    runs: int = 0
    answered: int = 0  # requests
    failures: list[FailedRun] = field(default_factory=list)
    search_s: float = 0  # CPU time from the start of the first run
    start_s: float = 0  # CPU time before the first run, and that of child processes
    ending: Ending = "seconds"


class Recorder:
    """Counts the runs of a search, and ends the process at the first limit."""

    def __init__(self, job: Job) -> None:
        self.job, self.result = job, Result()
        self.began_s: float | None = None

    def begin(self) -> None:
        """Start the clock, unless it is running. The time limit also interrupts a slow run."""
        if self.began_s is None:
            self.began_s = time.process_time()
            signal.signal(signal.SIGPROF, lambda *_: self.end("seconds"))
            signal.setitimer(signal.ITIMER_PROF, self.job.seconds)

    def record(self, seed: int, reason: str | None, answered: int, kind: str = "") -> None:
        """Count a run, which has failed if there is a reason."""
        self.result.runs += 1
        self.result.answered += answered
        if reason:
            self.result.failures.append(FailedRun(seed, self.spent_s(), reason[:REASON_MAX], kind))
        if len(self.result.failures) >= self.job.max_failures:
            self.end("failures")

    def spent_s(self) -> float:
        assert self.began_s is not None
        return time.process_time() - self.began_s

    def end(self, ending: Ending) -> NoReturn:
        """Print the result and exit at once, because either side would catch an exception."""
        assert self.began_s is not None
        signal.signal(signal.SIGPROF, signal.SIG_IGN)
        self.result.search_s, self.result.ending = self.spent_s(), ending
        self.result.start_s = self.began_s + _children_s()
        os.write(1, f"\n{json.dumps(asdict(self.result))}\n".encode())
        os._exit(0)


def _children_s() -> float:
    """Return the CPU time of child processes. Those that still run count only on Linux."""
    times = os.times()
    total_s = times.children_user + times.children_system
    listed = Path(f"/proc/self/task/{os.getpid()}/children")
    for child in listed.read_text(encoding="ascii").split() if listed.exists() else ():
        status = Path(f"/proc/{child}/stat").read_bytes().rpartition(b")")[2].split()
        user_ticks, system_ticks = map(int, status[11:13])
        total_s += (user_ticks + system_ticks) / os.sysconf("SC_CLK_TCK")
    return total_s


def _service_harness(job: Job) -> Callable[[int], int]:
    """Return a function that runs and checks a seed, and returns the number of answers."""
    harness = import_module("harness")
    classes = dict(harness.coord.PROTOCOL)
    if job.subclass:
        classes[job.replaces] = getattr(import_module("subclasses"), job.subclass)

    def run(seed: int) -> int:
        world = harness.World(seed, classes["server"], classes["worker"])
        world.env.run(SERVICE_HORIZON_S)
        world.check()
        return sum(end < float("inf") for _, _, end, _ in world.history)

    return run


def _caspaxos_harness() -> Callable[[int], int]:
    """Return a function that runs and checks a seed, and returns the number of answers."""
    harness = sys.modules["paxos_des"] = import_module("harness")
    protocol = import_module("casreg").PROTOCOL

    def run(seed: int) -> int:
        world = harness.check(protocol, seed)
        return sum(end < float("inf") for _, end, _, _ in world.history)

    return run


def search_with_harness(job: Job) -> NoReturn:
    run = _service_harness(job) if job.protocol == "service" else _caspaxos_harness()
    recorder = Recorder(job)
    recorder.begin()
    for seed in range(job.first_seed, job.first_seed + job.seeds):
        try:
            answered = run(seed)
        except Exception as error:  # noqa: BLE001 - like our check `no-exceptions`
            recorder.record(seed, repr(error), 0)
        else:
            recorder.record(seed, None, answered)
    recorder.end("seeds")


def fuzz_arguments(job: Job) -> list[str]:
    arguments = ["fuzz", *FUZZ_TARGETS[job.protocol]]
    if job.side == SAME_CHECKS:
        for check in HARNESS_CHECKS[job.protocol]:
            arguments += "--check", check
    for setting in job.settings:
        arguments += "--set", setting
    seeds = f"{job.first_seed}:{job.first_seed + job.seeds}"
    return [*arguments, "--no-shrink", "--jobs", "1", "--seeds", seeds]


def search_with_fuzz(job: Job) -> NoReturn:
    """Run the real command, and record each run that its strategy attempts."""
    from paxos_des.__main__ import main as command  # noqa: PLC0415 - see the module's docstring
    from paxos_des.search.fuzzing.fuzz import _Fuzzer  # noqa: PLC0415 - likewise
    from paxos_des.search.fuzzing.worker import Worker  # noqa: PLC0415 - likewise

    recorder, initialise = Recorder(job), Worker.__init__

    def initialise_recorded(worker: Any, *arguments: Any, **options: Any) -> None:  # noqa: ANN401 - of any commit
        initialise(worker, *arguments, **options)
        attempt_seed = worker._strategy.attempt

        def attempt_recorded(seed: int) -> object:
            recorder.begin()
            attempt = attempt_seed(seed)
            has_failed = attempt.violation and not attempt.is_stuck
            check = attempt.violation.check if has_failed else None
            recorder.record(seed, check, attempt.answered or 0, attempt.kind)
            return attempt

        worker._strategy = SimpleNamespace(attempt=attempt_recorded)

    Worker.__init__ = initialise_recorded  # type: ignore[method-assign, assignment]
    # The harnesses don't replay, save or explain a failure either.
    assert hasattr(_Fuzzer, "_count_failure")
    _Fuzzer._count_failure = lambda *_, **__: None  # type: ignore[method-assign]
    sys.argv[1:] = fuzz_arguments(job)
    sys.stdout = sys.stderr
    exit_code = command()
    if recorder.began_s is None:
        sys.exit(exit_code or "fuzz made no run")  # the command has printed the reason
    recorder.end("seeds" if recorder.result.runs >= job.seeds else "early")


def main() -> NoReturn:
    """Search the protocol in a folder, which also contains `harness.py` if the job needs it."""
    folder, encoded_job = sys.argv[1:]
    job = Job(**json.loads(encoded_job))
    os.chdir(folder)
    sys.path.insert(0, folder)
    if job.side == HARNESS:
        search_with_harness(job)
    search_with_fuzz(job)


if __name__ == "__main__":
    main()
