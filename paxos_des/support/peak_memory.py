"""The memory that this process uses, and the most that it has used so far."""

import mmap
import sys
from pathlib import Path

_BYTES_PER_BLOCK = 100
"""The approximate size of an object that Python allocates."""


def peak_memory_bytes() -> int:
    """Return 0 if the system does not say."""
    try:
        import resource  # noqa: PLC0415 - Windows does not have it
    except ImportError:
        return 0
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak if sys.platform == "darwin" else peak * 1024


def memory_bytes() -> int:
    """Return the resident memory on Linux. Elsewhere, return the peak or an estimate."""
    statistics = Path("/proc/self/statm")
    if statistics.exists():
        return int(statistics.read_bytes().split()[1]) * mmap.PAGESIZE
    return peak_memory_bytes() or sys.getallocatedblocks() * _BYTES_PER_BLOCK
