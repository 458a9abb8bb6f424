"""Reads measured times: the output of `ping`, `fping` or a disk tool, or a list of numbers."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Literal

from paxos_des.errors import ScenarioError
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    UNITS_US,
    TimeFormat,
    comments_in,
    is_gap,
    is_time,
    require_measured,
    says_round_trip,
    split_rows,
    time_column,
)
from paxos_des.scenario.measured.disk_tools import disk_times, fio_quantiles
from paxos_des.sim.delays import SAMPLES_MAX, Empirical, Quantiles
from paxos_des.support.files import short_path
from paxos_des.support.text import DATA_BYTES_MAX, decode_text, numbered_lines, warn_about_input

Measured = Literal["one-way", "round-trip"]

_MILLISECONDS = [
    decode_text(word.encode(code_page), "", ScenarioError, any_code_page=True)
    for word, code_pages in {
        "мс": ("cp866", "cp1251"), "毫秒": ("gbk", "big5"),
        "ミリ秒": ("cp932",), "밀리초": (), "მწმ": (),
    }.items()
    for code_page in ("utf-8", *code_pages)
]  # fmt: skip
_NUMBER = r"[0-9]{1,10}(?:[.,][0-9]{0,18})?"
_UNIT = rf"(?:{'|'.join(UNITS_US)})(?![a-z=])|{'|'.join(map(re.escape, _MILLISECONDS))}"
_PING = re.compile(
    rf"([=<])\s*+({_NUMBER})[\s\xff]*({_UNIT}|[^\x00-@\s][^\s=<]{{0,12}}(?= (?-i:TTL=)))",
    re.IGNORECASE,
)
"""A reply has one such time, whatever the word before it is. The summary of Windows has three.
Byte 255 is the no-break space of its consoles."""
_REPLY = re.compile(r"\btime[=<]|\bttl=\d+\s+\S+=", re.IGNORECASE)
_SUMMARY = re.compile(r"[^\d=]*+(?<=\s)=\s")
"""A summary that was wrapped: `Average = 5ms`."""
_REPEATED = re.compile(r"\bDUP\b|[!\uff01]\s?[)\uff09]", re.IGNORECASE)
_HOST = r"^[ \t]*(?:\[[^\]\n]*\] )*(\S+)(?: \(\S+\))?[ \t]+"
_FPING = re.compile(
    rf"{_HOST}(?::\s+\[\d+\],\s+\d+\sbytes,\s+|is alive \()({_NUMBER})\sms", re.MULTILINE
)
_FPING_SUMMARY = re.compile(rf"{_HOST}:((?: (?:\d+\.\d+|-))++)[ \t]*$", re.MULTILINE | re.ASCII)
_ALLOWED = "a time in ms, such as 12.3, or the output of ping, fping, ioping, fio or strace -T"

_Times = Iterable[tuple[Fraction, int]]
"""Times in microseconds, and how often each was measured."""


def read_samples(path: Path, measured: Measured | None) -> tuple[int, ...]:
    """Return the one-way times of a file, in microseconds."""
    return _samples(*_read(path), path.name, measured, is_link=True)


def read_delay(path: Path, measured: Measured | None, *, is_link: bool) -> Empirical | Quantiles:
    """Return the delay that a file describes. Unless `measured` says so, only the times of a link
    can be round trips.
    """
    text, where = _read(path)
    quantiles = fio_quantiles(text, where)
    if quantiles is None:
        return Empirical(_samples(text, where, path.name, measured, is_link=is_link))
    if measured == "round-trip":
        parse.reject("measured", measured, "'one-way' for a report of fio")
    return quantiles


def _read(path: Path) -> tuple[str, str]:
    """Return the text of a file, and its name for messages."""
    where = f"file {short_path(path)}"
    return parse.read_text(path, where, DATA_BYTES_MAX, any_code_page=True), where


def _samples(
    text: str, where: str, name: str, measured: Measured | None, *, is_link: bool
) -> tuple[int, ...]:
    of_disk = disk_times(text, name, where)
    times: _Times = of_disk or _of_fping(text, where) or _of_ping(text, where)
    is_round_trip = measured == "round-trip" if measured else is_link and not of_disk
    if not times:
        times, is_round_trip = _of_list(text, where, measured, is_link=is_link)
    delays_us: list[int] = []
    for time_us, count in times:
        delays_us += [parse.half_us(time_us) if is_round_trip else round(time_us)] * count
    return tuple(delays_us)


def _require_few(count: int, where: str) -> None:
    if count > SAMPLES_MAX:
        message = f"{where}: expected up to {SAMPLES_MAX:,} samples, got more: take a part of them"
        raise ScenarioError(message)


def _of_ping(text: str, where: str) -> _Times:
    if "=" not in text and "<" not in text:
        return []
    _require_few(text.count(" time=") - text.count("!)"), where)  # much sooner than parsing
    replies = Counter(islice(_replies(text, where), SAMPLES_MAX + 1))
    _require_few(replies.total(), where)
    times = []
    for (sign, number, unit), count in replies.items():
        time_us = _time_us(number, unit, where)
        if sign == "<":
            time_us /= 2
            warn_about_input(
                f"{where}: took {float(time_us / 1_000):g} ms for 'time<{number}ms', "
                f"in {count:,} of {replies.total():,} replies"
            )
        times.append((time_us, count))
    return times


def _replies(text: str, where: str) -> Iterator[tuple[str, str, str]]:
    """Yield the sign, the number and the unit of each reply that is not a duplicate."""
    for number, line in numbered_lines(text):
        found = _PING.findall(line)
        if len(found) == 1:
            is_marked = "!" in line or "\uff01" in line
            if not (is_marked and _REPEATED.search(line)) and not _SUMMARY.match(line):
                yield found[0]
        elif _REPLY.search(line):
            parse.reject(f"{where}, line {number}", line.strip(), _ALLOWED)


def _of_fping(text: str, where: str) -> _Times:
    """Return the times of the replies or, if there are none, those that `fping -q -C` lists."""
    if " : " not in text and " is alive " not in text:
        return []
    found = _fping_replies(text, where)
    listed = (
        (line[1], time[0])
        for line in _FPING_SUMMARY.finditer(text)
        for time in re.finditer(_NUMBER, line[2])
    )
    replies = Counter(islice(found, SAMPLES_MAX + 1)) or Counter(islice(listed, SAMPLES_MAX + 1))
    _require_few(replies.total(), where)
    hosts = sorted({host for host, _ in replies})
    if len(hosts) > 1:
        parse.reject(where, hosts, "the times of one host: save a file for each link")
    return [(_time_us(number, "ms", where), count) for (_, number), count in replies.items()]


def _fping_replies(text: str, where: str) -> Iterator[tuple[str, str]]:
    """Yield the host and the time of each reply that is not a duplicate."""
    for number, line in numbered_lines(text):
        if reply := _FPING.search(line):
            yield reply[1], reply[2]
        elif "% loss)" in line and " ms (" in line:
            parse.reject(f"{where}, line {number}", line.strip(), _ALLOWED)


def _time_us(number: str, unit: str, where: str) -> Fraction:
    time_us = Fraction(number.replace(",", ".")) * UNITS_US.get(unit.lower(), UNITS_US["ms"])
    return require_measured(time_us, number, where)


def _of_list(
    text: str, where: str, measured: Measured | None, *, is_link: bool
) -> tuple[_Times, bool]:
    """Return the times in a column, and whether they are round trips."""
    lines = list(islice(numbered_lines(text), SAMPLES_MAX + 2))
    _require_few(len(lines) - 1, where)
    cells, headings = _column(lines, where)
    _require_few(len(cells), where)
    counts = Counter(cell for _, cell in cells)
    first_lines = {cell: number for number, cell in reversed(cells)}
    form = TimeFormat(counts, headings)
    times = (
        (form.time_us(cell, f"{where}, line {first_lines[cell]}"), count)
        for cell, count in counts.items()
    )
    is_round_trip = is_link and says_round_trip(" ".join(headings))
    is_round_trip = measured == "round-trip" if measured else is_round_trip
    form.warn_of_remarks(comments_in(text), where, is_round_trip=is_round_trip if is_link else None)
    return times, is_round_trip


def _column(lines: list[tuple[int, str]], where: str) -> tuple[list[tuple[int, str]], list[str]]:
    """Return the cells with times, each with its line, and the headings above them."""
    cells = [(at, cell) for at, line in lines if (cell := line.strip(' \t\xa0;"').rstrip('",'))]
    start = next((at for at, (_, cell) in enumerate(cells) if is_time(cell)), len(cells))
    headings, body = [cell for _, cell in cells[:start]], cells[start:]
    # `7,12` is one number, unless the header has two columns, too.
    has_columns = headings and "," in headings[-1] and "," in lines[-1][1]
    if cells and (not body or has_columns):
        return _column_of_table(lines, where)
    for number, cell in cells[:start]:
        if re.match(r"\W*\d", cell):
            parse.reject(f"{where}, line {number}", cell, _ALLOWED)
    if headings and re.search(r"\d", headings[-1]):
        warn_about_input(f"{where}: took line {cells[start - 1][0]} as a heading, not as a time")
    for first in (0, 1):
        if body[1:] and all(cell.startswith(f"{at},") for at, (_, cell) in enumerate(body, first)):
            allowed = "decimal points, or a header such as 'seq,rtt': these may be two columns"
            parse.reject(f"{where}, line {body[0][0]}", body[0][1], allowed)
    return body, headings


def _column_of_table(
    lines: list[tuple[int, str]], where: str
) -> tuple[list[tuple[int, str]], list[str]]:
    rows = split_rows(lines, where)
    start = next((at for at, row in enumerate(rows) if any(map(is_time, row.cells))), 0)
    if not start or not re.search("[,;\t|]", dict(lines)[rows[start - 1].line]):
        parse.reject(f"{where}, line {lines[0][0]}", lines[0][1].strip(), _ALLOWED)
    header, body = rows[start - 1], rows[start:]
    numbers = {at for row in body for at, cell in enumerate(row.cells) if is_time(cell)}
    named = {at for at, cell in enumerate(header.cells) if says_round_trip(cell)}
    column = time_column(header, sorted(numbers | named), where)
    for row in body:
        if any(row.cells[len(header.cells) :]):
            allowed = f"a row of {len(header.cells)} cells, as the header has"
            parse.reject(f"{where}, line {row.line}", row.cells, allowed)
    titles = [" ".join(row.cells) for row in rows[: start - 1]]
    cells = [(row.line, row.at(column)) for row in body if not is_gap(row.at(column))]
    return cells, [*titles, header.at(column)]
