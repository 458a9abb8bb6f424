"""Says which timer the late requests of a sweep waited for: that of the clients, or the cluster's.

Each sentence reports a trial: some runs were repeated with the advice, under all checks. These runs
are the first seeds of a point, late or not. If only the late ones were repeated, any key that
shifts the random choices would seem to help.
"""

from collections.abc import Iterator, Sequence
from statistics import fmean
from typing import NamedTuple

from paxos_des.node.params import default_params
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.protocol.definition import hooks_of
from paxos_des.sweep.advice import percent, rounded_time, set_keys, where
from paxos_des.sweep.outages import NO_ANSWER
from paxos_des.sweep.plan import Point
from paxos_des.sweep.sweep_hooks import Keys, Row, SweepHooks
from paxos_des.sweep.trials import LATE_BY_TIMEOUT, TIMEOUT_WAIT, Trial

LATE_RUNS = 5
"""A trial takes the first seeds up to so many runs with late requests."""
HIDDEN_MIN = 0.25
"""Clients that cause this share of the longest time without an answer hide the cluster's part."""
PARAMS_MAX = 8
"""Each parameter that is tried costs a run."""
SHORTER = 10
"""The unit of a parameter is not known, so it is divided by this number."""


class LatePoint(NamedTuple):
    """A point, and the rows of its runs that have an availability."""

    point: Point
    trial: Trial
    rows: Sequence[Row]

    @property
    def late_share(self) -> float:
        return _late_share(self.rows)

    @property
    def clients_share(self) -> float:
        """The share of the requests that are late by timeout; NaN if that is not known."""
        return fmean(row[LATE_BY_TIMEOUT] for row in self.rows)

    @property
    def clusters_share(self) -> float:
        return fmean(map(_clusters_share, self.rows))

    @property
    def is_late_by_timeout(self) -> bool:
        return 0 < self.late_share <= 2 * self.clients_share

    @property
    def is_late_by_cluster(self) -> bool:
        return 0 < self.late_share < 2 * self.clusters_share

    @property
    def has_hidden_recovery(self) -> bool:
        """Whether much of the longest time without an answer is a wait for the clients' timeout."""
        worst = max(self.rows, key=lambda row: row[NO_ANSWER])
        wait_us = min(worst[TIMEOUT_WAIT], self.trial.scenario.request_timeout_us)
        is_much = worst[TIMEOUT_WAIT] >= HIDDEN_MIN * worst[NO_ANSWER]
        return bool(is_much and wait_us > self.trial.window.deadline_us)


def blame_clients(late: LatePoint) -> str | None:
    """Return a sentence if a short timeout halves the late requests, or ends an outage sooner."""
    keys, before = late.trial.short_timeout, _first_runs(late.rows)
    if (after := _repeat_all(late.trial, before, keys)) is None:
        return None
    advice = set_keys(keys, late.point)
    if late.is_late_by_timeout and 2 * _late_share(after) <= _late_share(before):
        return (
            f"{where(late.point)}{percent(late.clients_share)}% of the requests were late only "
            f"because their client waited for its timeout ({advice} {_gain(before, after)})"
        )
    old_us, new_us = (max(row[NO_ANSWER] for row in rows) for rows in (before, after))
    if late.has_hidden_recovery and old_us - new_us >= HIDDEN_MIN * old_us:
        return (
            f"{where(late.point)}clients waited for their timeout, which hides when the cluster "
            f"worked again ({advice} to shorten the longest time without an answer in "
            f"{_seeds(before)} from {rounded_time(old_us)} to {rounded_time(new_us)})"
        )
    return None


def blame_timer(late: LatePoint) -> str | None:
    """Return a sentence about the first timer of the cluster that, if it is short, halves the late
    requests that a short timeout of the clients leaves.
    """
    trial, before = late.trial, _first_runs(late.rows)
    worst = max(before, key=_clusters_share)
    for timer in _short_timers(trial):
        # Clients that wait for their timeout would not notice that the cluster is back sooner.
        keys = timer | trial.short_timeout
        if _try_timer(trial, [worst], keys) is None:
            continue
        if keys != timer and _try_timer(trial, [worst], timer) is not None:
            keys = timer
        if (after := _try_timer(trial, before, keys)) is not None:
            return (
                f"{where(late.point)}late requests waited for {next(iter(timer))} "
                f"({set_keys(keys, late.point)} {_gain(before, after)})"
            )
    return None


def _short_timers(trial: Trial) -> Iterator[Keys]:
    """Yield the keys that shorten each timer. The first key names it."""
    scenario = trial.scenario
    if scenario.transport == "ordered" and scenario.transport_retry_us > trial.short_us:
        yield {"transport_retry": unparse_duration(trial.short_us)}
    hooks: SweepHooks = hooks_of(scenario.definition, "sweep")
    yield from hooks.short_timers(scenario, trial.short_us)
    params: Keys = {}
    for kind in scenario.definition.classes:
        params |= default_params(kind)
    shorter: list[Keys] = []
    for name, value in (params | scenario.params.to_dict()).items():
        if type(value) is int and value >= SHORTER:
            shorter.append({f"params.{name}": value // SHORTER})
        elif type(value) in (int, float) and value > 0:
            shorter.append({f"params.{name}": float(f"{value / SHORTER:.3g}")})
    yield from shorter[:PARAMS_MAX]


def _try_timer(trial: Trial, before: Sequence[Row], keys: Keys) -> list[Row] | None:
    """Return the runs with other keys, if that halves what is not late by timeout."""
    after = _repeat_all(trial, before, keys)
    left = _late_share(before) - fmean(row[LATE_BY_TIMEOUT] for row in before)
    return after if after and 2 * _late_share(after) <= left and left > 0 else None


def _first_runs(rows: Sequence[Row]) -> Sequence[Row]:
    late = [at for at, row in enumerate(rows) if row["availability"] < 1]
    return rows[: late[LATE_RUNS - 1] + 1] if len(late) >= LATE_RUNS else rows


def _repeat_all(trial: Trial, rows: Sequence[Row], keys: Keys) -> list[Row] | None:
    found = []
    for row in rows:
        if (again := trial.repeat(row, keys)) is None:
            return None
        found.append(again)
    return found


def _late_share(rows: Sequence[Row]) -> float:
    return 1 - fmean(row["availability"] for row in rows)


def _clusters_share(row: Row) -> float:
    """Return about how many of a run's requests a timer of the cluster may have made late. No timer
    helps while there is no quorum. This only chooses the runs that are worth a trial.
    """
    return float(max(row["quorum_up"] - row["availability"] - row[LATE_BY_TIMEOUT], 0))


def _gain(before: Sequence[Row], after: Sequence[Row]) -> str:
    old, new = (percent(1 - _late_share(rows)) for rows in (before, after))
    return f"to raise the availability of {_seeds(before)} from {old}% to {new}%"


def _seeds(rows: Sequence[Row]) -> str:
    first, last = rows[0]["seed"], rows[-1]["seed"]
    return f"seed {first}" if first == last else f"seeds {first} to {last}"
