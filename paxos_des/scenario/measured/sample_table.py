"""Splits a file of measured times into a header and rows. A list is a table with one column.

In a table of percentiles, rows such as `n`, `mean` and `std dev` are skipped; an unrecognised row
is an error.
"""

import re
from itertools import islice, pairwise, product
from typing import NamedTuple, NoReturn

from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    UNITS_US,
    TableRow,
    in_line,
    is_gap,
    is_infinite,
    is_time,
    split_rows,
    unit_in,
)
from paxos_des.scenario.measured.distributions import require_few_samples
from paxos_des.scenario.measured.sample_columns import (
    SampleColumn,
    kind_of,
    named_share,
    says_time,
    summary_labels,
)
from paxos_des.scenario.sample_keys import SampleKeys
from paxos_des.sim.delays import SAMPLES_MAX
from paxos_des.support.text import numbered_lines

SAMPLES_ALLOWED = (
    "a time, such as 12.3ms, or the output of ping, fping, ioping, fio, strace -T or Prometheus"
)
AS_QUANTILES = 'write its percentiles as a delay such as "quantiles 0:1ms 0.5:2ms 0.99:9ms 1:20ms"'
_SEPARATOR = re.compile(r"[;\t|]|(?<!\d),|,(?!\d)")  # but no decimal comma
_SPACED_CELLS = (
    rf'(?i)"[^"]*"|[(\[]\S+, \S+|\S+(?: (?:in )?[(\[]?(?:{"|".join(UNITS_US)}|%)[)\]]?(?!\S))?',
    r'"[^"]*"|\S+',
    r"\S+(?: \S+)*",
)
"""A cell between spaces: a word with its unit, a word, or all words up to two spaces."""
_TIME_LABEL = re.compile(r"time=(?<![^\n,;|\t\"]time=)(?=\d)")
"""The start of a cell that was cut from the output of `ping`: `time=28.6`."""
_IF_TWO = 'for two columns, set `column` or `weights` to 2; for one, only `weights` to "none"'

_Lines = list[tuple[int, str]]


class SampleTable(NamedTuple):
    """The rows of a file, what the scenario says about it, and its name for messages."""

    titles: list[str]
    header: TableRow
    body: list[TableRow]
    keys: SampleKeys
    where: str

    def columns(self) -> list[SampleColumn]:
        return [
            SampleColumn(at, heading, [row.at(at) for row in self.body])
            for at, heading in enumerate(self.header.cells)
        ]

    def place(self, row: TableRow) -> str:
        return in_line(self.where, row.line)

    def reject(self, row: TableRow, found: object, allowed: str) -> NoReturn:
        parse.reject(self.place(row), found, allowed)


def read_table(text: str, keys: SampleKeys, where: str) -> SampleTable:
    lines = list(islice(numbered_lines(_TIME_LABEL.sub("", text)), SAMPLES_MAX + 2))
    require_few_samples(len(lines) - 1, where)
    lines[1:2] = [one for one in lines[1:2] if not re.fullmatch("-{3,}", one[1].strip())]
    cells = [(at, cell) for at, line in lines if (cell := line.strip(' \t\xa0;"').rstrip('",'))]
    start = next((at for at, (_, cell) in enumerate(cells) if _is_sample(cell)), len(cells))
    if cells[1:] and cells[0][1] == "0":  # pandas calls a column without a name so
        start += keys.column == "0"
        if not (keys.column or keys.weights) and "." in cells[1][1]:
            advice = 'set `column` to "0" if this line is one, or else to 1'
            parse.reject(f"{where}, line {cells[0][0]}", "0", f"a heading: {advice}")
    (*titles, (line, heading)), body = cells[:start] or [(0, "")], cells[start:]
    is_named = isinstance(keys.column, str) and fold_name(keys.column) == fold_name(heading)
    above = [
        (at, cell) for at, cell in cells[:start] if re.match(r"\W*\d", cell) and cell != keys.column
    ]
    are_rows = any(re.search(r"[,;|\t]| \d", cell) for _, cell in above) or (start > 0 and not body)
    names = (name for _, cell in cells[:start] if "," in cell for name in cell.split(","))
    are_rows = are_rows or any(map(kind_of, names))
    if are_rows or (body and not is_named and _has_columns(heading, lines[-len(body) :], keys)):
        return _of_rows(lines, keys, where)
    gaps = ((at, cell) for at, cell in body if not cell[-1].isdigit() and is_gap(cell))
    if titles and says_time(titles[-1][1]) and re.search(r"\s[\d.,]+$", heading) and not is_named:
        above.append((line, heading))  # `about 12.5` below the real heading
    for number, cell in above or gaps:
        parse.reject(f"{where}, line {number}", cell, SAMPLES_ALLOWED)
    if not (is_named or keys.weights or (unit_in(heading) and "," in lines[-1][1])):
        _require_one_column(lines[-len(body) :], where)
    rows = [TableRow(number, [cell]) for number, cell in body]
    return SampleTable([title for _, title in titles], TableRow(line, [heading]), rows, keys, where)


def _is_sample(cell: str) -> bool:
    return is_time(cell) or is_infinite(cell)


def _has_columns(heading: str, body: _Lines, keys: SampleKeys) -> bool:
    """Whether `7,12` and `7 120` are two numbers, because the header or the keys say so."""
    if "," in heading or (keys.need_columns() and not heading):
        return keys.need_columns() or "," in body[0][1] + body[-1][1]
    is_known = re.search(r"(?i)\t|seq", heading) or any(map(kind_of, heading.split()))
    are_pairs = all(re.match(r'[\s"]*[\d.,]+[\s"]+\d', line) for _, line in body)
    are_times = (is_time(line.strip('"; ')) for _, line in body)
    return are_pairs and bool(keys.need_columns() or is_known or not all(are_times))


def _require_one_column(lines: _Lines, where: str) -> None:
    """Refuse numbers such as `7,12` whose left parts may be row numbers or a histogram's times."""
    lefts = [int(one[1]) for _, line in lines if (one := re.match(r"\s*(\d{1,15})(,| +)\d", line))]
    if 1 < len(lefts) == len(lines) and all(left < after for left, after in pairwise(lefts)):
        parse.reject(f"{where}, line {lines[0][0]}", lines[0][1], f"decimal points: {_IF_TWO}")


def _of_rows(lines: _Lines, keys: SampleKeys, where: str) -> SampleTable:
    spaced = _split_at_spaces(lines, keys, where)
    rows = spaced or split_rows(lines, where)
    start = next((at for at, row in enumerate(rows) if any(map(_is_sample, row.cells))), 0)
    is_named = rows and keys.column in rows[0].cells and not re.match("[1-9]", str(keys.column))
    if rows and not start and (is_named or rows[0].cells == ["", "0"]):
        start = 1  # a header with a number, as pandas' `delay,0`
    is_split = spaced or (rows and re.search("[,;\t|]", dict(lines)[rows[max(start - 1, 0)].line]))
    if not is_split or not (start or keys.column or keys.need_columns()):
        advice = "a table needs a heading for each cell of a row, or a number as `column`"
        if summary_labels(line for _, line in lines):
            advice = f"if this is a summary, {AS_QUANTILES}"
        parse.reject(f"{where}, line {lines[0][0]}", lines[0][1], f"{SAMPLES_ALLOWED}: {advice}")
    header = rows[start - 1] if start else TableRow(0, [""] * len(rows[0].cells))
    body = [row for row in rows[start:] if row.cells != header.cells]
    for row in body:
        if any(row.cells[len(header.cells) :]):
            allowed = f"a row of {len(header.cells)} cells, as the header has"
            parse.reject(f"{where}, line {row.line}", row.cells, allowed)
    above, units = rows[:start][:-1], [fold_name(cell).strip("()[]#%-") for cell in header.cells]
    is_header = above and len(above[-1].cells) == len(units) and all(above[-1].cells[1:])
    if is_header and {*units} <= {"", *UNITS_US}:
        names = zip(above.pop().cells, units, strict=True)  # the header has a row of units below it
        header.cells[:] = (f"{name} ({unit})" if unit in UNITS_US else name for name, unit in names)
    return SampleTable([" ".join(row.cells) for row in above], header, body, keys, where)


def _split_at_spaces(lines: _Lines, keys: SampleKeys, where: str) -> list[TableRow]:
    """Return the rows, split in the first way that gives each the cells of the header, or none."""
    lines = [(at, line) for at, line in lines if line.strip("-:= ")]
    words = [line.replace('"', " ").split() for _, line in lines[:50]]
    timed = [any(map(is_time, one)) for one in words]
    known = [any(says_time(word) or named_share(word) for word in one) for one in words]
    tops = (at for at, (one, below) in enumerate(pairwise(timed)) if below and not one)
    misfit = top = next((at for at in tops if known[at] or not any(timed[:at])), 0)
    is_table = any(timed[top : top + 2]) and (known[top] or keys.column or keys.need_columns())
    if not is_table or _SEPARATOR.search(lines[top][1]):  # prose has spaces and numbers, too
        return []
    for in_body, in_header in product(_SPACED_CELLS, repeat=2):
        rows = [TableRow(at, [line]) for at, line in lines[:top]]
        for at, (number, line) in enumerate(lines[top:], top):
            cells = re.findall(in_body if at > top else in_header, line)
            rows.append(TableRow(number, [cell.strip('"') for cell in cells]))
            is_index = at == top + 1 and cells[:1] == ["0"] and lines[top][1].startswith(" ")
            if is_index and len(cells) == len(rows[top].cells) + 1:
                rows[top].cells.insert(0, "")  # pandas prints no heading above its index
            # A row that ends early must end at a column: else any of its cells may be missing.
            is_cut = at > top + 1 and lines[at - 1][1][len(line) :].startswith("  ")
            least = 1 if at == top and line.startswith(" ") else 2
            if len(cells) != max(len(rows[top].cells), least) and not is_cut:
                break
        else:
            return rows
        misfit = max(misfit, at)
    number, line = lines[misfit]
    if misfit > top + 1 and not any(_SEPARATOR.search(one) for _, one in lines[misfit:]):
        parse.reject(f"{where}, line {number}", line.strip(), "a cell for each heading")
    return []
