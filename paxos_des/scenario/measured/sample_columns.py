"""Decides from the header and the keys which columns hold the times and their weights.

A column that counts the rows is a row number. Otherwise, numbers never choose between two meanings:
if the words leave a choice, or the numbers contradict them, the table is refused.
"""

import re
from collections.abc import Iterable
from fractions import Fraction
from functools import cached_property
from itertools import pairwise

from paxos_des.errors import short_repr
from paxos_des.names import fold_name
from paxos_des.scenario.measured.cells import is_time, says_round_trip, unit_in
from paxos_des.scenario.sample_keys import SampleKeys

WEIGHTS = {
    "percentile": "percentile, percentiles, quantile, quantiles, pctl, percentage served",
    "count": "count, frequency, weight, freq, cnt, hits, samples, pings, syncs, fsyncs, "
    "occurrences, observations, n samples, num samples, number of samples, bin count, "
    "bucket count, event count, latency count, request count, sample count",
    "cumulative": "cumulative, cum, cdf, ecdf",
    "share": "share, fraction, proportion, probability, prob, p, percent, percentage, pct, %",
    "unclear": "n",  # as often a row number as a count
}
"""The headings of weights, by kind. Of several such columns, that of the first kind is read."""
OF_LOG = re.compile(r"\b(seq|sequence|seqno|timestamp|ts|date|datetime|epoch)\b|^(time|t)\b")
UNRELATED = re.compile(r"\b(id|index|unnamed|ttl|bytes|port|pid|status|hops|jitter|loss)\b")
RANGE = re.compile(
    r"(?:[\[(]-[\d.inf]{1,30}|[\[(]?(\d[\d.,]{0,30})) ?([^\W\d]?s|) ?(?:[-\u2013]|\.\.| to |, ) ?"
    r"(\d[\d.,]{0,30}|inf) ?([^\W\d]?s|)[\])]?"
)
"""A bucket: `10-11`, `10 to 11 ms` or, from pandas, `(10, 11]` and `(-0.001, 5]`."""
UPPER_BOUND = re.compile(r"\b(le|lt|upper|up to|below|under)\b|[<\u2264]")
SOME_BOUND = re.compile(
    r"\b(buckets?|bins?|bound|edge|range|lower|low|high|from|start|end|min|max|ge|gt|above|over)\b"
    r"|[>\u2265]"
)
MIDDLE = re.compile(r"\b(mid|middle|midpoint|center|centre)\b")
_FIRST_OF_PAIR = re.compile(r"\b(lower|low|lo|from|start|begin|left|min|ge|gt)\b")
_SECOND_OF_PAIR = re.compile(r"\b(upper|high|hi|to|end|stop|right|max|le|lt)\b")
_PLAIN_NUMBER = re.compile(r"[0-9]{1,15}(\.[0-9]*)?(e\+[0-9]{1,2})?")
_CLOCK = re.compile(r"\d:\d\d|\d{4}-\d\d-\d\d|^1\d{9}(\d{3})*(\.\d+)?$")  # or Unix time
NOT_BY_CHANCE = 8  # from this many rows on, a pattern in a column is no accident
_LATENCY = re.compile(r"rtt|round.?trip|latency|delay")
_TIME_WORD = re.compile(r"rtt|trips?\b|latency|delay|ping|sync|duration|\b(ms|lat|time|value)\b")
_KINDS = {one.replace(" ", ""): kind for kind in WEIGHTS for one in WEIGHTS[kind].split(", ")}
_ENDS = {"min": 0, "minimum": 0, "median": 50, "max": 100, "maximum": 100}
_PERCENT = r"(?:100|[0-9]{1,2})(?:[.,_][0-9]{1,9})?"
_PERCENTILE = re.compile(
    rf"(?<![a-z0-9])(?:p(99)([0-9]{{1,4}})|p({_PERCENT})|({'|'.join(_ENDS)})"
    # A dot before a number is its decimal point, unless it ends a word, as in `latency.99th`.
    rf"|(?<!(?<![a-z])\.)({_PERCENT}) ?(?:%|th|st|nd|rd))(?![a-z0-9])"
)
_TYPICAL = re.compile(r"(?i)(p(50|9[059])[0-9.]*|(50|9[059])[0-9.]*th( percentile)?|median):?")
STATISTIC = re.compile(rf"(?i)(mean|avg|average|std|std?dev|count|sum|total|{'|'.join(_ENDS)}):?")
OTHER_STATISTIC = re.compile(
    r"(?i)(n|(number of |num |no\.? of )?(samples|observations|requests)|sample (size|count)"
    r"|sd|std?\.? ?dev\.?|standard deviation|variance|iqr|mad|mdev|range|jitter):?"
)
"""Such a word alone does not show that a row is a summary."""
_STATISTIC_IN_LABEL = re.compile(
    r"\b(mean|avg|average|median|min|minimum|max|maximum|std?dev|percentile"
    r"|p(?=50\b|9[059]))(?![a-z])"
)


class SampleColumn:
    """A column of a table, without its heading among the cells."""

    def __init__(self, at: int, heading: str, cells: list[str]) -> None:
        self.at, self.heading, self.cells = at, heading, cells
        self.words, self.name = words_of(heading), short_repr(heading or at + 1)
        self.varies = len({*cells}) > 1

    @cached_property
    def has_numbers(self) -> bool:
        return any(is_time(cell.rstrip("% ")) or RANGE.fullmatch(cell) for cell in {*self.cells})

    @cached_property
    def integers(self) -> list[int]:
        """The numbers in the column if all are whole, even those that numpy writes as `1.0e+00`."""
        numbers = [float(cell) for cell in self.cells if _PLAIN_NUMBER.fullmatch(cell)]
        return [int(one) for one in numbers] if all(map(float.is_integer, numbers)) else []

    @cached_property
    def counts_rows(self) -> bool:
        """Whether the numbers are 1, 2, 3 and so on, from any start. In a longer table, they may
        skip lost pings, start again or be shuffled, and a first column may be called `count`.
        """
        is_long = len(self.integers) >= NOT_BY_CHANCE
        steps = [high - low for low, high in pairwise(self.integers)]
        is_rising = {*steps} <= ({1} if self.at else {1, 2, 3})
        is_steady = steps.count(1) > max(0 if is_rising else 3, len(steps) / 2)
        is_steady = is_steady and _only_skips_or_restarts(self.integers)
        is_complete = is_long and {*self.integers} == {*range(1, len(steps) + 2)}
        kinds = (None, "unclear", "count" if is_long and not self.at else None)
        return (is_steady or (is_complete and {*steps} != {-1})) and kind_of(self.heading) in kinds

    @cached_property
    def marks_rows(self) -> bool:
        """Whether the column gives the number of each row, or its time of day."""
        return self.counts_rows or all(map(_CLOCK.search, self.cells[:2]))

    @cached_property
    def kind(self) -> str | None:
        """The kind of weights that the heading names, or that labels such as `p99` show."""
        kind = kind_of(self.heading)
        if kind in (None, "share") and not self.marks_rows and _names_percentiles(self.cells):
            return "percentile"
        is_text = (cell[:1].isalpha() and not named_share(cell) for cell in self.cells)
        return None if self.counts_rows or all(is_text) else kind


def _only_skips_or_restarts(numbers: list[int]) -> bool:
    """Whether numbers lack a histogram's peak, fall or ties: 1, 2, 3, 4, 5, 2, 1 are counts."""
    restarts = [at for at in range(1, len(numbers)) if numbers[at] <= numbers[at - 1]]
    are_restarts = all(numbers[at : at + 2] == numbers[:2] for at in restarts)
    return are_restarts and max(numbers) - min(numbers) < 2 * len(numbers)


def time_columns(
    columns: list[SampleColumn], keys: SampleKeys, where: str
) -> list[list[SampleColumn]]:
    """Return each way to find the times: in one column, or in two with the bounds of buckets."""
    header = [one.heading for one in columns]
    named, (weights, _) = keys.column_in(header, where), keys.weights_in(header, where)
    rest = [one for one in columns if one.at != weights and (one.has_numbers or _is_timed(one))]
    rest = [one for one in rest if not (kind_of(one.heading) and one.counts_rows)]
    plain = [one for one in rest if not kind_of(one.heading)]
    is_histogram = keys.weights != "none" and (weights is not None or len(plain) < len(rest))
    for low, high in pairwise(plain) if is_histogram else ():
        timed = {one.at for one in plain if says_time(one.heading)} if named is None else {named}
        is_pair = _FIRST_OF_PAIR.search(low.words) and _SECOND_OF_PAIR.search(high.words)
        if is_pair and timed <= {low.at, high.at}:  # unlike the nodes in `from,to,delay,count`
            return [[low, high]]
    if named is not None:
        return [[columns[named]]]
    # 1, 2, 3 are the times of a histogram, unless a heading gives those to another column.
    unnumbered = [one for one in plain if not one.counts_rows or _is_duration(one)]
    if any(says_time(one.heading) for one in unnumbered):
        plain = unnumbered
    found = _likely_times(plain, is_histogram=is_histogram) if rest[1:] else rest or columns
    return [[one] for one in found if one.kind not in ("percentile", "cumulative")]


def _is_duration(column: SampleColumn) -> bool:
    return bool(unit_in(column.heading) or _LATENCY.search(column.words) or are_bounds([column]))


def _is_timed(column: SampleColumn) -> bool:
    return bool(unit_in(column.heading)) or says_round_trip(column.heading)


def _likely_times(columns: list[SampleColumn], *, is_histogram: bool) -> list[SampleColumn]:
    """Return the columns whose headings have the best claim to the times."""
    columns = [one for one in columns if _LATENCY.search(one.words) or not _is_aside(one)]
    timed = [one for one in columns if says_time(one.heading)]
    plain = [one for one in timed if not OF_LOG.search(one.words)]  # `time_s` may be a timestamp
    if is_histogram:  # a second column of times may be the other bound of the buckets
        return plain or timed or columns
    # `read time` beside `read delay` may be the whole duration, or the time of day.
    latencies = [one for one in timed if _LATENCY.search(one.words)]
    subjects = {one.words.rpartition(" ")[0] for one in latencies if not unit_in(one.heading)}
    rivals = {f"{subject} {word}" for subject in subjects for word in ("time", "duration")}
    latencies += [one for one in timed if one.words in rivals]
    with_unit = [one for one in plain if unit_in(one.heading)]
    named = [one for one in timed if re.search("ping|sync|duration|time", one.words)]
    return latencies or with_unit or (named if {*named} <= {*plain} else []) or columns


def _is_aside(column: SampleColumn) -> bool:
    """Whether a heading names something other than a latency. `time` can name either."""
    is_log = OF_LOG.search(column.words.removeprefix("time "))
    return column.words != "time" and bool(
        is_log or UNRELATED.search(column.words) or _is_index(column)
    )


def _is_index(column: SampleColumn) -> bool:
    """Whether this is the unnamed first column in which pandas and R number the rows."""
    return not (column.at or column.heading) and all(map(str.isdecimal, column.cells))


def weight_columns(
    columns: list[SampleColumn], times: list[SampleColumn], keys: SampleKeys, where: str
) -> tuple[list[SampleColumn], str]:
    """Return the columns that claim to hold weights, and their kind. A log has none."""
    if keys.weights:
        at, kind = keys.weights_in([one.heading for one in columns], where)
        if at is None:
            return [], ""
        return [columns[at]], (kind or columns[at].kind or "count").replace("unclear", "count")
    others = [one for one in columns if one not in times]
    is_log = any(OF_LOG.search(one.words) and one.varies for one in others)
    for kind in ["percentile"] if is_log and not are_bounds(times) else WEIGHTS:
        if found := [one for one in others if one.kind == kind]:
            return found, kind
    return [], ""


def unexplained_columns(others: list[SampleColumn], *, is_sorted: bool) -> list[SampleColumn]:
    """Return the columns that could be weights under a heading that is not listed.

    Unless the times are sorted, only integers could, and beside a row number only falling ones.
    """
    marks = [one for one in others if one.varies and (one.marks_rows or OF_LOG.search(one.words))]
    if any(not one.counts_rows or OF_LOG.search(one.words) for one in marks):
        return []
    unknown = [one for one in others if not (says_time(one.heading) or _is_aside(one))]
    found = [one for one in unknown if one.varies and one.has_numbers and not one.counts_rows]
    if any(one.heading for one in marks) and not is_sorted:
        found = [one for one in found if one.integers == sorted(one.integers, reverse=True)]
    return [one for one in found if is_sorted or all(map(str.isdecimal, one.cells))]


def are_bounds(times: list[SampleColumn]) -> bool:
    """Whether the columns with the times hold the bounds of buckets."""
    first_cell = "".join(times[0].cells[:1])
    return bool(times[1:] or UPPER_BOUND.search(times[0].words) or RANGE.fullmatch(first_cell))


def _names_percentiles(cells: list[str]) -> bool:
    """Whether the rows are statistics. In a log, operations such as `max` and `sum` repeat."""
    distinct = {*cells}
    is_unique = len(distinct) == len(cells)
    labels = [cell.partition(" (")[0] for cell in cells] if is_unique else []  # without a unit
    usual = [one for one in labels if STATISTIC.fullmatch(one) or _TYPICAL.fullmatch(one)]
    if usual and (usual[1:] or any(map(OTHER_STATISTIC.fullmatch, labels))):
        return True
    if not usual and not (len(distinct) > 1 and any(map(_TYPICAL.search, distinct))):
        return False
    return 2 * sum(bool(STATISTIC.fullmatch(one) or named_share(one)) for one in cells) > len(cells)


def summary_labels(labels: Iterable[str]) -> list[str]:
    """Return labels such as `MinLatency(us)`, if they name at least two different statistics. A
    bare `min` or `max` could be the name of an operation.
    """
    by_statistic: dict[str, str] = {}
    for label in dict.fromkeys(labels):
        is_plain = label.isdecimal() or STATISTIC.fullmatch(label)
        if not is_plain and (found := _STATISTIC_IN_LABEL.search(words_of(label))):
            by_statistic.setdefault(found[0], label)
    return list(by_statistic.values()) if len(by_statistic) > 1 else []


def words_of(heading: str) -> str:
    """Return the words of a heading in lower case: `BucketCount` as `bucket count`."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z][a-z])", " ", heading)
    return " ".join(re.findall(r"[^\W_]+|[%<>\u2264\u2265]", fold_name(spaced)))


def kind_of(heading: str) -> str | None:
    """Return the kind of weights that a heading names, also as `cumulative count` or `count %`."""
    if unit_in(heading):  # `ping (s)` is not `pings`
        return None
    name = words_of(heading).replace(" ", "").replace("counts", "count")
    if name not in _KINDS and re.sub("^cumulative|^cum|cumulative$", "", name) in _KINDS:
        return "cumulative"
    kind = _KINDS.get(name.removesuffix("%") or name)
    return "share" if kind == "count" and name.endswith("%") else kind


def says_time(heading: str) -> bool:
    """Whether a heading can be that of the times in a histogram, unlike `seq` or `size`."""
    patterns = (_TIME_WORD, UPPER_BOUND, SOME_BOUND, MIDDLE)
    return bool(unit_in(heading)) or any(one.search(words_of(heading)) for one in patterns)


def named_share(text: str) -> Fraction | None:
    """Return the share of the percentile that a text names: `p99`, `p999`, `50th`, `max`."""
    found = _PERCENTILE.search(fold_name(text))
    if found is None:
        return None
    percent = ".".join(filter(None, found.groups()))
    return Fraction(_ENDS.get(percent, re.sub("[,_]", ".", percent))) / 100
