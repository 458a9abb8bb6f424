"""Reads round trips between cities from a matrix or a list of pairs, in CSV or JSON.

A triangular matrix applies in both directions, whether its other half is empty or has zeros.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from paxos_des.errors import ScenarioError, describe_input, mismatch
from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    TableRow,
    TimeFormat,
    comments_in,
    declared,
    directions_in,
    in_line,
    is_gap,
    is_json,
    is_time,
    split_rows,
    time_cells,
    time_column,
    units_in,
)
from paxos_des.scenario.measured.matrix_json import json_cells
from paxos_des.scenario.measured.sample_columns import STATISTIC, says_time, words_of
from paxos_des.support.text import numbered_lines

CITIES_MAX = 300
BYTES_MAX = 2**23
_ROWS_MAX = 100_000
_TITLES_MAX = 50
_PAIR_COLUMNS = 3  # two cities and a time; a later column may be `valid_from`
_SUFFIX = r"(city|dc|host|node|region|server|site|zone)?(id|idx|index|name|num|number)?(?![a-z])"
_FROM = re.compile(rf"(from|source|src|origin|sender){_SUFFIX}")
_TO = re.compile(rf"(to|target|destination|dest|dst|receiver){_SUFFIX}")
_OPENS = re.compile(r"^[\[{]", re.MULTILINE)  # JSON with a mistake before or at its start

Way = tuple[str, str]


class _Table(NamedTuple):
    """The cells that should be times, each with its line and its two cities."""

    cities: set[str]
    cells: list[tuple[int, Way, str]]
    headings: list[str]


def read_round_trips(
    path: Path, where: str
) -> tuple[set[str], dict[Way, Fraction], dict[Way, str]]:
    """Return the cities of a file, the round trips that it has, in microseconds, and an error
    message for each way that has a bad time, or several.
    """
    text = parse.read_text(path, where, BYTES_MAX, any_code_page=True)
    in_json = is_json(text) or (path.suffix.lower() == ".json" and _OPENS.search(text))
    rows = [] if in_json else _rows(text, where)
    pairs = _of_json(text, where) if in_json else _pairs(rows, where)
    cities, cells, headings = pairs or _matrix(rows, where)
    require_city_count(len(cities), where)
    first_line = cells[0][0] if cells else 0
    notes = (row for row in rows if row.line > first_line and not any(row.cells[1:]))
    unit, factor = _unit_and_factor(headings, [*comments_in(text), *_texts(notes)], where)
    form = TimeFormat((cell for _, _, cell in cells), unit)
    times_us: dict[Way, Fraction] = {}
    conflicts: dict[Way, str] = {}
    for line, way, cell in cells:
        if not is_gap(cell):
            place = f"{in_line(where, line)}, {describe_way(*way)}"
            try:
                time_us = factor * form.time_us(cell, place)
            except ScenarioError as error:  # it matters only if both cities have nodes
                conflicts.setdefault(way, str(error))
                continue
            if times_us.setdefault(way, time_us) != time_us:
                allowed = "one time for these cities: an earlier line has another"
                conflicts.setdefault(way, mismatch(place, allowed, describe_input(cell)))
    back = {(target, source): us for (source, target), us in times_us.items() if source != target}
    if not any(us and times_us.get(way) for way, us in back.items()):  # as `numpy.tril` leaves it
        back = {way: us for way, us in back.items() if us or not times_us.get(way)}
    is_triangle = len({*map(frozenset, back)}) == len(cities) * (len(cities) - 1) // 2
    if not any(map(times_us.get, back)) and (pairs or is_triangle):
        times_us |= back
        conflicts |= {(target, source): text for (source, target), text in conflicts.items()}
    return cities, {way: us for way, us in times_us.items() if way not in conflicts}, conflicts


def describe_way(source: str, target: str) -> str:
    return f"from {describe_input(source)} to {describe_input(target)}"


def require_city_count(count: int, where: str) -> None:
    if not 0 < count <= CITIES_MAX:
        parse.reject_described(where, f"{count:,} cities", f"1 to {CITIES_MAX} cities")


def _unit_and_factor(headings: list[str], remarks: list[str], where: str) -> tuple[str, int]:
    """Return the unit of the times, and the factor that turns them into round trips.

    The last heading that names a unit gives it, or else a remark that declares one. Without any,
    the times are round trips in ms, and no other comment or footnote may suggest otherwise.
    """
    declarations = [declared(remark, "time") for remark in remarks]
    units = next(filter(None, (units_in([one]) for one in headings[::-1])), units_in(declarations))
    directions = directions_in(headings) or directions_in(declarations)
    if len(directions) > 1 or len(units) > 1:
        said = " ".join([*headings, *filter(declared, remarks)]).strip()
        parse.reject(where, said, "one unit, and either 'RTT' or 'one-way'")
    for remark in remarks:
        has_other_unit = not units and units_in([remark]) - {"ms"}
        if has_other_unit or (not directions and directions_in([remark]) == {"one-way"}):
            advice = "if this remark applies, say so in the header; if not, write 'RTT (ms)' there"
            parse.reject(where, remark, f"round trips in ms: {advice}")
    return min(units, default="ms"), 2 if "one-way" in directions else 1


def _rows(text: str, where: str) -> list[TableRow]:
    lines = list(islice(numbered_lines(text), _ROWS_MAX + 1))
    if len(lines) > _ROWS_MAX:
        parse.reject_described(where, "more", f"at most {_ROWS_MAX:,} rows")
    rows = split_rows(lines, where)
    if not rows:
        require_city_count(0, where)
    return rows


def _of_json(text: str, where: str) -> _Table:
    found, headings = json_cells(text, where)
    spelling: dict[str, str] = {}
    names = dict.fromkeys(name for cell in found for name in cell[:2])
    city = {name: spelling.setdefault(fold_name(name), name) for name in names}
    cells = [(0, (city[source], city[target]), cell) for source, target, cell in found]
    return _Table({*spelling.values()}, cells, headings)


def _matrix(rows: Sequence[TableRow], where: str) -> _Table:
    named = [at for at, cell in enumerate(rows[-1].cells) if not (is_time(cell) or is_gap(cell))]
    if (at := min(named, default=0)) and rows[-1].cells[at] in rows[0].cells:  # the senders' column
        rows = [TableRow(line, one[at : at + 1] + one[:at] + one[at + 1 :]) for line, one in rows]
    start = _header_index(rows, where)
    header = rows[start]
    body = [row for row in rows[start + 1 :] if any(row.cells[1:]) and row.cells != header.cells]
    corner, *columns = header.cells
    body = [row for row in body if row.at(0) in columns or not STATISTIC.fullmatch(row.at(0))]
    require_city_count(max(len(body), sum(map(bool, columns))), where)
    if corner not in columns and corner in (row.cells[0] for row in body) and corner:
        corner, columns = "", header.cells  # R writes no cell above the names of the rows
    spelling = {fold_name(city): city for city in columns}
    names = (row.cells[0] for row in body)
    sources = [name if name in columns else spelling.get(fold_name(name), name) for name in names]
    for city, count in (Counter(columns) | Counter(sources)).items():
        if city and count > 1:
            parse.reject(where, city, "each city in one row and in one column")
    is_transposed = _TO.match(fold_name(corner)) and _FROM.search(fold_name(corner))
    remarks = {
        name
        for at, name in enumerate(columns, 1)
        if name not in sources and not any(is_time(row.at(at)) for row in body)
    }
    cells = []
    for source, row in zip(sources, body, strict=True):
        _require_aligned(row, source, columns, where)
        cells += [
            (row.line, (target, source) if is_transposed else (source, target), cell)
            for target, cell in zip(columns, row.cells[1:], strict=False)
            if cell and target not in remarks
        ]
    return _Table({*columns, *sources} - {""}, cells, [*_texts(rows[:start]), corner])


def _header_index(rows: Sequence[TableRow], where: str) -> int:
    """Return the row that names most cities of the first column. The rows above it are titles."""
    last = {fold_name(row.cells[0]): at for at, row in enumerate(rows) if row.cells[0]}
    counts = [
        sum(last.get(name, 0) > at for name in map(fold_name, set(row.cells[1:])))
        for at, row in enumerate(rows[:_TITLES_MAX])
    ]
    start = max(at for at, count in enumerate(counts) if count == max(counts))
    if any(map(is_time, rows[start].cells[: CITIES_MAX + 1])):  # cities may be numbered
        start = counts.index(max(counts))
    corner, *columns = rows[start].cells
    is_numbers = is_time(corner or "0") and any(map(is_time, columns))
    sources = [row.cells[0] for row in rows[start + 1 :]]
    is_numbered = columns[1:] and columns == sources and all(map(str.isdecimal, columns))
    if not counts[start] or (is_numbers and not is_numbered):
        allowed = "the names of the cities in the first row and in the first column"
        parse.reject(f"{where}, line {rows[0].line}", rows[0].cells, allowed)
    return start


def _require_aligned(row: TableRow, source: str, columns: list[str], where: str) -> None:
    """Refuse a row whose cells may be in the wrong columns."""
    place, cells = f"{where}, line {row.line}", row.cells[1:]
    if not source:
        parse.reject(place, row.cells, "the name of a city in the first column")
    # A row may end early, at the diagonal or after an empty diagonal.
    own = columns.index(source) if source in columns else len(columns)
    may_end = len(cells) in (own, own + 1) or (own < len(cells) and is_gap(cells[own]))
    has_more = len(cells) > len(columns) and any(cells[len(columns) :])
    is_unnamed = any(cell and not city for city, cell in zip(columns, cells, strict=False))
    if has_more or is_unnamed or (any(columns[len(cells) :]) and not may_end):
        allowed = f"a row of {len(columns) + 1} cells, with each time below the name of a city"
        parse.reject(place, row.cells, allowed)


def _pairs(rows: Sequence[TableRow], where: str) -> _Table | None:
    """Return the times of a list with two cities in each row; None if the rows are not a list."""
    found = _named_ends(rows) or _unnamed_ends(rows) or _numbered_ends(rows)
    if found is None:
        return None
    start, ends = found
    header = rows[start - 1] if start else TableRow(rows[0].line, [])
    body = [
        row for row in rows[start:] if sum(map(bool, row.cells)) > 1 and row.cells != header.cells
    ]
    if not body:
        require_city_count(0, where)
    numbers = {at for row in body[:1_000] for at, cell in enumerate(row.cells) if is_time(cell)}
    column = time_column(header if start else rows[0], sorted(numbers - {*ends}), where)
    spelling: dict[str, str] = {}
    cells = []
    for row, cell in zip(body, time_cells(header, body, column), strict=True):
        source, target = (spelling.setdefault(fold_name(row.at(at)), row.at(at)) for at in ends)
        if not source or not target or any(row.cells[max(len(header.cells), column + 1, 3) :]):
            parse.reject(f"{where}, line {row.line}", row.cells, "two cities and one time")
        cells.append((row.line, (source, target), cell))
    titles = rows[: start - 1] if header.at(column) else rows[:start]
    return _Table({*spelling.values()}, cells, [*_texts(titles), header.at(column)])


def _named_ends(rows: Sequence[TableRow]) -> tuple[int, tuple[int, int]] | None:
    """Return the first row below a header with `from` and `to`, and these two columns."""
    cities = {row.cells[0] for row in rows}
    for start, row in enumerate(rows[:_TITLES_MAX], 1):
        sources, targets = _columns_with(_FROM, row), _columns_with(_TO, row)
        is_list = sum(map(bool, row.cells)) > len(("from", "to"))
        if sources and targets and is_list and cities.isdisjoint(filter(None, row.cells[1:])):
            return start, (sources[0], targets[0])
    return None


def _columns_with(word: re.Pattern[str], header: TableRow) -> list[int]:
    """Return the columns whose heading begins with a word, or else ends with it: `region_from`."""
    if found := [at for at, cell in enumerate(header.cells) if word.match(fold_name(cell))]:
        return found
    first = map(words_of, header.cells[:_PAIR_COLUMNS])
    return [at for at, words in enumerate(first) if word.fullmatch(words.rpartition(" ")[2])]


def _unnamed_ends(rows: Sequence[TableRow]) -> tuple[int, tuple[int, int]] | None:
    """Return the first row with a time, if all such rows begin with two names."""
    timed = [at for at, row in enumerate(rows[:_TITLES_MAX]) if any(map(is_time, row.cells[1:]))]
    seconds = [rows[at].cells[1] for at in timed]
    if all(map(is_gap, seconds)) or any(not cell or is_time(cell) for cell in seconds):
        return None
    return timed[0], (0, 1)


def _numbered_ends(rows: Sequence[TableRow]) -> tuple[int, tuple[int, int]] | None:
    """Recognise a header such as `site_a,site_b,rtt` above pairs of numbered sites."""
    header, *body = rows
    has_numbers = body and all(row.at(0).isdecimal() and row.at(1).isdecimal() for row in body)
    if not has_numbers or not all(header.cells) or any(map(is_time, header.cells)):
        return None
    return (1, (0, 1)) if list(map(says_time, header.cells)) == [False, False, True] else None


def _texts(rows: Iterable[TableRow]) -> list[str]:
    return [" ".join(row.cells).strip() for row in rows]
