"""What was measured, as Markdown and as rows for a file."""

import os
import platform
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path
from typing import Any, NamedTuple

from experiments.bench.measure import Sample, Spread
from experiments.bench.rows import MEMORY_MIB_MAX, Row
from experiments.bench.stable import StableSample

GROWTH_HEAD = (
    "| stable leader, checks and digest | CPU time per value | in bare `Timeout`s | min | max "
    "| to the first | peak memory | after imports |"
)


class Result(NamedTuple):
    """All that was measured: samples by row, and the stable-leader runs by size."""

    rows: dict[Row, list[Sample]]
    growth: dict[int, list[StableSample]]
    commands: dict[str, list[float]]  # CPU seconds


class Growth(NamedTuple):
    """What a value costs at one size: in bare timeouts, in µs, and beside the smallest size."""

    values: int
    cost: Spread
    us_per_value: float
    to_smallest: float
    imported_mib: float
    peak_mib: float


def growth_of(result: Result) -> Iterator[Growth]:
    smallest: float | None = None
    for values, samples in sorted(result.growth.items()):
        of_values = [sample.of_values for sample in samples]
        cost = Spread.of(sample.cost for sample in of_values)
        smallest = cost.median if smallest is None else smallest
        yield Growth(
            values,
            cost,
            Spread.of(1e6 / sample.per_s for sample in of_values).median,
            cost.median / smallest,
            max(sample.imported_mib for sample in samples),
            max(sample.peak_mib for sample in samples),
        )


def markdown(result: Result) -> str:
    """Return the machine in a line, and the tables."""
    repeats = len(next(iter(result.rows.values())))
    lines = [
        machine(),
        "",
        f"| whole commands, median of {repeats} | CPU seconds | min | max |",
        "|---|--:|--:|--:|",
        *(
            f"| {name} | {' | '.join(map(two_digits, Spread.of(times)))} |"
            for name, times in result.commands.items()
        ),
        "",
        f"| median of {repeats} | per CPU second | to bare SimPy | min | max |",
        "|---|--:|--:|--:|--:|",
        *(_line(row, samples) for row, samples in result.rows.items()),
        "",
        GROWTH_HEAD,
        "|--:|--:|--:|--:|--:|--:|--:|--:|",
        *map(_growth_line, growth_of(result)),
    ]
    return "\n".join(lines)


def missed(result: Result) -> list[str]:
    """Return a sentence for each run that needs too much memory."""
    return [
        f"stable leader, {one.values:,} values: found a peak of {one.peak_mib:,.0f} MiB; "
        f"allowed is at most {MEMORY_MIB_MAX} MiB"
        for one in growth_of(result)
        if one.peak_mib > MEMORY_MIB_MAX
    ]


def records(result: Result) -> list[dict[str, Any]]:
    """Return one record a row: what was measured, its spread, and all samples."""
    found: list[dict[str, Any]] = [
        {
            "row": row.name,
            "unit": row.unit,
            "reading": row.reading,
            "to_bare": row.spread(samples)._asdict(),
            "samples": [sample._asdict() for sample in samples],
        }
        for row, samples in result.rows.items()
    ]
    found += [
        {"row": "growth", **one._asdict(), "cost": one.cost._asdict()} for one in growth_of(result)
    ]
    return [{"machine": machine(), "commands": result.commands}, *found]


def machine() -> str:
    """Return what the figures were measured on, and when."""
    cores = os.cpu_count() or 1
    return (
        f"{_cpu_model()}, {cores} core{'' if cores == 1 else 's'}; "
        f"{platform.python_implementation()} {platform.python_version()}, "
        f"SimPy {version('simpy')}, NumPy {version('numpy')}"
    )


def _line(row: Row, samples: list[Sample]) -> str:
    spread = row.spread(samples)
    per_s = Spread.of(sample.per_s for sample in samples).median
    unit = "" if row.reading == "speed" else " `Timeout`s"
    return (
        f"| {row.name} | {two_digits(per_s)} {row.unit} | {two_digits(spread.median)}{unit} "
        f"| {two_digits(spread.least)} | {two_digits(spread.most)} |"
    )


def _growth_line(one: Growth) -> str:
    ratios = " | ".join(map(two_digits, (*one.cost, one.to_smallest)))
    return (
        f"| {one.values:,} values | {two_digits(one.us_per_value)} µs | {ratios} "
        f"| {two_digits(one.peak_mib)} MiB | {two_digits(one.imported_mib)} MiB |"
    )


def two_digits(figure: float) -> str:
    """Return a figure with two significant digits. A third one would be noise."""
    rounded = f"{figure:.1e}"
    return f"{float(rounded):,.{max(1 - int(rounded.partition('e')[2]), 0)}f}"


def _cpu_model() -> str:
    path = Path("/proc/cpuinfo")
    if path.exists():
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return platform.processor() or platform.machine()
