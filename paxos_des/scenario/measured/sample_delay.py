"""Makes a delay of a list or a table: of single times, a histogram or percentiles."""

import re
from collections import Counter
from fractions import Fraction
from itertools import pairwise

from paxos_des.errors import short_repr
from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured import cells, distributions
from paxos_des.scenario.measured import sample_columns as rule
from paxos_des.scenario.measured.cells import UNITS_US, TableRow, is_gap, is_time, unit_in
from paxos_des.scenario.measured.sample_columns import SampleColumn, kind_of, says_time
from paxos_des.scenario.measured.sample_table import AS_QUANTILES, SampleTable
from paxos_des.sim.delays import Empirical, Quantiles, median_us
from paxos_des.support.text import warn_about_input

_SPREADSHEET_ERROR = re.compile(r"^#(?:[A-Z]{3,6}[!?]|DIV/0!|N/A|NV\b)", re.MULTILINE)
"""In the first column, it looks like a comment."""
_RANGE = re.compile(
    r"(?:[\[(]-[\d.inf]{1,30}|[\[(]?(\d[\d.,]{0,30})) ?([^\W\d]?s|) ?(?:[-\u2013]|\.\.| to |, ) ?"
    r"(\d[\d.,]{0,30}|inf) ?([^\W\d]?s|)[\])]?"
)
"""A bucket: `10-11`, `10 to 11 ms` or, from pandas, `(10, 11]` and `(-0.001, 5]`."""
_INFINITE = re.compile(rf"(?i)\+?(?:inf|infinity|\u221e) ?(?:{'|'.join(UNITS_US)})?")
_TOTALS = ("total", "average")
_NAME_IT = "set `column` and `unit`"
_SMALL_US = 100
"""Shorter times are rare. Without a unit, they are more likely to be seconds than milliseconds."""


def table_delay(table: SampleTable, text: str, *, is_link: bool) -> Empirical | Quantiles:
    """Return the delay of the table in a text."""
    table, keys, where = _with_percentiles_in_rows(table), table.keys, table.where
    taken = _time_columns(table)
    headings = [*table.titles, *(one.heading for one in taken), f"({keys.unit})"]
    says_so = is_link and cells.says_round_trip(" ".join(headings))
    ways = 2 if keys.are_round_trips(by_default=says_so) else 1
    remarks = [one for one in cells.comments_in(text) if not (keys.unit and unit_in(one))]
    form, guess = cells.TimeFormat((), headings), says_so if is_link and not keys.measured else None
    form.warn_of_remarks(remarks, where, "set `unit` or `measured`", is_round_trip=guess)
    times = _Times(table, taken, headings, ways)
    times.check_rows()
    weights = times.weights()
    if error := _SPREADSHEET_ERROR.search(text):
        line = text.count("\n", 0, error.start()) + 1
        if weights or any(one.kind and times.is_in_order for one in times.others):
            parse.reject(f"{where}, line {line}", error[0], "a number: correct the cell")
        warn_about_input(f"{where}: ignored line {line}, which starts with {error[0]}")
    if times.lowers_us and (not weights or weights.kind == "percentile"):
        parse.reject(where, table.header.cells, "only bounds and counts: name these as `weights`")
    delay = times.weighted(weights) if weights else times.each_once(is_link=is_link)
    times.warn_of_guesses(weights)
    has_unit = times.has_unit or any(map(unit_in, remarks))
    if not has_unit and re.search("(?i)se[ckg][uo]nd", times.column.heading):  # another language
        warn_about_input(f"{where}: took the times in {times.column.name} in ms; set `unit`")
    elif not has_unit and 0 < ways * median_us(delay) < _SMALL_US:
        advice = 'most are below 0.1 and may be seconds; set `unit` to "s" or "ms"'
        warn_about_input(f"{where}: took the times in ms, but {advice}")
    if guess is False:
        one_way = filter(cells.says_one_way, cells.comments_in(text))  # also beside a given unit
        cells.warn_unless_way_is_named((*headings, *remarks, *one_way), where)
    return delay


def _with_percentiles_in_rows(table: SampleTable) -> SampleTable:
    """Return a table such as `min,p50,p99` as one with a row for each percentile."""
    titles, header, body, keys, where = table
    numbers = [at for at in range(len(header.cells)) if any(is_time(row.at(at)) for row in body)]
    shares = {at: share for at in numbers if (share := rule.named_share(header.at(at))) is not None}
    if keys.column or keys.weights or sum(0 < share < 1 for share in shares.values()) <= 1:
        return table
    if body[1:]:
        best = cells.time_column(header, numbers, where, _NAME_IT)
        if best in shares or rule.STATISTIC.search(header.at(best)):
            table.reject(body[1], body[1].cells, "one row below percentiles: or name one `column`")
        return table
    names = [header.at(at) for at in shares]
    _require_one_unit(table, names)
    rows = ([*cells.time_cells(header, body, at), header.at(at)] for at in shares)
    turned = [TableRow(body[0].line, row) for row in rows]
    return SampleTable([*titles, *names], TableRow(0, ["time", "percentile"]), turned, keys, where)


def _time_columns(table: SampleTable) -> list[SampleColumn]:
    """Return the column with the times, or those with the lower and upper bounds of buckets."""
    _, header, _, keys, where = table
    columns, (weights, _) = table.columns(), keys.weights_in(header.cells, where)
    named = {keys.column_in(header.cells, where)} - {None}
    rest = [one for one in columns if one.at != weights]
    found = [one for one in rest if one.has_numbers or cells.says_round_trip(one.heading)]
    plain = [one for one in found if not kind_of(one.heading)]
    timed = [one for one in plain if says_time(one.heading)]
    ranges = [one for one in rest if one.cells and _RANGE.fullmatch(one.cells[0])]
    if ranges and not timed:
        found = [one for one in ranges if says_time(one.heading) or not one.heading] or found
    elif weights is not None or any(map(kind_of, header.cells)):
        for low, high in pairwise(plain) if keys.weights != "none" else ():
            is_all = {low.at, high.at}.issuperset(named or (one.at for one in timed))
            if is_all and low.is_bound_below(high):  # unlike the nodes in `from,to,delay,count`
                return [low, high]
        found = timed or found
    if named:
        return [one for one in columns if one.at in named]
    candidates = [one.at for one in found]
    best = columns[cells.time_column(header, candidates, where, _NAME_IT) if columns[1:] else 0]
    if any(map(best.has_rival, found)) or best.kind in ("percentile", "cumulative"):
        table.reject(header, header.cells, f"one column with times: {_NAME_IT}")
    return [best]


def _require_one_unit(table: SampleTable, names: list[str]) -> None:
    words = rule.words_of(" ".join(names)).split() if names[1:] else []
    units = {UNITS_US.get(word) for word in (*words, *map(unit_in, names))} - {None}
    if len(units) > bool(table.keys.unit or any(map(unit_in, names))):
        table.reject(table.header, names, "one unit for both bounds, or for all percentiles")
    for name in () if table.keys.unit else names:
        cells.require_known_unit(name, cells.in_line(table.where, table.header.line))


def _split_range(table: SampleTable, row: TableRow, cell: str) -> list[str]:
    found = _RANGE.fullmatch(cell) or table.reject(row, cell, "a range such as 10-11")
    return [(found[1] or "0") + (found[2] or found[4]), found[3] + (found[4] or found[2])]


class _Times:
    """The rows that have a time. If buckets have both bounds, the times are the upper ones."""

    def __init__(
        self, table: SampleTable, taken: list[SampleColumn], headings: list[str], ways: int
    ) -> None:
        _, header, body, self.keys, self.where = table
        _require_one_unit(table, [one.heading for one in taken])
        columns = [cells.time_cells(header, body, one.at) for one in taken]
        has_ranges = header.cells[1:] and body and _RANGE.fullmatch(columns[0][0])
        rows: list[tuple[TableRow, list[str]]] = []
        self.gaps: list[tuple[TableRow, list[str]]] = []
        for row, *written in zip(body, *columns, strict=True):
            bounds = _split_range(table, row, written[0]) if has_ranges else written
            is_open = is_gap(bounds[-1]) or _INFINITE.fullmatch(bounds[-1])
            (self.gaps if is_open else rows).append((row, bounds))
        first_rows = {cell: row for row, bounds in reversed(rows) for cell in bounds}
        form, us = cells.TimeFormat(first_rows, headings), {}
        for cell, row in sorted(first_rows.items(), key=lambda item: item[1].line):
            us[cell] = form.time_us(cell, f"{self.where}, line {row.line}") / ways
            own_unit = fold_name(cell).lstrip("+-0123456789.,'e ")
            if self.keys.unit and UNITS_US.get(own_unit) not in (None, UNITS_US[self.keys.unit]):
                table.reject(row, cell, f"a time in {self.keys.unit}: omit `unit`")
        self.table, self.column = table._replace(body=[row for row, _ in rows]), taken[-1]
        self.others = [one for one in self.table.columns() if all(one.at != t.at for t in taken)]
        self.counts = [(us[cell], n) for cell, n in Counter(one[-1] for _, one in rows).items()]
        self.times_us = [us[bounds[-1]] for _, bounds in rows]
        self.lowers_us = [us[bounds[0]] for _, bounds in rows if bounds[1:]]
        self.has_unit = any(map(unit_in, headings)) or any(cell[-1].isalpha() for cell in us)
        self.is_bound = bool(self.lowers_us or rule.UPPER_BOUND.search(self.column.words))
        self.is_in_order = rule.is_in_order(self.times_us)

    def check_rows(self) -> None:
        """Refuse a last row such as `Total`. A row `max` or `sum` can be that of an operation."""
        cut = (row for row, _ in self.gaps if not row.cells[self.column.at :])
        if short := next((row for row in cut if not all(map(is_time, row.cells))), None):
            warn_about_input(f"{self.where}: ignored line {short.line}, which has too few cells")
        for column in (one for one in self.others if one.kind != "percentile" and one.varies):
            if not self.keys.weights and (labels := rule.summary_labels(column.cells)):
                warn_about_input(
                    f"{self.where}: took every row as one sample, but {short_repr(labels[0])} "
                    f'suggests a summary; {AS_QUANTILES}, or set `weights` to "none" to confirm'
                )
            for name, count in Counter(filter(rule.STATISTIC.fullmatch, column.cells)).items():
                place, is_total = column.places[column.cells.index(name)], name.lower() in _TOTALS
                is_last = count == 1 and rule.STATISTIC.fullmatch(column.cells[-1])
                if is_last and (is_total or column.cells[0][:1].isdigit()):
                    parse.reject(place, name, "a measured time, not a summary: remove this row")
                if (count == 1 or is_total) and not self.keys.weights:
                    advice = 'remove it if it is a summary, or else set `weights` to "none"'
                    warn_about_input(f"{place}: took the row {name!r} as a time; {advice}")

    def weights(self) -> SampleColumn | None:
        if self.keys.weights:
            at, _ = self.keys.weights_in(self.table.header.cells, self.where)
            return next((one for one in self.others if one.at == at), None)
        is_log = any(rule.OF_LOG.search(one.words) and one.varies for one in self.others)
        for kind in rule.WEIGHTS:
            found = [one for one in self.others if one.kind == kind]
            if kind != "percentile" and not self.is_bound:
                found = [one for one in found if not is_log and one.can_weigh(self.times_us)]
            if len(found) == 1:
                return found[0]
            if found and self.is_in_order:
                names = [one.heading for one in found]
                parse.reject(self.where, names, "one column with weights: name it as `weights`")
        return None

    def warn_of_guesses(self, weights: SampleColumn | None) -> None:
        """Warn once: of weights that are not certain, and of other columns of numbers."""
        rest = (one for one in self.others if not (weights and (one.kind or one.at == weights.at)))
        ignored = [one.name for one in rest if self._may_matter(one)]
        kind = weights.kind if weights and not (self.keys.weights or self.is_bound) else None
        if ignored or kind == "other count" or (kind == "count" and not self.is_in_order):
            how = f"weighted by {weights.name}" if weights else "each once"
            how += f", and ignored {', '.join(ignored[:30])}" if ignored else ""
            warn_about_input(
                f"{self.where}: took the times in {self.column.name}, {how}; to "
                'confirm or change that, set `column`, `unit` and `weights` (a column, or "none")'
            )

    def _may_matter(self, column: SampleColumn) -> bool:
        """Whether a column may have the times or their weights, where the keys leave that open."""
        has_numbers = any(is_time(cell.rstrip("% ")) for cell in column.cells)
        rows = list(map(str, range(len(column.cells) + 1)))
        if rule.OF_LOG.search(column.words) or rule.UNRELATED.search(column.words):
            is_dull = not self.column.varies or self.column.cells in (rows[:-1], rows[1:])
            may_be_times = says_time(column.heading) and has_numbers and column.varies
            return is_dull and may_be_times and not self.keys.column
        if not has_numbers or (says_time(column.heading) and not column.kind):
            is_better = says_time(column.heading) and not says_time(self.column.heading)
            return (has_numbers or is_better) and not self.keys.column
        is_index = not column.heading and {*column.cells} == {*rows[:-1]}  # of pandas, in any order
        if self.keys.weights or not column.varies or is_index:
            return False
        if column.cells in (rows[:-1], rows[1:]):
            return bool(column.kind) and self.is_in_order
        is_whole = all(map(str.isdecimal, column.cells))
        return not self.keys.column or bool(column.kind) or self.is_in_order or is_whole

    def each_once(self, *, is_link: bool) -> Empirical | Quantiles:
        """Skip a link's infinite times as lost pings, unless they are the bounds of buckets."""
        for row, (*_, cell) in self.gaps:
            if not is_gap(cell) and (self.is_bound or not is_link):
                self.table.reject(row, cell, "a finite time")
        distributions.require_few_samples(len(self.times_us), self.where)
        return distributions.delay_of_counts(self.counts, self.where)

    def weighted(self, weights: SampleColumn) -> Empirical | Quantiles:
        heading, words, where = self.column.heading, self.column.words, self.where
        numbers = [] if weights.kind == "percentile" else weights.numbers()
        kind = self._kind_of(weights, numbers) if numbers else weights.kind
        for row, (*_, cell) in self.gaps if numbers else ():
            count = row.at(weights.at)
            is_total = kind != "count" and not is_gap(cell) and count == weights.cells[-1]
            if re.search("[1-9]", count) and not is_total:
                self.table.reject(row, cell, f"a finite time beside {short_repr(count)}: add one")
        is_vague = rule.SOME_BOUND.search(words) and not rule.MIDDLE.search(words)
        if numbers and is_vague and not (self.is_bound or self.keys.column):
            advice = "call it 'upper_ms' for upper bounds, or name it as `column` for exact times"
            parse.reject(where, heading, f"to know where in its bucket a time is: {advice}")
        if kind == "percentile":
            return distributions.delay_of_percentiles(weights.percentiles(self.times_us), where)
        counted: distributions.Counted = sorted(zip(self.times_us, numbers, strict=True))
        if kind == "cumulative":
            counted = distributions.counts_of_cumulative(counted, where)
        if not self.is_bound:
            if len({count for _, count in counted}) == 1 and counted[0][1]:
                counted = [(time_us, 1) for time_us, _ in counted]
            return distributions.delay_of_counts(counted, where)
        if not self.lowers_us and not self.has_unit:
            parse.reject(where, heading, "bounds with a unit: set `unit`")
        lowers_us = [low for _, low in sorted(zip(self.times_us, self.lowers_us, strict=False))]
        delay = distributions.delay_of_buckets(counted, where, lowers_us)
        if not lowers_us:
            distributions.warn_of_wide_first_bucket(counted, where)
        return delay

    def _kind_of(self, weights: SampleColumn, numbers: list[Fraction]) -> str:
        """Return how to read the numbers: each as a `count`, `cumulative`, or as a `percentile`."""
        rises = weights.varies and rule.never_falls(self.times_us, numbers)
        says_le = not self.lowers_us and "le" in self.column.words.split()  # as in Prometheus
        if weights.kind == "share" and (not rises or rule.adds_up(numbers)):
            if not (self.keys.weights or rule.adds_up(numbers)):
                allowed = "weights that add up to 1 or 100: add the other rows, or set `weights`"
                parse.reject(self.where, weights.heading, allowed)
            return "count"
        if weights.kind in ("share", "cumulative"):
            is_whole = max(numbers) in (1, 100) and (weights.kind != "share" or self.is_bound)
            are_shares = weights.has_shares() or max(numbers) < 1
            return "percentile" if are_shares and not is_whole else "cumulative"
        if weights.is_per_row or any(one.kind == "cumulative" for one in self.others):
            return "count"
        if rises and not (says_le or self.keys.weights):
            advice = f'set `weights` to {weights.name}, with "cumulative " before it if they are'
            parse.reject(self.where, weights.heading, f"counts that cannot be cumulative: {advice}")
        return "cumulative" if says_le and (rises or not weights.varies) else "count"
