"""Finds varied keys whose effect the clients' timeout hides.

A client that waits for its timeout does not notice when the cluster works again. Points that
recover at different times then have the same long time without an answer. But a table cannot tell
this from a key that has no effect. So a few runs of such points are repeated with *eager* clients,
which ask again very soon. The effect is hidden if these see a difference with every seed, and the
table shows little of it.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import combinations
from statistics import fmean
from typing import TypeVar

import pandas as pd

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.cluster.run import simulate
from paxos_des.errors import InputError
from paxos_des.sim.describe import format_duration
from paxos_des.sweep.metrics import Meter, Window
from paxos_des.sweep.outages import NO_ANSWER, NO_ANSWER_IS_OPEN
from paxos_des.sweep.plan import Point, Settings

T = TypeVar("T")

SEEDS = 4
TRIED_MAX = 5
"""Of each varied column: how many values are tried, beside how many values of the other columns."""
SOONER, RETRIES_MAX = 400, 5_000
"""By which factor eager clients ask again sooner, and how often they may do so in a run."""
RESOLUTION = 8
"""A difference counts from so many timeouts of eager clients: they ask one node after another."""
_OF_CLIENTS = ("request_timeout_us", "request_timeout_max_us", "client_retries", "retry_jitter")


class TimeoutProbe:
    """Looks at a finished sweep. Its table has the runs of one point after another."""

    def __init__(
        self,
        points: Sequence[Point],
        table: pd.DataFrame,
        settings: Settings,
        extend: Callable[[Cluster], object] | None,
    ) -> None:
        self._points, self._settings, self._extend = points, settings, extend
        columns = [NO_ANSWER, NO_ANSWER_IS_OPEN, "quorum_up", "simulated_us"]
        runs = table[columns].astype(float).groupby(table.index // settings.replications)
        self._means: list[dict[str, float]] = runs.mean().to_dict("records")
        self._eager_us: dict[tuple[int, int, int], int | None] = {}

    def sentences(self) -> Iterator[str]:
        """Yield one for each varied column that is hidden at some points."""
        suspects = [number for number in range(len(self._points)) if self._is_suspect(number)]
        for column in self._points[0].cells:
            lines: dict[object, list[int]] = defaultdict(list)
            for number in suspects:
                cells, scenario = self._points[number]
                others = (cell for name, cell in cells.items() if name != column)
                lines[*others, *(getattr(scenario, key) for key in _OF_CLIENTS)].append(number)
            tried = _some([line for line in lines.values() if len(line) > 1])
            if found := next(filter(None, (self._hidden(column, one) for one in tried)), None):
                yield found

    def _is_suspect(self, number: int) -> bool:
        """Return whether the clients of a point may have waited for their timeout."""
        means, timeout_us = self._means[number], self._points[number].scenario.request_timeout_us
        has_waited = 2 * means[NO_ANSWER] >= timeout_us or means[NO_ANSWER_IS_OPEN] > 0
        return has_waited and means["quorum_up"] != 0

    def _hidden(self, column: str, line: list[int]) -> str | None:
        """Return the sentence about two points that differ only in a column, if there are any."""
        line, first = _some(line), self._settings.seed
        timeout_us = max(map(self._eager_timeout_us, line))
        for pair in combinations(line, 2):
            found_us: list[tuple[int, int]] = []
            seen_us = [self._means[number][NO_ANSWER] for number in pair]
            least_us = max(RESOLUTION * timeout_us, 2 * abs(seen_us[0] - seen_us[1]))
            if least_us >= max(seen_us):
                continue
            for seed in range(first, first + SEEDS):
                one_us, other_us = (self._eager(number, seed, timeout_us) for number in pair)
                if one_us is None or other_us is None:
                    break
                found_us.append((one_us, other_us))
                is_alike = (one_us < other_us) == (found_us[0][0] < found_us[0][1])
                if not is_alike or abs(one_us - other_us) <= least_us:
                    break
            else:
                eager_us = [fmean(times_us) for times_us in zip(*found_us, strict=True)]
                if _is_due_to_timeout(seen_us, eager_us):
                    return self._sentence(column, pair, seen_us, eager_us)
        return None

    def _eager_timeout_us(self, number: int) -> int:
        scenario, length_us = self._points[number].scenario, self._means[number]["simulated_us"]
        least_us = int(length_us * scenario.clients / RETRIES_MAX)
        return max(scenario.request_timeout_us // SOONER, least_us, 1)

    def _eager(self, number: int, seed: int, timeout_us: int) -> int | None:
        """Return for how long eager clients have no answer in a run; None if it goes wrong. Each
        sends one request at a time, so that they do not flood the cluster.
        """
        key, meters = (number, seed, timeout_us), list[Meter]()
        window = Window(self._settings.warm_up_us, self._settings.deadline_us)
        if key not in self._eager_us:
            self._eager_us[key] = None
            with suppress(InputError):
                scenario = self._points[number].scenario.replace(
                    request_timeout_us=timeout_us, request_timeout_max_us=0, retry_jitter=0,
                    client_retries="on", max_in_flight=1,
                )  # fmt: skip
                with SettingsWatch(scenario).watching():  # it keeps warnings back
                    run = simulate(
                        scenario, seed=seed, record="nothing", checks=("no-exceptions",),
                        extend=self._extend,
                        observe=lambda cluster, _: meters.append(Meter(cluster, window)),
                    )  # fmt: skip
                if run.first_violation is None:
                    self._eager_us[key] = meters[0].row(run).get(NO_ANSWER)
        return self._eager_us[key]

    def _sentence(
        self, column: str, pair: Sequence[int], seen_us: list[float], eager_us: list[float]
    ) -> str:
        points = [self._points[number] for number in pair]
        values = " and ".join(str(point.cells[column]) for point in points)
        others = "".join(f", {key}={one}" for key, one in points[0].cells.items() if key != column)
        seen, eager = (" and ".join(map(_rounded, times_us)) for times_us in (seen_us, eager_us))
        return (
            f"the clients' timeout hides the effect of {column}: with {column}={values}{others}, "
            f"clients have no answer for {seen}; if they asked again at once, it would be {eager} "
            f"(set a request_timeout far below "
            f"{format_duration(points[0].scenario.request_timeout_us)})"
        )


def _is_due_to_timeout(seen_us: list[float], eager_us: list[float]) -> bool:
    """Return whether the timeout removes a difference, or makes up most of the shorter wait. If
    eager clients wait longer than others, they have overloaded the cluster.
    """
    is_gone = 10 * abs(seen_us[0] - seen_us[1]) < abs(eager_us[0] - eager_us[1])
    is_sooner = max(eager_us) <= 1.1 * max(seen_us)
    return is_sooner and (is_gone or 2 * min(eager_us) < min(seen_us))


def _some(items: list[T]) -> list[T]:
    """Return the first item, the last, and some in between."""
    if len(items) <= TRIED_MAX:
        return items
    return [items[step * (len(items) - 1) // (TRIED_MAX - 1)] for step in range(TRIED_MAX)]


def _rounded(time_us: float) -> str:
    return format_duration(int(float(f"{time_us:.3g}")))
