"""Reads the columns beside measured times that say how likely each is: counts and percentiles."""

import re
from collections.abc import Sequence
from fractions import Fraction
from itertools import pairwise
from typing import Literal, NamedTuple

from paxos_des.errors import short_repr
from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import UNITS_US, TimeFormat, is_gap, is_time, unit_in
from paxos_des.scenario.measured.distributions import (
    Counted,
    counts_of_cumulative,
    delay_of_buckets,
    delay_of_counts,
    delay_of_percentiles,
    warn_of_wide_first_bucket,
)
from paxos_des.sim.delays import Empirical, Quantiles
from paxos_des.support.text import warn_about_input

_Role = Literal["percentile", "count", "cumulative", "share"]

_COUNT = (
    "(?:(?:bucket|bin|sample|request|event|latency) )?counts?|cnt|n|occurrences|observations|hits"
    "|(?:(?:n|num|number of) ?)?samples|f?syncs|pings|freq|frequency|weight"
)
_SHARE = "share|fraction|proportion|prob|probability|percent|percentage|pct|%|p"
_ROLES: dict[_Role, str] = {
    "percentile": "(?:percentiles?|quantiles?|pctl)(?: %)?",
    "count": _COUNT,
    "cumulative": rf"(?:cum|cumulative) ?(?:{_COUNT}|{_SHARE})?|(?:{_COUNT}) cumulative|e?cdf",
    "share": rf"(?:{_SHARE}|frequency|count)(?: %)?",
}
"""The headings of each role. Of several such columns, the one whose role comes first is read."""
_PER_ROW = ("frequency", "freq", "weight")
"""Headings of counts that are never cumulative."""
_IS_SHARE = re.compile(rf"(?:{_SHARE}|cdf)$")
_MAY_COUNT = re.compile(r"(\w+ of |num |n )?(requests|ops|operations|writes|calls|events|total)")
_OF_LOG = re.compile(r"\b(seq|sequence|seqno|timestamp|ts|date|datetime|epoch)\b|^(time|t)\b")
_UNRELATED = re.compile(
    r"^n[or]$|\b(id|index|unnamed|ttl|bytes|size|offset|port|pid|host|ip|address|status"
    r"|loss|lost|km|miles|distance|bandwidth|[kmg]bps)\b"
)
_INFINITE = ("inf", "+inf", "infinity", "\u221e")
_ENDS = {"min": 0, "minimum": 0, "median": 50, "max": 100, "maximum": 100}
_MOMENTS = frozenset(("mean", "avg", "average", "std", "stddev", "stdev", "count", "sum", "total"))
_PERCENT = r"(?:100|[0-9]{1,2})(?:[.,_][0-9]{1,9})?"
_PERCENTILE = re.compile(
    rf"(?<![a-z0-9.])(?:p(99)([0-9]{{1,4}})|p({_PERCENT})|({_PERCENT}) ?(?:%|th|st|nd|rd)"
    rf"|({'|'.join(_ENDS)}))(?![a-z0-9])"
)
_UPPER_BOUND = re.compile(r"\b(le|lt|upper|up to|below|under)\b|[<\u2264]")
_SOME_BOUND = re.compile(
    r"\b(buckets?|bins?|bound|edge|range|lower|low|high|from|start|end|min|max|ge|gt|above|over)\b"
    r"|[>\u2265]"
)
_FIRST_OF_PAIR = re.compile(r"\b(lower|low|lo|from|start|begin|left|min|ge|gt)\b")
_SECOND_OF_PAIR = re.compile(r"\b(upper|high|hi|to|end|stop|right|max|le|lt)\b")
_TIME_WORD = re.compile(r"rtt|round ?trip|latency|delay|ping|sync|duration|\b(ms|lat|time|value)\b")
_MIDDLE = re.compile(r"\b(mid|middle|midpoint|center|centre)\b")
NOT_BY_CHANCE = 3
"""From this many rows on, times in order of size suggest a histogram or percentiles."""


class SampleColumn(NamedTuple):
    """A column beside the times, with a cell for each of their rows."""

    heading: str
    cells: list[str]


class SampleTable(NamedTuple):
    """The cells with times, each with its line, the headings above them, and the other columns.

    If buckets have both bounds, `times` has the upper ones, and `lowers` has the lower ones.
    """

    times: list[tuple[int, str]]
    headings: list[str]
    others: Sequence[SampleColumn] = ()
    lowers: Sequence[str] = ()


def weighted_delay(
    table: SampleTable, times_us: list[Fraction], lowers_us: list[Fraction], where: str
) -> Empirical | Quantiles | None:
    """Return the delay of a histogram or of percentiles; None if all rows are equally likely.

    `times_us` has the times of the rows that are no gaps, and `lowers_us` their lower bounds.
    """
    found = _weights(table, times_us, where) if table.others else []
    if lowers_us and (not found or "percentile" in dict(found)):
        names = [one.heading for one in table.others]
        parse.reject(where, names, "only bounds and counts: remove the other columns")
    if not found:
        return None
    role = next(role for role in _ROLES if role in dict(found))
    column, *rest = (column for one, column in found if one == role)
    if rest:
        names = [one.heading for one in (column, *rest)]
        parse.reject(where, names, "one column that says how likely a time is: remove the others")
    rows = []
    for (line, time), cell in zip(table.times, column.cells, strict=True):
        if not is_gap(time):
            rows.append((f"{where}, line {line}", cell))
        elif role != "percentile" and re.search("[1-9]", cell):
            allowed = f"a time beside {short_repr(cell)}: add it, or remove the row"
            parse.reject(f"{where}, line {line}", time, allowed)
    if role == "percentile":
        return delay_of_percentiles(_percentiles(column.heading, rows, times_us), where)
    return _of_histogram(table, column.heading, rows, times_us, lowers_us, where)


def without_empty_overflow(table: SampleTable, where: str) -> SampleTable:
    """Return a histogram without its last bucket `+Inf`, which must hold no times of its own."""
    is_histogram = any(role_of(column.heading) for column in table.others)
    if not is_histogram or not table.times[1:] or table.times[-1][1].lower() not in _INFINITE:
        return table
    for column in table.others:
        *_, before, last = column.cells
        if role_of(column.heading) and last != "0":
            # Only a cumulative column repeats its total, and none of its counts falls.
            counts = [int(cell) for cell in column.cells if re.fullmatch("[0-9]{1,18}", cell)]
            says_total = role_of(column.heading) == "cumulative" or _says_le(table)
            if not (says_total and last == before and counts == sorted(counts)):
                allowed = "no times above the last bound: write the longest time that you expect"
                parse.reject(f"{where}, line {table.times[-1][0]}", table.times[-1][1], allowed)
    others = [SampleColumn(column.heading, column.cells[:-1]) for column in table.others]
    return SampleTable(table.times[:-1], table.headings, others, table.lowers[:-1])


def _says_le(table: SampleTable) -> bool:
    """Whether the bounds are called as in Prometheus, whose counts are cumulative."""
    return not table.lowers and "le" in _heading_words(table.headings[-1]).split()


def _weights(
    table: SampleTable, times_us: list[Fraction], where: str
) -> list[tuple[_Role, SampleColumn]]:
    """Return the columns that say how likely each time is, and report those that are unknown."""
    is_sorted = _rises(times_us) or _rises(times_us[::-1])
    is_log = any(_is_of_log(one.heading) and len({*one.cells}) > 1 for one in table.others)
    found, unknown = [], []
    for column in table.others:
        role = _role_in(column, where, is_sorted=is_sorted)
        if role == "percentile" or (role and not is_log):
            found.append((role, column))
        elif not _is_unrelated(column.heading, column.cells):
            unknown.append(column.heading)
    if not unknown:
        return found
    advice = "call it 'count', 'cumulative' or 'percentile' if it is that, or else remove it"
    if is_log or found:
        advice = "remove it" if found else "remove it or, in a histogram, the other columns"
    is_histogram = is_sorted and len(times_us) >= NOT_BY_CHANCE
    for heading in () if found else unknown:
        may_count = bool(role_of(heading) or _MAY_COUNT.fullmatch(_heading_words(heading)))
        if (is_histogram and may_count) if is_log else (is_histogram or may_count):
            parse.reject(where, heading, f"a known column beside the times: {advice}")
    warn_about_input(
        f"{where}: took the times in {short_repr(table.headings[-1])}, and ignored the column "
        f"{short_repr(', '.join(unknown))}; {advice}"
    )
    return found


def _role_in(column: SampleColumn, where: str, *, is_sorted: bool) -> _Role | None:
    """Return the role of a column by its heading and its cells."""
    role, words = role_of(column.heading), _heading_words(column.heading)
    if role in (None, "share") and _names_statistics(column.cells):
        return "percentile"
    if role is None or all(cell.isalpha() for cell in column.cells):
        return None
    if role == "percentile" or words in _PER_ROW or not is_numbering(column.cells):
        return role
    if not is_sorted or words == "n":
        return None
    if role == "count":
        allowed = "a heading that tells counts from row numbers: call it 'frequency' or 'seq'"
        parse.reject(where, column.heading, allowed)
    return role


def _of_histogram(
    table: SampleTable,
    heading: str,
    rows: list[tuple[str, str]],
    times_us: list[Fraction],
    lowers_us: list[Fraction],
    where: str,
) -> Empirical | Quantiles:
    """Return the delay of counts or shares. `rows` has the place and the cell of each."""
    role = role_of(heading)
    is_share = any("%" in cell for _, cell in rows) or bool(
        _IS_SHARE.search(_heading_words(heading))
    )
    cells = [(place, cell.rstrip("% ")) for place, cell in rows]
    form = TimeFormat((cell for _, cell in cells), ())
    is_count = not is_share and all(not cell.startswith("0.") for _, cell in cells)
    numbers = [form.number(cell, place, is_count=is_count) for place, cell in cells]
    counted: Counted = sorted(zip(times_us, numbers, strict=True))
    is_bound = bool(lowers_us) or _is_upper_bound(table, where)
    if role == "share":
        is_cumulative = all(
            50 * abs(sum(numbers, Fraction(0)) - whole) > whole for whole in (1, 100)
        )
        if is_cumulative and not (_never_falls(counted) and len({*numbers}) > 1):
            allowed = "shares that add up to 1 or 100: add the other rows, or call it 'weight'"
            parse.reject(where, heading, allowed)
    else:
        is_cumulative = role == "cumulative" or _is_cumulative(table, heading, counted, where)
    if is_cumulative:
        is_whole = max(numbers, default=1) in (1, 100) and (role != "share" or is_bound)
        if (is_share or max(numbers, default=1) < 1) and not is_whole:
            return delay_of_percentiles(_percentiles("percentile", rows, times_us), where)
        counted = counts_of_cumulative(counted, where)
    if is_bound:
        in_order = [low_us for _, low_us in sorted(zip(times_us, lowers_us, strict=False))]
        delay = delay_of_buckets(counted, where, in_order)
        if not lowers_us:
            warn_of_wide_first_bucket(counted, where)
        return delay
    if len({count for _, count in counted}) == 1 and counted[0][1]:
        counted = [(time_us, 1) for time_us, _ in counted]
    return delay_of_counts(counted, where)


def _rises(values: Sequence[Fraction]) -> bool:
    return all(value < following for value, following in pairwise(values))


def _never_falls(counted: Counted) -> bool:
    return all(count <= following for (_, count), (_, following) in pairwise(counted))


def _is_cumulative(table: SampleTable, heading: str, counted: Counted, where: str) -> bool:
    """Whether a column of counts includes the shorter times. Refuse it if that is not certain."""
    is_plain = _heading_words(heading) in _PER_ROW or any(
        role_of(other.heading) == "cumulative" for other in table.others
    )
    if is_plain or not _never_falls(counted):
        return False
    if _says_le(table):
        return True
    if counted and counted[0][1] < counted[-1][1]:
        allowed = (
            "a heading that says what counts are if they never fall: "
            "call it 'cumulative' if they include the shorter times, or else 'frequency'"
        )
        parse.reject(where, heading, allowed)
    return False


def _is_upper_bound(table: SampleTable, where: str) -> bool:
    """Whether the times of a histogram are the upper bounds of its buckets."""
    heading = table.headings[-1]
    words = _heading_words(heading)
    if _UPPER_BOUND.search(words):
        if not any(map(unit_in, table.headings)) and not all(
            cell[-1:].isalpha() for _, cell in table.times
        ):
            parse.reject(where, heading, "bounds with a unit: call the column 'le_ms' or 'le_s'")
        return True
    if _SOME_BOUND.search(words) and not _MIDDLE.search(words):
        allowed = (
            "a heading that says where in its bucket a time is: "
            "call it 'upper_ms' for upper bounds, or 'delay_ms' for the times themselves"
        )
        parse.reject(where, heading, allowed)
    return False


def _percentiles(heading: str, rows: list[tuple[str, str]], times_us: list[Fraction]) -> Counted:
    """Return the times with their shares. `rows` has the place and the percentile of each."""
    form = TimeFormat((cell for _, cell in rows), ())
    named, numbered = [], []
    for (place, cell), time_us in zip(rows, times_us, strict=True):
        if (share := named_share(cell)) is not None:
            named.append((time_us, share))
        elif is_time(cell) and role_of(heading):
            numbered.append((time_us, form.number(cell, place)))
        elif not _is_moment(cell):
            allowed = "a percentile such as p50: keep only percentiles, or only single times"
            parse.reject(place, cell, allowed)
    whole = 100 if any(number > 1 for _, number in numbered) else 1
    return [*named, *((time_us, number / whole) for time_us, number in numbered)]


def _heading_words(heading: str) -> str:
    """Return the words of a heading in lower case: `Bucket_Count` as `bucket count`."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z][a-z])", " ", heading)
    return " ".join(re.findall(r"[^\W_]+|[%<>\u2264\u2265]", fold_name(spaced)))


def says_time(heading: str) -> bool:
    """Whether a heading can be that of the times in a histogram, unlike `seq` or `size`."""
    words = _heading_words(heading)
    return bool(unit_in(heading)) or any(
        pattern.search(words) for pattern in (_TIME_WORD, _UPPER_BOUND, _SOME_BOUND, _MIDDLE)
    )


def are_bounds(lower: SampleColumn, upper: SampleColumn, where: str) -> bool:
    """Whether two columns have the lower and the upper bounds of buckets."""
    first, second = _heading_words(lower.heading), _heading_words(upper.heading)
    is_chain = len(lower.cells) > 1 and lower.cells[1:] == upper.cells[:-1]
    if not _SECOND_OF_PAIR.search(second) or not (_FIRST_OF_PAIR.search(first) or is_chain):
        return False
    units = {UNITS_US.get(word) for word in f"{first} {second}".split()} - {None}
    if len(units) > bool(unit_in(lower.heading) or unit_in(upper.heading)):
        allowed = "one unit for both bounds, as in 'lower_us,upper_us'"
        parse.reject(where, [lower.heading, upper.heading], allowed)
    return True


def role_of(heading: str) -> _Role | None:
    words = _heading_words(heading)
    return next((role for role, names in _ROLES.items() if re.fullmatch(names, words)), None)


def _is_of_log(heading: str) -> bool:
    """Whether a column says when a time was measured. A histogram has no such column."""
    return bool(_OF_LOG.search(_heading_words(heading)))


def _is_unrelated(heading: str, cells: Sequence[str]) -> bool:
    """Whether a column is certain to say nothing about how likely the time in its row is."""
    if _is_of_log(heading) or _UNRELATED.search(_heading_words(heading)) or is_numbering(cells):
        return True
    distinct = set(cells)
    has_numbers = any(is_time(cell.rstrip("% ")) for cell in distinct)
    return not has_numbers or (len(distinct) == 1 < len(cells))


def is_numbering(cells: Sequence[str]) -> bool:
    """Whether the cells are 0, 1, 2, … or 1, 2, 3, …."""
    return len(cells) > 1 and any(
        all(cell == str(at) for at, cell in enumerate(cells, first)) for first in (0, 1)
    )


def named_share(text: str) -> Fraction | None:
    """Return the share of the percentile that a text names: `p99`, `p999`, `50th`, `max`."""
    found = _PERCENTILE.search(fold_name(text))
    if found is None:
        return None
    percent = ".".join(filter(None, found.groups()))
    return Fraction(_ENDS.get(percent, re.sub("[,_]", ".", percent))) / 100


def _is_moment(cell: str) -> bool:
    """Whether a cell names a statistic that is no percentile, such as the mean."""
    return fold_name(cell).rstrip(":") in _MOMENTS


def _names_statistics(cells: Sequence[str]) -> bool:
    """Whether some rows are statistics. `p1`, `p2` and `p3` alone may be the names of nodes."""
    names = {cell.lower().rstrip(":") for cell in cells if not cell.isdecimal()}
    typical = re.compile(r"p(50|9[059])[0-9.]*|(50|9[059])[0-9.]*th( percentile)?")
    if len({*cells}) == 1 < len(cells):
        return False
    return any(name in _ENDS or name in _MOMENTS or typical.fullmatch(name) for name in names)
