"""The buffer size of a hosted program's files, which was 4 KiB up to version 0.16.

The size changes few runs, whereas raising `RULES` would cast doubt on every saved failure. So an
old failure is replayed with both sizes, to find out whether it is affected.
"""

import io
import re
from collections.abc import Iterator
from contextlib import contextmanager

_SMALL_BYTES = 4096
_LAST_WITH_SMALL_BUFFERS = (0, 16)
_SIZES = [io.DEFAULT_BUFFER_SIZE]
"""The last one applies. Simulated threads would not inherit a context variable."""


def file_buffer_bytes() -> int:
    return _SIZES[-1]


def had_small_buffers(release: str) -> bool:
    """Return whether a version of this package had the old size, as one without a number did."""
    number = re.match(r"(\d{1,9})\.(\d{1,9})", release)
    return number is None or (int(number[1]), int(number[2])) <= _LAST_WITH_SMALL_BUFFERS


@contextmanager
def small_buffers() -> Iterator[None]:
    _SIZES.append(_SMALL_BYTES)
    try:
        yield
    finally:
        _SIZES.pop()
