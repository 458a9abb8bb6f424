"""Splits a file of measured times into a header and rows. A list is a table with one column.

In a table of percentiles, rows such as `n`, `mean` and `std dev` are skipped; an unrecognised row
is an error.
"""

import re
from dataclasses import dataclass
from functools import cached_property
from itertools import islice, pairwise, product
from typing import NoReturn

from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    UNITS_US,
    TableRow,
    declared,
    in_line,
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
_BETWEEN_TIMES = r"[,;]?\s+|;"
_FENCE = re.compile(r"^ *(?:```|~~~).*", re.MULTILINE)  # of Markdown
_LAST_COMMENT = re.compile(r'^ *"?(#+ *+)(.*)\n\s*^([^#\n].*)', re.MULTILINE)
_TOP = 10_000  # the header is among this many characters

_Lines = list[tuple[int, str]]


@dataclass(frozen=True)
class SampleTable:
    """The rows of a file, what the scenario says about it, and its name for messages."""

    titles: list[str]
    header: TableRow
    body: list[TableRow]
    keys: SampleKeys
    where: str
    doubts: dict[str, str]  # the keys that its layout calls for, each with advice

    @cached_property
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
    text = text if keys.column or keys.weights else _one_per_line(text)
    text = _with_commented_header(_FENCE.sub("", _TIME_LABEL.sub("", text)))
    lines = list(islice(numbered_lines(text), SAMPLES_MAX + 2))
    require_few_samples(len(lines) - 1, where)
    lines[1:2] = [one for one in lines[1:2] if not re.fullmatch("-{3,}", one[1].strip())]
    cells = [(at, cell) for at, line in lines if (cell := line.strip(' \t\xa0;"').rstrip('",'))]
    start = next((at for at, (_, cell) in enumerate(cells) if _is_sample(cell)), len(cells))
    doubts = {}
    if cells[1:] and cells[0][1] == "0":  # pandas calls a column without a name so
        start += keys.column == "0"
        if not (keys.column or keys.weights) and "." in cells[1][1]:
            doubts["column"] = '"0" if the first line is a heading, or else to 1'
    (*titles, (line, heading)), body = cells[:start] or [(0, "")], cells[start:]
    is_named = isinstance(keys.column, str) and fold_name(keys.column) == fold_name(heading)
    above = [
        (at, cell) for at, cell in cells[:start] if re.match(r"\W*\d", cell) and cell != keys.column
    ]
    are_rows = any(re.search(r"[,;|\t]| \d", cell) for _, cell in above) or (start > 0 and not body)
    names = (name for _, cell in cells[:start] if "," in cell for name in cell.split(","))
    labelled = [cell for _, cell in cells[:start] if re.search(r"[,;|\t]\d", cell)]  # above `;103`
    are_rows = are_rows or bool(labelled[1:]) or any(map(kind_of, names))
    if are_rows or (body and not is_named and _has_columns(heading, lines[-len(body) :], keys)):
        return _of_rows(lines, keys, where)
    if titles and says_time(titles[-1][1]) and re.search(r"\s[\d.,]+$", heading) and not is_named:
        above.append((line, heading))  # `about 12.5` below the real heading
    for number, cell in above:
        parse.reject(f"{where}, line {number}", cell, SAMPLES_ALLOWED)
    is_list = is_named or keys.weights or (unit_in(heading) and "," in lines[-1][1])
    if not is_list and _may_be_pairs(lines[-len(body) :]):
        doubts["weights"] = '"none" for decimal commas; for two columns, `column` or `weights` to 2'
    rows = [TableRow(number, [cell]) for number, cell in body]
    above_header = [title for _, title in titles]
    return SampleTable(above_header, TableRow(line, [heading]), rows, keys, where, doubts)


def _one_per_line(text: str) -> str:
    """Rewrite a list in brackets, or one line of at least three times. Leave any other text."""
    listed = text.strip()
    is_bracketed = listed.startswith("[") and listed.endswith("]")
    if is_bracketed or ("\n" not in listed and not is_time(listed)):
        cells = re.split(_BETWEEN_TIMES if re.search(r"[\s;]", listed) else ",", listed.strip("[]"))
        times = list(filter(None, cells))
        if (is_bracketed or times[2:]) and all(map(is_time, times)):
            return "\n".join(times)
    return text


def _with_commented_header(text: str) -> str:
    """Uncomment a header such as `# seq,rtt_ms`: it is directly above the rows, and fits them."""
    for found in _LAST_COMMENT.finditer(text, 0, _TOP):
        hashes, comment, row = found.groups()
        mark = next((one for one in ";|\t," if one in row), "")
        names, cells = (
            one.replace('"', "").split(mark) if mark else re.findall(_SPACED_CELLS[0], one)
            for one in (comment, row)
        )
        is_short = hashes.endswith("  ") and not mark and len(names) < len(cells)
        first = "No. " if is_short else "No." if names[:1] == [""] else ""  # `#` can be a heading
        fits = len(names) + is_short == len(cells) and any(map(_is_sample, cells))
        has_header = any(mark in line for _, line in numbered_lines(text[: found.start()]))
        may_be_prose = is_time(row.strip()) or (
            not mark and declared(first + comment)
        )  # as above `12,5`
        is_prose = any(map(is_time, names)) or (may_be_prose and f"{mark} " in comment.strip())
        if fits and not (has_header or is_prose):
            return text[: found.start(1)] + first + text[found.end(1) :]
    return text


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


def _may_be_pairs(lines: _Lines) -> bool:
    """Whether the left parts of numbers like `7,12` may be row numbers or a histogram's times."""
    lefts = [int(one[1]) for _, line in lines if (one := re.match(r"\s*(\d{1,15})(,| +)\d", line))]
    return 1 < len(lefts) == len(lines) and all(left < after for left, after in pairwise(lefts))


def _of_rows(lines: _Lines, keys: SampleKeys, where: str) -> SampleTable:
    spaced = _split_at_spaces(lines, keys, where)
    rows = spaced or split_rows(lines, where)
    start = next((at for at, row in enumerate(rows) if any(map(_is_sample, row.cells))), 0)
    is_named = rows and keys.column in rows[0].cells and not re.match("[1-9]", str(keys.column))
    if rows and not start and (is_named or rows[0].cells == ["", "0"]):
        start = 1  # a header with a number, as pandas' `delay,0`
    is_split = spaced or (rows and re.search("[,;\t|]", dict(lines)[rows[max(start - 1, 0)].line]))
    doubts = {} if start or keys.column or keys.need_columns() else {"column": ""}
    if not is_split or (doubts and not re.fullmatch(r"[^ =]*\d[^ =]*", "".join(rows[0].cells))):
        advice = "a table needs a heading for each cell of a row, or a number as `column`"
        if summary_labels(line for _, line in lines):
            advice = f"if this is a summary, {AS_QUANTILES}"
        parse.reject(f"{where}, line {lines[0][0]}", lines[0][1], f"{SAMPLES_ALLOWED}: {advice}")
    header = rows[start - 1] if start else TableRow(0, [""] * len(rows[0].cells))
    body = [row for row in rows[start:] if row.cells != header.cells]
    for title, row in pairwise(rows[start:]):
        is_new = not any(title.cells[1:]) and title.cells not in (one.cells for one in rows[:start])
        if row.cells == header.cells and is_new:
            parse.reject(f"{where}, line {title.line}", title.cells[0], "one table in each file")
    for row in body:
        if any(row.cells[len(header.cells) :]):
            allowed = f"a row of {len(header.cells)} cells, as the header has"
            parse.reject(f"{where}, line {row.line}", row.cells, allowed)
    above, units = rows[:start][:-1], [fold_name(cell).strip("()[]#%-") for cell in header.cells]
    is_header = above and len(above[-1].cells) == len(units) and all(above[-1].cells[1:])
    if is_header and {*units} <= {"", *UNITS_US}:
        names = zip(above.pop().cells, units, strict=True)  # the header has a row of units below it
        header.cells[:] = (f"{name} ({unit})" if unit in UNITS_US else name for name, unit in names)
    return SampleTable([" ".join(row.cells) for row in above], header, body, keys, where, doubts)


def _split_at_spaces(lines: _Lines, keys: SampleKeys, where: str) -> list[TableRow]:
    """Return the rows, split in the first way that gives each the cells of the header, or none."""
    lines = [(at, line) for at, line in lines if line.strip("-:= ")]
    words = [line.replace('"', " ").split() for _, line in lines[:50]]
    timed = [any(map(is_time, one)) for one in words]
    known = [any(says_time(word) or named_share(word) for word in one) for one in words]
    tops = (at for at, (one, below) in enumerate(pairwise(timed)) if below and not one)
    misfit = top = next((at for at in tops if known[at] or not any(timed[:at])), 0)
    is_known = known[top] or keys.column or keys.need_columns() or all(map(is_time, words[top]))
    is_table = any(timed[top : top + 2]) and is_known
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
