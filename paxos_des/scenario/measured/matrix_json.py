"""Finds the round trips between cities in JSON.

Every shape is turned into a table of tables: by sender and receiver, a time or a record with one.

If a JSON file gives several statistics for a pair of regions, the mean is used, or failing that the
median. `null` marks a missing value. Keys such as `"unit": "us"`, `rtt_us` and `one_way_ms` specify
the unit, or that delays are one-way.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.names import fold_name
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import (
    UNITS_US,
    TableRow,
    is_gap,
    is_time,
    json_values,
    time_column,
)

_DEPTH_MAX = 5
_ALLOWED = (
    'round trips such as {"Rome": {"Oslo": 60}}, [{"from": "Rome", "to": "Oslo", "rtt": 60}], or '
    '{"regions": ["Rome", "Oslo"], "rtt": [[0, 60], [61, 0]]}'
)


def _any_of(words: str) -> re.Pattern[str]:
    return re.compile(rf"(?<![a-z0-9])({words})(?![a-z0-9])")


_FROM = _any_of("from|sources?|src|origins?|senders?")
_TO = _any_of("to|targets?|destinations?|dest|dst|receivers?")
_NAME = _any_of(
    "regions?|names?|city|cities|labels?|locations?|sites?|zones?|nodes?|id|index|rows|columns|^$"
)
_TIME = _any_of(
    r"avg|average|mean|median|p\d+|min|max|rtts?|round.?trips?|latency|latencies|delays?|pings?"
    r"|one.?way|ms|time|value"
)
_NOT_TIME = _any_of("jitter|loss|stddev|stdev|mdev|bandwidth")
_NOTES = _any_of("meta|metadata|schema|info")
_UNIT = _any_of("units?")
_DESCRIBES = _any_of("title|description|comment|notes?|type|kind|metric|measured?|measurement")

_Entry = tuple[str, str, Any]
"""The sender, the receiver, and a time or a record."""


class _Found(NamedTuple):
    key: str
    entries: list[_Entry]
    headings: list[str]


def json_cells(text: str, where: str) -> tuple[list[tuple[str, str, str]], list[str]]:
    """Return the sender, the receiver and the time of each cell, and the headings of all."""
    documents = json_values(text, where)
    tables = list(_tables(documents[0] if len(documents) == 1 else documents, "", [], where))
    # In a table of something else, such as coordinates, no receiver is a sender.
    tables = [one for one in tables if _is_square(one.entries)] or tables
    if not tables:
        message = f"{where}: expected {_ALLOWED}, got JSON of another shape"
        raise ScenarioError(message)
    if tables[1:]:
        keys = [one.key for one in tables]
        named = [at for at, key in enumerate(keys) if _is_time_key(key)]
        tables = [tables[time_column(TableRow(0, keys), named, where)]]
    _, entries, headings = tables[0]
    records = [_fields(value) if isinstance(value, dict) else None for _, _, value in entries]
    keys = list({key: None for one in records for key in one or () if _is_time_key(key)})
    key = ""
    if any(records):
        header = TableRow(0, keys or list(next(filter(None, records))))
        key = keys[time_column(header, range(len(keys)), where)]
    cells = []
    for (source, target, value), record in zip(entries, records, strict=True):
        time = value if record is None else record.get(key)
        cell = "" if time is None else str(time).strip()
        if record and record.get("unit") and not is_gap(cell) and cell[-1].isdigit():
            cell += f" {record['unit']}"
        cells.append((source.strip(), target.strip(), cell))
    return cells, [*headings, _heading(key)]


def _words(key: str) -> str:
    """Return a key in lower case: `rttMs` as `rtt_ms`, and `p_50` as `p50`."""
    return re.sub(r"\bp_(?=\d)", "p", re.sub(r"(?<=[a-z])(?=[A-Z])", "_", key).lower())


def _is_time_key(key: str) -> bool:
    return bool(_TIME.search(_words(key))) and not _NOT_TIME.search(_words(key))


def _heading(key: str) -> str:
    """Return a key with its unit at the end, where headings have it: `rtt_us_avg (us)`."""
    units = [word for word in key.split("_") if word in UNITS_US and _is_time_key(key)]
    return f"{key} ({units[0]})" if units else key


def _key_in(keys: Iterable[str], *patterns: re.Pattern[str]) -> str | None:
    """Return the first key with a word of the first pattern that any key has."""
    return next((key for one in patterns for key in keys if one.search(_words(key))), None)


def _fields(record: dict[str, Any]) -> dict[str, Any]:
    """Return the fields of a record, with those of `rtt = {avg = …}` as `rtt_avg`."""
    found: dict[str, Any] = {}
    for key, value in record.items():
        inner = value if isinstance(value, dict) else {"": value}
        found |= {_words(f"{key}_{name}".strip("_")): one for name, one in inner.items()}
    return found


def _is_square(entries: list[_Entry]) -> bool:
    sources = {fold_name(source) for source in {entry[0] for entry in entries}}
    return any(fold_name(target) in sources for _, target, _ in entries)


def _tables(
    found: object, key: str, headings: list[str], where: str, depth: int = 0
) -> Iterator[_Found]:
    """Yield all that may be the matrix, wherever it is in a document."""
    if isinstance(found, list) and (entries := _of_records(_as_records(found))):
        yield _Found(key, entries, headings)
    if not isinstance(found, dict) or depth == _DEPTH_MAX:
        return
    headings = [*headings, *_notes(found, where)]
    parts = {
        name: part
        for name, part in found.items()
        if isinstance(part, dict | list) and not _NOTES.fullmatch(_words(name).strip("_"))
    }
    rows = _of_rows(parts.items())
    if rows:
        yield _Found(key, rows, headings)
    axes = _axes_in(parts)
    for name, part in () if _is_square(rows) else parts.items():
        inside = [*headings, _heading(_words(name))]
        if axes and (entries := _of_grid(part, *axes)):
            yield _Found(_words(name), entries, inside)
        else:
            inner = _tables(part, _words(name), inside, where, depth + 1)
            yield from (one for one in inner if not rows or _is_square(one.entries))


def _notes(found: dict[str, Any], where: str) -> Iterator[str]:
    """Yield the texts beside a matrix that may name its unit, or say that it is one-way."""
    notes = [one for key, one in found.items() if _NOTES.fullmatch(_words(key).strip("_"))]
    for table in (found, *(one for one in notes if isinstance(one, dict))):
        for key, value in table.items():
            if value is True:
                yield _words(key)
            elif isinstance(value, str) and _UNIT.search(_words(key)):
                if fold_name(value) not in UNITS_US:
                    parse.reject(f"{where}, unit", value, "one of ns, us, ms, s")
                yield fold_name(value)
            elif isinstance(value, str) and _DESCRIBES.search(_words(key)):
                yield value


def _is_cell(value: object) -> bool:
    """Whether a value can stand for one time: a number, a text, null, or a record with a time."""
    if not isinstance(value, dict):
        return not isinstance(value, list)
    fields = _fields(value).items()
    is_flat = not any(isinstance(one, dict) for _, one in fields)
    return is_flat and any(
        _is_time_key(key) and not isinstance(one, dict | list) for key, one in value.items()
    )


def _of_rows(rows: Iterable[tuple[str, Any]]) -> list[_Entry]:
    """Return the entries of senders that each have a table or a list of their receivers."""
    entries: list[_Entry] = []
    for source, row in rows:
        if isinstance(row, dict) and all(map(_is_cell, row.values())):
            entries += [(source, target, value) for target, value in row.items()]
            continue
        for record in row if isinstance(row, list) else [{}]:
            names = _names_in(record)
            to = _key_in(names, _TO, _NAME)
            if to is None or _key_in(names, _FROM) or not any(map(_is_time_key, record)):
                return []
            entries.append((source, record[to], record))
    has_times = any(isinstance(one, dict) or is_time(str(one)) for _, _, one in entries)
    return entries if has_times else []


def _names_in(record: object) -> list[str]:
    """Return the keys of a record whose values may be the names of cities."""
    items = record.items() if isinstance(record, dict) else ()
    return [key for key, value in items if isinstance(value, str)]


def _as_records(rows: list[Any]) -> list[Any]:
    """Return the rows of a spreadsheet as records. Without a header, they are pairs with a time."""
    if not rows or not all(isinstance(row, list) and len(row) == len(rows[0]) for row in rows):
        return rows
    header = ["" if cell is None else str(cell) for cell in rows[0]]
    if any(map(is_time, header)) or not all(header[1:]):
        header = ["from", "to", "rtt"]
        is_pairs = all(len(row) == len(header) and not is_time(str(row[1])) for row in rows)
        return [dict(zip(header, row, strict=True)) for row in rows if is_pairs]
    return [dict(zip(header, row, strict=True)) for row in rows[1:]]


def _of_records(records: list[Any]) -> list[_Entry]:
    """Return the entries of records that each have a pair of cities, or all times of a sender."""
    entries: list[_Entry] = []
    wide: list[_Entry] = []
    for record in records:
        names = _names_in(record)
        to = _key_in(names, _TO)
        key = _key_in([name for name in names if name != to], _FROM, _NAME)
        if key is None:
            return []
        source, rest = record[key], {name: record[name] for name in record if name not in (key, to)}
        if to is not None:
            entries.append((source, record[to], rest))
        elif rows := [found for row in rest.values() if (found := _of_rows([(source, row)]))]:
            entries += (entry for row in rows for entry in row)
        else:
            wide += [(source, name, one) for name, one in rest.items() if _is_cell(one)]
    return entries or (wide if _is_square(wide) else [])


def _axes_in(parts: dict[str, Any]) -> tuple[list[str], list[str]] | None:
    """Return the sources and the targets that some lists name for a list of lists beside them."""
    lists = {key: names for key, one in parts.items() if (names := _as_names(one))}
    if not lists:
        return None
    only = next(iter(lists)) if len(lists) == 1 else None
    both = only or _key_in(lists, _NAME) or ""
    sources = lists.get(_key_in(lists, _FROM, _any_of("index|rows")) or both, [])
    return sources, lists.get(_key_in(lists, _TO, _any_of("columns")) or both, [])


def _of_grid(rows: object, sources: list[str], targets: list[str]) -> list[_Entry]:
    """Return the entries of a list of lists."""
    if not isinstance(rows, list) or not all(isinstance(row, list) for row in rows):
        return []
    if any(len(row) != len(targets) for row in rows):
        return []
    named = _of_records([dict(zip(targets, row, strict=True)) for row in rows])
    if named or len(rows) != len(sources):  # the list beside it may be the header of pairs
        return named
    return [
        (source, target, value)
        for source, row in zip(sources, rows, strict=True)
        for target, value in zip(targets, row, strict=True)
    ]


def _as_names(found: object) -> list[str]:
    """Return the names in a list of names, or of records with a name."""
    names = [
        one.get(_key_in(_names_in(one), _NAME)) if isinstance(one, dict) else one
        for one in (found if isinstance(found, list) else ())
    ]
    return [str(name) for name in names] if all(isinstance(one, str) for one in names) else []
