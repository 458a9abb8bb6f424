"""Reads the timestamps with which a logger begins its lines."""

import re
from datetime import UTC, datetime
from typing import NamedTuple

_HALF_A_DAY = 12 * 3600
_STAMP = re.compile(
    r"""
    (?<![\w.:]) (?:
        (?:
            (?P<year>\d{4}) [-/.] (?P<month>\d\d?) [-/.] (?P<day>\d\d?) [T_\s]+
            | (?P<other_date> \d\d?[-/.]\w{1,3}[-/.]\d{2,4} | [A-Z][a-z]{2}\s+\d\d? ) [:,\s]+
        )?
        (?P<hour>\d\d?) : (?P<minute>\d\d) (?: :(?P<second>\d\d) (?:[.,:](?P<fraction>\d+))? )?
        (?!\d) (?: \s?(?P<half>[AP]M\b) )?
        (?: \s? (?P<offset>Z\b|[-+]\d\d(?::?\d\d)?\b) | [\s{]? (?P<zone>UTC|[A-Z]{1,2}[DEMS]T)\b )?
    | (?P<number> (?: \d{10,19} | \d{8}T\d{6} ) (?:\.\d+)? ) Z?\b
    )
    | ^[\s\[(]* (?P<seconds>\d{1,9}\.\d+) s? (?![\w.])
    """,
    re.VERBOSE | re.ASCII,
)


class Stamp(NamedTuple):
    """A timestamp. Times are comparable only if they have the same `scale`, which holds whatever
    we cannot convert: a date such as 01/02/2024, or a zone such as CST.
    """

    text: str
    time: float
    scale: tuple[object, ...]
    has_date: bool = True

    def is_comparable(self, other: "Stamp") -> bool:
        """Return False, too, if midnight may lie between two times without a date."""
        is_near = abs(self.time - other.time) < _HALF_A_DAY
        return self.scale == other.scale and (self.has_date or is_near)


def find_stamp(prefix: str) -> Stamp | None:
    """Return the first timestamp in a text. Raise a ValueError if there is no such date or time."""
    found = _STAMP.search(prefix)
    if found is None:
        return None
    if found["seconds"]:
        return Stamp(found["seconds"], float(found["seconds"]), ("seconds",))
    if found["number"]:
        whole, _, fraction = found["number"].replace("T", "").partition(".")
        time = float(f"{whole}.{fraction}") if fraction else int(whole)
        return Stamp(found[0], time, ("digits", len(whole)))  # these tell seconds from ms
    hour = int(found["hour"])
    if found["half"]:
        hour = hour % 12 + (12 if found["half"] == "PM" else 0)
    has_date = found["year"] is not None
    date = f"{found['year']}-{found['month']:0>2}-{found['day']:0>2}" if has_date else "1970-01-01"
    clock = f"{hour:02}:{found['minute']}:{found['second'] or '00'}.{found['fraction'] or 0}"
    moment = datetime.fromisoformat(f"{date}T{clock}{found['offset'] or ''}")
    scale = has_date, moment.tzinfo is None, found["other_date"], found["zone"]
    return Stamp(found[0], moment.replace(tzinfo=moment.tzinfo or UTC).timestamp(), scale, has_date)
