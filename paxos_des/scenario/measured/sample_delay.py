"""Makes a delay of a list or a table: of single times, a histogram or percentiles."""

import re
from collections import Counter
from fractions import Fraction
from itertools import pairwise

from paxos_des.errors import short_repr
from paxos_des.scenario import parse
from paxos_des.scenario.measured import cells, distributions
from paxos_des.scenario.measured import sample_columns as rule
from paxos_des.scenario.measured.cells import UNITS_US, TableRow, TimeFormat, is_gap, is_time
from paxos_des.scenario.measured.sample_columns import SampleColumn
from paxos_des.scenario.measured.sample_table import AS_QUANTILES, SAMPLES_ALLOWED, SampleTable
from paxos_des.scenario.sample_keys import list_columns
from paxos_des.sim.delays import Empirical, Quantiles
from paxos_des.support.text import warn_about_input

_SPREADSHEET_ERROR = re.compile(r"^#(?:[A-Z]{3,6}[!?]|DIV/0!|N/A|NV\b)", re.MULTILINE)
"""In the first column, it looks like a comment."""
_NEVER_CUMULATIVE = ("frequency", "freq", "weight")
_NOT_BY_CHANCE = 8  # from this many rows on, a pattern in a column is suspicious
_LARGE = 100  # counts of this size rarely repeat
_ROUNDING = Fraction(1, 50)
"""Rounded shares may miss their sum by this fraction."""


def table_delay(table: SampleTable, text: str, *, is_link: bool) -> Empirical | Quantiles:
    """Return the delay of the table in a text."""
    table = _with_percentiles_in_rows(table)
    columns = table.columns()
    taken = rule.time_columns(columns, table.keys, table.where)
    others = [one for one in columns if one not in taken]
    for column in others:
        if column.kind != "percentile" and column.varies:
            _require_no_summary(table, column)
    weights = rule.weight_column(columns, taken, table.keys, table.where)
    times = _Times(table, taken, text, is_link=is_link)
    errors = list(_SPREADSHEET_ERROR.finditer(text))
    if not weights:
        for column in () if table.keys.weights else rule.unexplained_columns(others):
            may_count = times.are_distinct and all(map(str.isdecimal, column.cells))
            if may_count or times.are_in_order:
                rule.reject_weights(column, table.header.cells, table.where)
        return times.each_once(len(errors), is_link=is_link)
    if errors:
        line = text.count("\n", 0, errors[0].start()) + 1
        parse.reject(f"{table.where}, line {line}", errors[0][0], "a number: correct the cell")
    column, kind = weights
    return times.of_percentiles(column) if kind == "percentile" else times.weighted(column, kind)


def _with_percentiles_in_rows(table: SampleTable) -> SampleTable:
    """Return a table such as `min,p50,p99` as one with a row for each percentile."""
    titles, header, body, keys, where = table
    if keys.column or keys.weights or len(body) != 1:
        return table
    numbers = [at for at, cell in enumerate(body[0].cells) if is_time(cell)]
    shares = {at: share for at in numbers if (share := rule.named_share(header.at(at))) is not None}
    if sum(0 < share < 1 for share in shares.values()) <= 1:
        return table
    names = [header.at(at) for at in shares]
    _require_one_unit(table, names)
    rows = ([*cells.time_cells(header, body, at), header.at(at)] for at in shares)
    turned = [TableRow(body[0].line, row) for row in rows]
    heading = " ".join(cells.directions_in(names)) + f" time ({''.join(cells.units_in(names))})"
    return SampleTable(titles, TableRow(0, [heading, "percentile"]), turned, keys, where)


def _require_one_unit(table: SampleTable, headings: list[str]) -> None:
    if len(cells.units_in(headings)) > 1:
        table.reject(table.header, headings, "one unit for both bounds, or for all percentiles")
    for heading in () if table.keys.unit else headings:
        cells.require_known_unit(heading, table.place(table.header))


def _require_no_summary(table: SampleTable, labels: SampleColumn) -> None:
    """Refuse a row such as `Total`. In a log, operations such as `max` and `sum` repeat."""
    is_confirmed = table.keys.weights == "none"
    if not is_confirmed and (found := rule.summary_labels(labels.cells)):
        advice = f'{AS_QUANTILES}, or set `weights` to "none" if each row is one sample'
        parse.reject(table.where, found[0], f"single times, not a summary: {advice}")
    for name, count in Counter(labels.cells).items():
        is_statistic = count == 1 and not is_confirmed and rule.STATISTIC.fullmatch(name)
        if is_statistic or name.lower() in ("total", "average"):
            row = table.body[labels.cells.index(name)]
            table.reject(row, name, "a measured time, not a summary: remove this row")


def _split_range(table: SampleTable, row: TableRow, cell: str) -> list[str]:
    found = rule.RANGE.fullmatch(cell) or table.reject(row, cell, "a range such as 10-11")
    return [(found[1] or "0") + (found[2] or found[4]), found[3] + (found[4] or found[2])]


class _Times:
    """The rows that have a time. If buckets have both bounds, the times are the upper ones."""

    def __init__(
        self, table: SampleTable, taken: list[SampleColumn], text: str, *, is_link: bool
    ) -> None:
        _, header, body, self.keys, self.where = table
        self.table, self.column, self.is_bound = table, taken[-1], rule.are_bounds(taken)
        columns = [cells.time_cells(header, body, one.at) for one in taken]
        has_ranges = header.cells[1:] and body and rule.RANGE.fullmatch(columns[0][0])
        self.rows: list[TableRow] = []
        self.gaps: list[tuple[TableRow, str]] = []
        written: list[list[str]] = []
        first_rows: dict[str, TableRow] = {}  # a long log repeats few values, so parse each once
        for row, *in_row in zip(body, *columns, strict=True):
            bounds = _split_range(table, row, in_row[0]) if has_ranges else in_row
            if is_gap(bounds[-1]) or cells.is_infinite(bounds[-1]):
                self.gaps.append((row, bounds[-1]))
                continue
            self.rows.append(row)
            written.append(bounds)
            for cell in bounds:
                first_rows.setdefault(cell, row)
        headings, comments = [one.heading for one in taken], cells.comments_in(text)
        unit, self.ways = self._unit_and_ways(first_rows, headings, comments, is_link=is_link)
        # Where semicolons separate cells, a dot separates thousands: `10.000` us may be 10 ms.
        may_group = ";" in text.rstrip().rpartition("\n")[2] and UNITS_US[unit] <= 1
        form = TimeFormat(first_rows, unit, usual_mark="" if may_group else ".")
        us = {
            cell: form.time_us(cell, table.place(row)) / self.ways
            for cell, row in first_rows.items()
        }
        self.counts = [(us[cell], n) for cell, n in Counter(one[-1] for one in written).items()]
        self.times_us = [us[bounds[-1]] for bounds in written]
        self.lowers_us = [us[bounds[0]] for bounds in written if bounds[1:]]
        self.are_distinct = len(self.counts) == len(written)
        self.are_in_order = self.are_distinct and _is_sorted(self.times_us)

    def _unit_and_ways(
        self, times: dict[str, TableRow], headings: list[str], comments: list[str], *, is_link: bool
    ) -> tuple[str, int]:
        """Return what the keys say, or else the headings, or else the titles and comments."""
        table, given = self.table, self.keys.unit
        _require_one_unit(table, headings)
        remarks = [*table.titles, *comments]
        units = {given} if given else cells.units_in(headings) or cells.units_in(remarks)
        lacks_unit = False
        for cell, row in times.items():
            if not is_time(cell):
                in_column = f"a time in column {self.column.name}, such as 12.3"
                table.reject(row, cell, in_column if self.column.heading else SAMPLES_ALLOWED)
            own_unit = cells.time_unit_of(cell)
            if given and own_unit and UNITS_US[own_unit] != UNITS_US[given]:
                table.reject(row, cell, f"a time in {given}: omit `unit`")
            lacks_unit |= len(units) != 1 and not own_unit and cell != "0"
        directions = cells.directions_in(headings) or cells.directions_in(remarks)
        subject = f"{self.where}: the times in column {self.column.name}"
        if table.header.cells[1:]:
            subject += f" (of {list_columns(table.header.cells)})"
        named = directions if is_link and times else ["one-way"]
        return min(units, default="ms"), self.keys.ways(named, subject, lacks_unit=lacks_unit)

    def each_once(self, errors: int, *, is_link: bool) -> Empirical | Quantiles:
        """Return the delay of single times. On a link, a row without a time is a lost ping, and so
        is each of the `errors` of a spreadsheet.
        """
        if self.lowers_us:
            parse.reject(self.where, self.table.header.cells, "counts beside bounds: set `weights`")
        for row, cell in self.gaps:
            if not is_gap(cell) and (self.is_bound or not is_link):
                self.table.reject(row, cell, "a finite time")
        distributions.require_few_samples(len(self.rows), self.where)
        delay = distributions.delay_of_counts(self.counts, self.where)
        footnotes = [row for row, _ in self.gaps if _is_footnote(row)]
        if is_link and (lost := errors + len(self.gaps) - len(footnotes)):
            distributions.report_lost_pings(lost / (lost + len(self.rows)), self.ways, self.where)
        if self.ways > 1 and (zeros := sum(n for time_us, n in self.counts if not time_us)):
            warn_about_input(
                f"{self.where}: {zeros:,} of {len(self.rows):,} round trips take no time; if 0 "
                "marks a lost ping, write inf instead, and set `drop`"
            )
        return delay

    def of_percentiles(self, column: SampleColumn) -> Quantiles:
        """Return the delay of a table of percentiles, without rows such as `mean`."""
        if self.lowers_us:
            parse.reject(self.where, self.table.header.cells, "counts beside bounds: set `weights`")
        form, named, numbered = TimeFormat(column.cells), [], []
        for row, time_us in zip(self.rows, self.times_us, strict=True):
            cell = row.at(column.at)
            if (share := rule.named_share(cell)) is not None:
                named.append((time_us, share))
            elif not (rule.STATISTIC.fullmatch(cell) or rule.OTHER_STATISTIC.fullmatch(cell)):
                numbered.append((time_us, form.number(cell, self.table.place(row))))
        # The table must reach p90, so only one of the two scales can be valid.
        whole = 100 if any(number > 1 for _, number in numbered) else 1
        named += [(time_us, number / whole) for time_us, number in numbered]
        return distributions.delay_of_percentiles(named, self.where)

    def weighted(self, weights: SampleColumn, kind: str) -> Empirical | Quantiles:
        """Return the delay of a histogram."""
        words, where = self.column.words, self.where
        is_vague = rule.SOME_BOUND.search(words) and not rule.MIDDLE.search(words)
        if is_vague and not (self.is_bound or self.keys.column):
            advice = "call it 'upper_ms' for upper bounds, or name it as `column` for exact times"
            parse.reject(
                where, self.column.heading, f"to know where in its bucket a time is: {advice}"
            )
        numbers = self._weights(weights, kind)
        last_count = [row.at(weights.at) for row in self.rows[-1:]]
        for row, cell in self.gaps:
            count = row.at(weights.at)
            is_total = kind == "cumulative" and not is_gap(cell) and [count] == last_count
            if re.search("[1-9]", count) and not is_total and not _is_footnote(row):
                self.table.reject(row, cell, f"a finite time beside {short_repr(count)}: add one")
        counted: distributions.Counted = sorted(zip(self.times_us, numbers, strict=True))
        if kind == "cumulative":
            counted = distributions.counts_of_cumulative(counted, where)
        if not self.is_bound:
            if len({count for _, count in counted}) == 1 and counted[0][1]:
                counted = [(time_us, 1) for time_us, _ in counted]
            return distributions.delay_of_counts(counted, where)
        lowers_us = [low for _, low in sorted(zip(self.times_us, self.lowers_us, strict=False))]
        delay = distributions.delay_of_buckets(counted, where, lowers_us)
        if not lowers_us:
            distributions.warn_of_wide_first_bucket(counted, where)
        return delay

    def _weights(self, column: SampleColumn, kind: str) -> list[Fraction]:
        """Return the weight of each row. Refuse numbers that cast doubt on their heading."""
        written = [row.at(column.at).rstrip("% ") for row in self.rows]
        last_word = column.words.rpartition(" ")[2]
        are_shares = rule.kind_of(last_word) == "share" or last_word.endswith("cdf")
        are_shares |= any(cell.endswith("%") or cell.startswith("0.") for cell in column.cells)
        form = TimeFormat(written)
        numbers = [
            form.number(cell, self.table.place(row), is_count=not are_shares)
            for cell, row in zip(written, self.rows, strict=True)
        ]
        _, given_kind = self.keys.weights_in(self.table.header.cells, self.where)
        if kind == "share" or (kind == "cumulative" and are_shares):
            if numbers and not given_kind:
                total = sum(numbers, Fraction(0)) if kind == "share" else max(numbers)
                self._require_whole(column, kind, total)
        elif kind != "cumulative" and not self.keys.weights:
            self._require_plain_counts(column, numbers)
        return numbers

    def _require_whole(self, column: SampleColumn, kind: str, total: Fraction) -> None:
        if not any(abs(total - whole) <= _ROUNDING * whole for whole in (1, 100)):
            name = column.heading or column.at + 1
            kinds = f'"{kind} {name}" or "percentile {name}"'
            advice = f"add the other rows, or set `weights` to {kinds}"
            parse.reject(self.where, name, f"shares that add up to 1 or 100: {advice}")

    def _require_plain_counts(self, column: SampleColumn, counts: list[Fraction]) -> None:
        """Refuse counts that may be running totals, row numbers, or a further column of a log."""
        header, name = self.table.header.cells, column.heading
        by_time = [count for _, count in sorted(zip(self.times_us, counts, strict=True))]
        may_be_totals = not (
            column.words in _NEVER_CUMULATIVE or "cumulative" in map(rule.kind_of, header)
        )
        rises = column.varies or "le" in self.column.words.split()  # as in Prometheus
        if counts[1:] and may_be_totals and rises and by_time == sorted(counts):
            advice = f'set `weights` to "{name}", "cumulative {name}" or "none"'
            parse.reject(self.where, name, f"counts that cannot be cumulative: {advice}")
        # pandas' `value_counts` orders the rows by their counts.
        is_ranked = self.are_distinct and name == "count" and counts == sorted(counts, reverse=True)
        is_histogram = (self.are_in_order or is_ranked) and not _look_like_labels(column, counts)
        if column.varies and not (self.is_bound or is_histogram):
            rule.reject_weights(column, header, self.where)


def _look_like_labels(column: SampleColumn, numbers: list[Fraction]) -> bool:
    """Whether numbers are evenly spaced like row numbers, or repeat like radio frequencies."""
    steps = Counter(high - low for low, high in pairwise(sorted({*numbers})))
    is_even = len(numbers) >= _NOT_BY_CHANCE and 2 * max(steps.values(), default=0) > len(numbers)
    least = 1 if any(one.denominator > 1 for one in numbers) else _LARGE
    are_odd = all(one >= least for one in numbers)
    return is_even or (are_odd and column.words != "count" and 2 * len({*numbers}) < len(numbers))


def _is_sorted(values: list[Fraction]) -> bool:
    return sorted(values) in (values, values[::-1])


def _is_footnote(row: TableRow) -> bool:
    return row.at(0)[:1].isalpha() and not any(row.cells[1:]) and not cells.is_infinite(row.at(0))
