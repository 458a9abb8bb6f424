"""Reads a histogram or a summary in the text format of Prometheus."""

import re
from collections import defaultdict
from fractions import Fraction
from itertools import islice, pairwise
from typing import NamedTuple

from paxos_des.errors import ScenarioError, mismatch, short_repr
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import UNITS_US, directions_in, require_measured, units_in
from paxos_des.scenario.measured.distributions import (
    counts_of_cumulative,
    delay_of_buckets,
    delay_of_percentiles,
    time_text,
)
from paxos_des.scenario.sample_keys import SampleKeys, reject_missing_keys
from paxos_des.sim.delays import Quantiles
from paxos_des.support.text import numbered_lines

_LINES_MAX = 100_000
_MARK = re.compile(r'[{,]\s*+"?(?:le|quantile)"?\s*+=\s*+"')
_LABEL = re.compile(r'(\w++|"[^"]*+")\s*+=\s*+"((?:[^"\\]|\\.)*+)"')
_LINE = re.compile(  # since Prometheus 3, a name can be in quotes, and before the labels
    r'\s*+(?:(?P<name>[a-zA-Z_:][\w:.]*+)\s*+\{?|\{\s*+"(?P<quoted>[^"]++)"\s*+,?)'
    rf"(?P<labels>(?:\s*+{_LABEL.pattern}\s*+,?)*+\s*+\}})?"
    r"\s*+(?P<value>\S++)(?:\s++-?[0-9][0-9.e+]*+)?\s*+(?:#.*)?"  # a timestamp and an exemplar
)
_NUMBER = re.compile(r"\+?(?:[0-9]{1,30}\.?[0-9]{0,30}|\.[0-9]{1,30})(?:[eE][+-]?[0-9]{1,2})?")


class _Line(NamedTuple):
    place: str
    part: str  # "le", "quantile", "sum" or "count"
    level: str  # the value of the label `le` or `quantile`
    value: str


def prometheus_delay(text: str, keys: SampleKeys, where: str, *, is_link: bool) -> Quantiles | None:
    """Return the delay of the one histogram or summary; None if the text has another format."""
    if '"' not in text or not _MARK.search(text):
        return None
    found = _series(text, where)
    if len(found) != 1:
        names = sorted({name for name, _ in found})
        listed = names if names[1:] else sorted(labels for _, labels in found)
        allowed = "one histogram or summary with one set of labels: pick its lines with grep"
        parse.reject(where, listed, allowed)
    (((name, _), lines),) = found.items()
    units = [word for word in re.split(r"[\W_]", name.lower()) if word in UNITS_US]
    unit = keys.settle("unit", units_in(units[-1:]), where)
    measured: str = keys.measured or "one-way"
    if is_link:
        measured = keys.settle("measured", directions_in([name]), where)
    if not (unit and measured):
        missing = {key: "" for key, value in (("unit", unit), ("measured", measured)) if not value}
        reject_missing_keys(f"{where}: the times of {short_repr(name)}", missing)
    unit_us = Fraction(UNITS_US[unit], 2 if measured == "round-trip" else 1)
    if any(line.part == "le" for line in lines):
        return _of_histogram(lines, unit_us, where)
    times = [
        (_time_us(line.value, unit_us, line.place), _number(line.level, line.place))
        for line in lines
        if line.part == "quantile"
    ]
    return delay_of_percentiles(times, where)


def _series(text: str, where: str) -> dict[tuple[str, str], list[_Line]]:
    """Return the lines of each histogram and summary, by its name and its other labels."""
    lines = list(islice(numbered_lines(text), _LINES_MAX + 1))
    if len(lines) > _LINES_MAX:
        parse.reject_described(
            where, "more", f"at most {_LINES_MAX:,} lines: pick one metric with grep"
        )
    series = defaultdict(list)
    for number, line in lines:
        place, found = f"{where}, line {number}", _LINE.fullmatch(line)
        if found is None or not re.fullmatch(r"[-+0-9.e]+|[-+]?inf|nan", found["value"].lower()):
            allowed = 'a line of Prometheus, such as sync_seconds_bucket{le="0.002"} 900'
            parse.reject(place, line.strip(), allowed)
        labels = {key.strip('"'): value for key, value in _LABEL.findall(found["labels"] or "")}
        metric = found["name"] or found["quoted"]
        name, _, part = metric.rpartition("_")
        if "le" in labels:
            name, part = metric.removesuffix("_bucket"), "le"
        elif "quantile" in labels:
            name, part = metric, "quantile"
        elif part == "bucket":
            parse.reject(place, line.strip(), "a bucket with the label le")
        elif part not in ("sum", "count"):
            continue  # a counter or a gauge
        level = labels.pop(part, "") if part in ("le", "quantile") else ""
        others = ",".join(f'{key}="{value}"' for key, value in sorted(labels.items()))
        series[name, others].append(_Line(place, part, level, found["value"]))
    return {key: lines for key, lines in series.items() if any(line.level for line in lines)}


def _of_histogram(lines: list[_Line], unit_us: Fraction, where: str) -> Quantiles:
    seen = set()
    for line in lines:
        if line.part == "quantile" or (line.part, line.level) in seen:
            parse.reject(line.place, line.level or line.part, "each line once: keep one scrape")
        seen.add((line.part, line.level))
    whole = [one for one in lines if one.part == "count" or one.level.lower() in ("+inf", "inf")]
    totals = {_number(line.value, line.place) for line in whole}
    if len(totals) != 1:
        allowed = 'one total, in the bucket le="+Inf" and in _count: save the whole histogram'
        parse.reject(where, [line.value for line in whole], allowed)
    (total,) = totals
    cumulative = [
        (_time_us(line.level, unit_us, line.place), _number(line.value, line.place))
        for line in lines
        if line.part == "le" and line not in whole
    ]
    buckets = counts_of_cumulative(cumulative, where)
    below = sum(count for _, count in buckets)
    if below != total:
        allowed = (
            f"all {float(total):.15g} times in buckets with a finite bound: "
            "add a bucket with that count, and with the longest time that you expect"
        )
        raise ScenarioError(mismatch(where, allowed, f"{float(below):.15g}"))
    delay = delay_of_buckets(buckets, where)
    for line in lines:
        if line.part == "sum":
            _require_mean(delay, _number(line.value, line.place) * unit_us / total, line.place)
    return delay


def _require_mean(delay: Quantiles, measured_us: Fraction, where: str) -> None:
    """Refuse buckets that are too wide: all times may lie at one end of a bucket."""
    mean_us = sum(
        (next_share - share) * (time_us + next_us) / 2
        for (share, time_us), (next_share, next_us) in pairwise(delay.points)
    )
    if not measured_us / 2 <= mean_us <= measured_us * 2:
        allowed = (
            f"buckets that fit the mean of {time_text(measured_us)}: "
            "measure with narrower buckets, or remove this line to use them as they are"
        )
        raise ScenarioError(mismatch(where, allowed, f"a mean of {time_text(mean_us)}"))


def _time_us(written: str, unit_us: Fraction, where: str) -> Fraction:
    return require_measured(_number(written, where) * unit_us, written, where)


def _number(written: str, where: str) -> Fraction:
    if not _NUMBER.fullmatch(written):
        advice = ": measure under load" if written.lower() == "nan" else ""
        parse.reject(where, written, f"a number of 0 or more{advice}")
    return Fraction(written)
