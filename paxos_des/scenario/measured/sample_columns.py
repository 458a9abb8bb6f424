"""The rule for the columns of measured times: what their headings and their numbers say.

A heading such as `n` or `count` is found in histograms, and in logs of single times. So the rule
also asks whether the numbers can be weights. The reference lists the headings.

- If a timestamp or sequence number column (kind *log*) varies, only a percentile column can supply
  weights.
- *Share* values must sum to 1 or 100, or increase like percentiles.
- Counts are ignored if they are row numbers, or if the latencies are unsorted and contain
  duplicates. A column that repeats a few large values is also ignored, unless it is named `count`
  and the latencies are sorted.
"""

import re
from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from functools import partial
from itertools import pairwise

from paxos_des.errors import describe_input
from paxos_des.names import fold_name
from paxos_des.scenario.measured.cells import TimeFormat, is_time, unit_in

WEIGHTS = {
    "percentile": "percentile, percentiles, quantile, quantiles, pctl",
    "count": "count, frequency, weight",
    "other count": "n, freq, cnt, hits, samples, pings, syncs, fsyncs, occurrences, observations, "
    "n samples, num samples, number of samples, bin count, bucket count, event count, "
    "latency count, request count, sample count",
    "cumulative": "cumulative, cum, cdf, ecdf",
    "share": "share, fraction, proportion, probability, prob, p, percent, percentage, pct, %",
}
"""The headings of weights, by kind. Of several such columns, that of the first kind is read."""
OF_LOG = re.compile(r"\b(seq|sequence|seqno|timestamp|ts|date|datetime|epoch)\b|^(time|t)\b")
UNRELATED = re.compile(r"\b(id|index|unnamed|ttl|bytes|port|pid|status)\b")
UPPER_BOUND = re.compile(r"\b(le|lt|upper|up to|below|under)\b|[<\u2264]")
SOME_BOUND = re.compile(
    r"\b(buckets?|bins?|bound|edge|range|lower|low|high|from|start|end|min|max|ge|gt|above|over)\b"
    r"|[>\u2265]"
)
MIDDLE = re.compile(r"\b(mid|middle|midpoint|center|centre)\b")
_FIRST_OF_PAIR = re.compile(r"\b(lower|low|lo|from|start|begin|left|min|ge|gt)\b")
_SECOND_OF_PAIR = re.compile(r"\b(upper|high|hi|to|end|stop|right|max|le|lt)\b")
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
_OTHER_STATISTIC = re.compile(
    r"(?i)(n|(number of |num |no\.? of )?(samples|observations|requests)|sample (size|count)"
    r"|sd|std?\.? ?dev\.?|standard deviation|variance|iqr|mad|mdev|range|jitter):?"
)
"""Such a word alone does not show that a row is a summary."""
_STATISTIC_IN_LABEL = re.compile(
    r"\b(mean|avg|average|median|min|minimum|max|maximum|std?dev|percentile"
    r"|p(?=50\b|9[059]))(?![a-z])"
)
_NOT_BY_CHANCE = 8  # from this many rows on, a pattern in a column is taken for a fact
_LARGE = 100  # counts of this size rarely repeat

_Numbers = list[Fraction]


class SampleColumn:
    """A column, and the kind of weights that it may have."""

    def __init__(
        self, at: int, heading: str, cells: list[str], places: list[str], kind: str | None
    ) -> None:
        self.at, self.heading, self.cells, self.places = at, heading, cells, places
        self.words, self.kind = words_of(heading), kind or kind_of(heading)
        self.name = describe_input(heading) if heading else f"column {at + 1}"
        self.is_per_row = (kind or self.words) in ("frequency", "freq", "weight")  # not cumulative
        self.has_numbers, self.varies = any(map(is_time, cells)), len({*cells}) > 1
        if self.kind in (None, "share") and _names_percentiles(cells):
            self.kind = "percentile"
        elif self.kind and all(cell[:1].isalpha() and not named_share(cell) for cell in cells):
            self.kind = None

    def is_bound_below(self, upper: "SampleColumn") -> bool:
        is_first = _FIRST_OF_PAIR.search(self.words) or self.cells[1:] == upper.cells[:-1] != []
        return bool(is_first and _SECOND_OF_PAIR.search(upper.words))

    def has_rival(self, other: "SampleColumn") -> bool:
        """Whether two headings name a time of the same thing, as `read delay` and `read time` do.
        Numbers that are huge or never fall say when that began.
        """
        (*subject, _), (*same, last) = (one.words.split() or [""] for one in (self, other))
        is_rival = subject == same != [] and last in ("time", "duration") and other is not self
        cells = other.cells if is_rival and not unit_in(self.heading) else []
        numbers = [float(cell) for cell in cells if re.fullmatch(r"\d{1,6}(\.\d+)?", cell)]
        return numbers != sorted(numbers)

    def has_shares(self) -> bool:
        last = self.words.rpartition(" ")[2]
        return kind_of(last) == "share" or last.endswith("cdf") or "%" in "".join(self.cells)

    def numbers(self) -> _Numbers:
        cells = [cell.rstrip("% ") for cell in self.cells]
        is_count = not self.has_shares() and not any(cell.startswith("0.") for cell in cells)
        number = partial(TimeFormat(cells, ()).number, is_count=is_count)
        return list(map(number, cells, self.places))

    def percentiles(self, times: _Numbers) -> list[tuple[Fraction, Fraction]]:
        """Return the times with their shares, without rows such as `mean`."""
        form, named, numbered = TimeFormat(self.cells, ()), [], []
        for place, cell, time in zip(self.places, self.cells, times, strict=True):
            if (share := named_share(cell)) is not None:
                named.append((time, share))
            elif not (STATISTIC.fullmatch(cell) or _OTHER_STATISTIC.fullmatch(cell)):
                numbered.append((time, form.number(cell, place)))
        whole = 100 if any(number > 1 for _, number in numbered) else 1
        return [*named, *((time, number / whole) for time, number in numbered)]

    def can_weigh(self, times: _Numbers) -> bool:
        """Whether these can be the weights of a histogram, and no further column of a log."""
        if not all(is_time(cell.rstrip("% ")) for cell in self.cells) or {*self.cells} == {"0"}:
            return is_in_order(times)  # then it is a damaged histogram, which is refused
        numbers, has_repeats = self.numbers(), len({*times}) < len(times)
        if self.kind in ("share", "cumulative"):
            fits = adds_up(numbers) if self.kind == "share" else is_in_order(times)
            return fits or (self.varies and not has_repeats and never_falls(times, numbers))
        if not self.varies or (_is_numbering(numbers) and not self.is_per_row):
            return False
        is_odd = min(numbers) >= (1 if any(number % 1 for number in numbers) else _LARGE)
        is_mixed = len(times) >= _NOT_BY_CHANCE and not (_is_sorted(times) or _is_sorted(numbers))
        if is_mixed and (has_repeats or (is_odd and self.kind == "other count")):
            return False
        is_plain = self.words == "count" and is_in_order(times)
        return is_plain or not (is_odd and 2 * len({*numbers}) < len(numbers))  # as radio channels


def _names_percentiles(cells: list[str]) -> bool:
    """Whether most rows are statistics. In a log, operations such as `max` and `sum` repeat."""
    distinct = {*cells}
    if len(distinct) == len(cells) and _has_two_statistics(cells):
        return True
    is_summary = len(distinct) == len(cells) and any(map(STATISTIC.fullmatch, cells))
    if not is_summary and not (len(distinct) > 1 and any(map(_TYPICAL.search, distinct))):
        return False
    return 2 * sum(bool(STATISTIC.fullmatch(one) or named_share(one)) for one in cells) > len(cells)


def _has_two_statistics(cells: list[str]) -> bool:
    """Whether one label is a usual statistic, and another label is any statistic."""
    labels = [cell.partition(" (")[0] for cell in cells]  # without a unit
    usual = [one for one in labels if STATISTIC.fullmatch(one) or _TYPICAL.fullmatch(one)]
    others = [one for one in labels if _OTHER_STATISTIC.fullmatch(one)]
    return bool(usual) and len(usual) + len(others) > 1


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


def _is_numbering(numbers: _Numbers) -> bool:
    """Whether numbers rise in small steps or, also after sorting them, mostly by the same step."""
    steps = Counter(b - a for a, b in pairwise(numbers))
    if min(steps) >= 1 and numbers[-1] - numbers[0] < 3 * len(numbers):
        return True
    steps |= Counter(b - a for a, b in pairwise(sorted(numbers)))
    most = max((count for step, count in steps.items() if step), default=0)
    return len(numbers) >= _NOT_BY_CHANCE and 2 * most > len(numbers)


def _is_sorted(values: _Numbers) -> bool:
    """Whether the values rise or fall, also if they start again in a few rows."""
    rises = [a < b for a, b in pairwise(values) if a != b]
    return 4 * min(rises.count(True), rises.count(False)) <= len(rises)


def is_in_order(times: _Numbers) -> bool:
    return all(a < b for a, b in pairwise(times)) or all(a > b for a, b in pairwise(times))


def never_falls(times: _Numbers, numbers: _Numbers) -> bool:
    return all(a[1] <= b[1] for a, b in pairwise(sorted(zip(times, numbers, strict=True))))


def adds_up(shares: _Numbers) -> bool:
    return any(50 * abs(sum(shares, Fraction(0)) - whole) <= whole for whole in (1, 100))
