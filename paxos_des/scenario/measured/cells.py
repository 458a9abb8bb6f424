"""The rows of a table and the times in its cells, as people and spreadsheets write them."""

import csv
import json
import re
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import product
from typing import Any, NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.support.files import without_repeated_keys
from paxos_des.support.text import TOO_DEEP

UNITS_US: dict[str, Fraction | int] = {
    **dict.fromkeys(("ns", "nsec", "nsecs", "nanos", "nanosec", "nanoseconds"), Fraction(1, 1_000)),
    **dict.fromkeys(
        ("us", "\u00b5s", "\u03bcs", "usec", "usecs", "micros", "microsec", "microseconds"), 1
    ),
    **dict.fromkeys(("ms", "msec", "msecs", "millis", "millisec", "milliseconds"), 1_000),
    **dict.fromkeys(("s", "sec", "secs", "seconds"), 1_000_000),
}
_UNIT = "|".join(UNITS_US)
_TIME = re.compile(
    r"\+?(?=[.,]?[0-9])"
    r"(?P<whole>[0-9]{0,15}|[1-9][0-9]{0,2}(?P<group>[.,' \u2019])[0-9]{3}(?:(?P=group)[0-9]{3})?)"
    r"(?:(?!(?P=group))(?P<mark>[.,])(?P<decimals>[0-9]{0,30}))?"
    rf"(?P<exponent>e[+-]?[0-9]{{1,2}})? ?(?P<unit>{_UNIT})?"
)
_INFINITE = re.compile(rf"(?i)\+?(?:inf|infinity|\u221e) ?(?:{_UNIT})?")
_MAY_BE_THOUSANDS = re.compile(r"\+?[1-9][0-9]{0,2}[.,][0-9]{3}(?![0-9e.,])")
_OTHER_SPACE = re.compile(r"[^\S ]")
_EMPHASIS = re.compile(r"^(\*{1,3}|_{1,2}|`)([^\s*_`].{0,60}?)\1$")  # of Markdown
_GAP = re.compile(r"(?i)|#?n/a|n\.a\.|na|#nv|nan|null|none|[x?*]|lost|(request )?timed? ?out\.?")
_STATISTIC = "avg|mean|median|min|max|p[0-9]+(?:[._][0-9]+)?|[0-9]+th"
_UNIT_IN_HEADING = re.compile(
    rf"(?:[(\[_/]|\bin |, |\b(?:rtt|time|latency|delay|unit:) |^)({_UNIT})(?=[)\]]|$)"
    r"|\bin (\w*seconds)|\b(\u03bcs|microseconds)\b"
    rf"|\bin ({_UNIT})(?=[,;:]| \(| (?:between|for|from|per)\b)"
    rf"|[_.]({_UNIT})[_.](?:{_STATISTIC})\b|(?<![a-z0-9])(?:{_STATISTIC})\.({_UNIT})$"
    rf"|\b(?:rtt|latency|delay)({_UNIT})$"
    rf"|(?:sync|duration|elapsed|time|value|lat|latency|bound|\ble|p[0-9]+)[ .-]?(?!s$)({_UNIT})$"
    rf"|(?:sync|duration|elapsed|value|bound) ({_UNIT})$|^({_UNIT})_(?:rtt|lat|delay|time|per_)"
)
_TIME_HEADINGS = (
    "avg|average|mean", "median|p50", "rtt|round.?trip|latency|delay", r"ping|ms\b", "sync|duration"
)  # fmt: skip
_ROUND_TRIP = re.compile(  # `pingtime` is one, but `pingora` and `pingdom` are products
    r"(?<![a-z])(rtt|round.?trip|ping(?=time|zeit|rtt|lat|del|dur|dauer|res|test|val|avg"
    rf"|(ed|er|ing|{_UNIT})?(?![a-z])))"
)
_HALF_TRIP = r"(rtt|round.?trip( time)?|ping) ?/ ?2\b|half.(rtt|round.?trip|ping)"
_DECLARING = (
    r"(?:round.?trip|one.?way|rtt|ping|response|f?sync)s?(?:.time\b)?|latenc(?:y|ies)|times"
    r"|(?:delay|duration|value|result|unit)s?|from \S+ to \S+|between \S+ and \S+"
    r"|measured|all|are|the|in"
)
"""All that a comment may contain beside a unit, if it is to declare a unit or a direction."""
_OTHER_QUANTITY = re.compile(
    r"(?<![a-z])(km|miles|distance|loss|bandwidth|count|[kmg](bps|bit))(?![a-z])"
)
_OTHER_UNIT = re.compile(r"(?:[(\[_]|\bin )(minutes|hours|days|ticks|cycles|picoseconds)[)\]]?$")
_COMMENT = re.compile(r"^[ \t]*#+[ \t]*(.*)", re.MULTILINE)
_JSON = re.compile(r'\s*(\{\s*["}]|\[\s*[\[{"\]])')
_NOT_SPACE = re.compile(r"\S")


class TableRow(NamedTuple):
    """The cells of a line, without space around them. Those from JSON have the line 0."""

    line: int
    cells: list[str]

    def at(self, column: int) -> str:
        return self.cells[column] if column < len(self.cells) else ""


def split_rows(lines: Sequence[tuple[int, str]], where: str) -> list[TableRow]:
    """Return the rows of a table, without empty rows and without empty columns at the left."""
    sample = [re.sub(r'"[^"]*"', "", line) for _, line in lines[:200]]
    with_digits = [line for line in sample if re.search("[0-9]", line)]

    def count(mark: str) -> int:
        """Return in how many lines it separates cells. A tab beside another mark is only space."""
        padding = r"[,;|]\s+|\t[,;|]" if mark == "\t" else "^"
        return sum(mark in re.sub(padding, "", line) for line in sample)

    # Commas come last: they are also in numbers, names and titles.
    marks = (mark for mark in ";|\t," if count(mark) > min(len(with_digits), len(sample) - 1) / 2)
    delimiter = next(marks, "," if count(",") > 1 else " ")
    rows = []
    reader = csv.reader(
        (re.sub(r'" +(?=[,;\t]|$)', '"', line.strip(" ")) + "\n" for _, line in lines),
        delimiter=delimiter,
        strict=True,
        skipinitialspace=True,
    )
    try:
        for found in reader:
            cells = [_EMPHASIS.sub(r"\2", _OTHER_SPACE.sub(" ", cell.strip())) for cell in found]
            if any(cell.strip("-:=+") for cell in cells) and not cells[0].startswith("#"):
                rows.append(TableRow(lines[reader.line_num - 1][0], cells))
    except csv.Error as error:
        parse.reject(f"{where}, line {lines[reader.line_num - 1][0]}", str(error), "a row of cells")
    # A title may begin further left than the table, and rows below merged cells further right.
    filled = [[at for at, cell in enumerate(cells) if cell] for _, cells in rows]
    most = max(2, *map(len, filled), 0)
    margin = min((one[0] for one in filled if len(one) == most), default=0)
    return [
        row if any(row.cells[:margin]) else TableRow(row.line, row.cells[margin:]) for row in rows
    ]


def in_line(where: str, line: int) -> str:
    return f"{where}, line {line}" if line else where


def is_json(text: str) -> bool:
    return _JSON.match(text) is not None


def json_values(text: str, where: str) -> list[Any]:
    """Return the JSON values of a text: one, or one for each line. Numbers stay text."""
    decoder = json.JSONDecoder(
        parse_int=str, parse_float=str, parse_constant=str, object_pairs_hook=without_repeated_keys
    )
    values, end = [], 0
    try:
        while start := _NOT_SPACE.search(text, end):
            value, end = decoder.raw_decode(text, start.start())
            values.append(value)
    except (ValueError, RecursionError) as error:
        problem = f"it is {TOO_DEEP}" if isinstance(error, RecursionError) else error
        message = f"{where}: cannot parse JSON: {problem}"
        raise ScenarioError(message) from None
    return values


def is_time(cell: str) -> bool:
    return _TIME.fullmatch(fold_name(cell)) is not None


def time_unit_of(cell: str) -> str:
    """Return the unit that follows the number in a cell, or an empty string."""
    time = _TIME.fullmatch(fold_name(cell))
    return (time and time["unit"]) or ""


def is_infinite(cell: str) -> bool:
    return _INFINITE.fullmatch(cell) is not None


def is_gap(cell: str) -> bool:
    return _GAP.fullmatch(cell.strip("-\u2013\u2014")) is not None


def says_round_trip(heading: str) -> bool:
    return bool(_ROUND_TRIP.search(fold_name(re.sub("(?<=ing)(?=[A-Z])", " ", heading))))


def directions_in(labels: Iterable[str]) -> set[str]:
    """Return the directions that some headings or remarks name, as values of `measured`."""
    text = re.sub(f"(?i){_HALF_TRIP}", "one-way", " ".join(labels))
    is_halved = re.search("one.?way|halved", fold_name(text))
    named = {"one-way": is_halved, "round-trip": says_round_trip(text)}
    return {direction for direction, is_named in named.items() if is_named}


def units_in(labels: Iterable[str]) -> set[str]:
    """Return the units that some headings or remarks name, each as `ns`, `us`, `ms` or `s`."""
    sizes_us = {UNITS_US.get(unit_in(label)) for label in labels}
    return {unit for unit in ("ns", "us", "ms", "s") if UNITS_US[unit] in sizes_us}


def declared(remark: str, own_words: str = "") -> str:
    """Return a comment such as `All RTTs are in us` as a heading, and any other as "".

    `timestamp in seconds` declares nothing, unless `timestamp` is among the `own_words`. A clause
    with both a unit and a direction is enough, if the rest of the comment names no others.
    """
    *clauses, last = re.split("[,;:]", remark)
    named_units = set(re.findall(r"[^\W_]+", fold_name(remark))) & UNITS_US.keys()
    if clauses and len(named_units) == len(directions_in([remark])) == 1:
        for heading in (declared(clause, own_words) for clause in (*clauses, last)):
            if units_in([heading]) and directions_in([heading]):
                return heading
    rest = re.sub(rf"(?<![a-z])(?:{_DECLARING})(?![a-z])", " ", fold_name(remark))
    words = set(re.findall(r"[^\W_]+", rest))
    units = words & UNITS_US.keys()
    is_about_more = words - units - {*own_words.split()} or len(units) > 1 or " US" in remark
    return "" if is_about_more else f"({''.join(units)}) {remark}"


def time_column(header: TableRow, columns: Sequence[int], where: str) -> int:
    """Return which of several columns with numbers has the times."""
    likely = [at for at in columns if not _OTHER_QUANTITY.search(fold_name(header.at(at)))]
    patterns = _TIME_HEADINGS if len(likely) < len(columns) else ("", *_TIME_HEADINGS)
    for candidates, pattern in product((likely, columns), patterns):
        found = [at for at in candidates if re.search(pattern, fold_name(header.at(at)))]
        if len(found) == 1:
            require_known_unit(header.at(found[0]), in_line(where, header.line))
            return found[0]
    allowed = "one column with times: call it 'rtt' or 'delay', or remove the others"
    return parse.reject(in_line(where, header.line), header.cells, allowed)


def time_cells(header: TableRow, body: Sequence[TableRow], column: int) -> list[str]:
    """Return the cells of a column with times. If a column `unit` has their units, add them."""
    cells = [row.at(column) for row in body]
    for at, heading in enumerate(header.cells):
        if re.fullmatch(r"((time|rtt|latency|delay)[ _])?units?", fold_name(heading)):
            return [
                f"{cell} {row.at(at)}".strip() if cell[-1:].isdigit() else cell
                for cell, row in zip(cells, body, strict=True)
            ]
    return cells


def require_known_unit(heading: str, where: str) -> None:
    if _OTHER_UNIT.search(fold_name(heading)) and not unit_in(heading):
        parse.reject(where, heading, "times in ns, us, ms or s: convert them")


def comments_in(text: str) -> list[str]:
    return _COMMENT.findall(text) if "#" in text else []


def unit_in(heading: str) -> str:
    country = "" if heading.isupper() else "US"  # "Latency (US)" is about a country
    found = _UNIT_IN_HEADING.search(fold_name(heading.replace(country, "")))
    return next(filter(None, found.groups())) if found else ""


class TimeFormat:
    """How a file writes times. Its cells show the decimal mark, and may override the unit."""

    def __init__(self, cells: Iterable[str], unit: str = "ms", usual_mark: str = ".") -> None:
        clear = (cell for cell in cells if not _MAY_BE_THOUSANDS.match(cell))
        times = filter(None, (_TIME.fullmatch(fold_name(cell)) for cell in clear))
        self._marks = {time["mark"] for time in times} - {None}
        self._unit, self._usual_mark = unit, usual_mark

    def time_us(self, cell: str, where: str) -> Fraction:
        time = _TIME.fullmatch(fold_name(cell))
        if time is None:
            parse.reject(where, cell, f"a time in {self._unit}, such as 31 or 12.5")
        time_us = self._value(time, cell, where) * UNITS_US[time["unit"] or self._unit]
        return require_measured(time_us, cell, where)

    def number(self, cell: str, where: str, *, is_count: bool = False) -> Fraction:
        """Return a number without a unit. A count of `1.200` is never taken for 1.2."""
        found = _TIME.fullmatch(fold_name(cell))
        if found is None or found["unit"]:
            parse.reject(where, cell, "a number of 0 or more")
        if is_count and _MAY_BE_THOUSANDS.match(cell) and not self._marks:
            parse.reject(where, cell, "a count without a mark between thousands")
        return self._value(found, cell, where)

    def _value(self, time: re.Match[str], cell: str, where: str) -> Fraction:
        if _MAY_BE_THOUSANDS.match(cell) and (self._marks or {self._usual_mark}) != {time["mark"]}:
            whole, rest = time["whole"], time["decimals"]
            advice = (
                f"'{time['mark']}' may separate thousands; write {whole}{rest} or {whole}.{rest}0"
            )
            parse.reject(where, cell, f"a number that can be read in one way only: {advice}")
        whole = re.sub("[^0-9]", "", time["whole"])
        return Fraction(f"0{whole}.{time['decimals'] or 0}{time['exponent'] or ''}")


def require_measured(time_us: Fraction, written: str, where: str) -> Fraction:
    if time_us > parse.MEASURED_US_MAX:
        parse.reject(where, written, f"up to {parse.MEASURED_US_MAX // 1_000:,} ms")
    return time_us
