"""Columns that a user's functions compute from each run."""

from collections.abc import Callable, Collection, Mapping
from decimal import Decimal
from math import isinf, isnan, nan
from numbers import Real

import numpy as np

from paxos_des.cluster.run import Run
from paxos_des.errors import (
    InputError,
    describe_exception,
    mismatch,
    raise_if_from_outside,
    short_repr,
)
from paxos_des.scenario import parse
from paxos_des.sweep.plan import RESERVED, Cell
from paxos_des.sweep.sweep_hooks import Row

OwnMetrics = Mapping[str, Callable[[Run], float | None]]


def check_metrics(metrics: OwnMetrics, varied: Collection[str]) -> None:
    """Reject what is no function, and a name that another column has."""
    if not isinstance(metrics, Mapping):
        parse.reject("metrics", metrics, "a dict of functions by column name")
    taken = {"", *RESERVED, *varied, "throughput", "client_wait_us", "utilisation"}
    for name, function in metrics.items():
        if not isinstance(name, str) or name in taken:
            parse.reject("metrics", name, "a name that no other column has")
        if not callable(function):
            parse.reject(f"metrics, {name}", function, "a function that takes a run")


def own_columns(metrics: OwnMetrics, run: Run, cells: Mapping[str, Cell]) -> dict[str, float]:
    """Return each metric of a run. An InputError says for which run one has failed."""
    found = {}
    which = ", ".join(f"{key}={cell}" for key, cell in {**cells, "seed": run.seed}.items())
    for name, function in metrics.items():
        where = f"metric {name!r} of the run with {which}"
        try:
            value: object = function(run)
        except Exception as error:
            raise_if_from_outside(error)
            _, text, calls = describe_exception(error)
            message = f"{where}: {text} ({calls[-1]})"
            raise InputError(message) from error
        if value is None:
            found[name] = nan
        elif isinstance(value, bool | np.bool_):
            found[name] = bool(value)
        elif isinstance(value, Real | Decimal) and not isinf(value):
            found[name] = float(value)
        else:
            raise InputError(mismatch(where, "a finite number or None", short_repr(value)))
    return found


def convert_booleans(rows: list[Row], metrics: OwnMetrics) -> list[str]:
    """Turn the metrics' booleans into 0 or 1, and return the metrics that have given a number."""
    numeric = set()
    for row in rows:
        for name in metrics:
            if isinstance(row[name], bool):
                row[name] = float(row[name])
            elif not isnan(row[name]):
                numeric.add(name)
    return sorted(numeric)
