"""Reads measured times from a list or a table: single times, a histogram or percentiles."""

import re
from collections import Counter
from itertools import islice, pairwise

from paxos_des.errors import ScenarioError
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    TableRow,
    TimeFormat,
    comments_in,
    is_gap,
    is_time,
    require_known_unit,
    says_round_trip,
    split_rows,
    time_cells,
    time_column,
    unit_in,
)
from paxos_des.scenario.measured.distributions import delay_of_counts
from paxos_des.scenario.measured.sample_columns import (
    NOT_BY_CHANCE,
    SampleColumn,
    SampleTable,
    are_bounds,
    is_numbering,
    named_share,
    role_of,
    says_time,
    weighted_delay,
    without_empty_overflow,
)
from paxos_des.sim.delays import SAMPLES_MAX, Empirical, Quantiles, median_us
from paxos_des.support.text import numbered_lines, warn_about_input

SAMPLES_ALLOWED = (
    "a time in ms, such as 12.3, or the output of ping, fping, ioping, fio, strace -T or Prometheus"
)
_SPREADSHEET_ERROR = re.compile(r"^#(?:[A-Z]{3,6}[!?]|DIV/0!|N/A|NV\b)", re.MULTILINE)
"""In the first column, it looks like a comment."""
_RANGE = re.compile(
    r"[\[(]?(\d[\d.,]{0,30}) ?([^\W\d]?s|) ?(?:[-\u2013]|\.\.| to |, ) ?"
    r"(\d[\d.,]{0,30}|inf) ?([^\W\d]?s|)[\])]?"
)
"""The bounds of a bucket and their units: `10-11`, `10 to 11 ms` or, from pandas, `(10, 11]`."""
_SMALL_US = 100
"""Shorter times are rare. Without a unit, they are more likely to be seconds than milliseconds."""

_Cells = list[tuple[int, str]]
"""Texts, each with the number of its line."""


def table_delay(
    text: str, where: str, *, is_round_trip: bool | None, is_link: bool
) -> Empirical | Quantiles:
    """Return the delay of a list or a table. If `is_round_trip` is None, its headings decide."""
    lines = list(islice(numbered_lines(text), SAMPLES_MAX + 2))
    require_few_samples(len(lines) - 1, where)
    table = without_empty_overflow(_table(lines, where), where)
    require_few_samples(len(table.times), where)
    if table.headings and role_of(table.headings[-1]) in ("percentile", "cumulative"):
        parse.reject(where, table.headings[-1], "a column with times: add one, such as 'delay_ms'")
    if is_round_trip is None:
        is_round_trip = is_link and says_round_trip(" ".join(table.headings))
    first_lines = {cell: number for number, cell in reversed(table.times) if not is_gap(cell)}
    form = TimeFormat([*first_lines, *table.lowers], table.headings)
    comments, ways = comments_in(text), 2 if is_round_trip else 1
    form.warn_of_remarks(comments, where, is_round_trip=is_round_trip if is_link else None)
    times_us = {
        cell: form.time_us(cell, f"{where}, line {number}") / ways
        for cell, number in sorted(first_lines.items(), key=lambda item: item[1])
    }
    in_rows = [times_us[cell] for _, cell in table.times if cell in times_us]
    lowers_us = [
        form.time_us(lower, f"{where}, line {number}") / ways
        for lower, (number, cell) in zip(table.lowers, table.times, strict=False)
        if cell in times_us
    ]
    delay = weighted_delay(table, in_rows, lowers_us, where)
    if error := _SPREADSHEET_ERROR.search(text):
        line = text.count("\n", 0, error.start()) + 1
        if delay:
            parse.reject(f"{where}, line {line}", error[0], "a number: correct the cell")
        warn_about_input(f"{where}: ignored line {line}, which starts with {error[0]}")
    counts = Counter(cell for _, cell in table.times)
    delay = delay or delay_of_counts([(us, counts[cell]) for cell, us in times_us.items()], where)
    has_unit = any(map(unit_in, table.headings + comments)) or any(
        cell[-1].isalpha() for cell in times_us
    )
    if not has_unit and 0 < ways * median_us(delay) < _SMALL_US:
        warn_about_input(
            f"{where}: took the times in ms, but most are below 0.1 and may be seconds; "
            "add '_s' or '_ms' to their heading, as in 'delay_s'"
        )
    return delay


def require_few_samples(count: int, where: str) -> None:
    if count > SAMPLES_MAX:
        message = f"{where}: expected up to {SAMPLES_MAX:,} samples, got more: take a part of them"
        raise ScenarioError(message)


def _table(lines: _Cells, where: str) -> SampleTable:
    cells = [(at, cell) for at, line in lines if (cell := line.strip(' \t\xa0;"').rstrip('",'))]
    start = next((at for at, (_, cell) in enumerate(cells) if is_time(cell)), len(cells))
    headings, body = [cell for _, cell in cells[:start]], cells[start:]
    # `7,12` is one number, unless the header has two columns, too.
    has_columns = any("," in one for one in headings) and (
        ("," in headings[-1] and "," in lines[-1][1]) or _has_role(headings)
    )
    if cells and (not body or has_columns):
        return _of_rows(lines, where)
    for number, cell in cells[:start]:
        if re.match(r"\W*\d", cell):
            parse.reject(f"{where}, line {number}", cell, SAMPLES_ALLOWED)
    for number, cell in body:
        if not cell[-1].isdigit() and is_gap(cell):
            parse.reject(f"{where}, line {number}", cell, SAMPLES_ALLOWED)
    if headings and re.search(r"\d", headings[-1]):
        warn_about_input(f"{where}: took line {cells[start - 1][0]} as a heading, not as a time")
    if headings:
        if any(map(role_of, headings[-1].split())) and re.fullmatch(r"\d+ \d+", body[0][1]):
            parse.reject(where, headings[-1], "commas between the columns, not spaces")
        require_known_unit(headings[-1], f"{where}, line {cells[start - 1][0]}")
    _require_one_column(body, where)
    return SampleTable(body, headings)


def _has_role(headings: list[str]) -> bool:
    cells = [cell for heading in headings if "," in heading for cell in heading.split(",")]
    return any(role_of(cell) in ("count", "percentile", "cumulative") for cell in cells)


def _require_one_column(body: _Cells, where: str) -> None:
    """Refuse numbers with decimal commas that may be two columns without a header."""
    if not body[1:] or not all(re.match(r"\d{1,15},", cell) for _, cell in body):
        return
    lefts = [cell.partition(",")[0] for _, cell in body]
    rights = [cell.partition(",")[2] for _, cell in body]
    allowed = "decimal points, or a header such as 'seq,rtt' or 'rtt,count'"
    is_rising = len(body) >= NOT_BY_CHANCE and all(a < b for a, b in pairwise(map(int, lefts)))
    # Programs write the same number of decimals in each row, or no zeros at the end.
    is_uneven = len({*map(len, rights)}) > 1 and any(re.search(r"\d0$", one) for one in rights)
    if is_numbering(lefts) or (is_rising and is_uneven):
        place = f"{where}, line {body[0][0]}"
        parse.reject(place, body[0][1], f"{allowed}: these may be two columns")
    if is_rising:
        warn_about_input(f"{where}: took the commas as decimal marks; to be sure, use {allowed}")


def _of_rows(lines: _Cells, where: str) -> SampleTable:
    rows = split_rows(lines, where)
    start = next((at for at, row in enumerate(rows) if any(map(is_time, row.cells))), 0)
    if not start or not re.search("[,;\t|]", dict(lines)[rows[start - 1].line]):
        parse.reject(f"{where}, line {lines[0][0]}", lines[0][1].strip(), SAMPLES_ALLOWED)
    header = rows[start - 1]
    body = [row for row in rows[start:] if row.cells != header.cells]
    for row in body:
        if any(row.cells[len(header.cells) :]):
            allowed = f"a row of {len(header.cells)} cells, as the header has"
            parse.reject(f"{where}, line {row.line}", row.cells, allowed)
    titles = [" ".join(row.cells) for row in rows[: start - 1]]
    numbers = {at for row in body for at, cell in enumerate(row.cells) if is_time(cell)}
    percentiles = [at for at in sorted(numbers) if named_share(header.at(at)) is not None]
    if sum(0 < (named_share(header.at(at)) or 0) < 1 for at in percentiles) > 1:
        return _of_one_row(titles, header, body, percentiles, where)
    if buckets := _of_both_bounds(titles, header, body, numbers, where):
        return buckets
    named = {at for at, cell in enumerate(header.cells) if says_round_trip(cell)}
    found = sorted(numbers | named)
    if any(role_of(header.at(at)) for at in found):
        found = [
            at for at in found if says_time(header.at(at)) and not role_of(header.at(at))
        ] or found
    column = time_column(header, found, where)
    for row in body:
        if len(row.cells) <= column and not all(map(is_time, row.cells)):
            warn_about_input(f"{where}: ignored line {row.line}, which has too few cells")
            break
    times = zip((row.line for row in body), time_cells(header, body, column), strict=True)
    return SampleTable(list(times), [*titles, header.at(column)], _others(header, body, [column]))


def _others(header: TableRow, body: list[TableRow], taken: list[int]) -> list[SampleColumn]:
    return [
        SampleColumn(heading, [row.at(at) for row in body])
        for at, heading in enumerate(header.cells)
        if at not in taken
    ]


def _of_both_bounds(
    titles: list[str], header: TableRow, body: list[TableRow], numbers: set[int], where: str
) -> SampleTable | None:
    """Return a histogram that has both bounds of its buckets, in two columns or in one."""
    plain = [at for at, heading in enumerate(header.cells) if not role_of(heading)]
    if len(plain) == len(header.cells):
        return None
    columns = {at: SampleColumn(header.at(at), time_cells(header, body, at)) for at in plain}
    pairs = (
        [low, high]
        for low, high in pairwise(at for at in plain if at in numbers)
        if are_bounds(columns[low], columns[high], where)
    )
    with_times = [at for at in plain if says_time(header.at(at))]
    ranges = ([at] for at in with_times if any(map(_RANGE.fullmatch, columns[at].cells)))
    taken = next(pairs, None) or next(ranges, None)
    if not taken or numbers.intersection(with_times).difference(taken):
        return None  # in `from,to,delay,count`, the first two columns are nodes
    lowers, uppers = columns[taken[0]].cells, columns[taken[-1]].cells
    if len(taken) == 1:
        lowers, uppers = [], []
        for row, cell in zip(body, columns[taken[0]].cells, strict=True):
            if not (found := _RANGE.fullmatch(cell)):
                parse.reject(f"{where}, line {row.line}", cell, "a range such as 10-11")
            lowers.append(found[1] + (found[2] or found[4]))
            uppers.append(found[3] + (found[4] or found[2]))
    for at in taken:
        require_known_unit(header.at(at), f"{where}, line {header.line}")
    times = [(row.line, upper) for row, upper in zip(body, uppers, strict=True)]
    headings = [*titles, *map(header.at, taken)]
    return SampleTable(times, headings, _others(header, body, taken), lowers)


def _of_one_row(
    titles: list[str], header: TableRow, body: list[TableRow], percentiles: list[int], where: str
) -> SampleTable:
    """Return a table with a column for each percentile, as one with a row for each."""
    names = [header.at(at) for at in percentiles]
    if body[1:]:
        allowed = "one row below percentiles: keep one row, or one column"
        parse.reject(f"{where}, line {body[1].line}", body[1].cells, allowed)
    if len({unit_in(name) for name in names} - {""}) > 1:
        parse.reject(f"{where}, line {header.line}", names, "one unit for all percentiles")
    times = [(body[0].line, time_cells(header, body, at)[0]) for at in percentiles]
    return SampleTable(times, [*titles, *names], [SampleColumn("percentile", names)])
