"""Runs one seed in the simulator and on real processes, with the same checks and metrics."""

from collections.abc import Callable, Collection
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median
from typing import Any, Literal, NamedTuple

from msgspec import structs

from experiments.real.parent import RealCluster
from paxos_des import Run, Scenario
from paxos_des.checks.check import Verdict
from paxos_des.checks.suite import worst
from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.errors import InputError, NotReproducibleError
from paxos_des.sweep.measured_time import window_of
from paxos_des.sweep.metrics import Meter
from paxos_des.sweep.plan import Settings, selected_checks

OPEN_STALL = "a run ended during a stall, so its no_answer_us is only a lower bound"


@dataclass(frozen=True)
class Result:
    """The outcome of one run, as it is printed. A run with a violation has no measurements."""

    world: Literal["simulated", "real"]
    seed: int
    verdict: Verdict
    availability: float | None = None
    throughput: float | None = None
    median_us: float | None = None
    no_answer_us: int | None = None
    leader_changes: int | None = None
    lag_us: int = 0
    why: str | None = None  # the violation, or why the verdict or the measurements are unknown


class Comparison(NamedTuple):
    simulated: Result
    real: Result
    is_disturbed: bool  # whether the real run's measurements were withheld
    notes: list[str]


def compare(
    scenario: Scenario, seed: int, settings: Settings, trace: Path | None = None
) -> Comparison:
    """Run a seed both ways. `trace` is a file for the trace of the real run."""
    notes: list[str] = []
    simulated, meter = _run(scenario, seed, settings)
    expected = _measured(_judged("simulated", simulated), simulated, meter, notes)
    notes += [doubt.text for doubt in meter.doubts(simulated) if doubt.text]

    clusters: list[RealCluster] = []
    with ExitStack() as cleanup:

        def make_real(cluster: Cluster) -> None:
            if clusters:  # a suspected lost write then stays unknown
                message = "a real run cannot be repeated"
                raise NotReproducibleError(message)
            clusters.append(RealCluster(cluster, cleanup))

        run, meter = _run(scenario, seed, settings, make_real, keeps_trace=trace is not None)
        (real,) = clusters
        drops = real.count_drops()

    if skipped := _skipped_checks(simulated, run):
        notes.append(f"real runs skip the checks that need the nodes' memory: {', '.join(skipped)}")
    if trace is not None:
        _save_trace(run, real.cluster, skipped, trace)
    result, caveats = _judged("real", run, skipped), list[str]()
    try:
        result = _measured(result, run, meter, caveats)
    except InputError as error:  # unlike the simulated run, it has ended too early
        result = replace(result, why=str(error))
    # Lag that inflates the real latency must not raise its own limit.
    medians_us = [one.median_us for one in (expected, result) if one.median_us is not None]
    disturbance = real.lag.why_too_large(min(medians_us, default=None))
    if drops and disturbance is None:
        disturbance = f"the kernel dropped {drops:,} datagrams because a socket was full"
    if disturbance is not None:
        result = _judged("real", run, skipped, disturbance)
    else:
        notes += caveats
    result = replace(result, lag_us=real.lag.max_us)
    return Comparison(expected, result, disturbance is not None, notes)


def _run(
    scenario: Scenario,
    seed: int,
    settings: Settings,
    extend: Callable[[Cluster], None] | None = None,
    *,
    keeps_trace: bool = False,
) -> tuple[Run, Meter]:
    meters: list[Meter] = []

    def observe(cluster: Cluster, _: object) -> None:
        meters.append(Meter(cluster, window_of(scenario, settings)))

    checks = selected_checks(scenario, settings.checks)
    with quiet_nodes():
        run = Run(
            scenario, seed, (), "trace" if keeps_trace else "nothing", checks, extend, observe
        )
    return run, meters[0]


def _skipped_checks(simulated: Run, real: Run) -> list[str]:
    """Return the invariants and `eventually` functions, and the checks that a node adds itself."""
    declared = real.scenario.definition.declared
    skipped = [*declared.invariant_names, *declared.eventually_names]
    skipped += [name for name in simulated.verdicts if name not in real.verdicts]
    has_model = simulated.verdicts["linearizability"] != "not checked"
    if has_model and real.verdicts["linearizability"] == "not checked" and real.stats.answered:
        skipped.append("linearizability")
    return skipped


def _judged(
    world: Literal["simulated", "real"],
    run: Run,
    skipped: Collection[str] = (),
    disturbance: str | None = None,
) -> Result:
    """Return a run's verdict. After a disturbance, a missed deadline proves nothing."""
    assert run.seed is not None
    verdicts = {name: verdict for name, verdict in run.verdicts.items() if name not in skipped}
    violations = []
    for violation in run._violations:  # `violations` would repeat the run
        if disturbance and is_final_check(run.scenario, violation.check, violation):
            verdicts[violation.check] = "unknown"
        else:
            violations.append(violation)
    if violations:
        return Result(world, run.seed, "violated", why=str(violations[0]))
    verdict, why = worst(verdicts.values()), None
    if disturbance is not None:
        why = f"no measurements, because {disturbance}"
    elif verdict == "unknown":
        reasons = (reason for name, reason in run.reasons.items() if name not in skipped)
        why = next(reasons, run.reason)
    return Result(world, run.seed, verdict, why=why)


def _measured(result: Result, run: Run, meter: Meter, notes: list[str]) -> Result:
    """Add the measurements to a result, and their caveats to `notes`."""
    if result.verdict == "violated" or run.gap is not None:
        return result
    row: dict[str, Any] = meter.row(run)
    # The time of a request without a response is only a lower bound.
    latencies_us = sorted(map(int, row.get("latency_us", ())))
    has_median = 2 * row.get("unanswered", 0) < len(latencies_us)
    if row.get("no_answer_is_open"):
        notes.append(OPEN_STALL)
    return replace(
        result,
        availability=row.get("availability"),
        throughput=row.get("throughput"),
        median_us=median(latencies_us) if has_median else None,
        no_answer_us=row.get("no_answer_us"),
        leader_changes=row.get("leader_changes"),
    )


def _save_trace(run: Run, cluster: Cluster, skipped: list[str], path: Path) -> None:
    """Save a trace whose header lists only the checks that have run."""
    header = run.trace.header
    checks = tuple(name for name in header.checks if name not in skipped)
    outcomes = {name: one for name, one in header.eventually.items() if name not in skipped}
    cluster.trace.save(path, structs.replace(header, checks=checks, eventually=outcomes))
