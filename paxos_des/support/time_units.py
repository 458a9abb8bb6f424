"""Reads a time that is written with its unit, such as `1.5s`."""

import re
from fractions import Fraction
from functools import lru_cache

UNITS_US = {"us": 1, "ms": 1_000, "s": 1_000_000, "m": 60_000_000, "h": 3_600_000_000}
_DURATION = re.compile(r" *(-?\d{1,18}(?:\.\d{1,18})?) *(us|µs|ms|s|m|h) *", re.ASCII)


@lru_cache(maxsize=4096)
def read_time_us(written: str) -> Fraction | None:
    matched = _DURATION.fullmatch(written)
    return Fraction(matched[1]) * UNITS_US[matched[2].replace("µ", "u")] if matched else None
