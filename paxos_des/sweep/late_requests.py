"""Says which timer helps the late requests of a sweep: that of the clients, or the cluster's.

Each sentence reports a trial: some runs were repeated with the advice, under all checks. These runs
are the first seeds of a point, late or not. If only the late ones were repeated, any key that
shifts the random choices would seem to help. No timer helps a dead run, so a statement may be about
the other runs of a point.

If a short timeout helps, the clients need not be the cause: a repeated request may only make a
server resend before its own timer does. So a sentence about clients names a remedy, and no cause.

A timer helps if shortening it halves the number of late requests. The client timeout is tried
first. If that is not enough, or most late requests completed before their client timed out, the
cluster's timers are tried one at a time. Numeric `params` are divided by ten. Advice that causes
needless leader changes is dropped, and a parameter is then halved instead.

Advice is tested first on the runs that complete requests, then on those that never lose their
quorum.

No timers are tried if a lost quorum is the main cause. After brief outages, a shorter timer can
still help, which `--vary` shows.
"""

from collections.abc import Callable, Iterator, Sequence
from math import isnan
from operator import attrgetter
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from paxos_des.node.params import default_params
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.protocol.definition import hooks_of
from paxos_des.scenario.scenario import pluralize
from paxos_des.support.averages import fmean
from paxos_des.sweep.advice import key_words, likewise, percent, rounded_time, set_keys, where
from paxos_des.sweep.client_downtime import (
    UNOBSERVED,
)
from paxos_des.sweep.leader_churn import CHURN
from paxos_des.sweep.outages import NO_ANSWER
from paxos_des.sweep.plan import Point
from paxos_des.sweep.sweep_hooks import Keys, Row, SweepHooks
from paxos_des.sweep.trials import LATE_BY_TIMEOUT, TIMEOUT_WAIT, Trial

POINTS_TRIED = 2
"""Advice is tried on so many of the worst points, because each trial takes some runs."""
OTHERS_TRIED = 3
"""A timer that is at fault in one point is tried on so many others."""
LATE_RUNS = 5
"""A trial takes the first seeds up to so many runs with late requests."""
HIDDEN_MIN = 0.25
"""Clients that cause this share of the longest time without an answer hide the cluster's part."""
PARAMS_MAX = 8
"""Each parameter that is tried costs a run."""
BEFORE_TIMEOUT = "late_before_timeout"
"""In the row of a `LatePoint`: see `share_before_timeout`."""
SHORTER = 10
"""The unit of a parameter is not known, so it is divided by this number."""
SLIGHTLY_SHORTER = 2
"""The divisor for a second attempt, if the first one helps but destabilises the leader."""
CHURN_NOISE = 0.5
"""Any key shifts the random choices, so advice may add this many needless leader changes per run,
or this fraction of those that occur anyway."""


class LatePoint(NamedTuple):
    """A point, and the rows of its runs that have an availability, or of some of them."""

    point: Point
    trial: Trial
    rows: Sequence[Row]

    @property
    def late_share(self) -> float:
        return _late_share(self.rows)

    @property
    def is_observed(self) -> bool:
        """Whether the availability is known, so that advice can promise a better one."""
        return not any(row[UNOBSERVED] for row in self.rows)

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
    def is_late_before_timeout(self) -> bool:
        """Whether a short timeout helps, although the clients' own did not end most waits."""
        before_timeout = fmean(row[BEFORE_TIMEOUT] for row in self.rows)
        return self.is_late_by_timeout and self.late_share < 2 * before_timeout

    @property
    def has_hidden_recovery(self) -> bool:
        """Whether much of the longest time without an answer is a wait for the clients' timeout."""
        worst = max(self.rows, key=lambda row: row[NO_ANSWER])
        wait_us = min(worst[TIMEOUT_WAIT], self.trial.scenario.request_timeout_us)
        is_much = worst[TIMEOUT_WAIT] >= HIDDEN_MIN * worst[NO_ANSWER]
        return bool(is_much and wait_us > self.trial.window.deadline_us)

    @property
    def parts(self) -> list["LatePoint"]:
        """The sets of runs that a statement may be about: those that answer in time, if only with
        a short timeout; those of them that always have a quorum; and all that a timer may help.
        """
        live, healthy, curable = [], [], []
        for row in self.rows:
            is_live = row["availability"] + row[LATE_BY_TIMEOUT] > 0
            if is_live:
                live.append(row)
            if is_live and row["quorum_up"] == 1:
                healthy.append(row)
            if is_live or row["quorum_up"] > 0:
                curable.append(row)
        # Each set includes a smaller one, so that two sets of the same size are equal.
        distinct = {len(rows): rows for rows in (live, healthy, curable) if rows}
        return [self._replace(rows=rows) for rows in distinct.values()]


Suspect = tuple[LatePoint, list[LatePoint]]
"""A point, and those of its parts that are worth a trial."""


def share_before_timeout(latencies_us: NDArray[np.int64], unanswered: int, trial: Trial) -> float:
    """Return the share of a run's requests that are late, but waited no longer than one that was
    answered before its client's timeout. This only chooses the runs that are worth a trial.
    """
    answered_us = latencies_us[: len(latencies_us) - unanswered]
    longest_us = max(answered_us[answered_us < trial.scenario.request_timeout_us], default=0)
    is_late = latencies_us >= trial.window.deadline_us
    return float(np.sum(is_late & (latencies_us <= longest_us)) / max(len(latencies_us), 1))


def causes_of_late_requests(points: Sequence[LatePoint]) -> Iterator[str]:
    """Yield at most one sentence each about second runs that failed, clients, and the cluster."""
    failed = [one for one in points if isnan(one.clients_share)]
    known = [one for one in points if one.is_observed and not isnan(one.clients_share)]
    known.sort(key=attrgetter("clients_share"), reverse=True)
    by_clients = _blame_timeout(known) or _blame_hidden_recovery(known)
    known.sort(key=attrgetter("clusters_share"), reverse=True)
    yield from filter(None, (_why_not_known(failed), by_clients, _blame_timer(known)))


def _why_not_known(points: Sequence[LatePoint]) -> str | None:
    """Say why points have no `late_by_timeout`. A violation comes before other reasons."""
    sentences = []
    for late in points[:POINTS_TRIED]:
        row = next(one for one in late.rows if isnan(one[LATE_BY_TIMEOUT]))
        keys = late.trial.short_timeout
        again = late.trial.repeat(row, keys)
        sentence = (
            f"{where(late.point)}late by timeout is not known: with {key_words(keys)}, seed "
            f"{row['seed']} {again.problem or 'is not reproducible'}"
        )
        if len(points) > 1:
            sentence += f"; nor is it known in {pluralize(len(points) - 1, 'other combination')}"
        if again.verdict == "violated":
            return sentence
        sentences.append(sentence)
    return next(iter(sentences), None)


def _suspects(
    points: Sequence[LatePoint], has_problem: Callable[[LatePoint], bool]
) -> list[Suspect]:
    """Return the points of which some part has a problem."""
    found = [(late, list(filter(has_problem, late.parts))) for late in points]
    return [(late, parts) for late, parts in found if parts]


def _blame_timeout(points: Sequence[LatePoint]) -> str | None:
    """Return a sentence if a short timeout halves the late requests."""
    suspects = _suspects(points, lambda part: part.is_late_by_timeout)
    for rank, (late, parts) in enumerate(suspects[:POINTS_TRIED]):
        keys = late.trial.short_timeout
        for part in parts:
            before = _first_runs(part.rows)
            after = _repeat_all(late.trial, before, keys)
            if not after or 2 * _late_share(after) > _late_share(before):
                continue
            if _keeps_leader(late.trial, before, after):
                return (
                    f"{where(late.point)}{percent(late.clients_share)}% of the requests were late, "
                    f"but are answered in time if clients ask again sooner "
                    f"({set_keys(keys, late.point)} {_gain(before, after)})"
                    f"{likewise(len(suspects) - rank - 1)}"
                )
    return None


def _blame_hidden_recovery(points: Sequence[LatePoint]) -> str | None:
    """Return a sentence if a short timeout ends an outage sooner."""
    suspects = _suspects(points, lambda part: part.has_hidden_recovery)
    for rank, (late, parts) in enumerate(suspects[:POINTS_TRIED]):
        keys = late.trial.short_timeout
        for part in parts:
            before = _first_runs(part.rows)
            if (after := _repeat_all(late.trial, before, keys)) is None:
                continue
            old_us, new_us = (max(row[NO_ANSWER] for row in rows) for rows in (before, after))
            if old_us - new_us >= HIDDEN_MIN * old_us and _keeps_leader(late.trial, before, after):
                return (
                    f"{where(late.point)}answers resume earlier if clients ask again sooner "
                    f"({set_keys(keys, late.point)} to shorten the longest "
                    f"stall in {_seeds(before)} from {rounded_time(old_us)} to "
                    f"{rounded_time(new_us)}{_caveats(before, after)})"
                    f"{likewise(len(suspects) - rank - 1)}"
                )
    return None


def _blame_timer(points: Sequence[LatePoint]) -> str | None:
    """Return a sentence about a timer of the cluster. Other points count if it helps them, too."""
    suspects = _suspects(
        points, lambda part: part.is_late_by_cluster or part.is_late_before_timeout
    )
    for rank, (late, parts) in enumerate(suspects[:POINTS_TRIED]):
        if (found := _find_timer(parts)) is None:
            continue
        name, advice = found
        others = suspects[rank + 1 :]
        alike = sum(_find_timer(its, name) is not None for _, its in others[:OTHERS_TRIED])
        rest = likewise(alike, is_all=len(others) <= OTHERS_TRIED)
        return f"{where(late.point)}late requests waited for {name} ({advice}){rest}"
    return None


def _find_timer(parts: Sequence[LatePoint], only: str | None = None) -> tuple[str, str] | None:
    """Return the name of the first timer that, if it is short, halves the late requests that a
    short timeout of the clients leaves; and the advice. If that leaves few, the timer has to halve
    all of them on its own.
    """
    for part in parts:
        point, trial, rows = part
        before = _first_runs(rows)
        # Clients that wait for their timeout would not notice that the cluster is back sooner.
        short_timeout = trial.short_timeout
        if part.is_late_by_timeout:
            before, short_timeout = [row | {LATE_BY_TIMEOUT: 0.0} for row in before], {}
        worst = max(before, key=_clusters_share)
        for timer, milder in _short_timers(trial):
            name = next(iter(timer))
            keys = timer | short_timeout
            if only not in (None, name) or _try_timer(trial, [worst], keys) is None:
                continue
            if keys != timer and _try_timer(trial, [worst], timer) is not None:
                keys = timer
            for tried in (keys, keys | milder) if milder else (keys,):
                if (after := _try_timer(trial, before, tried)) is None:
                    break
                if _keeps_leader(trial, before, after):
                    return name, f"{set_keys(tried, point)} {_gain(before, after)}"
    return None


def _keeps_leader(trial: Trial, before: Sequence[Row], after: Sequence[Row]) -> bool:
    """Return whether the leader is about as stable with some advice as without it."""
    churn = fmean(row[CHURN] for row in after)
    if churn <= CHURN_NOISE:
        return True
    unchanged = _repeat_all(trial, before, {})  # the table has no such column
    usual = fmean(row[CHURN] for row in unchanged) if unchanged else 0
    return churn - usual <= CHURN_NOISE * max(usual, 1)


def _short_timers(trial: Trial) -> Iterator[tuple[Keys, Keys]]:
    """Yield the keys that shorten each timer, and any milder ones. The first key names it."""
    scenario = trial.scenario
    if scenario.transport == "ordered" and scenario.transport_retry_us > trial.short_us:
        yield {"transport_retry": unparse_duration(trial.short_us)}, {}
    hooks: SweepHooks = hooks_of(scenario.definition, "sweep")
    for keys in hooks.short_timers(scenario, trial.short_us):
        yield keys, {}
    params: Keys = {}
    for kind in scenario.definition.classes:
        params |= default_params(kind)
    shorter = []
    for name, value in (params | scenario.params.to_dict()).items():
        if type(value) in (int, float) and value > 0:
            milder = _divided(name, value, SLIGHTLY_SHORTER)
            shorter.append((_divided(name, value, SHORTER), milder))
    yield from shorter[:PARAMS_MAX]


def _divided(param: str, value: float, divisor: int) -> Keys:
    if type(value) is int and value >= divisor:
        return {f"params.{param}": value // divisor}
    return {f"params.{param}": float(f"{value / divisor:.3g}")}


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
        again = trial.repeat(row, keys)
        if again.row is None or again.row[UNOBSERVED]:
            return None
        found.append(again.row | {"seed": row["seed"], "verdict": again.verdict})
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
    gain = f"to raise the availability of {_seeds(before)} from {old}% to {new}%"
    return gain + _caveats(before, after)


def _caveats(before: Sequence[Row], after: Sequence[Row]) -> str:
    """Return the end of an advice that loses verdicts."""
    pairs = zip(before, after, strict=True)
    lost = [new for old, new in pairs if new["verdict"] == "unknown" != old["verdict"]]
    return f", but the verdict of {_seeds(lost)} is then unknown" if lost else ""


def _seeds(rows: Sequence[Row]) -> str:
    """Return words such as `seeds 0 to 2, 5, 7 to 8`."""
    ranges: list[tuple[int, int]] = []
    for seed in (row["seed"] for row in rows):
        is_next = ranges and ranges[-1][1] == seed - 1
        ranges.append((ranges.pop()[0] if is_next else seed, seed))
    words = (str(first) if first == last else f"{first} to {last}" for first, last in ranges)
    return f"{'seeds' if len(rows) > 1 else 'seed'} {', '.join(words)}"
